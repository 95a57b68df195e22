"""Draws stories: a few objects of two kinds, and requests of every verb on them."""

from collections.abc import Iterator
from random import Random

from kchaos.models.api.resources import BY_PLURAL
from kchaos.models.conform.api.story import Exchange
from tests.differential.objects import BODIES, ODD, any_place, spoiled, valid

NAMES = ("a", "b")
QUERIES = ("", "labelSelector=tier%3Da", "labelSelector=!tier", "fieldSelector=metadata.name!%3Da", "limit=1")
TABLE = {"Accept": "application/json;as=Table;v=v1;g=meta.k8s.io"}


def story(seed: int, space: str, length: int) -> tuple[Exchange, ...]:
    rng = Random(seed)
    steps = [
        {"method": "POST", "path": "/api/v1/namespaces", "body": {"metadata": {"name": space}}},
        {
            "method": "POST",
            "path": f"/api/v1/namespaces/{space}/serviceaccounts",
            "body": {"metadata": {"name": "default"}},
            "wait_ms": 50,
        },
    ]
    plurals = rng.sample(sorted(BODIES), 2)
    for plural in plurals:
        steps.append({"method": "POST", "path": _url(plural, space), "body": valid(rng, plural, "a"), "wait_ms": 50})
    while len(steps) < length - 1:
        steps += _operation(rng, rng.choice(plurals), space, len(steps) + 1)
    since = "resourceVersion=@2.metadata.resourceVersion"
    steps[length - 1 :] = [{"watch": f"{_url(plurals[0], space)}?watch=1&timeoutSeconds=1&{since}"}]
    return tuple(Exchange(n=n, **{"user": "admin", **step}) for n, step in enumerate(steps, 1))


def _url(plural: str, space: str) -> str:
    resource = BY_PLURAL[plural]
    return f"{'/apis' if resource.group else '/api'}/{resource.api_version}/namespaces/{space}/{plural}"


def _operation(rng: Random, plural: str, space: str, n: int) -> Iterator[dict]:
    name = rng.choice(NAMES)
    collection = _url(plural, space)
    one = f"{collection}/{name}"
    obj = valid(rng, plural, name)
    if rng.random() < 0.35:
        obj = spoiled(rng, obj)
    option = rng.choice(["", "", "", "dryRun=All", "fieldValidation=Strict", "fieldManager=other"])
    place, value = any_place(rng, obj)
    pointer = "".join(f"/{key}" for key in place)
    match rng.choice(["create", "create", "replace", "edit", "patch", "patch", "apply", "apply", "read", "delete"]):
        case "create":
            yield {"method": "POST", "path": f"{collection}?{option}", "body": obj}
        case "replace":
            yield {"method": "PUT", "path": f"{one}?{option}", "body": obj}
        case "edit":
            yield {"path": f"{collection}/a"}
            edit = rng.choice([["set", "/metadata/labels/tier", "c"], ["del", "/metadata/finalizers"]])
            yield {"method": "PUT", "path": f"{collection}/a?{option}", "body_from": n, "body_edit": [edit]}
        case "patch":
            operation = {"op": rng.choice(["add", "replace", "remove", "test"]), "path": pointer}
            kind, body = rng.choice(
                [
                    ("merge", obj),
                    ("strategic-merge", obj),
                    ("json", [{**operation, "value": rng.choice([value, *ODD[:3]])}]),
                ]
            )
            yield _patch(f"{one}?{option}", f"{kind}-patch+json", body)
        case "apply":
            query = f"fieldManager={rng.choice(['x', 'y'])}{rng.choice(['', '&force=true'])}"
            yield _patch(f"{one}?{query}", "apply-patch+yaml", obj)
        case "read":
            path = rng.choice([one, f"{one}/status", f"{one}/scale", *(f"{collection}?{query}" for query in QUERIES)])
            yield {"path": path, "headers": rng.choice([{}, {}, TABLE]), "user": rng.choice(["admin"] * 5 + ["carol"])}
        case "delete":
            policy = rng.choice(["Background", "Foreground", "Orphan"])
            path = rng.choice([one, f"{one}?propagationPolicy={policy}", f"{collection}?{QUERIES[1]}"])
            yield {"method": "DELETE", "path": path}


def _patch(path: str, media: str, body) -> dict:
    return {"method": "PATCH", "path": path, "headers": {"Content-Type": f"application/{media}"}, "body": body}
