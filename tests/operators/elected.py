"""A right controller of Caches for tests: it lists from the cache, holds a Lease, and names resourceVersions.

`--port N` makes it listen there. With `--fence POD`, that replica exits when it cannot renew the Lease in time.
No other does: a busy machine would look like a lost Lease, and end runs that are about something else.
"""

import argparse
import os
import socket
import threading
import time
from contextlib import suppress
from datetime import UTC, datetime
from http.client import HTTPException

from kchaos.fixtures.operators import kube

CACHES = "/apis/example.com/v1/namespaces/default/caches"
LEASES = "/apis/coordination.k8s.io/v1/namespaces/default/leases"
DEPLOYMENTS = "/apis/apps/v1/namespaces/default/deployments"
LEASE_S = 6


def hold_lease(renewed, every_s):
    seen, seen_s = None, 0.0
    while True:
        with suppress(OSError, HTTPException):
            now = datetime.now(UTC).strftime("%Y-%m-%dT%H:%M:%S.%fZ")
            spec = {"holderIdentity": os.environ["POD_NAME"], "leaseDurationSeconds": LEASE_S, "renewTime": now}
            asked_s, leases = time.monotonic(), kube.items(LEASES)
            if leases and leases[0]["spec"] != seen:
                seen, seen_s = leases[0]["spec"], time.monotonic()
            if not leases:
                kube.request("POST", LEASES, {"metadata": {"name": "leader"}, "spec": spec})
                renewed.append(asked_s)
            elif seen["holderIdentity"] == spec["holderIdentity"] or asked_s - seen_s > LEASE_S:
                kube.request("PUT", f"{LEASES}/leader", {**leases[0], "spec": spec})
                renewed.append(asked_s)
        time.sleep(every_s)


def fence(renewed):
    while time.monotonic() - renewed[-1] < LEASE_S - 1:
        time.sleep(0.1)
    os._exit(1)


def reconcile():
    for cache in kube.items(f"{CACHES}?resourceVersion=0"):
        name = cache["metadata"]["name"]
        labels, pod = {"cache": name}, {"containers": [{"name": "cache", "image": cache["spec"]["image"]}]}
        spec = {"replicas": cache["spec"]["replicas"], "selector": {"matchLabels": labels}}
        spec["template"] = {"metadata": {"labels": labels}, "spec": pod}
        kube.ensure(DEPLOYMENTS, {"metadata": {"name": name, "ownerReferences": kube.owned_by(cache)}, "spec": spec})
        ready = kube.request("GET", f"{DEPLOYMENTS}/{name}")["status"].get("readyReplicas", 0)
        if cache.get("status") != {"readyReplicas": ready}:
            kube.request("PUT", f"{CACHES}/{name}/status", {**cache, "status": {"readyReplicas": ready}})


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--port", type=int)
    parser.add_argument("--fence")
    options, renewed = parser.parse_args(), []
    every_s = 0.5 if options.fence else LEASE_S / 3
    with socket.create_server(("127.0.0.1", options.port or 0)):
        threading.Thread(target=hold_lease, args=(renewed, every_s), daemon=True).start()
        while not renewed:
            time.sleep(0.02)
        if options.fence == os.environ["POD_NAME"]:
            threading.Thread(target=fence, args=(renewed,), daemon=True).start()
        kube.run(reconcile, CACHES, DEPLOYMENTS)


if __name__ == "__main__":
    main()
