"""The control plane on a real etcd: `kchaos run --store etcd`, and sessions for state machines and pytest.

Only ``options`` can be imported without the extra ``etcd``.
"""
