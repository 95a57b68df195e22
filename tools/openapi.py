"""Generates the data files of models/openapi from a real API server's OpenAPI and discovery documents.

    python tools/openapi.py RECORDED KUBERNETES GATED

RECORDED holds v2.json.gz, v3-index.json, v3/ and aggregated-discovery-{api,apis}.json.gz, all without descriptions.
KUBERNETES is the source of the same release, which has them: the "Dir" of `go mod download -json
k8s.io/kubernetes@v1.34.4`. GATED is the file /openapi/v3/apis/admissionregistration.k8s.io/v1beta1 of a server with the
feature gate MutatingAdmissionPolicy. The same input gives the same bytes.
"""

from __future__ import annotations

import argparse
import base64
import gzip
import hashlib
import json
import re
from pathlib import Path
from typing import Any

OUT = Path(__file__).resolve().parent.parent / "models" / "openapi"
STORED_AS = {
    "events": "/v1",
    "horizontalpodautoscalers": "autoscaling/v2",
    "volumeattributesclasses": "storage.k8s.io/v1beta1",
    "customresourcedefinitions": "apiextensions.k8s.io/v1beta1",
    "deviceclasses": "resource.k8s.io/v1beta2",
    "resourceclaims": "resource.k8s.io/v1beta2",
    "resourceclaimtemplates": "resource.k8s.io/v1beta2",
    "resourceslices": "resource.k8s.io/v1beta2",
}
"""Kinds that etcd holds in another version than the served one. Aggregated discovery does not tell."""
STREAMS = ("attach", "exec", "log", "portforward", "proxy")
"""Subresources whose paths follow no pattern."""
CREDIT = "Descriptions: Copyright The Kubernetes Authors, Apache License 2.0, from github.com/kubernetes/kubernetes."


def load(path: Path) -> Any:
    data = path.read_bytes()
    return json.loads(gzip.decompress(data) if path.suffix == ".gz" else data)


def compact(value: Any) -> str:
    return json.dumps(value, separators=(",", ":"), sort_keys=True)


def write(name: str, value: Any) -> None:
    (OUT / name).write_bytes(gzip.compress(compact(value).encode(), mtime=0))


def kinds(recorded: Path) -> list[Any]:
    """Return a row for each kind, in the order of discovery. models/openapi/builtin.py reads them."""
    rows = []
    for name in ("api", "apis"):
        for item in load(recorded / f"aggregated-discovery-{name}.json.gz")["items"]:
            for version in item["versions"]:
                rows += [_row(item["metadata"].get("name", ""), version["version"], r) for r in version["resources"]]
    return rows


def _row(group: str, version: str, resource: Any) -> list[Any]:
    kind, verbs = resource["responseKind"]["kind"], resource["verbs"]
    stored = STORED_AS.get(resource["resource"], f"{group}/{version}")
    digest = base64.b64encode(hashlib.sha256(f"{stored}/{kind}".encode()).digest()[:8]).decode()
    subresources = []
    for one in resource.get("subresources", ()):
        answer = one["responseKind"]
        other = f"{answer['group']}/{answer['version']}" if answer["version"] else ""
        subresources.append([one["subresource"], other, answer["kind"], " ".join(one["verbs"])])
    return [
        group,
        version,
        kind,
        resource["resource"],
        resource["singularResource"],
        resource["scope"] == "Namespaced",
        " ".join(verbs),
        " ".join(resource.get("shortNames", ())),
        " ".join(resource.get("categories", ())),
        digest if "watch" in verbs else "",
        subresources,
    ]


def definitions(documents: dict[str, Any]) -> dict[str, Any]:
    """Return each schema of the v3 documents once, with plain references."""
    return {
        name: _plain(schema)
        for document in documents.values()
        for name, schema in document["components"].get("schemas", {}).items()
    }


