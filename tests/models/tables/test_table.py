"""Rows of the built-in kinds."""

import pytest

from kchaos.models.api.times import parse
from kchaos.models.openapi.builtin import builtin_kinds
from kchaos.models.tables.cells import human_duration
from kchaos.models.tables.table import as_metadata, as_table
from tests.models.fields.kinds import builtin

CREATED, LATER = "2026-01-01T00:00:00Z", "2026-01-01T00:04:00Z"
NOW_S = parse(CREATED) + 330
TEMPLATE = {"spec": {"containers": [{"name": "a", "image": "i"}, {"name": "b", "image": "j"}]}}
SELECTOR = {"matchLabels": {"b": "1"}, "matchExpressions": [{"key": "a", "operator": "In", "values": ["y", "x"]}]}
RUNNING = {"ready": True, "state": {"running": {}}}


def made(kind, metadata=None, **fields):
    head = {"name": "x", "creationTimestamp": CREATED, "resourceVersion": "7", **(metadata or {})}
    return {"apiVersion": kind.api_version, "kind": kind.resource.kind, "metadata": head, **fields}


def cells(name, api_version=None, **fields):
    kind = builtin(name, api_version)
    return as_table(kind, made(kind, **fields), NOW_S)["rows"][0]["cells"]


def test_durations():
    day = 86_400
    wanted = {-2: "<invalid>", -1: "0s", 119: "119s", 120: "2m", 599: "9m59s", 601: "10m", 10_860: "3h1m"}
    wanted |= {2 * day - 1: "47h", 2.5 * day: "2d12h", 729 * day: "729d", 731 * day: "2y1d", 3000 * day: "8y"}
    assert {seconds: human_duration(seconds) for seconds in wanted} == wanted


def test_every_kind_has_a_cell_for_each_column_even_in_a_bookmark():
    for kind in builtin_kinds():
        if "list" in kind.verbs:
            table = as_table(kind, {"metadata": {"resourceVersion": "7"}}, NOW_S)
            extra = kind.table == "ipaddresses"
            assert len(table["rows"][0]["cells"]) == len(table["columnDefinitions"]) + extra, kind.table


def test_what_a_table_holds():
    kind = builtin("Role")
    role = made(kind)
    table = as_table(kind, role, NOW_S)
    assert [column["name"] for column in table["columnDefinitions"]] == ["Name", "Created At"]
    partial = {"kind": "PartialObjectMetadata", "apiVersion": "meta.k8s.io/v1", "metadata": role["metadata"]}
    assert table["rows"] == [{"cells": ["x", CREATED], "object": partial}]
    assert table["metadata"] == {"resourceVersion": "7"}
    listed = {"kind": "RoleList", "metadata": {"continue": "c", "resourceVersion": ""}, "items": [role]}
    table = as_table(kind, listed, NOW_S, "Object", headers=False)
    assert (table["metadata"], table["columnDefinitions"], table["rows"][0]["object"]) == (
        {"continue": "c"},
        None,
        role,
    )
    assert as_table(kind, role, NOW_S, "None")["rows"][0]["object"] is None


@pytest.mark.parametrize(
    ("init", "containers", "wanted"),
    [
        ([], [], ["0/3", "Running", "0"]),
        ([{"started": True, **RUNNING}, {"state": {"running": {}}}], [], ["1/3", "Init:1/2", "0"]),
        ([{"restartCount": 2, "state": {"terminated": {"exitCode": 3}}}], [], ["0/3", "Init:ExitCode:3", "2"]),
        ([], [RUNNING, {"state": {"terminated": {"reason": "Completed"}}}], ["1/3", "NotReady", "0"]),
        (
            [],
            [{"state": {"terminated": {"signal": 9}}}, {"state": {"waiting": {"reason": "X"}}}],
            ["0/3", "Signal:9", "0"],
        ),
        (
            [],
            [{**RUNNING, "restartCount": 1, "lastState": {"terminated": {"finishedAt": LATER}}}],
            ["1/3", "Running", "1 (90s ago)"],
        ),
    ],
)
def test_pods(init, containers, wanted):
    spec = {**TEMPLATE["spec"], "initContainers": [{"name": "0", "restartPolicy": "Always"}, {"name": "1"}]}
    status = {
        "phase": "Running",
        "initContainerStatuses": [{"name": str(index), **one} for index, one in enumerate(init)],
        "containerStatuses": containers,
    }
    assert cells("Pod", spec=spec, status=status)[1:4] == wanted


