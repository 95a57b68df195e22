"""The reports for a run of real etcd: an HTML page (:func:`kchaos.reports.etcd.page.html`) and terminal output.

The modules named ``cluster_*`` are for a control plane that runs on it.

May import the rest of `kchaos.reports`, the engine and the layers below it.
"""
