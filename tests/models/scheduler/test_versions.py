"""Where later schedulers choose another node."""

import pytest


@pytest.mark.parametrize(("version", "node"), [("1.35", "even"), ("1.36", "uneven")])
def test_balance_counts_by_its_change(make_lab, version, node):
    """The pod leaves one node as balanced as it was, and makes the other less unbalanced."""
    lab = make_lab(version=version)
    for called, cpu, memory in (("even", "1", "2Gi"), ("uneven", "2", "0")):
        lab.node(called)
        lab.place(lab.pod(cpu, memory), called)
    assert lab.run(lab.pod("100m", "1Gi")) == node


@pytest.mark.parametrize(("version", "node"), [("1.36", "small"), ("1.37", "large")])
def test_a_volume_with_room_to_spare_is_preferred(make_lab, version, node):
    lab = make_lab(version=version)
    local = {"provisioner": "kubernetes.io/no-provisioner", "volumeBindingMode": "WaitForFirstConsumer"}
    lab.put("storageclasses", {"metadata": {"name": "local"}, **local})
    for called, cpu, size in (("small", "8", "1Gi"), ("large", "4", "10Gi")):
        lab.node(called, cpu)
        there = {"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "In", "values": [called]}]}
        spec = {"capacity": {"storage": size}, "nodeAffinity": {"required": {"nodeSelectorTerms": [there]}}}
        volume = {"spec": {"storageClassName": "local", **spec}, "status": {"phase": "Available"}}
        lab.put("persistentvolumes", {"metadata": {"name": called}, **volume})
    claim = {"storageClassName": "local", "resources": {"requests": {"storage": "1Gi"}}}
    lab.put("persistentvolumeclaims", {"metadata": {"name": "data", "namespace": "d"}, "spec": claim})
    assert lab.run(lab.pod(volumes=[{"name": "v", "persistentVolumeClaim": {"claimName": "data"}}])) == node
