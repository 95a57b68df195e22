"""Checkers for what only a simulated etcd shows. They read marks, and share no code with the models that they judge.

May import ``kchaos.history`` and the layers below it.
"""
