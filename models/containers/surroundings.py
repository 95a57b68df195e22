"""What a process finds in its container: environment variables, and the files of ConfigMaps, Secrets and projections.

Sources: pkg/kubelet/kubelet_pods.go (makeEnvironmentVariables), pkg/kubelet/envvars, pkg/fieldpath, pkg/volume.
"""

from __future__ import annotations

import base64
import posixpath
import re
from collections.abc import Callable, Iterator, Mapping
from functools import cached_property

from kchaos.models.api.gotext import quote
from kchaos.models.api.quantity import exact
from kchaos.models.api.tree import Obj, get
from kchaos.models.security.rbac import Tables

Files = dict[str, bytes | None]
"""Contents by absolute path. None is a directory, which only needs an entry if it is empty."""
_PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
_REFERENCE = re.compile(r"\$\$|\$\(([^)]*)\)")
_SUBSCRIPT = re.compile(r"metadata\.(labels|annotations)\['(.*)'\]")
_MAX_VALUE = 1024 * 1024
REDACTED = "[redacted]"


def with_references(text: str, values: Mapping[str, str]) -> str:
    """Replace ``$(NAME)`` as the kubelet does in commands and variables. Unknown names stay as they are."""
    room = _MAX_VALUE

    def value(found: re.Match[str]) -> str:
        nonlocal room
        result = "$" if found[0] == "$$" else values.get(found[1], found[0])[:room]
        room = max(0, room - len(result))
        return result

    return _REFERENCE.sub(value, text)


