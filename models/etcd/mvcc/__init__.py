"""etcd's store of keys: every revision since the last compaction, transactions on it, and its watchers.

The behaviour is that of https://etcd.io/docs/v3.6/learning/api/.
tests/etcd_differential holds it to real etcd.
"""

from kchaos.models.etcd.mvcc.history import History, Record
from kchaos.models.etcd.mvcc.requests import MAX_OPS, is_read_only, validate
from kchaos.models.etcd.mvcc.store import Store
from kchaos.models.etcd.mvcc.versions import DIFFERENCES
from kchaos.models.etcd.mvcc.watch import CATCH_UP_S, Stream

__all__ = ["CATCH_UP_S", "DIFFERENCES", "MAX_OPS", "History", "Record", "Store", "Stream", "is_read_only", "validate"]
