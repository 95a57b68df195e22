"""API servers that keep their objects in etcd. No I/O happens here: they reach etcd through ``connection.Connection``.

See docs/adr/0009-control-plane-on-etcd.md.
"""
