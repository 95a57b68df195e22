"""Checks ``kchaos.models.network`` against recordings of kube-proxy, conntrack, the kernel, CoreDNS and the overlay.

Like its parent package, it may import all other models.
"""
