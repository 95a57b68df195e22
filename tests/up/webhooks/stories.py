"""Requests that meet webhooks. A real server and kchaos must tell clients and webhooks the same."""

import json
import socket
import time

from tests.up.webhooks.server import add, encoded, http, patch
from tests.up.webhooks.stage import APPLY, DEFAULT, MAPS, MERGE, POD_SPEC, PODS, convert, custom, named

DEPLOYMENTS = "/apis/apps/v1/namespaces/default/deployments"
SIDECAR = {"name": "sidecar", "image": "proxy:1"}


def deployment(name, replicas=1):
    template = {"metadata": {"labels": {"app": name}}, "spec": POD_SPEC}
    return named(name, spec={"replicas": replicas, "selector": {"matchLabels": {"app": name}}, "template": template})


def both(stage, resources, **more):
    return stage.hooks(*([stage.server.hook(name, {}, resources, **more)] for name in ("mutate", "validate")))


def every_verb(stage):
    with both(stage, "configmaps"):
        stage("POST", f"{MAPS}?fieldManager=me&fieldValidation=Strict", named("a", data={"k": "1"}))
        stage("POST", f"{MAPS}?dryRun=All", {"metadata": {"generateName": "made-"}})
        stage("POST", MAPS, named("a"))
        stage("POST", MAPS, named("Not_Valid"))
        stage("PUT", f"{MAPS}/a", named("a", data={"k": "2"}))
        stage("PUT", f"{MAPS}/a", {"metadata": {"name": "a", "resourceVersion": "1"}})
        stage("PUT", f"{MAPS}/missing", named("missing"))
        stage("PATCH", f"{MAPS}/a", {"data": {"k": "3"}}, MERGE)
        stage("PATCH", f"{MAPS}/a", {}, MERGE)
        for _ in range(2):
            stage("PATCH", f"{MAPS}/b?fieldManager=me&force=true", named("b", apiVersion="v1", kind="ConfigMap"), APPLY)
        stage("DELETE", f"{MAPS}/a?dryRun=All&gracePeriodSeconds=3")
        stage("DELETE", f"{MAPS}/a", {"propagationPolicy": "Background"})
        stage("DELETE", f"{MAPS}/a")
        stage("DELETE", f"{MAPS}?fieldSelector=metadata.name%3Db")
    with both(stage, "configmaps", admissionReviewVersions=["v9", "v1beta1", "v1"], timeoutSeconds=3):
        stage("POST", MAPS, named("old"))


def subresources(stage):
    stage.quietly("POST", f"{DEFAULT}/serviceaccounts", named("default"))  # another story may have made it
    with both(stage, "pods/* deployments/* namespaces serviceaccounts/token selfsubjectaccessreviews services/proxy"):
        stage("POST", DEPLOYMENTS, deployment("web"))
        stage("PATCH", f"{DEPLOYMENTS}/web/scale", {"spec": {"replicas": 2}}, MERGE)
        stage("PATCH", f"{DEPLOYMENTS}/web/status", {"status": {"replicas": 2}}, MERGE)
        stage("POST", PODS, named("a", spec=POD_SPEC))
        stage("POST", f"{PODS}/a/binding", named("a", target={"name": "n1"}))
        stage("DELETE", f"{PODS}/a?dryRun=All")
        stage("POST", f"{PODS}/a/eviction", named("a", apiVersion="policy/v1", kind="Eviction"))
        stage("POST", f"{DEFAULT}/serviceaccounts/default/token", {"spec": {"audiences": ["x"]}})
        review = {"spec": {"resourceAttributes": {"verb": "get", "resource": "pods"}}}
        stage("POST", "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews", review)
        stage("POST", "/api/v1/namespaces", named("shop"))
        stage("DELETE", "/api/v1/namespaces/shop")
    refusing = stage.server.hook("validate", {"allowed": False}, "pods/* services/proxy", "CONNECT")
    with stage.hooks([stage.server.hook("mutate", {}, "*/*", "CONNECT")], [refusing]):
        stage("POST", f"{PODS}/a/exec?command=ls&command=-l&stdout=true&container=app")
        stage("GET", f"{PODS}/a/attach?stdin=1&tty=true")
        stage("POST", f"{PODS}/a/portforward?ports=80,81")
        stage("GET", f"{PODS}/a/proxy")
        stage("GET", f"{DEFAULT}/services/none/proxy")


