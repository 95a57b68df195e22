"""The parts of the pytest plugin: options, the ``@chaos`` mark, the objects behind the fixtures, the session report.

The hooks are in :mod:`kchaos.plugin`. May import reports, the engine and the layers below them, but not commands.
"""
