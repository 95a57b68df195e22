"""Runs of `kchaos run`, `operator` and `etcd` on the dashboard.

In the run's process, ``of_*`` turn its progress into ``news``, which the ``publisher`` hands to a ``courier`` process.
In `kchaos up`, the ``route`` puts them on the ``board``, and ``pages`` shows that.
"""

PATH = "/kchaos/runs"
