"""The record of a run: its entries, its file format, the recorder and a view of the current objects.

May import `kchaos.sim`, `kchaos.real` and the layers below them. Everything specific to etcd belongs in
:mod:`kchaos.etcd`.
"""
