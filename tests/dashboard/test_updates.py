"""How often open pages are rendered."""

import asyncio
import time
from types import SimpleNamespace

import pytest

from kchaos.dashboard import updates
from kchaos.dashboard.page import Page

PAGE = Page("/", "", dict)


class Renderer:
    def __init__(self, work=lambda: None):
        self.seen, self.work = [], work

    def page(self, page, visit):
        self.work()
        self.seen.append(visit.viewer.identity)
        return SimpleNamespace(parts={"content": str(len(self.seen))})


async def opened(streams, user):
    visit = SimpleNamespace(viewer=SimpleNamespace(identity=user), here=lambda: "/")
    stream = streams.stream(PAGE, lambda: visit)
    await anext(stream)
    return stream


def test_equal_pages_of_one_user_share_a_rendering(monkeypatch):
    monkeypatch.setattr(updates, "EVERY_S", 3600)
    renderer = Renderer()

    async def look():
        streams = updates.Updates(renderer)
        for user in ("ann", "bob", "ann", "ann"):
            await anext(await opened(streams, user))

    asyncio.run(look())
    assert renderer.seen == ["ann", "bob"]


def test_a_costly_page_makes_the_next_one_wait(monkeypatch):
    spent, slept = [], []

    async def sleep(seconds):
        slept.append(seconds)

    monkeypatch.setattr(time, "thread_time", lambda: sum(spent))
    monkeypatch.setattr(asyncio, "sleep", sleep)

    async def look():
        streams = updates.Updates(Renderer(lambda: spent.append(1000)))
        for user in ("ann", "bob"):
            await anext(await opened(streams, user))

    asyncio.run(look())
    assert slept[0] <= 0 and slept[1] == pytest.approx(9000, abs=600)


def test_a_bug_tells_the_browser_not_to_ask_again():
    async def look():
        stream = await opened(updates.Updates(Renderer(lambda: 1 / 0)), "ann")
        assert (await anext(stream)).startswith("event: failed")
        await anext(stream)

    with pytest.raises(ZeroDivisionError):
        asyncio.run(look())
