"""Rules are read as people save them, and each mistake is shown at its line."""

import json
import textwrap

import pytest
import yaml

from kchaos.engine.modes.alerts.promtool import promtool
from kchaos.engine.modes.alerts.rule_files import read_rules, rule_texts
from kchaos.errors import InvalidScenario

PLAIN = """\
groups:
- name: one
  interval: 2m
  labels: {team: a, page: no}
  rules:
  - alert: Down
    expr: up == 0
    for: 1h30m
    labels: {page: yes, version: 1.10}
"""
OBJECT = "apiVersion: monitoring.coreos.com/v1\nkind: PrometheusRule\nspec:\n" + textwrap.indent(PLAIN, "  ")
FORMS = {
    "plain": (PLAIN.encode(), 6),
    "from Windows": (PLAIN.replace("\n", "\r\n").encode("utf-16"), 6),
    "object": (OBJECT.encode(), 9),
    "among others": (f"kind: Service\nspec: {{groups: 1}}\n---\n{OBJECT}".encode(), 12),
    "list": (("kind: List\nitems:\n-\n" + textwrap.indent(OBJECT, "  ")).encode(), 12),
    "ConfigMap": (("kind: ConfigMap\ndata:\n  a: b\n  my.rules: |\n" + textwrap.indent(PLAIN, "    ")).encode(), 10),
    "JSON": (json.dumps(yaml.load(OBJECT, yaml.BaseLoader)).encode(), 1),
}


def read(*paths):
    return read_rules({str(path): rule_texts(str(path)) for path in paths})


def refusal(tmp_path, text, check=lambda rules: None):
    (file := tmp_path / "rules.yml").write_text(text, encoding="utf-8")
    with pytest.raises(InvalidScenario) as raised:
        check(read(file))
    return str(raised.value).replace(f"{tmp_path}/", "")


@pytest.mark.parametrize("form", FORMS)
def test_forms(form, tmp_path):
    data, line = FORMS[form]
    (file := tmp_path / "rules").write_bytes(data)
    (rule,) = read(file)
    assert (rule.name, rule.expr, rule.for_s, rule.interval_s, rule.where.line) == ("Down", "up == 0", 5400, 120, line)
    assert rule.labels == {"team": "a", "page": "yes", "version": "1.10"}


def test_a_folder_may_hold_other_files_and_a_file_counts_once(tmp_path):
    (tmp_path / "a.rules").write_text(PLAIN, encoding="utf-8")
    assert len(read(tmp_path)) == 1
    (tmp_path / "b.yml").write_text(OBJECT, encoding="utf-8")
    (tmp_path / "template.yaml").write_text("a: {{ .Values.b }}: c", encoding="utf-8")
    assert len(read(tmp_path, tmp_path / "b.yml")) == 2


@pytest.mark.parametrize(
    ("old", "new", "said"),
    [
        ("1h30m", "90", "rules.yml:8: `for: 90` is not a duration (write for example"),
        ("expr", "exp", "rules.yml:7: an alert has no field `exp` (did you mean expr?)"),
        ("expr: up == 0", "expr:", "rules.yml:6: Down has no expression"),
        ("alert: Down", "record: down", "rules.yml:8: a recording rule has no field `for`"),
        ("- name: one", "- name:", "rules.yml:2: a group needs a name"),
        ("  - alert", "    alert", "rules.yml:5: `rules` must be a list"),
        ("for: 1h30m", "alert: Next", "rules.yml:8: the key 'alert' stands twice"),
        ("1.10}", "1.10}\n- name: one", "rules.yml:10: the group 'one' stands twice"),
        ("1.10", "[1]", "rules.yml:9: `version` must be a text"),
        ("up == 0", "up: 0", "rules.yml:7: "),
        ("groups", "group", "rules.yml: no alerting or recording rule here"),
        (PLAIN, "groups: [{name: a, rules: [{record: b, expr: c}]}]", "only recording rules in rules.yml"),
    ],
)
def test_mistakes_of_shape(old, new, said, tmp_path):
    assert refusal(tmp_path, PLAIN.replace(old, new)).startswith(said)


@pytest.mark.needs("promtool")
@pytest.mark.parametrize(
    ("rule", "said"),
    [
        ("expr: |\n      up\n      == rate(x)\n      or y", "rules.yml:11: the expression of B does not parse: "),
        ("expr: up\n    annotations: {a: '{{ $label.x }}'}", 'rules.yml:10: Prometheus refuses B: annotation "a": its'),
    ],
)
def test_mistakes_that_promtool_finds(rule, said, tmp_path):
    with promtool() as tool:
        found = refusal(tmp_path, f"{PLAIN}  - alert: B\n    {rule}\n", tool.check)
    assert found.startswith(said) and found.endswith("(in `== rate(x)`)") == ("rate" in rule)
