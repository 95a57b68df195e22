"""An etcd cluster in containers, with one Toxiproxy per member so that every directed pair can be cut.

Cutting one listener does not isolate a member, since it also dials its peers. So each *source* member has a Toxiproxy
container and shares its network namespace. Member j advertises ``http://etcd<j>:<2400+j>``. In member a, ``etcd<j>`` is
an extra host that resolves to a's own Toxiproxy on 127.0.0.1. There the proxy ``a->j`` listens on 2400+j and forwards
to ``node<j>:2380``, the network alias of j's Toxiproxy and therefore of j.

That address outlives the member, and refuses connections at once while the member is down. A member's own address would
disappear with it. Docker's name server takes many seconds to report that, and Toxiproxy removes no toxic or proxy while
it is dialling.

Data is stored on the container's own file system. It survives SIGKILL and restart (a tmpfs would not: Docker unmounts
it when the process ends) and is removed with the container, so there are no volumes to clean up.
"""

from __future__ import annotations

import atexit
import threading
import time
from collections.abc import Callable, Sequence
from http.client import HTTPException
from pathlib import Path
from typing import Any

from testcontainers.core.container import DockerContainer

from kchaos.errors import HarnessError, InvalidScenario
from kchaos.real import images
from kchaos.real.base import STOPS_WITHIN_S, Base, from_outside, paused_from_outside
from kchaos.real.binaries import OLDEST, parse_version
from kchaos.real.cluster import Clients
from kchaos.real.daemon import RUN, ContainerSpec, Daemon, ryuk
from kchaos.real.database_file import database_exists
from kchaos.real.launch import Setup
from kchaos.real.leases import Lease, sweep
from kchaos.real.links import ToxicLinks
from kchaos.real.logs import exited, reason
from kchaos.real.ports import HOST, Ports
from kchaos.real.probe import post
from kchaos.real.startup import FLAGS, JOIN, STARTED, not_serving, reads
from kchaos.real.toxiproxy import Toxiproxy
from kchaos.real.traffic import Traffic

CLIENT_PORT, PEER_PORT, API_PORT = 2379, 2380, 8474
FIRST_LISTEN = 2400
"""Proxies to member j listen on this port plus j."""
READY_WITHIN_S = 60.0
POLL_S = 0.03
GONE_WITHIN_S = 30.0
"""How long a killed container may take to exit; Docker is slow on a busy machine."""
TRIES = 3
"""Attempts to start, each with new ports, in case another program takes one first."""
DATA = "/kchaos-data"
_STATES = {"running": "running", "paused": "paused"}
_TAKEN = "taken by another program"


