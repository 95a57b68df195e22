"""A served API server in virtual time, and a client that sends it what the HTTP layer would."""

import itertools
from dataclasses import dataclass, field
from urllib.parse import parse_qs

from kchaos.models.api.errors import ApiError
from kchaos.models.api.request import USER, Request
from kchaos.models.api.versions import BASE, constants
from kchaos.models.controlplane.plane import ControlPlane
from kchaos.models.rest.catalog import Catalog
from kchaos.models.rest.serving import serve
from kchaos.runtime import Disconnected
from kchaos.sim.world import World

CONTAINERS = [{"name": "app", "image": "app:1"}]


@dataclass
class Watch:
    key: int
    opened: bool = False
    ended: bool = False
    status: dict | None = None
    changes: list = field(default_factory=list)

    @property
    def seen(self):
        return [(change, obj["metadata"].get("name")) for change, obj in self.changes]


class Api:
    def __init__(self, control=None, controllers=False):
        self.control = control or ControlPlane(
            World(1), constants=constants(BASE)
        )  # the version of the recorded answers
        self.world, self.store = self.control.world, self.control.store
        serve(self.control, controllers)
        self.failures = []
        self.control.hooks.on_error.append(lambda _request, error: self.failures.append(error))
        self.catalog = Catalog(self.store.table, self.control.constants.features)
        self.world.add_host("outside")
        self._rt = self.world.start("outside", "client")
        self._rt.listen(self._receive)
        self._keys = itertools.count(1)
        self._answers, self._watches = {}, {}
        self.code, self.warnings = 0, []

    def _receive(self, _sender, message):
        if isinstance(message, Disconnected):
            return
        if message[0] == "resp":
            self._answers[message[1]] = message[2:]
        elif message[0] == "opened":
            self._watches[message[1]].opened = True
        elif message[0] == "events":
            self._watches[message[1]].changes += message[2]
        else:
            self._watches[message[1]].ended, self._watches[message[1]].status = True, message[2]

    def wait(self, seconds=0.1):
        self.world.run(self.world.loop.time() + seconds)

    def request(self, verb, path, body=None, query="", namespace="default", identity=USER, **options):
        """``path`` is ``table/name/subresource``."""
        table, name, subresource = [*path.split("/"), "", ""][:3]
        kind, parsed = self.catalog.of_table(table), parse_qs(query, keep_blank_values=True)
        usual = {"api_version": kind.api_version, "query": parsed, "user_agent": "test/1", "warnings": [], "reply": {}}
        if "resourceVersion" in parsed:
            usual["resource_version"] = parsed["resourceVersion"][0]
        namespace = namespace if kind.resource.namespaced else ""
        return Request(verb, table, namespace, name, subresource, body, usual | options, identity)

    def send(self, request, server=0):
        key = next(self._keys)
        self._rt.send(self.control.servers[server], ("req", key, request))
        return key

    def answer(self, key):
        for _ in range(1000):
            if key in self._answers:
                obj, status = self._answers.pop(key)
                if status is not None:
                    raise ApiError.from_status(status)
                return obj
            self.wait(0.01)
        raise AssertionError("no answer")

    def __call__(self, *args, **kwargs):
        request = self.request(*args, **kwargs)
        self.warnings = request.options["warnings"]
        obj = self.answer(self.send(request))
        self.code = request.options["reply"]["code"]
        return obj

    def refusal(self, *args, **kwargs):
        try:
            obj = self(*args, **kwargs)
        except ApiError as error:
            return error
        raise AssertionError(f"accepted: {obj}")

    def create(self, table, name, meta=None, namespace="default", **fields):
        return self("create", table, {"metadata": {"name": name, **(meta or {})}, **fields}, namespace=namespace)

    def patch(self, path, body, query=""):
        return self("patch", path, body, query, patch_type="merge")

    def pod(self, name, meta=None, **spec):
        if self.store.get("serviceaccounts", "default/default") is None:
            self.create("serviceaccounts", "default")
        return self.create("pods", name, meta, spec={"containers": CONTAINERS, **spec})

    def names(self, table, query=""):
        return [one["metadata"]["name"] for one in self("list", table, query=query)["items"]]

    def watch(self, path, query="", server=0, **kwargs):
        watch = Watch(next(self._keys))
        self._watches[watch.key] = watch
        request = self.request("watch", path, None, query, **kwargs)
        self._rt.send(self.control.servers[server], ("watch-request", watch.key, request), watch.key)
        self.wait()
        return watch

    def define_widgets(self, **version):
        """Create a definition, and establish it as its controllers would."""
        names = {"plural": "widgets", "singular": "widget", "kind": "Widget", "listKind": "WidgetList"}
        schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
        versions = [{"name": f"v{n}", "served": True, "storage": n == 1, "schema": schema, **version} for n in (1, 2)]
        spec = {"group": "example.com", "scope": "Namespaced", "names": names, "versions": versions}
        self.create("customresourcedefinitions", WIDGETS, spec=spec)
        conditions = [{"type": one, "status": "True"} for one in ("NamesAccepted", "Established")]
        self.patch(f"{DEFINITION}/status", {"status": {"acceptedNames": names, "conditions": conditions}})

    def widget(self, name, **fields):
        return self.create(WIDGETS, name, apiVersion="example.com/v1", kind="Widget", **fields)


WIDGETS = "widgets.example.com"
DEFINITION = f"customresourcedefinitions/{WIDGETS}"


def version(obj):
    return obj["metadata"]["resourceVersion"]
