"""The commands that exist in every simulated container.

A running command is a generator of steps, and returns its exit code. Whoever drives it does the waiting.
"""

from __future__ import annotations

import posixpath
import re
from collections.abc import Callable, Generator
from datetime import UTC, datetime
from itertools import dropwhile
from typing import NamedTuple

from kchaos.models.containers.script import MAX_TEXT, Command, Unsupported, expand, parse
from kchaos.models.containers.surroundings import Surroundings

STDOUT, STDERR = 1, 2
NOT_FOUND, INTERRUPTED = 127, 130
MAX_DEPTH = 16
_ASSIGNMENT = re.compile(r"[A-Za-z_]\w*=", re.ASCII)
_DURATION = re.compile(r"(\d{1,15}\.?\d*|\.\d+)([smhd]?)", re.ASCII)
_UNITS = {"": 1, "s": 1, "m": 60, "h": 3600, "d": 86400}
_ESCAPES = {"n": "\n", "t": "\t", "r": "\r", "\\": "\\"}
_NO_FILE = "No such file or directory (a simulated container has only the files of its volumes)"
SHELLS = ("sh", "bash", "ash", "dash")
_BUILT_IN = ("cd", "command", "echo", "exec", "exit", "export", "false", "pwd", "set", "true")


class Output(NamedTuple):
    """Bytes for stdout or stderr."""

    stream: int
    data: bytes


class Pause(NamedTuple):
    """Time that passes."""

    seconds: float


class Read(NamedTuple):
    """A wait for stdin. The driver sends what came, which is nothing at its end."""


class Unknown(NamedTuple):
    """What follows is not what the real image would do, because only it has the program, syntax or file."""

    what: str


Step = Output | Pause | Read | Unknown
Process = Generator[Step, bytes, int]


class Interrupt(Exception):
    """Ctrl-C, which the driver throws into a process."""


class _Exit(Exception):
    def __init__(self, code: int) -> None:
        self.code = code


def _say(text: str, stream: int = STDOUT) -> Output:
    return Output(stream, f"{text}\n".encode(errors="replace"))


def _lacking(what: str, message: str, code: int) -> Process:
    yield Unknown(what)
    yield _say(message, STDERR)
    return code


def _options(args: list[str]) -> tuple[str, list[str]]:
    """Split arguments into the letters of the options and the rest."""
    flags = [one for one in args if one.startswith("-") and one != "-"]
    return "".join(one[1:] for one in flags), [one for one in args if one not in flags]


def _redirected(process: Process, targets: dict[int, int]) -> Process:
    try:
        step = next(process)
        while True:
            answer = b""
            try:
                if not isinstance(step, Output):
                    answer = yield step
                elif targets[step.stream]:
                    yield Output(targets[step.stream], step.data)
            except Interrupt as interrupt:  # a shell at its prompt survives it
                step = process.throw(interrupt)
            else:
                step = process.send(answer)
    except StopIteration as end:
        return int(end.value)


