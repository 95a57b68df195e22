"""The commands of simulated containers, and what they see."""

from __future__ import annotations

from math import inf

import pytest
from hypothesis import given
from hypothesis import strategies as st

from kchaos.models.api.tree import Obj
from kchaos.models.containers.program import course, outcome
from kchaos.models.containers.shell import Interrupt, Output, Read, Shell
from kchaos.models.containers.surroundings import Surroundings
from kchaos.models.containers.terminal import Terminal

CONTAINER: Obj = {
    "name": "c",
    "resources": {"limits": {"memory": "64Mi"}},
    "envFrom": [{"configMapRef": {"name": "settings"}, "prefix": "S_"}],
    "env": [
        {"name": "PW", "valueFrom": {"secretKeyRef": {"name": "keys", "key": "pw"}}},
        {"name": "APP", "valueFrom": {"fieldRef": {"fieldPath": "metadata.labels['app']"}}},
        {"name": "MB", "valueFrom": {"resourceFieldRef": {"resource": "limits.memory", "divisor": "1Mi"}}},
        {"name": "BOTH", "value": "$(APP)  $$(APP) $(NONE)"},
    ],
    "volumeMounts": [
        {"name": "settings", "mountPath": "/etc/app/"},
        {"name": "settings", "mountPath": "/one", "subPath": "colour"},
        {"name": "access", "mountPath": "/access"},
    ],
}
SOURCES = [
    {"serviceAccountToken": {"path": "token"}},
    {"secret": {"name": "keys", "items": [{"key": "pw", "path": "a/b"}]}},
]
VOLUMES = [
    {"name": "settings", "configMap": {"name": "settings"}},
    {"name": "access", "projected": {"sources": SOURCES}},
]
POD = {
    "metadata": {"name": "web", "namespace": "shop", "labels": {"app": "shop"}},
    "spec": {"containers": [CONTAINER], "volumes": VOLUMES, "securityContext": {"runAsUser": 1000}},
}
TABLES: dict[str, dict[str, Obj]] = {
    "configmaps": {"shop/settings": {"data": {"colour": "blue"}}},
    "secrets": {"shop/keys": {"data": {"pw": "c2VjcmV0"}}},
    "services": {
        "shop/my-db": {"metadata": {"name": "my-db"}, "spec": {"clusterIP": "10.0.0.9", "ports": [{"port": 5}]}}
    },
}
AROUND = Surroundings(lambda table: TABLES.get(table, {}), POD, CONTAINER, lambda _: "TOKEN", "CA")


def run(*argv: str, stdin: bytes = b"") -> tuple[str, str, int]:
    """Return stdout, stderr and the exit code."""
    process, streams, answer = Shell(AROUND, lambda: 86400.0).run(list(argv)), {1: b"", 2: b""}, b""
    try:
        step = next(process)
        while True:
            if isinstance(step, Output):
                streams[step.stream] += step.data
            answer, stdin = (stdin, b"") if isinstance(step, Read) else (b"", stdin)
            step = process.send(answer)
    except StopIteration as end:
        return streams[1].decode(), streams[2].decode(), end.value


@pytest.mark.parametrize(
    ("script", "printed", "code"),
    [
        ("echo $S_colour $PW ${APP} $MB $MY_DB_SERVICE_HOST", "blue secret shop 64 10.0.0.9\n", 0),
        ("""echo $BOTH; echo "$BOTH" '$PW' \\$PW""", "shop $(APP) $(NONE)\nshop  $(APP) $(NONE) $PW $PW\n", 0),
        ("echo a${NONE}b ${NONE:-c} $NONE '' d # e", "ab c  d\n", 0),
        ("false && echo a || echo $?; exit 300; echo b", "1\n", 44),
        ("set -e; false || true; false; echo a", "", 1),
        ("A=1; sh -c 'echo [$A]'; export A; B=2 printenv A B", "[]\n1\n2\n", 0),
        ("sh -c 'exit 3'; echo $?; exec true; echo a", "3\n", 0),
        ("echo a >&2; echo b > /dev/null; echo -ne 'c\\td'", "c\td", 0),
        ("cat /etc/app/colour /one /access/token; cd /access; cat a/b; pwd", "blueblueTOKENsecret/access\n", 0),
        ("ls /access; ls /", "a\ntoken\naccess\netc\none\ntmp\n", 0),
        ("command -v sh cd; command echo a; command -v curl", "/bin/sh\ncd\na\n", 127),
        ("cat /etc/passwd", "", 1),
        ("hostname; id -u; date", "web\n1000\nFri Jan  2 00:00:00 UTC 1970\n", 0),
    ],
)
def test_scripts(script: str, printed: str, code: int) -> None:
    assert run("/bin/sh", "-c", script)[::2] == (printed, code)


