"""A finding names the place to change."""

from __future__ import annotations

import pytest

from tests.fix.owned import LAYOUTS, chart, run

CASES = LAYOUTS | {"no value": (chart(more=""), "chart", "chart/templates/web.yaml:22 ")}


@pytest.mark.needs("helm", "kubectl")
@pytest.mark.parametrize("layout", CASES)
def test_a_missing_hook_belongs_to_the_workload(layout, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    files, arguments, expected = CASES[layout]
    (found,) = (one for one in run(files, arguments)["findings"] if one["id"] == "KC205")
    assert found["object"].startswith("Service/") and found["change_in"]["object"].startswith("Deployment/")
    assert "{file}:{line} {key}".format_map(found["change_in"]) == expected