def _plain(schema: Any) -> Any:
    out = dict(schema)
    if "allOf" in out:
        (only,) = out.pop("allOf")
        out |= only
    if "$ref" in out:
        out["$ref"] = out["$ref"].rpartition("/")[2]
    if "properties" in out:
        out["properties"] = {name: _plain(one) for name, one in out["properties"].items()}
    return out | {key: _plain(out[key]) for key in ("items", "additionalProperties") if key in out}


def _bare(schema: Any) -> Any:
    out = {key: one for key, one in schema.items() if key != "description"}
    return out | (
        {"properties": {k: _bare(one) for k, one in out["properties"].items()}} if "properties" in out else {}
    )


def descriptions(names: list[str], swagger: Any, source: Path) -> dict[str, Any]:
    """Return, by schema, the description of each property, and the schema's own under ""."""
    out = {}
    for name in names:
        schema = swagger["definitions"][name]
        parts = {"": schema, **schema.get("properties", {})}
        out[name] = {key: one["description"] for key, one in parts.items() if "description" in one}
    # A server adds the values of enumerations, which the published specification leaves out.
    name = key = ""
    for line in (source / "pkg/generated/openapi/zz_generated.openapi.go").read_text().splitlines():
        if found := re.match(r"func schema_(\w+)\(", line):
            name = found[1].replace("k8sio_", "io_k8s_").replace("_", ".")
            name = name.replace("pkg.apis.apiextensions", "io.k8s.apiextensions-apiserver.pkg.apis.apiextensions")
        elif found := re.fullmatch(r'\t{5}"([\w-]+)": \{', line):
            key = found[1]
        elif name in out and (found := re.fullmatch(r'\t{7}Description: +(".*Possible enum values:.*"),', line)):
            out[name][key] = json.loads(found[1])
    return out


def routes(v2: Any, swagger: Any) -> dict[str, Any]:
    """Return what models/openapi/paths.py cannot derive from the kinds, in the form of OpenAPI v2."""
    shared = {key: swagger["parameters"][key] for key in v2["parameters"]}
    create = swagger["paths"]["/api/v1/namespaces"]["post"]["parameters"]
    paths, answers = {}, []
    for path, item in v2["paths"].items():
        if re.fullmatch(r"/apis?/|/(?!api).*", path) or path.removesuffix("/{path}").rpartition("/")[2] in STREAMS:
            paths[path] = _described(item, swagger["paths"][path])
        elif item.get("delete", {}).get("x-kubernetes-action") == "delete":
            answer = item["delete"]["responses"]["200"]["schema"]["$ref"].rpartition("/")[2]
            answers += [] if answer.endswith(".Status") else [answer]
    return {
        "info": v2["info"],
        "shared": shared,
        "inline": {one["name"]: one for one in create if one.get("in") == "query"},
        "paths": paths,
        "returned_by_delete": sorted(answers),
    }


def _described(value: Any, source: Any) -> Any:
    """Return ``value`` with the descriptions that ``source`` has in the same places."""
    if isinstance(value, list):
        return [_described(one, other) for one, other in zip(value, source, strict=False)]
    if not isinstance(value, dict):
        return value
    out = {key: _described(one, source[key]) for key, one in value.items()}
    return out | ({"description": source["description"]} if "description" in source else {})


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("recorded", type=Path)
    parser.add_argument("kubernetes", type=Path)
    parser.add_argument("gated", type=Path)
    arguments = parser.parse_args()
    recorded, source = arguments.recorded, arguments.kubernetes
    index = load(recorded / "v3-index.json")["paths"]
    schemas = definitions({path: load(recorded / entry["file"]) for path, entry in index.items()})
    schemas = {name: _bare(one) for name, one in definitions({"": load(arguments.gated)}).items()} | schemas
    swagger = load(source / "api/openapi-spec/swagger.json")
    write("kinds.json.gz", kinds(recorded))
    write("definitions.json.gz", schemas)
    write("descriptions.json.gz", {"credit": CREDIT, "schemas": descriptions(list(schemas), swagger, source)})
    write("routes.json.gz", {"credit": CREDIT, **routes(load(recorded / "v2.json.gz"), swagger)})


if __name__ == "__main__":
    main()
