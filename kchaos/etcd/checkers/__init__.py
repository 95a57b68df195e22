"""Pure checkers for histories of etcd: linearizability, durability, watches and agreement between members.

May import the rest of `kchaos.history` and the layers below it.
"""
