"""Raft as etcd runs it, without a clock, a disk or a network. `node.py` has the contract, `rules.py` the safeguards.

"Paper" is Ongaro and Ousterhout, In Search of an Understandable Consensus Algorithm (extended version, 2014).
"Thesis" is Ongaro, Consensus: Bridging Theory and Practice (2014).
"""

from kchaos.etcd.wal.messages import ADD, ADD_LEARNER, JOINT_CHANGE, MEMBER_CHANGE, NORMAL, REMOVE, UPDATE, HardState
from kchaos.models.etcd.raft.config import Change, Config, ImpossibleChange
from kchaos.models.etcd.raft.messages import Entry, Message, Panic, Ready, Settings, Snapshot
from kchaos.models.etcd.raft.node import CANDIDATE, FOLLOWER, LEADER, PRE_CANDIDATE, Node

__all__ = [
    "ADD", "ADD_LEARNER", "CANDIDATE", "FOLLOWER", "JOINT_CHANGE", "LEADER", "MEMBER_CHANGE", "NORMAL",
    "PRE_CANDIDATE", "REMOVE", "UPDATE", "Change", "Config", "Entry", "HardState", "ImpossibleChange", "Message",
    "Node", "Panic", "Ready", "Settings", "Snapshot",
]  # fmt: skip
