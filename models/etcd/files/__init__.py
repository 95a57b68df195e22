"""A member's data directory on a simulated disk, in real etcd's layout and bytes (models/etcd/README.md).

`writing` does what etcd does to its files, and `reading` starts from them. What is written are `pieces`, which become
bytes only when somebody needs them: through `requests` for entries, and `backend` for the database.
`imported` reads a directory for a new cluster.
"""

from kchaos.models.etcd.files.imported import committed
from kchaos.models.etcd.files.reading import Recovered, Refused
from kchaos.models.etcd.files.writing import BrokenRule, Fatal, Files

__all__ = ["BrokenRule", "Fatal", "Files", "Recovered", "Refused", "committed"]
