"""Faults and user operations for the simulated cluster.

Each fault module declares its faults in ``KINDS``, and ``catalog`` collects them. This package may import
``kchaos.nemesis`` and all other models except ``conform``.
"""
