"""`kchaos graph`: its formats, `needs` in kchaos.yaml, and service graphs."""

import json
from pathlib import Path

import pytest

from tests.commands.test_cli import cli
from tests.models.needs.support import DATABASE, env, service, text_of, workload

__all__ = ["cli"]
BOUTIQUE = Path(__file__).parents[2] / "fixtures/applications/online-boutique"
ISTIO = {
    "source_workload": "web",
    "source_workload_namespace": "default",
    "destination_service": "db.default.svc.cluster.local",
}


@pytest.fixture
def graph(cli):
    Path("app.yaml").write_text(text_of([workload(**env(API_URL="https://api.example.com")), *DATABASE]), "utf-8")
    return lambda *options: cli("graph", "app.yaml", *options)


def pairs(out):
    return [(one["source"].split("/")[2], one["target"].split("/")[2], one["to"]) for one in json.loads(out)["edges"]]


def test_the_printed_needs_are_read_back(cli):
    found = pairs(cli("graph", BOUTIQUE, "--json")[1])
    assert len(found) == 18 and ("loadgenerator", "frontend", "start") in found
    Path("kchaos.yaml").write_text(cli("graph", BOUTIQUE, "--format", "needs")[1], "utf-8")
    out = cli("graph", BOUTIQUE, "--json")[1]
    assert sorted(pairs(out)) == sorted(found) and {one["basis"] for one in json.loads(out)["edges"]} == {"stated"}


@pytest.mark.parametrize(
    ("form", "expected"),
    [
        ("text", "api.example.com (outside)  to answer      inferred  variable API_URL  [app.yaml:1]"),
        ("text", "Nobody seems to call: Deployment/default/db"),
        ("mermaid", 'n2["api.example.com (outside)"]\n  n0 -.->|answer| n2'),
        ("dot", 'n0 -> n2 [label="answer", style=dashed]'),
    ],
)
def test_a_format(graph, form, expected):
    code, out, _ = graph("--format", form)
    assert code == 0 and expected in out and "only some needs" in out


def test_names_stay_text(graph):
    Path("kchaos.yaml").write_text("needs: {default/web: {'a\"]<b>': answer}}", "utf-8")
    assert '["a#34;#93;#60;b#62; (outside)"]' in graph("--format", "mermaid")[1]
    assert r'[label="a\"]<b> (outside)"]' in graph("--format", "dot")[1]


def test_needs_add_and_remove(graph):
    Path("kchaos.yaml").write_text("needs: {default/web: {default/db: [start, ready], api.example.com: none}}", "utf-8")
    assert pairs(graph("--json")[1]) == [("web", "db", "start"), ("web", "db", "ready")]


@pytest.mark.parametrize(
    ("entry", "line", "hint"),
    [
        ("default/wbe:\n    default/db: start", 2, "did you mean default/web?"),
        ("web:\n    default/db: start", 2, "such as default/web"),
        ("default/web:\n    default/bd: start", 3, "did you mean default/db?"),
        ("default/web:\n    db: start", 3, "write default/db"),
        ("default/web:\n    ddb: start", 3, "write default/db"),
        ("default/web:\n    default/db: strat", 3, "did you mean start?"),
        ("default/web:\n    default/db:", 3, "write start, ready"),
        ("default/web: [default/db]", 2, "must be a mapping"),
    ],
)
def test_wrong_needs(graph, entry, line, hint):
    Path("kchaos.yaml").write_text(f"needs:\n  {entry}\n", "utf-8")
    code, out, err = graph()
    assert (code, out) == (2, "") and f"kchaos.yaml:{line}:" in err and hint in err


@pytest.mark.parametrize(
    "text",
    [
        json.dumps({"status": "success", "data": {"result": [{"metric": ISTIO, "value": [1, "5"]}]}}, indent=1),
        '# TYPE x counter\nup 1\ntraces_service_graph_request_total{client="web",server="sql://u:p@db/x"} 5\n',
        '{client="web", server="db"} => 5 @[1]\n{client="user", server="web"} => 5 @[1]\n',
    ],
)
def test_a_service_graph(graph, text):
    Path("seen").write_text(text, "utf-8")
    document = json.loads(graph("--service-graph", "seen", "--json")[1])
    (seen,) = (one for one in document["edges"] if one["basis"] == "observed")
    assert (seen["target"], seen["evidence"][0]["file"], document["uncalled"]) == ("Service/default/db", "seen", [])
    assert ("not in the files: user" in " ".join(document["remarks"])) == ("user" in text)


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ('x{client="web",server="db"} 1\n<html>', "seen:2: this is no series"),
        ('{"status": "error", "error": "parse error"}', "refused the query: parse error"),
        ('{"data":\n{"result": [}', "seen:2:"),
        ('up{job="a"} 1', "save the answer to `sum by"),
    ],
)
def test_an_unreadable_service_graph(graph, text, expected):
    Path("seen").write_text(text, "utf-8")
    code, _, err = graph("--service-graph", "seen")
    assert code == 2 and expected in err


def test_many_workloads(cli):
    calls = lambda n: env(**{f"S{step}_ADDR": f"s{(n + step) % 100}:80" for step in range(1, 11)})  # noqa: E731
    objects = [one for n in range(100) for one in (workload(f"s{n}", **calls(n)), service(f"s{n}", 80))]
    Path("app.yaml").write_text(text_of(objects), "utf-8")
    assert len(pairs(cli("graph", "app.yaml", "--json")[1])) == 1000
