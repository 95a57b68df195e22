"""Generates the data files of models/openapi from a real API server's OpenAPI and discovery documents.

    python tools/openapi.py RECORDED

RECORDED holds v2.json.gz, v3-index.json, v3/ and aggregated-discovery-{api,apis}.json.gz. The same input gives the same
bytes.
"""

from __future__ import annotations

import argparse
import base64
import gzip
import hashlib
import json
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


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("recorded", type=Path)
    recorded = parser.parse_args().recorded
    index = load(recorded / "v3-index.json")["paths"]
    documents = {path: load(recorded / entry["file"]) for path, entry in index.items()}
    write("kinds.json.gz", kinds(recorded))
    write("definitions.json.gz", definitions(documents))


if __name__ == "__main__":
    main()
