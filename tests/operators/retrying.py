"""A right controller of Caches for tests of time: each handler fails once, and kopf tries it again after 60 s."""

import kopf

kopf.on.login()(kopf.login_with_kubeconfig)


@kopf.on.create("example.com", "caches")
@kopf.on.delete("example.com", "caches")
def reconcile(retry, patch, **_):
    if not retry:
        raise kopf.TemporaryError("not yet")
    patch.metadata.labels["state"] = "done"


kopf.run(standalone=True, clusterwide=True)
