"""Assembles a simulated cluster of control plane, machines, traffic and add-ons."""
