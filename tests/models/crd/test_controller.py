"""The life of a definition, and APIServices."""

from kchaos.models.crd.kinds import condition
from tests.models.crd.definitions import DEFINITIONS, FREE, define, definition, version, widget
from tests.models.rest.api import DEFINITION, WIDGETS

OTHER = f"{DEFINITIONS}/others.example.com"


def reasons(api, path):
    return {one["type"]: one["reason"] for one in api("get", path)["status"]["conditions"]}


def test_a_name_belongs_to_the_first_definition_until_it_goes(api):
    for plural in ("widgets", "others"):  # the second arrives before the first is established
        api.send(api.request("create", DEFINITIONS, definition(version(FREE), plural=plural)))
    api.wait()
    assert reasons(api, DEFINITION) == {"NamesAccepted": "NoConflicts", "Established": "InitialNamesAccepted"}
    assert reasons(api, OTHER) == {"NamesAccepted": "ListKindConflict", "Established": "NotAccepted"}
    assert api.catalog.find("example.com", "v1", "others") is None
    api("delete", DEFINITION)
    api.wait(1)
    assert api.catalog.find("example.com", "v1", "others") is not None


def test_a_definition_stays_until_its_objects_are_gone(api):
    define(api, version(FREE))
    api("create", WIDGETS, widget("free"))
    api("create", WIDGETS, {**widget(), "metadata": {"name": "held", "finalizers": ["example.com/hold"]}})
    assert api("delete", DEFINITION)["metadata"]["finalizers"] == ["customresourcecleanup.apiextensions.k8s.io"]
    api.wait(5)
    assert (api.names(WIDGETS), reasons(api, DEFINITION)["Terminating"]) == (["held"], "InstanceDeletionInProgress")
    assert api.refusal("create", WIDGETS, widget()).code == 403
    api.patch(f"{WIDGETS}/held", {"metadata": {"finalizers": None}})
    api.wait(2)
    assert api.names(DEFINITIONS) == []
    assert "v1.example.com" not in api.names("apiservices")


def test_objects_go_also_if_no_version_is_served(api):
    define(api, version(FREE))
    api("create", WIDGETS, widget())
    api.patch(DEFINITION, {"spec": {"versions": [version(FREE, served=False)]}})
    api("delete", DEFINITION)
    api.wait(1)
    assert (api.names(DEFINITIONS), api.store.table(WIDGETS)) == ([], {})


def test_each_served_group_version_has_a_local_apiservice(api):
    define(api, version(FREE), version(FREE, "v2", served=False))
    assert [name for name in api.names("apiservices") if "example" in name] == ["v1.example.com"]
    for name, priority in {"v1.": 18000, "v1.apps": 17800, "v1.example.com": 1000}.items():
        assert api("get", f"apiservices/{name}")["spec"]["groupPriorityMinimum"] == priority
        assert reasons(api, f"apiservices/{name}") == {"Available": "Local"}


def test_an_apiservice_is_available_when_its_service_has_an_endpoint(api):
    def reason():
        api.wait()
        return condition(api("get", "apiservices/v1.other.io"), "Available")["reason"]

    spec = {"group": "other.io", "version": "v1", "groupPriorityMinimum": 1, "versionPriority": 1}
    api.create("apiservices", "v1.other.io", spec={**spec, "service": {"namespace": "default", "name": "s"}})
    seen = [reason()]
    api.create("services", "s", spec={"ports": [{"port": 80}]})
    seen.append(reason())
    api.patch("services/s", {"spec": {"ports": [{"port": 443}]}})
    seen.append(reason())
    labels = {"labels": {"kubernetes.io/service-name": "s"}}
    api.create("endpointslices", "s-1", labels, addressType="IPv4", ports=[{"port": 443}])
    seen.append(reason())
    api.patch("endpointslices/s-1", {"endpoints": [{"addresses": ["10.0.0.1"]}]})
    assert [*seen, reason()] == [
        "ServiceNotFound",
        "ServicePortError",
        "EndpointsNotFound",
        "MissingEndpoints",
        "Passed",
    ]
