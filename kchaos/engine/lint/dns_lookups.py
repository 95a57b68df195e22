"""Which names outside the files pods will surely look up: databases elsewhere, and their own peers (``cache-0.cache``).

Only what can hardly mean anything else counts: an address with its port (``db.example.com:5432``), a URL, a host alone in a variable that is
called so (``DB_HOST``). An application's own address (``PUBLIC_URL``) is no name that it asks. Variables are read in the file and named, never shown.
"""

from __future__ import annotations

import re
from collections.abc import Iterator

from kchaos.engine.lint.references import Pods
from kchaos.models.api.tree import get

_NAME = r"[A-Za-z0-9](?:[-A-Za-z0-9]*[A-Za-z0-9])?"
_URL = re.compile(rf"(?P<scheme>[a-z][a-z0-9+]*)://(?:[^/@\s]*@)?(?P<host>{_NAME}(?:\.{_NAME})*)(?=[:/?,\s'\"]|$)")
_ADDRESS = re.compile(rf"(?<![\w./@-])(?P<host>{_NAME}(?:\.{_NAME})+):\d{{2,5}}(?![\w.-])")
_HOST = re.compile(rf"(?P<host>{_NAME}(?:\.{_NAME})+)\.?$")
_IP = re.compile(r"[\d.]+$")
_HERE = ("localhost", "localhost.localdomain", "kubernetes.default.svc")
_OWN = re.compile(
    r"(?i)public|external|base|root|site|origin|issuer|callback|redirect|domain|cors|allow|front|home|host_?name|virtual|advertise|no_proxy"
    r"|self|web_?url|app_?url|listen|bind"
)
"""Variables with the application's own address, or with those of others that ask it."""
_CLIENT = re.compile(
    r"(?i)(db|database|sql|pg|postgres\w*|mysql|maria\w*|mongo\w*|redis|cache|memcached?|smtp|mail|kafka|broker|amqp|rabbit\w*|mq|nats|elastic\w*|search"
    r"|ldap|s3|storage|queue|etcd|zookeeper|consul|vault|upstream|backend|api)[_-]?(host|addr|address|server|endpoint|service)s?$"
)
"""Variables and options that hold nothing but the host of what the application asks."""
_VARIABLE = re.compile(r"\$\([A-Za-z_]\w*\)|\$\{?[A-Za-z_]\w*\}?")

_OPTION = re.compile(r"--?([A-Za-z][\w.-]*)[= ]")


def asks(called: str, text: str) -> bool:
    """Tell whether a variable or option holds a name that must be looked up. ``called``: its name, empty for an argument without one."""
    text = _VARIABLE.sub("x", text)  # $(POD_NAME).cache
    if _OWN.search(called) is not None:
        return False
    if any(_is_name(found["host"]) for where in (_URL, _ADDRESS) for found in where.finditer(text)):
        return True
    bare = _HOST.match(text)
    return bare is not None and _CLIENT.search(called) is not None and _is_name(bare["host"])


def _is_name(host: str) -> bool:
    return host not in _HERE and _IP.match(host) is None


def lookups(pods: Pods) -> Iterator[tuple[str, str]]:
    """Yield what holds such a name, in words, and its path."""
    if pods.manifest is None:
        return
    for path, container in pods.containers():
        for index, one in enumerate(get(container, "env", default=()) or ()):
            at, called = f"{path}.env[{index}].value", str(get(one, "name", default=""))
            if asks(called, pods.manifest.text(at)):
                yield called, at
        for field in ("command", "args"):
            for index, _ in enumerate(get(container, field, default=()) or ()):
                at = f"{path}.{field}[{index}]"
                text = pods.manifest.text(at)
                option = _OPTION.match(text)
                if asks(option[1], text[option.end() :]) if option is not None else asks("", text):
                    yield (
                        option[0].rstrip("= ") if option is not None else f"an argument of {container.get('name', '')}",
                        at,
                    )
