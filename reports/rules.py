"""The properties that only runs with a real etcd check: etcd's own, then those of the API servers on it."""

from __future__ import annotations

from kchaos.properties import store
from kchaos.properties.etcd import ETCD

ON_ETCD = {**ETCD, **{one.id: one for one in store.PROPERTIES}}
