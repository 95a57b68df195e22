"""The reports for a run of real etcd: an HTML page (:func:`kchaos.reports.etcd.page.html`) and terminal output.

May import the rest of `kchaos.reports`, `kchaos.engine.etcd` and the layers below the engine.
"""
