"""The properties that kchaos checks: each has a statement, a source and a monitor that reads a recorded Run.

``catalog`` lists the Kubernetes properties, ``advice`` and ``advice_texts`` say what to change, ``etcd`` has the etcd
properties and ``user`` the user-defined ones.
"""

if __name__ != "kchaos.properties":
    raise ImportError(
        "import kchaos.properties, not properties: the same module under two names would be two different modules"
    )
