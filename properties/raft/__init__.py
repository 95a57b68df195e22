"""The properties of a simulated etcd. ``declared`` has those of its members, ``alone`` adds those of its clients.

The checkers are in `kchaos.etcd.raft_checkers`. May import the rest of `kchaos.properties` and the layers below it.
"""
