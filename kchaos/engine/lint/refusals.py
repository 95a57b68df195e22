"""Report the objects that the API server refuses, each with its line and with advice."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping

from kchaos.engine.simulation.boot import WEBHOOK_KINDS, Boot, Refusal
from kchaos.hints import closest
from kchaos.models.api.errors import aggregate
from kchaos.models.api.ids import object_id
from kchaos.models.api.tree import Obj
from kchaos.models.apiserver.cluster_ips_and_node_ports import stated_values
from kchaos.models.manifests.load import Manifest
from kchaos.models.manifests.notes import Note
from kchaos.models.manifests.placeholders import placeholder

_WITH_EXPRESSIONS = (*WEBHOOK_KINDS, "ValidatingAdmissionPolicy", "MutatingAdmissionPolicy")
_FIELD = re.compile(r"([a-zA-Z][^\s:]*): (?:(?:Required|Invalid|Unsupported|Duplicate) value|Forbidden|Not found|Too )")
_TAKEN = re.compile(r"(\S+): provided (port|IP) is already allocated")
_CHOICES = re.compile(r'Unsupported value: "([^"]*)": supported values: ((?:"[^"]*"(?:, )?)+)')
_ADVICE = (
    (
        r"range of valid ports is (\d+)-(\d+)",
        "write a port from {0} to {1}, or leave it out to get a free one; "
        "if your cluster has another --service-node-port-range, accept KC309 in kchaos.yaml",
    ),
    (r"nodePort: Forbidden", "remove nodePort, or write `type: NodePort`"),
    (
        r"value of priority .* must not be provided",
        "remove `priority`, and name a PriorityClass in `priorityClassName`",
    ),
    (r"value of PreemptionPolicy .* must not be provided", "move `preemptionPolicy` from the pod to its PriorityClass"),
    (r"PriorityClass (\S+) is already marked as default", "remove `globalDefault` here or from PriorityClass {0}"),
    (r"no PriorityClass with name (\S+)", "add PriorityClass {0}, or name one that exists"),
    (r"pod rejected: Pod.* Overhead", "remove `overhead`: a pod gets it from its RuntimeClass"),
    (r"conflict: runtimeClass", "remove that label from the pod's nodeSelector, or use another RuntimeClass"),
    (r"service account (\S+) does not reference", "list that Secret in ServiceAccount {0}"),
    (
        r"failed quota: (\S+): must specify",
        "state these resources in each container, or add a LimitRange with defaults",
    ),
    (r"exceeded quota: ([^,]+)", "raise ResourceQuota {0}, or ask for less"),
    (r"(usage|ratio) per (Container|Pod|PersistentVolumeClaim)", "keep within the namespace's LimitRange, or widen it"),
    (r"violates PodSecurity", "change the fields that are named, or use a namespace whose level allows them"),
    (r'failed calling webhook "([^"]+)"', "get the pods of webhook {0} ready first, or exempt this object from it"),
    (r'webhook "([^"]+)" denied', "change the object as webhook {0} demands, or `webhooks` in kchaos.yaml"),
    (r"[pP]olicy '([^']+)'", "change the object as policy {0} demands, or exempt it in the policy's binding"),
    (r"expression '.*resulted in error", "correct the webhook's matchConditions: test optional fields with has()"),
    (r"already exists", "rename it, or leave it out: the cluster has one of this name"),
    (r"`selector` does not match template", "give the pod template every label that spec.selector asks for"),
    (
        r"volume(Mounts|Devices)\S+ Not found: (\"[^\"]*\")",
        "add a volume named {1}, or write the name of one that the pod has",
    ),
    (r"must be less than or equal to (\S+) limit", "lower the request for {0}, or raise its limit"),
    (r"unknown time zone", "write a zone of the tz database, such as Europe/Berlin or Etc/UTC"),
    (r"Too long|must be no more than \d+ (char|byte)", "shorten {field}"),
    (r"RFC 1123|DNS-1035", "write {field} with lower-case letters, digits and `-`, beginning with a letter"),
    (r"may not specify more than 1", "keep either {field} or its alternative beside it"),
    (r": Required value", "add {field}"),
    (r": Duplicate value", "make {field} unique, or remove the repeated entry"),
    (r": Forbidden", "remove {field}, or change what rules it out"),
)
"""What the server says, and what to do. The first that fits is used."""


def refusal_notes(booted: Boot, by_id: Mapping[str, Manifest]) -> Iterator[Note]:
    """Yield an error for each object that the API server refuses."""
    refused = {object_id(one.obj) for one in booted.refused}
    services = booted.image.store.tables.get("services", {})
    accepted = (one.obj for ident, one in by_id.items() if ident not in refused)
    for obj, _, message in (*booted.refused, *_uncompiled(accepted)):
        ident, text = object_id(obj), _short(message)
        fields = list(_FIELD.finditer(text))
        path = fields[0][1] if fields else ""
        if found := placeholder(message):
            hint = f"{found} is an unrendered placeholder: render the template first"
        else:
            hint = _advice(text[: fields[1].start()] if fields[1:] else text, path, services)
        summary = f"the API server refuses {obj['kind']} {obj['metadata'].get('name', '')}: {text}"
        one = by_id.get(ident)
        yield (
            one.note("KC309", "error", path, summary, hint, ident)
            if one
            else Note("KC309", "error", "", 0, summary, hint, ident)
        )


def _advice(text: str, path: str, services: Mapping[str, Obj]) -> str:
    """Return what to do about one error."""
    if found := _TAKEN.search(text):
        holders = (f"Service {key}" for key, one in services.items() if found[1] in map(str, stated_values([one])))
        holder = next(holders, "another port of this Service")
        return f"{holder} has it: write another {found[2]}, or leave it out to get a free one"
    if found := _CHOICES.search(text):
        choices = {one.lower(): one for one in re.findall(r'"([^"]*)"', found[2])}
        near = closest(found[1].lower(), choices, cutoff=0.7)
        return (
            f"did you mean {choices[near]}?" if near else f"set {path} to {' or '.join(filter(None, choices.values()))}"
        )
    field = path or "the object"
    for pattern, advice in _ADVICE:
        if found := re.search(pattern, text):
            return advice.format(*found.groups(), field=field)
    return f"change {field} as the message says; `kubectl apply --dry-run=server` checks it on your cluster"


def _uncompiled(objects: Iterable[Obj]) -> Iterator[Refusal]:
    """Check the schemas and expressions that a simulation stores unchecked, as a served cluster does.

    That code is slow to import and to run, so it runs here once, and not at each boot.
    """
    for obj in objects:
        if obj["kind"] == "CustomResourceDefinition":
            from kchaos.models.crd.definition import why_refused

            if why := why_refused(obj):
                yield Refusal(obj, "Invalid", why)
        elif obj["kind"] in _WITH_EXPRESSIONS:
            from kchaos.models.admission.policy_expressions import expression_errors

            if errors := expression_errors(obj):
                yield Refusal(obj, "Invalid", aggregate([one.message() for one in errors]))


def _short(message: str) -> str:
    """Return a server's message without the part that repeats which object it is about."""
    head, sep, rest = message.partition(" is invalid: ")
    return rest if sep and len(head) < 200 else message
