"""Real systems: etcd clusters as processes or containers, their client, Toxiproxy, and the Runtime on plain asyncio.

May import only :mod:`kchaos.runtime`, :mod:`kchaos.scenario` and the layers below them; nothing of the simulation.
"""
