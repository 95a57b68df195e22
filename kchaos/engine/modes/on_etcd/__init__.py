"""The control plane on a real etcd: `kchaos run --store etcd`, and sessions for state machines and pytest.

``session`` and what it uses need the extra ``etcd``, so import them only once that store is chosen.
"""
