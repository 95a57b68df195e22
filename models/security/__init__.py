"""Authentication, authorisation (RBAC, Node) and admission logic (Pod Security, LimitRanger, webhooks).

Of the model layers, this package may import only api.
"""
