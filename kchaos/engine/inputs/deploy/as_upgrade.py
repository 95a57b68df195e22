"""Makes a copy of a chart that `helm template` renders as `helm upgrade` would.

Without a cluster helm's ``lookup`` finds nothing and the revision is 1. So the copy looks objects up in a table of
what the old version has installed, and has a template that sets the revision.
"""

from __future__ import annotations

import base64
import io
import json
import re
import tarfile
from collections.abc import Iterable
from pathlib import Path

from kchaos.engine.inputs.deploy.charts import MAX_DEPTH, files_of
from kchaos.engine.inputs.deploy.documents import read
from kchaos.engine.inputs.deploy.units import Upgrading
from kchaos.models.api.ids import given_name, given_namespace
from kchaos.models.api.tree import Obj, drop, get

_FIRST = Path("templates", *"z" * (2 * MAX_DEPTH + 4), "upgrade.yaml")
"""helm renders the deepest template first."""
_TEMPLATE = """{{- $_ := set .Release "Revision" 2 }}
{{- define "kchaos.lookup" }}
{{- dig (index . 1 | toString) (index . 2 | default "" | toString) (index . 3 | default "" | toString) dict (fromJson %s) | toJson }}
{{- end }}
"""  # noqa: E501
_ACTION = re.compile(rb"\{\{(?!-?\s*/\*).*?\}\}", re.DOTALL)
_TOKEN = re.compile(rb'"(?:\\.|[^"\\])*"|`[^`]*`|-?\}\}|[()|]|[^\s()|"`}]+')
_VERSION = re.compile(rb"(?m)^((?:version|appVersion):[ \t]*[\"']?[^\d\s]*(?:\d+\.){0,2})(\d+)")


def copy_for_upgrade(chart: Path, root: Path, copy: Path, upgrading: Upgrading) -> None:
    """Write the copy into a folder."""
    calls: list[bytes] = []
    for path in files_of(chart, root):
        name, data = path.relative_to(chart), read(path).data
        if upgrading.next_version and name == Path("Chart.yaml"):
            data = _VERSION.sub(lambda found: found[1] + b"%d" % (int(found[2]) + 1), data)
        (copy / name).parent.mkdir(parents=True, exist_ok=True)
        (copy / name).write_bytes(_rewritten(name.as_posix(), data, calls) if upgrading.by_helm else data)
    if upgrading.by_helm:
        named = (obj for obj in (upgrading.installed() if calls else ()) if obj["kind"].encode() in b"".join(calls))
        (copy / _FIRST).parent.mkdir(parents=True)
        (copy / _FIRST).write_text(_TEMPLATE % json.dumps(json.dumps(_table(named))), encoding="ascii")


def _table(objects: Iterable[Obj]) -> Obj:
    """Return objects by kind, namespace and name. Under an empty name is the list."""
    table: Obj = {}
    for obj in objects:
        if obj["kind"] == "Secret":
            plain = get(obj, "stringData", default={})
            encoded = {
                key: base64.b64encode(str(text).encode(errors="replace")).decode() for key, text in plain.items()
            }
            obj = {**drop(obj, "stringData"), "data": get(obj, "data", default={}) | encoded}
        for space in dict.fromkeys((given_namespace(obj), "")):
            names = table.setdefault(obj["kind"], {}).setdefault(space, {"": {"items": []}})
            names[""]["items"].append(obj)
            names.setdefault(given_name(obj), obj)
    return table


def _rewritten(name: str, data: bytes, calls: list[bytes], depth: int = 0) -> bytes:
    """Return a file of a chart with each call of ``lookup`` replaced, also in packed charts. Add those to ``calls``."""
    if name.endswith(".tgz") and "charts" in name.split("/") and depth < MAX_DEPTH:
        out = io.BytesIO()
        with tarfile.open(fileobj=io.BytesIO(data)) as old, tarfile.open(fileobj=out, mode="w:gz") as new:
            for member in old:
                if member.isfile() and (file := old.extractfile(member)) is not None:
                    content = _rewritten(member.name, file.read(), calls, depth + 1)
                    member.size = len(content)
                    new.addfile(member, io.BytesIO(content))
        return out.getvalue()
    if "templates" not in name.split("/") or b"lookup" not in data:
        return data
    return _ACTION.sub(lambda action: _without_lookup(action[0], calls), data)


def _without_lookup(action: bytes, calls: list[bytes]) -> bytes:
    """Replace the calls in one ``{{ … }}``, the last first. One that gets an argument through a pipe stays."""
    for call in reversed([token for token in _TOKEN.finditer(action, 2) if token[0] == b"lookup"]):
        depth, operands, end = 0, 0, call.end()
        for token in _TOKEN.finditer(action, call.end()):
            if token[0].endswith(b"}}") or (not depth and token[0] in (b")", b"|")):
                break
            operands += not depth and action[token.start() - 1 : token.start()].isspace()
            depth, end = depth + (token[0] == b"(") - (token[0] == b")"), token.end()
        if operands == 4:
            calls.append(arguments := action[call.end() : end])
            action = b'%s(include "kchaos.lookup" (list%s) | fromJson)%s' % (
                action[: call.start()],
                arguments,
                action[end:],
            )
    return action