def test_a_pod_that_has_ended_is_completed_and_never_terminating():
    kind, going = builtin("Pod"), {"deletionTimestamp": LATER}
    assert cells("Pod", metadata=going, status={"phase": "Running"})[2] == "Terminating"
    row = as_table(kind, made(kind, going, status={"phase": "Failed"}), NOW_S)["rows"][0]
    assert row["cells"][2] == "Failed"
    assert row["conditions"] == [
        {"type": "Completed", "status": "True", "reason": "Failed", "message": "The pod failed."}
    ]


@pytest.mark.parametrize(
    ("kind", "fields", "wanted"),
    [
        (
            "Deployment",
            {"spec": {"replicas": 3, "selector": SELECTOR, "template": TEMPLATE}, "status": {"readyReplicas": 1}},
            ["1/3", 0, 0, "5m30s", "a,b", "i,j", "a in (x,y),b=1"],
        ),
        (
            "Job",
            {
                "spec": {"parallelism": 2},
                "status": {
                    "startTime": CREATED,
                    "completionTime": LATER,
                    "conditions": [{"type": "Complete", "status": "True"}],
                },
            },
            ["Complete", "0/1 of 2", "4m", "5m30s", "", "", "<none>"],
        ),
        (
            "Service",
            {
                "spec": {
                    "type": "LoadBalancer",
                    "clusterIP": "10.0.0.1",
                    "ports": [{"port": 80, "nodePort": 30000, "protocol": "TCP"}],
                }
            },
            ["LoadBalancer", "10.0.0.1", "<pending>", "80:30000/TCP", "5m30s", "<none>"],
        ),
        (
            "Endpoints",
            {"subsets": [{"addresses": [{"ip": "::1"}, {"ip": "1.1.1.1"}], "ports": [{"port": 1}, {"port": 2}]}]},
            ["[::1]:1,1.1.1.1:1,[::1]:2 + 1 more...", "5m30s"],
        ),
        (
            "Ingress",
            {"spec": {"rules": [{"host": host} for host in ("a", "", "b", "c", "d")]}},
            ["<none>", "a,b,c + 2 more...", "", "80", "5m30s"],
        ),
        (
            "PersistentVolumeClaim",
            {
                "spec": {"volumeName": "v"},
                "status": {"phase": "Bound", "accessModes": ["ReadWriteMany", "ReadWriteOnce"]},
            },
            ["Bound", "v", "0", "RWO,RWX", "", "<unset>", "5m30s", "<unset>"],
        ),
        (
            "ResourceQuota",
            {"status": {"hard": {"pods": "2", "limits.cpu": "1"}, "used": {"pods": "1"}}},
            ["pods: 1/2", "limits.cpu: 0/1", "5m30s"],
        ),
        (
            "Node",
            {"metadata": {"labels": {"node-role.kubernetes.io/edge": ""}}, "spec": {"unschedulable": True}},
            ["Unknown,SchedulingDisabled", "edge", "5m30s", "", "<none>", "<none>", *["<unknown>"] * 3],
        ),
    ],
)
def test_cells(kind, fields, wanted):
    assert cells(kind, **fields) == ["x", *wanted]


def test_other_versions_have_the_same_rows():
    spec = {
        "scaleTargetRef": {"kind": "K", "name": "n"},
        "minReplicas": 1,
        "maxReplicas": 5,
        "targetCPUUtilizationPercentage": 60,
    }
    status = {"currentReplicas": 2, "desiredReplicas": 2, "currentCPUUtilizationPercentage": 0}
    found = cells("HorizontalPodAutoscaler", "autoscaling/v1", spec=spec, status=status)
    assert found == ["x", "K/n", "cpu: 0%/60%", "1", 5, 2, "5m30s"]
    found = cells("Event", "events.k8s.io/v1", eventTime=LATER, note=" hi\n", regarding={"kind": "Pod", "name": "p"})
    assert found == ["90s", "", "", "pod/p", "", "", "hi", "90s", 1, "x"]


def test_a_scale_has_its_own_columns():
    kind = builtin("Deployment")
    scale = {**made(kind, spec={"replicas": 2}), "apiVersion": "autoscaling/v1", "kind": "Scale"}
    assert as_table(kind, scale, NOW_S)["rows"][0]["cells"] == ["x", 2, 0, "5m30s"]


def test_metadata_leaves_out_annotations_that_stand_for_fields():
    daemons = made(builtin("DaemonSet"), {"annotations": {"deprecated.daemonset.template.generation": "1", "a": "b"}})
    assert as_metadata(daemons)["metadata"]["annotations"] == {"a": "b"}
