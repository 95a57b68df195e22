"""`kchaos rbac`: who may do what, how subjects gain rights, and the smallest role for what a run did.

Every decision is that of ``kchaos.models.security``. Within the engine, it may import `pipeline` and the layers below.
"""
