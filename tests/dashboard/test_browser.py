"""The dashboard in a real browser."""

import pytest

from tests.dashboard.site import violations

pytestmark = pytest.mark.needs("browser", "axe-core")


def test_the_link_signs_in(site, page):
    assert "node-2" in site.admin.read("/")
    with site.admin.updates("/overview") as updates:
        assert "node-2" in next(updates)["content"]
    page.goto(site.link)
    assert page.url == f"{site.url}/overview"
    assert violations(page) == []
