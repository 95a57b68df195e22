"""Who needs whom, read from manifests. Pure.

``settings`` has what a container is given, ``addresses`` finds hosts in that, ``services`` resolves them, and
``of_pods`` and ``of_routes`` make the edges of a ``graph``.
"""
