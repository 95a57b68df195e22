"""Power cuts of one real etcd member (docs/etcd/power-cuts.md).

``load`` and ``recorder`` run it under strace, ``trials`` starts it again, and ``search`` ties them together. The other
modules do no I/O: trace → disk → states → sample, then promises → judge → result.
"""