def selectors(stage):
    hook = stage.server.hook
    condition = [{"name": "c", "expression": "request.operation == 'CREATE' && object.data.k == '1'"}]
    hooks = [
        hook("labelled", {}, objectSelector={"matchLabels": {"a": "b"}}),
        hook("elsewhere", {}, "configmaps namespaces", namespaceSelector={"matchLabels": {"a": "b"}}),
        hook("ignored", {}, matchConditions=condition, failurePolicy="Ignore"),
        hook("strict", {}, "secrets", matchConditions=condition),
    ]
    with stage.hooks(hooks):
        stage("POST", MAPS, named("plain"))
        stage("POST", MAPS, {"metadata": {"name": "labelled", "labels": {"a": "b"}}, "data": {"k": "1"}})
        stage("PATCH", f"{MAPS}/labelled", {"metadata": {"labels": None}}, MERGE)
        stage("POST", "/api/v1/namespaces", {"metadata": {"name": "chosen", "labels": {"a": "b"}}})
        stage("POST", "/api/v1/namespaces/chosen/configmaps", named("inside"))
        stage("POST", f"{DEFAULT}/secrets", named("fails"))


def reinvocation(stage):
    def inject(request):
        return patch(add("/spec/containers/-", SIDECAR)) if len(request["object"]["spec"]["containers"]) == 1 else {}

    def count(request):
        return patch(add("/metadata/labels", {"containers": str(len(request["object"]["spec"]["containers"]))}))

    stage.quietly("POST", f"{DEFAULT}/serviceaccounts", named("default"))
    hook, again = stage.server.hook, {"reinvocationPolicy": "IfNeeded"}
    hooks = [hook("count", count, "pods", **again), hook("once", {}, "pods"), hook("inject", inject, "pods", **again)]
    with stage.hooks(hooks, [hook("validate", {}, "pods")]):
        stage("POST", PODS, named("injected", spec=POD_SPEC))
        stage("POST", PODS, named("complete", spec={"containers": [*POD_SPEC["containers"], SIDECAR]}))


def _review(request, **changes):
    response = {"uid": request["uid"], "allowed": True}
    return json.dumps({"apiVersion": "admission.k8s.io/v1", "kind": "AdmissionReview", "response": response, **changes})


def _chunked(request):
    yield b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\nConnection: close\r\n\r\n"
    for piece in (_review(request)[:9], _review(request)[9:], ""):
        yield f"{len(piece):x}\r\n{piece}\r\n".encode()


CLOSE = "Connection: close\r\n"
ANSWERS = {
    "denied": {"allowed": False, "warnings": ["think again"]},
    "message": {"allowed": False, "status": {"code": 403, "message": "no", "reason": "Forbidden"}},
    "reason": {"allowed": False, "status": {"code": 200, "reason": "because", "status": "Success"}},
    "details": {"allowed": False, "status": {"code": 422, "details": {"causes": [{"field": "a", "message": "b"}]}}},
    "warned": {"warnings": ["one", 'two "2"', "one", "", "line\r\nX: y"]},
    "wrong-uid": {"uid": "other"},
    "wrong-type": {"allowed": "yes"},
    "wrong-warning": {"warnings": [1]},
    "no-response": lambda request: http(200, _review(request, response=None), more=CLOSE),
    "no-kind": lambda request: http(200, _review(request, kind=None, apiVersion=None), more=CLOSE),
    "old-version": lambda request: http(200, _review(request, apiVersion="admission.k8s.io/v1beta1"), more=CLOSE),
    "as-text": lambda request: http(200, _review(request), "text/plain", CLOSE),
    "chunked": _chunked,
    "until-closed": lambda request: f"HTTP/1.0 200 OK\r\n\r\n{_review(request)}".encode(),
    "empty": http(200, "", more=CLOSE),
    "broken-json": http(200, '{"a":', more=CLOSE),
    "html": http(200, "<html>", "text/html", CLOSE),
    "list": http(200, "[]", more=CLOSE),
    "closed": b"",
    "cut": http(200, "{}   ", more=CLOSE)[:-2],
    "no-http": b"garbage\r\n\r\n",
    **{f"code-{code}": http(code, "oops\n", "text/plain", CLOSE) for code in (400, 403, 404, 418, 500, 503)},
    "json-500": http(500, "{}", more=CLOSE),
    "status-500": http(500, '{"kind":"Status","apiVersion":"v1","status":"Failure","message":"own"}', more=CLOSE),
    "patched": patch(add("/data", {"k": "v"}), add("/unknown", 1)),
    "empty-patch": patch(),
    "untyped-patch": {"patch": encoded("[]")},
    "only-type": {"patchType": "JSONPatch"},
    "other-type": {**patch(add("/data", {})), "patchType": "Merge"},
    "no-base64": {"patch": "!!!!", "patchType": "JSONPatch"},
    "no-json": {"patch": encoded("{"), "patchType": "JSONPatch"},
    "no-list": {"patch": encoded("{}"), "patchType": "JSONPatch"},
    "misfit": patch(add("/a/b", 1)),
    "undecodable": patch(add("/data", 1)),
    "invalid": patch(add("/data", {"a b": ""})),
    "moved": patch(add("/metadata/namespace", "kube-system")),
    "renamed": patch(add("/metadata/name", "other")),
}