class Shell:
    """One process with its variables and directory. ``real_s`` returns the time that ``date`` shows."""

    def __init__(self, around: Surroundings, real_s: Callable[[], float], tty: bool = False, depth: int = 0) -> None:
        self._around = around
        self._real_s = real_s
        self._tty = tty
        self._depth = depth
        self._exported = dict(around.variables)
        self._local = {"?": "0"}
        self._directory = around.directory
        self._stops_at_error = False

    def run(self, argv: list[str]) -> Process:
        """Run one command to its end."""
        try:
            return (yield from self._command(argv))
        except _Exit as end:
            return end.code
        except Interrupt:
            return INTERRUPTED

    def _command(self, argv: list[str]) -> Process:
        name, args = posixpath.basename(argv[0]), argv[1:]
        while name == "exec" and args:
            name, args = posixpath.basename(args[0]), args[1:]
        if name in ("true", ":", "false", "exec"):
            return int(name == "false")
        if name in SHELLS:
            return (yield from self._sh(args))
        if name in _FACTS:
            return (yield from self._fact(name, args))
        if name in _PROGRAMS:
            return (yield from _PROGRAMS[name](self, args))
        known = ", ".join(sorted([*_PROGRAMS, *_FACTS, "true", "false", "sh"]))
        message = f"{argv[0]}: not found. kchaos runs no images; a simulated container has only: {known}"
        return (yield from _lacking(argv[0], message, NOT_FOUND))

    def _child(self) -> Shell:
        child = Shell(self._around, self._real_s, self._tty, self._depth + 1)
        child._exported, child._directory = dict(self._exported), self._directory
        return child

    # -- sh ------------------------------------------------------------------------------------------------------------

    def _sh(self, args: list[str]) -> Process:
        if self._depth >= MAX_DEPTH:
            return (yield from _lacking("sh", "sh: nested too deeply", 2))
        count = next((index for index, one in enumerate(args) if not one.startswith("-")), len(args))
        flags = "".join(one for one in args[:count] if not one.startswith("--"))
        child, rest = self._child(), args[count:]
        child._stops_at_error = "e" in flags
        child._local |= {str(index): one for index, one in enumerate(rest[1:] if "c" in flags else rest)}
        try:
            if not rest:
                return (yield from child._prompt())
            script = rest[0].encode(errors="replace") if "c" in flags else self._around.files.get(self._path(rest[0]))
            if script is None:
                return (yield from _lacking(rest[0], f"sh: can't open '{rest[0]}': {_NO_FILE}", 2))
            return (yield from child._script(script.decode(errors="replace")))
        except _Exit as end:
            return end.code

    def _prompt(self) -> Process:
        pending, ended = b"", False
        while pending or not ended:
            try:
                if self._tty:
                    sign = "$" if self._around.setting("runAsUser") else "#"
                    yield Output(STDOUT, f"{self._directory} {sign} ".encode(errors="replace"))
                while b"\n" not in pending and not ended and len(pending) < MAX_TEXT:
                    data = yield Read()
                    pending, ended = pending + data, not data
                line, _, pending = pending.partition(b"\n")
                self._local["?"] = str((yield from self._script(line.decode(errors="replace"))))
            except Interrupt:
                pending, self._local["?"] = b"", str(INTERRUPTED)
        return int(self._local["?"])

    def _script(self, text: str) -> Process:
        try:
            commands = parse(text)
            for index, command in enumerate(commands):
                if command.joint and (command.joint == "&&") != (self._local["?"] == "0"):
                    continue
                code = yield from _redirected(self._simple(command), command.targets)
                self._local["?"] = str(code)
                tested = index + 1 < len(commands) and commands[index + 1].joint
                if code and self._stops_at_error and not tested:
                    raise _Exit(code)
        except Unsupported as error:
            known = "lists of simple commands (; && ||) with quotes and $VARIABLES"
            message = f"sh: {error}: not supported. kchaos runs no images; its sh knows only {known}"
            return (yield from _lacking(str(error), message, 2))
        return int(self._local["?"])

    def _simple(self, command: Command) -> Process:
        words, variables = command.words, {**self._exported, **self._local}
        count = next((index for index, one in enumerate(words) if not _ASSIGNMENT.match(one)), len(words))
        assignments = expand(words[:count], variables, split=False)
        argv = expand(words[count:], variables, split=words[count : count + 1] != ["export"])
        if not argv:
            for name, _, value in (one.partition("=") for one in assignments):
                (self._exported if name in self._exported else self._local)[name] = value
            return 0
        code = yield from self._env([*assignments, *argv]) if assignments else self._command(argv)
        if argv[0] == "exec" and argv[1:]:
            raise _Exit(code)
        return code

    def _lookup(self, args: list[str]) -> Process:
        """Be ``command``, which runs a program or with ``-v`` tells where it is."""
        args = list(dropwhile(("-p", "--", "command").__contains__, args))
        if args[:1] not in (["-v"], ["-V"]):
            return (yield from self._env(args)) if args else 0
        code = NOT_FOUND
        for one in args[1:]:
            if posixpath.basename(one) in (*_PROGRAMS, *_FACTS, *SHELLS, "true", "false", "exec"):
                yield _say(one if "/" in one or one in _BUILT_IN else f"/bin/{one}")
                code = 0
            else:
                yield Unknown(one)
        return code

    def _exit(self, args: list[str]) -> Process:
        text = args[0] if args else self._local["?"]
        if not re.fullmatch(r"[0-9]{1,9}", text):
            yield _say(f"sh: exit: Illegal number: {text}", STDERR)
            raise _Exit(2)
        raise _Exit(int(text) % 256)

    def _set(self, args: list[str]) -> Process:
        if not args:
            return (yield from self._env([]))
        for one in args:  # other options change nothing in the part of the language that exists
            if one[:1] in ("-", "+") and "e" in one:
                self._stops_at_error = one[0] == "-"
        return 0

    def _export(self, args: list[str]) -> Process:
        for name, assigns, value in (one.partition("=") for one in args):
            before = self._local.pop(name, None) if name != "?" else None
            if assigns or before is not None:
                self._exported[name] = value if assigns else before or ""
        return 0 if args else (yield from self._env([]))

    # -- programs ------------------------------------------------------------------------------------------------------

    def _echo(self, args: list[str]) -> Process:
        count = next((index for index, one in enumerate(args) if not re.fullmatch(r"-[neE]+", one)), len(args))
        flags, text = "".join(args[:count]), " ".join(args[count:])
        if "e" in flags:
            text = re.sub(r"\\(.)", lambda found: _ESCAPES.get(found[1], found[0]), text)
        yield Output(STDOUT, text.encode(errors="replace")) if "n" in flags else _say(text)
        return 0

    def _env(self, args: list[str]) -> Process:
        count = next((index for index, one in enumerate(args) if "=" not in one), len(args))
        child = self._child()
        child._exported |= {name: value for name, _, value in (one.partition("=") for one in args[:count])}
        if args[count:] and self._depth >= MAX_DEPTH:
            return (yield from _lacking("env", "env: nested too deeply", 2))
        if args[count:]:
            return (yield from child._command(args[count:]))
        yield _say("\n".join(f"{name}={value}" for name, value in child._exported.items()))
        return 0

    def _printenv(self, args: list[str]) -> Process:
        if not args:
            return (yield from self._env([]))
        for name in args:
            if name in self._exported:
                yield _say(self._exported[name])
        return int(any(name not in self._exported for name in args))

    def _sleep(self, args: list[str]) -> Process:
        for one in args or [""]:
            found = _DURATION.fullmatch(one)
            if found is None and one not in ("inf", "infinity"):
                return (yield from _lacking("sleep", f"sleep: invalid number '{one}'", 1))
            yield Pause(float(found[1]) * _UNITS[found[2]] if found else float("inf"))
        return 0

    def _fact(self, name: str, args: list[str]) -> Process:
        """Print what a program without input says, for the arguments that it knows."""
        user, group = self._around.setting("runAsUser"), self._around.setting("runAsGroup")
        uid, gid = (f"{one}" if one else "0(root)" for one in (user, group))
        now = datetime.fromtimestamp(self._real_s(), UTC)
        date = f"{now:%a %b} {now.day:2} {now:%H:%M:%S} UTC {now.year}"
        answers = {
            "hostname": self._around.hostname,
            "pwd": self._directory,
            "whoami": str(user or "root"),
            "id": f"uid={uid} gid={gid} groups={gid}",
            "id -u": str(user),
            "id -g": str(group),
            "date": date,
            "date -u": date,
            "date +%s": str(int(now.timestamp())),
        }
        asked = " ".join([name, *args])
        if asked not in answers:
            forms = ", ".join(one for one in answers if one.partition(" ")[0] == name)
            return (yield from _lacking(asked, f"{asked}: not supported. A simulated container knows: {forms}", 1))
        yield _say(answers[asked])
        return 0

    # -- files ---------------------------------------------------------------------------------------------------------

    def _path(self, name: str) -> str:
        return "/" + posixpath.normpath(posixpath.join(self._directory, name)).lstrip("/")

    def _entries(self, path: str) -> list[str] | None:
        """Return the names in a directory, or None if there is no such directory."""
        prefix, files = path.rstrip("/") + "/", self._around.files
        names = {one[len(prefix) :].partition("/")[0] for one in files if one.startswith(prefix)} - {""}
        return sorted(names) if names or (path in files and files[path] is None) else None

    def _cat(self, args: list[str]) -> Process:
        code = 0
        for name in args or ["-"]:
            if name == "-":
                while data := (yield Read()):
                    yield Output(STDOUT, data)
            elif (content := self._around.files.get(self._path(name))) is not None:
                yield Output(STDOUT, content)
            else:
                why = _NO_FILE if self._entries(self._path(name)) is None else "Is a directory"
                code = yield from _lacking(name, f"cat: can't open '{name}': {why}", 1)
        return code

    def _listed(self, path: str, name: str, long: bool) -> str:
        content = self._around.files.get(path)
        mode, size = ("drwxr-xr-x", 4096) if content is None else ("-rw-r--r--", len(content))
        return f"{mode}    1 root     root     {size:>9} {name}" if long else name

    def _ls(self, args: list[str]) -> Process:
        (flags, names), code = _options(args), 0
        for name in names or ["."]:
            path = self._path(name)
            entries = self._entries(path)
            if entries is None and path not in self._around.files:
                code = yield from _lacking(name, f"ls: {name}: {_NO_FILE}", 1)
            elif entries is None or "d" in flags:
                yield _say(self._listed(path, name, "l" in flags))
            else:
                shown = [one for one in entries if "a" in flags.lower() or not one.startswith(".")]
                lines = [self._listed(posixpath.join(path, one), one, "l" in flags) for one in shown]
                for line in [f"{name}:", *lines] if len(names) > 1 else lines:
                    yield _say(line)
        return code

    def _cd(self, args: list[str]) -> Process:
        path = self._path(args[0] if args else self._around.directory)
        if self._entries(path) is None:
            return (yield from _lacking(path, f"sh: cd: can't cd to {path}: {_NO_FILE}", 2))
        self._directory = path
        return 0


_FACTS = ("date", "hostname", "id", "pwd", "whoami")
_PROGRAMS: dict[str, Callable[[Shell, list[str]], Process]] = {
    "cat": Shell._cat,
    "cd": Shell._cd,
    "command": Shell._lookup,
    "echo": Shell._echo,
    "env": Shell._env,
    "exit": Shell._exit,
    "export": Shell._export,
    "ls": Shell._ls,
    "printenv": Shell._printenv,
    "set": Shell._set,
    "sleep": Shell._sleep,
}
