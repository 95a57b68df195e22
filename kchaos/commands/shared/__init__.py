"""Declarations of commands and options that `kchaos.cli` puts together.

May import `kchaos.commands` and the layers below it, but only when a command runs, so that `--help` stays fast.
"""
