"""A real cluster as it stands: what is kept of its objects, and how a simulation starts from them.

``reduce`` drops and hides, ``document`` is the file, ``copy`` makes workloads and their pods of it, and ``restore``
puts those into a store. ``room`` asks the scheduler about that store.
"""
