"""The first page: zones, their nodes, and the pods on them."""

from __future__ import annotations

from kchaos.dashboard.page import Page, Values, Visit


def _overview(visit: Visit) -> Values:
    return {"title": "Overview", "nodes": sorted(visit.viewer.objects("nodes"))}


PAGES = (Page("/overview", "overview.html.j2", _overview, nav="Overview"),)
