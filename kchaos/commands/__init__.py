"""The implementation of each command. ``kchaos.cli`` imports a module only when its command runs.

May import the reports, ``kchaos.fix``, the engine and the layers below it, but not ``kchaos.testing``.
"""
