"""The reference implementation of Kubernetes: pure decision functions and thin I/O layers over a Runtime.

``cluster`` assembles the subpackages; their layers are listed in pyproject.toml. Models may import ``kchaos.sim``,
``history``, ``nemesis`` and the layers below them, but not properties or the engine.
"""

if __name__ != "kchaos.models":
    raise ImportError(
        "import kchaos.models, not models: the same module under two names would be two different modules"
    )
