"""All pages and buttons, in the order of the navigation."""

from __future__ import annotations

from kchaos.dashboard import overview
from kchaos.dashboard.page import Action, Page

ALL: tuple[Page | Action, ...] = (
    # one line for each module
    *overview.PAGES,
)