class Surroundings:
    """The view from one container. ``token`` returns a token for a serviceAccountToken projection.

    If it is ``redacted``, all values of Secrets are ``REDACTED``.
    """

    def __init__(
        self, tables: Tables, pod: Obj, container: Obj, token: Callable[[Obj], str], ca_pem: str, redacted: bool = False
    ) -> None:
        self._redacted = redacted
        self._tables = tables
        self._pod = pod
        self._container = container
        self._token = token
        self._ca_pem = ca_pem
        self._namespace = get(pod, "metadata", "namespace", default="")

    @property
    def hostname(self) -> str:
        """Return the pod's host name."""
        spec = self._pod.get("spec") or {}
        own = spec.get("hostname") or get(self._pod, "metadata", "name", default="")[:63].rstrip("-.")
        return str(spec.get("nodeName", own) if spec.get("hostNetwork") else own)

    @property
    def directory(self) -> str:
        """Return the directory in which processes start."""
        return str(self._container.get("workingDir") or "/")

    def setting(self, name: str) -> int:
        """Return ``runAsUser`` or ``runAsGroup``. The image's own is not known, and taken to be root."""
        own = get(self._container, "securityContext", name)
        return int(own if own is not None else get(self._pod, "spec", "securityContext", name, default=0))

    def _data(self, table: str, name: str) -> dict[str, bytes]:
        found = self._tables(table).get(f"{self._namespace}/{name}")
        if found is None:
            return {"ca.crt": self._ca_pem.encode()} if (table, name) == ("configmaps", "kube-root-ca.crt") else {}
        plain, encoded = ("data", "binaryData") if table == "configmaps" else ("stringData", "data")
        data = {key: base64.b64decode(value or "") for key, value in (found.get(encoded) or {}).items()}
        data |= {key: value.encode(errors="replace") for key, value in (found.get(plain) or {}).items()}
        return dict.fromkeys(data, REDACTED.encode()) if self._redacted and table == "secrets" else data

    def _downward(self, source: Obj) -> str | None:
        if (ref := source.get("resourceFieldRef")) is not None:
            containers = [*self._pod["spec"]["containers"], *(self._pod["spec"].get("initContainers") or ())]
            whose = next((one for one in containers if one["name"] == ref.get("containerName")), self._container)
            side, _, name = ref["resource"].partition(".")
            node = self._tables("nodes").get(self._pod["spec"].get("nodeName", ""))
            unlimited = get(node, "status", "allocatable", name, default=0) if side == "limits" else 0
            amount = exact(get(whose, "resources", side, name, default=unlimited))
            return str(-(-amount // (exact(ref.get("divisor", 1)) or 1)))
        path = get(source, "fieldRef", "fieldPath")
        if path is None:
            return None
        if found := _SUBSCRIPT.fullmatch(path):
            return str(get(self._pod, "metadata", found[1], found[2], default=""))
        value = get(self._pod, *path.split("."), default="")
        if isinstance(value, dict):
            return "\n".join(f"{key}={quote(text)}" for key, text in sorted(value.items()))
        return ",".join(one.get("ip", "") for one in value) if isinstance(value, list) else str(value)

    def _service_links(self) -> Iterator[tuple[str, str]]:
        linked = get(self._pod, "spec", "enableServiceLinks") is not False
        for key, service in self._tables("services").items():
            address, ports = get(service, "spec", "clusterIP"), get(service, "spec", "ports")
            wanted = key == "default/kubernetes" or (linked and key.startswith(self._namespace + "/"))
            if not wanted or address in (None, "", "None") or not ports:
                continue
            name = service["metadata"]["name"].upper().replace("-", "_")
            yield f"{name}_SERVICE_HOST", address
            yield f"{name}_SERVICE_PORT", str(ports[0]["port"])
            for port in ports:
                number, protocol = str(port["port"]), port.get("protocol", "TCP")
                url, prefix = f"{protocol.lower()}://{address}:{number}", f"{name}_PORT_{number}_{protocol}"
                if port.get("name"):
                    yield f"{name}_SERVICE_PORT_{port['name'].upper().replace('-', '_')}", number
                if port is ports[0]:
                    yield f"{name}_PORT", url
                yield from ((prefix, url), (f"{prefix}_PROTO", protocol.lower()))
                yield from ((f"{prefix}_PORT", number), (f"{prefix}_ADDR", address))

    def _value(self, variable: Obj, known: Mapping[str, str]) -> str | None:
        source = variable.get("valueFrom")
        if source is None:
            return with_references(variable.get("value") or "", known)
        for field, table in (("configMapKeyRef", "configmaps"), ("secretKeyRef", "secrets")):
            if (ref := source.get(field)) is not None:
                found = self._data(table, ref.get("name", "")).get(ref["key"])
                return None if found is None else found.decode(errors="replace")
        return self._downward(source)

    @cached_property
    def variables(self) -> dict[str, str]:
        """Return the environment, from the objects as they are now. Variables whose source is missing are left out."""
        found = dict(self._service_links())
        for source in self._container.get("envFrom") or ():
            table, field = ("configmaps", "configMapRef") if "configMapRef" in source else ("secrets", "secretRef")
            data = self._data(table, get(source, field, "name", default=""))
            found |= {source.get("prefix", "") + key: value.decode(errors="replace") for key, value in data.items()}
        for variable in self._container.get("env") or ():
            if (value := self._value(variable, found)) is not None:
                found[variable["name"]] = value
        return {
            "PATH": _PATH,
            "HOSTNAME": self.hostname,
            "HOME": "/" if self.setting("runAsUser") else "/root",
            **found,
        }

    def _volume_files(self, source: Obj) -> dict[str, bytes]:
        """Return the files of a volume, or of one source of a projected volume, by relative path."""
        files: dict[str, bytes] = {}
        for field, table in (("configMap", "configmaps"), ("secret", "secrets")):
            if (ref := source.get(field)) is not None:
                data = self._data(table, ref.get("secretName") or ref.get("name", ""))
                items = ref.get("items") or [{"key": key, "path": key} for key in data]
                files |= {item["path"]: data[item["key"]] for item in items if item["key"] in data}
        for item in get(source, "downwardAPI", "items", default=()):
            files[item["path"]] = (self._downward(item) or "").encode(errors="replace")
        if (projection := source.get("serviceAccountToken")) is not None:
            files[projection["path"]] = self._token(projection).encode()
        for part in get(source, "projected", "sources", default=()):
            files |= self._volume_files(part)
        return files

    @cached_property
    def files(self) -> Files:
        """Return the files that do not come from the image. Other volumes are empty directories."""
        found: Files = {"/etc/hostname": f"{self.hostname}\n".encode(), "/tmp": None, self.directory: None}
        volumes = {one["name"]: one for one in get(self._pod, "spec", "volumes", default=())}
        for mount in self._container.get("volumeMounts") or ():
            root = posixpath.normpath(posixpath.join("/", mount["mountPath"]))
            part = mount.get("subPath", "").strip("/")
            found[root] = None
            for path, content in self._volume_files(volumes.get(mount["name"], {})).items():
                if not part or path == part or path.startswith(part + "/"):
                    found[posixpath.normpath(f"{root}/{path[len(part) :]}")] = content
        return found
