"""Writes a server's answers as a recording, with placeholders for what another server would choose differently."""

import re
from bisect import bisect_right
from pathlib import Path

import msgspec

from kchaos.commands.conform.story_client import StoryClient
from kchaos.models.conform.api.compare import SHAPES, in_recorded_order
from kchaos.models.conform.api.story import Answer, Exchange
from tests.differential.objects import places

NUMBERED = {
    "uid": re.compile(SHAPES["uid"]),
    "suffix": re.compile(rf"(?<=kube-api-access-){SHAPES['suffix']}"),
    "clusterip": re.compile(r"10\.96\.\d+\.\d+"),
    "nodeport": re.compile(r"(?<![\w.-])3[0-2]\d{3}(?![\w.-])"),
}
VERSION_IN_TEXT = re.compile(r'(?<=resourceVersion\\":\\")\d+')


def record(client: StoryClient, name: str, exchanges: tuple[Exchange, ...], folder: Path) -> None:
    """Requests that depend on one that the server refused are left out."""
    answered = [(exchange, answer) for exchange, answer in client.play(exchanges) if isinstance(answer, Answer)]
    hide = _Placeholders([answer.referable for _, answer in answered])
    lines = [
        msgspec.structs.replace(
            exchange,
            status=answer.status,
            response_headers=answer.headers,
            response=hide.tree(answer.response),
            events=hide.tree(answer.events),
            text=answer.text,
        )
        for exchange, answer in answered
    ]
    header = {"story": name, "kind": "api", "group": "generated"}
    (folder / f"{name}.jsonl").write_bytes(msgspec.json.Encoder().encode_lines([header, *lines]))


class _Placeholders:
    def __init__(self, answers):
        metas = [value for path, value in places(answers) if path[-1] == "metadata" and isinstance(value, dict)]
        self._versions = sorted(
            {int(one["resourceVersion"]) for one in metas if "resourceVersion" in one and "name" in one}
        )
        self._numbers = {sort: {} for sort in NUMBERED}

    def tree(self, tree, key=""):
        if isinstance(tree, list):
            return [self.tree(one, key) for one in (in_recorded_order(tree) if key == "managedFields" else tree)]
        if isinstance(tree, dict):
            out = {self._text(name): self.tree(value, name) for name, value in tree.items()}
            if key == "metadata" and "resourceVersion" in tree:
                rank = bisect_right(self._versions, int(tree["resourceVersion"]))
                out["resourceVersion"] = f"<{'rv' if 'name' in tree else 'listrv'}:{rank}>"
            return out
        if key == "continue":
            return "<continue>"
        if key == "cells" and isinstance(tree, str) and re.fullmatch(r"\d+s", tree):
            return "<age>"
        if key in ("nodePort", "healthCheckNodePort") and isinstance(tree, int):
            return self._text(str(tree))
        return self._text(tree) if isinstance(tree, str) else tree

    def _text(self, text):
        text = VERSION_IN_TEXT.sub("<rv>", re.sub(SHAPES["time"], "<time>", text))
        for sort, pattern in NUMBERED.items():
            known = self._numbers[sort]
            text = pattern.sub(lambda at, s=sort, k=known: f"<{s}:{k.setdefault(at[0], len(k) + 1)}>", text)
        return text
