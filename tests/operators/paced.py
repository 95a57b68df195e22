"""A right controller of Caches for tests of time: `paced.py CHILDREN START_S PAUSE_S [POLL_S]`.

It computes for START_S, and keeps CHILDREN ConfigMaps for each Cache. With PAUSE_S, it waits so long before the last.
With POLL_S, it has no watch and looks so often.
"""

import sys
import time

from kchaos.fixtures.operators import kube

CACHES, MAPS = "/apis/example.com/v1/namespaces/default/caches", "/api/v1/namespaces/default/configmaps"
CHILDREN, START_S, PAUSE_S = int(sys.argv[1]), float(sys.argv[2]), float(sys.argv[3])


def reconcile():
    for cache in kube.items(CACHES):
        have = {one["metadata"]["name"] for one in kube.items(MAPS)}
        for number in range(CHILDREN):
            if (name := f"{cache['metadata']['name']}-{number}") not in have:
                time.sleep(PAUSE_S if number == CHILDREN - 1 else 0)
                kube.request("POST", MAPS, {"metadata": {"name": name, "ownerReferences": kube.owned_by(cache)}})


while time.process_time() < START_S:
    pass
while sys.argv[4:]:
    reconcile()
    time.sleep(float(sys.argv[4]))
kube.run(reconcile, CACHES)