def test_input() -> None:
    assert run("cat", stdin=b"a\nb") == ("a\nb", "", 0)
    assert run("sh", stdin=b"echo a\nfalse") == ("a\n", "", 1)


def test_other_programs_do_not_exist_and_the_message_lists_those_that_do() -> None:
    printed, error, code = run("curl", "example.com")
    assert (printed, code) == ("", 127)
    assert error.startswith("curl: not found. kchaos runs no images") and "hostname, id, ls" in error


@pytest.mark.parametrize(
    "script", ["echo a | cat", "echo a > /tmp/f", 'echo "$(date)"', "while true; do :; done", "echo 'a"]
)
def test_other_syntax_is_refused(script: str) -> None:
    printed, error, code = run("sh", "-c", script)
    assert (printed, code) == ("", 2) and "not supported" in error


@pytest.mark.parametrize("script", ["""export S='sh -c "$S"'; sh -c "$S" """, "A=a;" + "A=$A$A;" * 60, "env " * 99])
def test_a_script_cannot_grow_without_end(script: str) -> None:
    assert run("sh", "-c", script)[2] == 2


@given(
    st.lists(st.sampled_from([*" ;&|'\"\\$>{}=-\n2a/\udcff", "sh ", "-c ", "env ", "exec ", "cd ", "export ", "ls "]))
)
def test_any_script_ends_with_a_code(parts: list[str]) -> None:
    assert 0 <= run("sh", "-c", "".join(parts))[2] < 256


@pytest.mark.parametrize(
    ("container", "expected"),
    [
        ({"args": ["echo", "hi"]}, (0.0, 0)),
        ({"command": ["sh", "-c"], "args": ["sleep 1m; exit $N"], "env": [{"name": "N", "value": "3"}]}, (60.0, 3)),
        ({"command": ["sh"]}, (0.0, 0)),
        ({"command": ["sh"], "stdin": True}, (inf, 0)),
        ({"command": ["sleep", "infinity"]}, (inf, 0)),
        ({"command": ["sh", "-c", "echo a; nginx"]}, None),
        ({"command": ["cat", "/from/the/image"]}, None),
        ({}, None),
    ],
)
def test_outcome(container: Obj, expected: tuple[float, int] | None) -> None:
    assert outcome(container) == expected


@pytest.mark.parametrize(
    ("script", "endless"),
    [
        ("exec sleep inf", True),
        ("/pause", True),
        ("setup && tail -n 0 -F /var/log/a", True),
        ("while true; do sleep 5; done", True),
        ("while :\ndo\n  if check; then echo $(date) 2>&1; fi # no break\ndone", True),
        ("trap : TERM INT; sleep infinity & wait", True),
        ("sleep infinity & work", False),
        ("work || sleep infinity", False),
        ("if broken; then tail -f /dev/null; fi", False),
        ("while true; do check && break; done", False),
        ("while true; do if check; then exit 0; fi; done", False),
        ("while ! check; do sleep 1; done", False),
        ("tail -f log | grep -m1 ready", False),
        ("tail -n 5 log", False),
        ("work 'sleep infinity'", False),
    ],
)
def test_commands_that_never_end(script: str, endless: bool) -> None:
    assert outcome({"command": ["/bin/sh", "-ec", script]}) == ((inf, 0) if endless else None)


def test_a_shell_that_a_script_has_chosen_prompts_and_survives_ctrl_c() -> None:
    script = "command -v bash >/dev/null && exec bash || exec sh"
    process, prompt = Shell(AROUND, lambda: 0.0, tty=True).run(["sh", "-c", script]), Output(1, b"/ $ ")
    assert next(process) == prompt
    assert isinstance(process.send(b""), Read)
    assert process.throw(Interrupt()) == prompt


def test_a_course_has_the_times_of_its_output() -> None:
    found = course(
        {"args": ["sh", "-c", "echo $(APP); sleep 2; date +%s; nginx"]}, AROUND, lambda after_s: 100 + after_s
    )
    assert (found.output, found.known) == ([(0.0, b"shop\n"), (2.0, b"102\n")], False)


def test_terminal() -> None:
    terminal = Terminal()
    assert terminal.type("lä\x7fs\x1b[A".encode()) == ("lä\b \bs".encode(), [], False)
    assert terminal.type(b"\r\x04") == (b"\r\n", [b"ls\n", b""], False)
    assert terminal.type(b"a\x03\r") == (b"a^C\r\n\r\n", [b"\n"], True)