class ContainerCluster(Base):
    """Implements :class:`kchaos.real.cluster.Cluster` on containers. ``image`` and ``toxiproxy`` are image names."""

    def __init__(
        self,
        size: int = 3,
        image: str | None = None,
        *,
        toxiproxy: str = images.TOXIPROXY,
        flags: Sequence[str] = (),
        clients: Clients | None = None,
        setup: Setup | None = None,
    ) -> None:
        super().__init__(size, flags, clients, setup)
        self._image = image or images.ETCD
        self._toxiproxy = toxiproxy
        self._swap_lock = threading.Lock()
        """Held while reading from a member's container, so that it is not replaced meanwhile."""
        self._reset()

    def _reset(self) -> None:
        self._daemon: Daemon | None = None
        self._lease: Lease | None = None
        self._ports = Ports()
        self._clients: dict[str, int] = {}
        self._apis: dict[str, int] = {}
        self._etcds: dict[str, DockerContainer] = {}
        self._proxies: dict[str, DockerContainer] = {}
        self._paused: set[str] = set()
        self._killed: set[str] = set()
        self._wiped: set[str] = set()
        """Members whose next restart replaces their container."""
        self._old_logs: dict[str, list[str]] = {member: [] for member in self.members}
        self._network = ""
        self._ryuk_watches = False
        self._links = None

    # start and stop

    def _bring_up(self) -> None:
        if self._lease is not None:
            raise HarnessError("the cluster is started already")
        for attempt in range(TRIES):
            try:
                atexit.register(self.stop)
                self._start()
                return
            except BaseException as error:  # Ctrl-C included, at any moment
                try:
                    self._clean()
                except HarnessError as left:  # the first error has the cause
                    error.add_note(str(left))
                if not isinstance(error, HarnessError) or _TAKEN not in str(error) or attempt == TRIES - 1:
                    raise

    def _start(self) -> None:
        lease = self._lease = Lease()
        lease.own_label(f"{RUN}={lease.id}")
        daemon = self._daemon = Daemon(lease.id, lease.path)
        sweep(hook=daemon.remove)
        daemon.remove_orphans()
        proxied = len(self.members) > 1 or bool(self.clients)
        daemon.ensure_images([self._image, *([self._toxiproxy] if proxied else [])])
        self._clients = {member: self._ports.take() for member in self.members}
        self._apis = {member: self._ports.take() for member in self.members if proxied}
        self._take_link_ports(self._ports)
        self._check_not_stopping()
        self._network = daemon.network(f"kchaos-{lease.id}")
        with ryuk(daemon) as self._ryuk_watches:
            started = daemon.each("start a container", self._start_member, self.members)
        self._etcds = dict(zip(self.members, started, strict=True))
        # create the proxies only now, so that peers refuse connections until all have started (see STARTED)
        self._wait_for_members(lambda member: STARTED in self.log(member))
        servers = dict(zip(self._apis, daemon.each("set up Toxiproxy", self._create_proxies, self._apis), strict=True))
        self._traffic = Traffic({member: self.endpoint(member) for member in self.members})
        self._links = ToxicLinks(
            {(a, b): (servers[a], f"{a}-{b}") for a in servers for b in servers if a != b}
            | {(a, b): (servers[b], f"{a}-{b}") for a, b in self._link_ports},
            self._traffic,
            self._paused.__contains__,
        )
        self._wait_for_members(lambda member: reads(HOST, self._clients[member]))
        self._versions = {
            "etcd": self._version(),
            "backend": "containers",
            "image": self._image,
            "docker": daemon.version(),
        }
        if proxied:
            self._versions["toxiproxy"] = servers["m1"].version()

    def _peer_address(self, number: int, address: int) -> str:
        return f"etcd{number}:{FIRST_LISTEN + number}"

    def _start_member(self, member: str) -> DockerContainer:
        """Start a member's Toxiproxy and then its etcd, without waiting for those of the others."""
        daemon = self._docker()
        if member in self._apis:
            self._proxies[member] = daemon.start(self._toxiproxy_spec(member, self._network))
        return daemon.start(self._etcd_spec(member, self._network))

    def _toxiproxy_spec(self, member: str, network: str) -> ContainerSpec:
        """Return the spec of a member's Toxiproxy container, which also holds the member's names and ports."""
        return ContainerSpec(
            name=f"{network}-toxiproxy-{member}",
            image=self._toxiproxy,
            command=["-host=0.0.0.0", "-proxy-metrics"],
            network=network,
            aliases=[f"node{_number(member)}"],
            hosts={f"etcd{_number(one)}": HOST for one in self.members},
            ports={API_PORT: self._apis[member], CLIENT_PORT: self._clients[member]}
            | {port: port for (_, target), port in self._link_ports.items() if target == member},
        )

    def _create_proxies(self, source: str) -> Toxiproxy:
        """Create the proxies from a member to its peers, and from its clients to it."""
        server = self._wait_for_toxiproxy(source)
        for target in self.members:
            if target != source:
                server.create(f"{source}-{target}", f"0.0.0.0:{listens(target)}", f"node{_number(target)}:{PEER_PORT}")
        for (client, member), port in self._link_ports.items():
            if member == source:
                server.create(f"{client}-{member}", f"0.0.0.0:{port}", f"{HOST}:{CLIENT_PORT}")
        return server

    def _wait_for_toxiproxy(self, member: str) -> Toxiproxy:
        server = Toxiproxy(HOST, self._apis[member])
        container = self._proxies[member].get_wrapped_container()
        until = time.monotonic() + READY_WITHIN_S
        while True:
            self._check_not_stopping()
            try:
                server.version()
                return server
            except HarnessError as error:
                container.reload()
                if container.status == "exited":
                    raise HarnessError(f"Toxiproxy of {member} has ended: {reason(_text(container))}") from None
                if time.monotonic() > until:
                    raise HarnessError(
                        f"{error}, {READY_WITHIN_S:g} s after the start of its container: "
                        f"kchaos must run where the Docker daemon publishes ports"
                    ) from error
                time.sleep(POLL_S)

    def _etcd_spec(self, member: str, network: str) -> ContainerSpec:
        peers = {one: f"http://etcd{_number(one)}:{listens(one)}" for one in self.members}
        flags = {
            "name": member,
            "data-dir": DATA,
            "listen-client-urls": f"http://0.0.0.0:{CLIENT_PORT}",
            "advertise-client-urls": f"http://{self.endpoint(member)}",
            "listen-peer-urls": f"http://0.0.0.0:{PEER_PORT}",
            "initial-advertise-peer-urls": peers[member],
            "initial-cluster": ",".join(f"{one}={url}" for one, url in peers.items()),
            "initial-cluster-token": network,
            "initial-cluster-state": "new",
        }
        return ContainerSpec(
            name=f"{network}-{member}",
            image=self._image,
            entrypoint=["etcd"],
            command=[*(f"--{name}={value}" for name, value in flags.items()), *FLAGS, *self._flags],
            network=network,
            # a single member without clients has no Toxiproxy
            hosts={f"etcd{_number(member)}": HOST},
            ports={CLIENT_PORT: self._clients[member]},
            beside=str(self._proxies[member].get_wrapped_container().id) if member in self._proxies else "",
        )

    def _wait_for_members(self, good: Callable[[str], bool]) -> None:
        waiting = list(self.members)
        until = time.monotonic() + READY_WITHIN_S
        while True:
            self._check_not_stopping()
            results = [good(member) for member in waiting]
            waiting = [member for member, yes in zip(waiting, results, strict=True) if not yes]
            for member in waiting:
                if self.state(member) == "exited":
                    # an old etcd does not know our flags
                    etcd_version(self._docker().run_program(self._image, "etcd", "--version"), self._image)
                    raise HarnessError(f"etcd {member} has ended: {reason(self.log(member))}")
            if not waiting:
                return
            if time.monotonic() > until:
                raise not_serving(waiting, READY_WITHIN_S, self.log(waiting[0]))
            time.sleep(POLL_S)

    def _version(self) -> str:
        """Return the etcd version of the running container, since the image's tag may be wrong."""
        try:
            version = post(self.endpoint("m1"), "maintenance/status", {}, READY_WITHIN_S)["version"]
        except (OSError, HTTPException, ValueError) as error:
            raise HarnessError(f"etcd m1 stopped answering right after its start ({error}): run again") from error
        return etcd_version(f"etcd Version: {version}", self._image)

    def _clean(self) -> None:
        daemon, lease, ports = self._daemon, self._lease, self._ports
        try:
            if daemon is not None:
                daemon.settle()
                if lease is not None:
                    lease.clean(daemon.remove)
            elif lease is not None:  # nothing was created yet
                lease.release()
        finally:
            if lease is not None:
                lease.leave()
            if daemon is not None:
                daemon.close()
            ports.close()
            self._reset()
            atexit.unregister(self.stop)

    # members

    def endpoint(self, member: str) -> str:
        """Return a member's client address as host:port; it survives restarts."""
        self._check_member(member)
        if member not in self._clients:
            raise HarnessError("the cluster is not started")
        return f"{HOST}:{self._clients[member]}"

    def kill(self, member: str) -> None:
        """Send SIGKILL to a member, if it is running, and wait until it is gone."""
        with self._lock:
            if self.state(member) == "exited":
                return
            container = self._container(member)

            self._killed.add(member)

            def kill() -> None:
                container.kill()
                container.wait(timeout=GONE_WITHIN_S)

            self._docker().ask(f"kill {member}", kill)
            self._paused.discard(member)

    def shut_down(self, member: str) -> bool:
        """As in :class:`kchaos.real.cluster.Cluster`."""
        with self._lock:
            if self.state(member) == "exited":
                return True
            daemon, container = self._docker(), self._container(member)
            self._killed.add(member)
            daemon.signal(container, "SIGTERM", f"stop {member}")
        until = time.monotonic() + STOPS_WITHIN_S
        while self.state(member) != "exited":
            if time.monotonic() > until:
                self.kill(member)
                return False
            time.sleep(POLL_S)
        return True

    def database_exists(self, member: str) -> bool | None:
        """As in :class:`kchaos.real.cluster.Cluster`."""
        with self._swap_lock:
            container = self._container(member)
            self._docker().ask(f"inspect {member}", container.reload)
        pid = int(container.attrs["State"]["Pid"])
        return database_exists(pid) if _runs(pid, self._network) else None

    def restart(self, member: str) -> None:
        """Restart a stopped member with its data, and wait for its container.

        Raises HarnessError if it exits at once.
        """
        with self._lock:
            if self.state(member) != "exited":
                return
            if member in self._wiped:
                self._replace_container(member)
            else:
                self._docker().ask(f"start {member} again", self._container(member).start)
            self._killed.discard(member)
            if self.state(member) == "exited":
                raise exited(member, self.log(member))

    def wipe(self, member: str) -> None:
        """As in :class:`kchaos.real.cluster.Cluster`. The data goes with the container, at the restart."""
        with self._lock:
            self.kill(member)
            self._wiped.add(member)
        self._traffic.replaced(member)

    def _replace_container(self, member: str) -> None:
        """Start a new container before removing the old one, so that the member has one even if that fails."""
        daemon, old = self._docker(), self._container(member)
        log = self._read(member, old)
        spec = self._etcd_spec(member, self._network)
        spec = spec._replace(name=f"{spec.name}-{len(self._old_logs[member]) + 2}", command=[*spec.command, JOIN])
        with ryuk(daemon, self._ryuk_watches):
            new = daemon.ask(f"start a new {member}", lambda: daemon.start(spec))
        with self._swap_lock:
            self._etcds[member] = new
            self._old_logs[member].append(log)
        self._wiped.discard(member)
        daemon.ask(f"remove the old {member}", lambda: old.remove(v=True))

    def pause(self, member: str) -> None:
        """Freeze a member, if it is running."""
        with self._lock:
            if self.state(member) == "running":
                self._paused.add(member)
                self._docker().ask(f"pause {member}", self._container(member).pause)

    def resume(self, member: str) -> None:
        """Unfreeze a member, if it is paused."""
        with self._lock:
            if self.state(member) == "paused":
                self._docker().ask(f"resume {member}", self._container(member).unpause)
                self._paused.discard(member)

    def state(self, member: str) -> str:
        """Return running, paused or exited. Raises HarnessError if a container was removed or a Toxiproxy has ended."""
        with self._swap_lock:
            container = self._container(member)
            assert self._lease is not None
            states = self._docker().states(self._lease.id)
        for one in self._proxies:
            proxy = self._proxies[one].get_wrapped_container()
            if states.get(proxy.name) != "running":
                detail = (
                    "was removed"
                    if proxy.name not in states
                    else f"has ended by itself: {reason(self._read(f'toxiproxy-{one}', proxy))}"
                )
                raise HarnessError(f"Toxiproxy of {one} {detail}")
        if container.name not in states:
            raise HarnessError(f"the container of {member} was removed by someone else")
        return _STATES.get(states[container.name], "exited")

    def disturbed(self, member: str) -> str:
        """As in :class:`kchaos.real.cluster.Cluster`."""
        with self._lock:
            state = self.state(member)
            if state == "paused" and member not in self._paused:
                return paused_from_outside(member)
            if state != "exited" or member in self._killed:
                return ""
            container = self._container(member)
            self._docker().ask(f"inspect {member}", container.reload)
            code = int(container.attrs["State"]["ExitCode"])  # 128 plus the signal's number
            return from_outside(member, 128 - code if code > 128 else code)

    def log(self, member: str) -> str:
        """Return a member's log, across all restarts."""
        with self._swap_lock:
            newest = self._read(member, self._container(member))
            return "".join((*self._old_logs[member], newest))

    def _read(self, name: str, container: Any) -> str:
        return self._docker().ask(f"read the log of {name}", lambda: _text(container))

    def keep_logs(self, folder: Path) -> Sequence[Path]:
        """Write the logs of all members and proxies into a folder, creating it if needed."""
        self._docker()
        named = dict(self._etcds) | {f"toxiproxy-{member}": one for member, one in sorted(self._proxies.items())}
        kept = []
        try:
            folder.mkdir(parents=True, exist_ok=True)
            for name, container in named.items():
                path = folder / f"{name}.log"
                text = self.log(name) if name in self.members else self._read(name, container.get_wrapped_container())
                path.write_text(text, encoding="utf-8")
                kept.append(path)
        except OSError as error:
            raise HarnessError(f"the logs can't be saved in {folder}: {error.strerror}") from error
        return kept

    def _container(self, member: str) -> Any:
        self._check_member(member)
        if member not in self._etcds:
            raise HarnessError("the cluster is not started")
        return self._etcds[member].get_wrapped_container()

    def _docker(self) -> Daemon:
        if self._daemon is None:
            raise HarnessError("the cluster is not started")
        return self._daemon


def etcd_version(printed: str, image: str) -> str:
    """Parse the output of an image's ``etcd --version``. Raises InvalidScenario if it is not etcd >= 3.4."""
    found = parse_version(printed)
    if found is None:
        raise InvalidScenario(f"the image {image} holds no etcd server: `etcd --version` says {printed.strip()[:80]!r}")
    if found.release < OLDEST:
        raise InvalidScenario(f"the image {image} holds etcd {found.text}; kchaos needs 3.4 or newer", hint=images.ETCD)
    return found.text


def listens(member: str) -> int:
    """Return the port of the proxies that lead to a member."""
    return FIRST_LISTEN + _number(member)


def _number(member: str) -> int:
    return int(member.removeprefix("m"))


def _text(container: Any) -> str:
    return bytes(container.logs()).decode(errors="replace")


def _runs(pid: int, argument: str) -> bool:
    try:
        return argument.encode() in Path(f"/proc/{pid}/cmdline").read_bytes()
    except OSError:  # it has ended, or this /proc is not that of the daemon's host
        return False
