"""Record how a later version answers stories: python -m tests.differential.changes URL VERSION FOLDER...

The server must be new, and have the flags and users of the recordings. The result goes into fixtures/recordings/api.
"""

import gzip
import re
import sys
from contextlib import closing
from pathlib import Path

import msgspec

from kchaos.commands.conform.story_client import StoryClient
from kchaos.models.conform.api.changes import file_name, story_key
from kchaos.models.conform.api.compare import SHAPES, Comparison, in_recorded_order
from kchaos.models.conform.api.story import Answer, read_story
from kchaos.models.conform.api.users import TOKENS
from tests.differential.record import NUMBERED, VERSION_IN_TEXT
from tests.support import ROOT

CHOSEN = {"time": re.compile(SHAPES["time"]), "rv": VERSION_IN_TEXT, **NUMBERED}


def hidden(value, key):
    """Return a part of an answer with placeholders for what another server would choose differently."""
    if isinstance(value, dict):
        return {name: hidden(below, name) for name, below in value.items()}
    if isinstance(value, list):
        return [hidden(item, key) for item in (in_recorded_order(value) if key == "managedFields" else value)]
    if not isinstance(value, str):
        return value
    for sort, pattern in CHOSEN.items():
        value = pattern.sub(f"<{sort}>", value)
    return "<rv>" if key == "resourceVersion" else value


def changes_of(story, answers):
    comparison, changes = Comparison(), {}
    for exchange, answer in zip(story.exchanges, answers, strict=True):
        assert isinstance(answer, Answer), f"{story.name} {exchange.n}: {answer}"
        for pointer, expected, got in comparison.differences(exchange, answer):
            value = hidden(got, pointer.rpartition("/")[2])
            value = "<age>" if re.fullmatch(r"\d+s", str(got)) and "/cells/" in pointer else value
            for prefix in re.findall(r'"([\w-]+)<suffix', expected) if isinstance(expected, str) else ():
                value = re.sub(rf'(?<="{prefix}){SHAPES["suffix"]}', "<suffix>", value)
            changes.setdefault(exchange.n, []).append((pointer, value))
    return changes


def write(version, played):
    changes = {story_key(story): found for story, answers in played if (found := changes_of(story, answers))}
    data = gzip.compress(msgspec.json.encode(changes), mtime=0)
    (ROOT / "fixtures" / "recordings" / "api" / file_name(version)).write_bytes(data)


if __name__ == "__main__":
    if len(sys.argv) < 4:
        sys.exit(__doc__)
    files = [file for folder in sys.argv[3:] for file in sorted(Path(folder).glob("*.jsonl"))]
    stories = [read_story(str(file), file.read_bytes()) for file in files]
    with closing(StoryClient(sys.argv[1], TOKENS)) as client:
        write(sys.argv[2], [(story, [answer for _, answer in client.play(story.exchanges)]) for story in stories])