def answers(stage):
    def hooks(**more):
        return [
            stage.server.hook(name, answer, objectSelector={"matchLabels": {"for": name}}, **more)
            for name, answer in ANSWERS.items()
        ]

    ignoring, old = hooks(failurePolicy="Ignore"), hooks(admissionReviewVersions=["v1beta1"])
    for mutating, validating in ((hooks(), ()), ((), hooks()), (ignoring, ()), (old, ())):
        with stage.hooks(mutating, validating):
            for name in ANSWERS:
                stage("POST", f"{MAPS}?dryRun=All", {"metadata": {"name": name, "labels": {"for": name}}})
    stage.must("POST", MAPS, named("stays"))
    with stage.hooks([stage.server.hook("patched", ANSWERS["patched"])]):
        stage("DELETE", f"{MAPS}/stays")


def connections(stage):
    server = stage.server
    good = server.hook("good", {})
    config, outside = good["clientConfig"], {"type": "ExternalName", "externalName": "localhost"}
    for name in ("guard", "other"):
        stage.must("POST", f"{DEFAULT}/services", named(name, spec=outside))
    with socket.socket() as deaf:
        deaf.bind(("127.0.0.1", 0))
        for hook in (
            server.by_service(good),
            server.by_service(good, "other"),
            {**good, "clientConfig": {"url": config["url"]}},
            {**good, "clientConfig": {**config, "caBundle": encoded("nonsense")}},
            {**good, "clientConfig": {**config, "url": f"https://127.0.0.1:{deaf.getsockname()[1]}"}},
            server.hook("hang", server.hang, timeoutSeconds=1),
        ):
            with stage.hooks([], [hook]):
                answer = stage("POST", f"{MAPS}?dryRun=All", named("a"))
                answer.body.update(json.loads(json.dumps(answer.body).replace(str(deaf.getsockname()[1]), "PORT")))

    def slow(_request):
        time.sleep(0.5)
        return {"allowed": False}

    with stage.hooks([], [server.hook("slow", slow), server.hook("fast", {"allowed": False})]):
        stage("POST", MAPS, named("a"))
        stage.log[-1]["seen"].sort(key=lambda one: one[0])


def equivalent_versions(stage):
    hook, scalers = stage.server.hook, "/apis/autoscaling/v2/namespaces/default/horizontalpodautoscalers"
    _, gadgets = stage.define("gadgets")
    hooks = [
        hook("old", patch(add("/spec/maxReplicas", 7)), "horizontalpodautoscalers", versions="v1"),
        hook("exact", {}, "horizontalpodautoscalers gadgets", versions="v1", matchPolicy="Exact"),
        hook("custom", patch({"op": "remove", "path": "/spec/color"}, add("/spec/odd", 1)), "gadgets", versions="v1"),
    ]
    with stage.hooks(hooks):
        target = {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"}
        stage("POST", scalers, named("web", spec={"scaleTargetRef": target, "maxReplicas": 3}))
        stage("POST", gadgets, custom(gadgets, "a", count=1, color="blue"))


def conversion(stage):
    """How often a conversion is asked for differs, so only the answers count."""

    def changed(**changes):
        return lambda request: {
            "convertedObjects": [{**one, **changes} for one in convert(request)["convertedObjects"]]
        }

    def labelled(request):
        (obj,) = convert(request)["convertedObjects"]
        return {"convertedObjects": [{**obj, "metadata": {**obj["metadata"], "labels": {"a": "b"}, "generation": 9}}]}

    first, (v1, v2) = len(stage.log), stage.define("widgets", convert)
    stage("POST", v2, custom(v2, "a", count=1))
    stage("POST", v1, custom(v1, "b", size=2))
    stage("PATCH", f"{v2}/b", {"spec": {"count": 3}}, MERGE)
    stage("PATCH", f"{v1}/a?fieldManager=other", custom(v1, "a", size=5), APPLY)
    stage("GET", v1)
    stage("GET", v2)
    with stage.hooks([stage.server.hook("grow", patch(add("/spec/size", 9)), "widgets", "CREATE", "v1")]):
        stage("POST", v2, custom(v2, "c", count=1))
    stage("DELETE", f"{v2}/c")
    for answer in (
        labelled,
        {"result": {"status": "Failure", "message": "cannot"}},
        {"result": {}},
        {"uid": "other"},
        {"convertedObjects": []},
        changed(apiVersion="example.com/v3"),
        changed(kind="Other"),
        changed(metadata={"name": "other"}),
        http(500, "oops", "text/plain", CLOSE),
    ):
        stage.server.answers["widgets"] = answer
        stage("GET", f"{v2}/a")
    stage.server.answers["widgets"] = convert
    for entry in stage.log[first:]:
        entry["seen"] = [one for one in entry["seen"] if one[0] != "widgets"]


STORIES = (every_verb, subresources, selectors, reinvocation, answers, connections, equivalent_versions, conversion)
