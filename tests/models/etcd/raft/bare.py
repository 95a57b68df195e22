"""Raft nodes with a list for a network and a dict for a disk. Each step checks the five properties of Figure 3."""

from kchaos.models.etcd.raft import (
    ADD,
    ADD_LEARNER,
    LEADER,
    NORMAL,
    REMOVE,
    Change,
    Config,
    HardState,
    ImpossibleChange,
    Node,
    Snapshot,
)

NAMES = "-abcdefg"
VERBS = {"+": ADD, "-": REMOVE, "~": ADD_LEARNER}


def names(ids):
    return " ".join(NAMES[one] for one in ids)


def show_config(config):
    parts = {"voters": config.voters, "and old voters": config.outgoing, "learners": config.learners}
    return ", ".join(f"{what} {names(ids)}" for what, ids in parts.items() if ids)


def show_entry(entry):
    data = entry.data
    if isinstance(data, Change):
        signs = {verb: sign for sign, verb in VERBS.items()}
        data = "".join(signs[verb] + NAMES[member] for verb, member in data.steps) or "leave"
    return f"{entry.log_index}/{entry.term}" + (f"={data}" if data else "")


class Loaded:
    """Dice that always show the same: a times out after 10 ticks, b after 11, and so on."""

    def __init__(self, number):
        self.number = number

    def randrange(self, stop):
        return self.number % stop


class Host:
    def __init__(self, config):
        self.node = None
        self.hard, self.snapshot, self.entries = HardState(), Snapshot(config=config, data=()), []
        self.applied = ()
        self.slow = False
        self.writing = None
        self.seen = None


class Bare:
    def __init__(self, voters, learners, settings):
        self.settings, self.founders = settings, Config(tuple(voters), tuple(learners))
        self.hosts, self.network, self.cuts, self.said = {}, [], set(), []
        self.leaders, self.written, self.committed, self.reads = {}, {}, [], {}
        for one in (*voters, *learners):
            self.start(one)

    def say(self, member, text):
        self.said.append(f"{NAMES[member]} {text}")

    def running(self):
        return [host.node for host in self.hosts.values() if host.node]

    def start(self, member):
        host = self.hosts.setdefault(member, Host(self.founders))
        host.applied = host.snapshot.data
        dice = Loaded(member - 1)
        host.node = Node(member, self.settings, dice, lambda: host.applied, host.hard, host.snapshot, host.entries)
        host.seen = (host.node.role, host.node.term, 0, ())
        self.work(member)

    def crash(self, member):
        host = self.hosts[member]
        host.node = host.writing = None
        host.slow = False

    def compact(self, member):
        host = self.hosts[member]
        host.snapshot = host.node.snapshot(host.applied)
        host.node.compact(host.snapshot.log_index)

    def read(self, member):
        token = len(self.reads) + 1
        self.reads[token] = len(self.committed)
        return self.hosts[member].node.read_index(token)

    def work(self, member):
        """Do what the node asks, as far as its disk allows."""
        host = self.hosts[member]
        while host.node:
            self._watch(host)
            if host.writing is None:
                if (ready := host.node.ready()) is None:
                    return
                self.network += ready.send_before_sync
                host.writing = ready
            if host.slow and host.writing.must_sync:
                return
            self.finish(host)

    def finish(self, host):
        node, ready, host.writing = host.node, host.writing, None
        if ready.snapshot:
            host.snapshot, host.entries, host.applied = ready.snapshot, [], ready.snapshot.data
            assert list(host.applied) == [entry for entry, _ in self.committed[: ready.snapshot.log_index]]
            self.say(
                node.id, f"installs a snapshot at {ready.snapshot.log_index}: {show_config(ready.snapshot.config)}"
            )
        if ready.entries:
            host.entries = [one for one in host.entries if one.log_index < ready.entries[0].log_index] + ready.entries
        if ready.must_sync:  # a crash loses a commit index that was written alone
            host.hard = node._saved
        self.network += ready.send_after_sync
        if ready.committed:
            self.say(node.id, f"applies {' '.join(map(show_entry, ready.committed))}")
        for entry in ready.committed:
            self._apply(host, entry)
        for token, log_index in ready.reads:
            stale = log_index < self.reads[token]
            assert self.settings.lease_reads or not stale, "stale read"
            self.say(node.id, f"may read at {log_index}" + f": STALE, {self.reads[token]} was applied before" * stale)
        node.advance(ready)

    def _apply(self, host, entry):
        host.applied += (entry,)
        assert len(host.applied) == entry.log_index
        if entry.log_index > len(self.committed):
            self.committed.append((entry, host.node.term))
        assert self.committed[entry.log_index - 1][0] == entry, "state machine safety"
        if entry.type != NORMAL:
            try:
                self.say(host.node.id, f"has {show_config(host.node.apply_change(entry.data))}")
            except ImpossibleChange as error:
                self.say(host.node.id, f"rejects the change: {error}")

    def _watch(self, host):
        node, log = host.node, host.node.log
        role, term, leader, entries = host.seen
        host.seen = (node.role, node.term, node.leader, tuple(log.entries))
        if (role, term, leader) != host.seen[:3]:
            follows = node.leader not in (0, node.id)
            self.say(
                node.id, f"{f'follows {NAMES[node.leader]}' if follows else f'is {node.role}'} in term {node.term}"
            )
        for entry in log.entries:
            held = (entry, log.term_at(entry.log_index - 1))
            assert self.written.setdefault((entry.log_index, entry.term), held) == held, "log matching"
        if node.role == LEADER:
            assert self.leaders.setdefault(node.term, node.id) == node.id, "election safety"
            if (role, term) == (LEADER, node.term):
                kept = [one for one in entries if one.log_index > log.start]
                assert log.entries[: len(kept)] == kept, "leader append-only"
            for entry, known_in in self.committed[log.start :]:
                assert known_in >= node.term or log.term_at(entry.log_index) == entry.term, "leader completeness"

    def deliver(self, message):
        """Hand over a message, and return whether it arrived."""
        host, sender = self.hosts.get(message.to), self.hosts[message.sender].node
        arrived = bool(host and host.node and (message.sender, message.to) not in self.cuts)
        if arrived:
            host.node.step(message)
            self.work(message.to)
        if message.kind == "snapshot" and sender:
            sender.report_snapshot(message.to, arrived=arrived)
        return arrived

    def settle(self):
        for _ in range(10_000):
            if not self.network:
                return
            self.deliver(self.network.pop(0))
        raise AssertionError("the messages never end")

    def tick(self, members):
        for one in members:
            if node := self.hosts[one].node:
                node.tick()
                self.work(one)
