"""The commands. Each folder declares its command in ``options.py``, and does the work in ``command.py``.

Declarations import the work only when the command runs, so that `--help` stays fast.
"""
