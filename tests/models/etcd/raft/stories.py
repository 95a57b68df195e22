"""Plays the stories in fixtures/raft: `python -m tests.models.etcd.raft.stories [--rewrite] [FILE...]`.

A line that starts with `> ` is a command, and the indented lines below it are what happens. See models/etcd/README.md.
"""

import argparse
import difflib
import sys
from pathlib import Path

from kchaos.models.etcd.raft import Change, Settings
from tests.models.etcd.raft.bare import NAMES, VERBS, Bare, show_entry

STORIES = sorted((Path(__file__).parents[4] / "fixtures" / "raft").glob("*.txt"))


class BadStory(Exception):
    pass


def ids(words):
    for word in words:
        if len(word) != 1 or word not in NAMES[1:]:
            raise BadStory(f"members are named a to g, not {word!r}")
    return [NAMES.index(word) for word in words]


def show_message(message):
    kind, at = message.kind, f"{message.log_index}/{message.log_term}"
    entries = " ".join(map(show_entry, message.entries))
    if kind == "append":
        text = f"after {at} [{entries}] commit {message.commit}"
    elif kind == "append-reply" and message.refused:
        text = f"no match at {message.log_index}, try {message.hint}/{message.log_term}"
    elif kind in ("append-reply", "read-reply"):
        text = f"up to {message.log_index}"
    elif kind in ("vote", "pre-vote"):
        text = f"last {at}"
    elif kind.endswith("vote-reply"):
        text = "no" if message.refused else "yes"
    elif kind == "snapshot":
        text = f"at {message.context.log_index}/{message.context.term}"
    else:
        text = " ".join(one.data for one in message.entries if isinstance(one.data, str))
    term = f" (term {message.term})" if message.term else ""
    return f"{NAMES[message.sender]} -> {NAMES[message.to]} {kind}{term} {text}".rstrip()


class Player:
    """Each method `do_NAME` is a command."""

    bare = None

    def node(self, name):
        host = self.bare.hosts.get(*ids([name]))
        if host is None or host.node is None:
            raise BadStory(f"{name} does not run: write `start {name}` first")
        return host.node

    def asked(self, node, taken):
        if not taken:
            self.bare.say(node.id, "drops it")

    def do_cluster(self, *words):
        settings = {name: int(value) for name, _, value in (word.partition("=") for word in words) if value}
        members = [word for word in words if "=" not in word]
        learners = [word[1:] for word in members if word[0] == "~"]
        self.bare = Bare(ids([word for word in members if word[0] != "~"]), ids(learners), Settings(**settings))

    def do_campaign(self, name):
        self.node(name).campaign()

    def do_propose(self, name, *values):
        for value in values:
            self.asked(self.node(name), self.node(name).propose(value))

    def do_change(self, name, *words):
        steps = tuple((VERBS[word[0]], *ids([word[1:]])) for word in words if word not in ("stay", "leave"))
        self.asked(self.node(name), self.node(name).propose_change(Change(steps, stay_joint="stay" in words)))

    def do_read(self, name):
        self.asked(self.node(name), self.bare.read(self.node(name).id))

    def do_transfer(self, name, to):
        self.asked(self.node(name), self.node(name).transfer(*ids([to])))

    def do_tick(self, ticks, *members):
        for _ in range(int(ticks)):
            self.bare.tick(ids(members) or list(self.bare.hosts))
            self.bare.settle()

    def do_settle(self):
        self.bare.settle()

    def do_hop(self, hops="1"):
        for _ in range(int(hops)):
            messages, self.bare.network = self.bare.network, []
            for message in messages:
                line = len(self.bare.said)
                arrived = self.bare.deliver(message)
                self.bare.said.insert(line, show_message(message) + ("" if arrived else ": lost"))

    def do_trace(self):
        while self.bare.network:
            self.do_hop()

    def do_lose(self):
        self.bare.said += [f"{show_message(one)}: lost" for one in self.bare.network]
        self.bare.network = []

    def do_split(self, *groups):
        side = {one: group for group in groups for one in ids(group)}
        everyone = range(1, len(NAMES))
        self.bare.cuts = {(one, other) for one in everyone for other in everyone if side.get(one) != side.get(other)}

    def do_cut(self, one, other):
        self.bare.cuts |= {tuple(ids([one, other])), tuple(ids([other, one]))}

    def do_heal(self):
        self.bare.cuts = set()

    def do_crash(self, name):
        self.bare.crash(self.node(name).id)

    def do_start(self, *members):
        for one in ids(members):
            self.bare.start(one)

    def do_stall(self, name):
        self.bare.hosts[self.node(name).id].slow = True

    def do_sync(self, name):
        self.bare.hosts[self.node(name).id].slow = False

    def do_compact(self, name):
        self.bare.compact(self.node(name).id)

    def do_unreachable(self, name, other):
        self.node(name).report_unreachable(*ids([other]))

    def do_logs(self):
        for node in self.bare.running():
            log = node.log
            entries = [f"(snapshot {log.start}/{log.start_term})"] * (log.start > 0) + [*map(show_entry, log.entries)]
            self.bare.say(node.id, f"{node.role:<13} term {node.term} commit {log.commit}: {' '.join(entries)}".strip())

    def do_progress(self, name):
        for member, one in self.node(name).leading.followers.items():
            self.bare.say(member, f"{one.mode}, match {one.match}, next {one.next}, {len(one.in_flight)} in flight")

    def play(self, line):
        verb, *words = line.split()
        if not hasattr(self, f"do_{verb}"):
            known = ", ".join(name[3:] for name in vars(Player) if name.startswith("do_"))
            raise BadStory(f"there is no command {verb!r}; write one of {known}")
        if self.bare is None and verb != "cluster":
            raise BadStory("write `cluster a b c` first")
        getattr(self, f"do_{verb}")(*words)
        for member in self.bare.hosts:
            self.bare.work(member)
        said, self.bare.said = self.bare.said, []
        return said


def retold(path):
    """Return the story with what happens today."""
    player, out = Player(), []
    for number, line in enumerate(path.read_text(encoding="utf-8").splitlines(), start=1):
        if not line.startswith("  "):
            out.append(line)
        if line.startswith("> "):
            try:
                quiet = line.endswith(" ...")
                said = [one for part in line[2:].removesuffix(" ...").split(";") for one in player.play(part)]
            except (BadStory, TypeError, ValueError, KeyError) as error:
                raise BadStory(f"{path}:{number}: {error}") from error
            out += [] if quiet else [f"  {one}" for one in said]
    return "\n".join(out) + "\n"


def main(arguments):
    parser = argparse.ArgumentParser(description="Play Raft stories, and show where they differ from their files.")
    parser.add_argument("--rewrite", action="store_true", help="write what happens into the files")
    parser.add_argument("files", nargs="*", type=Path, default=STORIES)
    options = parser.parse_args(arguments)
    differs = False
    for path in options.files:
        try:
            before, now = path.read_text(encoding="utf-8"), retold(path)
        except (BadStory, OSError) as error:
            parser.exit(2, f"{error}\n")
        if before != now and options.rewrite:
            path.write_text(now, encoding="utf-8")
        elif before != now:
            differs = True
            sys.stdout.writelines(difflib.unified_diff(before.splitlines(True), now.splitlines(True), str(path), "now"))
    return int(differs)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
