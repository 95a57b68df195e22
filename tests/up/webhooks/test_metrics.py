"""An API server counts what real clients ask of it, and the webhooks that it really calls."""

from collections import Counter

from prometheus_client.parser import text_string_to_metric_families

from tests.up.webhooks.stage import APPLY, MAPS, custom, named
from tests.up.webhooks.stories import ANSWERS


def counted(stage, name, *labels):
    """Return a metric's values by some of its labels."""
    with stage.opened("GET", "/metrics") as response:
        families = text_string_to_metric_families(response.read().decode())
    found = Counter()
    for sample in (one for family in families for one in family.samples if one.name == name):
        found[" ".join(sample.labels[label] or "-" for label in labels)] += sample.value
    return found


def test_requests_have_the_labels_that_a_real_server_gives_them(stage):
    url, _ = stage.define("gauges")
    labels = ("resource", "verb", "scope", "code", "dry_run", "group", "version")
    stage.must("POST", f"{url}?dryRun=All", custom(url, "one"))
    stage.must("PATCH", f"{url}/one?fieldManager=me", custom(url, "one"), APPLY)
    assert stage.quietly("POST", url, custom(url, "one")).code == 409
    assert stage.quietly("GET", f"{url}/other").code == 404
    stage.must("DELETE", url)
    found = counted(stage, "apiserver_request_total", *labels)
    assert {key: value for key, value in found.items() if key.startswith("gauges") and "LIST" not in key} == {
        "gauges POST resource 201 All example.com v1": 1,
        "gauges APPLY resource 201 - example.com v1": 1,
        "gauges POST resource 409 - example.com v1": 1,
        "gauges GET resource 404 - example.com v1": 1,
        "gauges DELETE namespace 200 - example.com v1": 1,
    }


def test_a_real_call_is_counted_once_however_often_its_request_is_decided(stage):
    hook = stage.server.hook
    first = [
        hook("counted", {}, operations="CREATE"),
        hook("counted-odd", ANSWERS["wrong-uid"], failurePolicy="Ignore"),
    ]
    with stage.hooks(first, [hook("counted-no", ANSWERS["details"])]):
        assert stage.quietly("POST", MAPS, named("counted")).code == 422
    found = counted(stage, "apiserver_admission_webhook_request_total", "name", "type", "code", "rejected")
    assert {key: value for key, value in found.items() if key.startswith("counted")} == {
        "counted.example.com admit 200 false": 1,
        "counted-odd.example.com admit 503 false": 1,
        "counted-no.example.com validating 422 true": 1,
    }
