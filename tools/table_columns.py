"""Generates models/tables/columns.json: the table columns of each built-in kind, as a real API server sends them.

    python tools/table_columns.py KUBECONFIG

The server needs the feature gate MutatingAdmissionPolicy.
This needs kubectl on the PATH, and creates and deletes a ReplicationController without replicas in ``default``.
"""

from __future__ import annotations

import argparse
import json
import re
import subprocess
import urllib.request
from pathlib import Path
from typing import Any

from kchaos.models.openapi.builtin import builtin_kinds, gated_kinds

OUT = Path(__file__).resolve().parent.parent / "models" / "tables" / "columns.json"
CONTROLLERS = "/api/v1/namespaces/default/replicationcontrollers"
SCALED = {
    "metadata": {"generateName": "table-columns-"},
    "spec": {
        "replicas": 0,
        "template": {"metadata": {"labels": {"a": "b"}}, "spec": {"containers": [{"name": "a", "image": "a"}]}},
    },
}


def ask(url: str, method: str = "GET", body: Any = None) -> Any:
    accept = "application/json;as=Table;v=v1;g=meta.k8s.io" if method == "GET" else "application/json"
    data = None if body is None else json.dumps(body).encode()
    request = urllib.request.Request(url, data, {"Accept": accept, "Content-Type": "application/json"}, method=method)
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request) as response:
        return json.load(response)


def columns(server: str) -> dict[str, Any]:
    out = {}
    for kind in (*builtin_kinds(), *gated_kinds()):
        if "list" in kind.verbs:
            prefix = "apis" if kind.resource.group else "api"
            table = ask(f"{server}/{prefix}/{kind.api_version}/{kind.resource.plural}?limit=1")
            out[kind.resource.kind] = table["columnDefinitions"]
    scaled = f"{server}{CONTROLLERS}/{ask(server + CONTROLLERS, 'POST', SCALED)['metadata']['name']}"
    try:
        out["Scale"] = ask(f"{scaled}/scale")["columnDefinitions"]
    finally:
        ask(f"{scaled}?propagationPolicy=Background", "DELETE")
    return out


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("kubeconfig")
    command = ["kubectl", "--kubeconfig", parser.parse_args().kubeconfig, "proxy", "--port=0"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as proxy:
        try:
            address = re.search(r"127\.0\.0\.1:\d+", proxy.stdout.readline() if proxy.stdout else "")
            if address is None:
                raise SystemExit("kubectl proxy did not start")
            found = columns(f"http://{address[0]}")
        finally:
            proxy.terminate()
    lines = (f"{json.dumps(kind)}: {json.dumps(found[kind])}" for kind in sorted(found))
    OUT.write_text("{\n" + ",\n".join(lines) + "\n}\n")


if __name__ == "__main__":
    main()
