"""The state machine of one member of etcd: keys, leases, users, members and alarms. See models/etcd/README.md."""

from kchaos.models.etcd.server.entries import Login, MemberChange, Proposal, Publish, SetClusterVersion
from kchaos.models.etcd.server.image import Backup, Image, restore
from kchaos.models.etcd.server.leases import Lease
from kchaos.models.etcd.server.members import STEADY_S, Peers, cluster_id, new_member
from kchaos.models.etcd.server.routes import Route, route
from kchaos.models.etcd.server.state import Settings, State
from kchaos.models.etcd.server.users import Auth, User
from kchaos.models.etcd.server.versions import DIFFERENCES

__all__ = [
    "DIFFERENCES",
    "STEADY_S",
    "Auth",
    "Backup",
    "Image",
    "Lease",
    "Login",
    "MemberChange",
    "Peers",
    "Proposal",
    "Publish",
    "Route",
    "SetClusterVersion",
    "Settings",
    "State",
    "User",
    "cluster_id",
    "new_member",
    "restore",
    "route",
]
