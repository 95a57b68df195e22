"""Recognises the files of installers and generators, by the tables in known.yaml."""

from __future__ import annotations

import re
import shlex
from collections.abc import Callable, Iterator
from functools import cache
from pathlib import Path

import msgspec

from kchaos.engine.inputs.deploy.documents import read
from kchaos.engine.inputs.deploy.inventory import File
from kchaos.engine.inputs.deploy.scripts import files_below
from kchaos.engine.inputs.deploy.variants import rank
from kchaos.models.manifests.source import Text

_IMAGE = re.compile(r"""(?m)^[ -]*image: +["']?([^\s"']+)""")


class Generator(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """A tool that makes manifests, the name and content of a file that shows it, and the command to run instead."""

    tool: str
    file: str
    command: str
    content: str = ""


class StorageChart(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """A chart, the usual name of its class, and the values that rename it and make it the default."""

    chart: str
    name: str
    default_key: str
    name_key: str = ""
    is_default: bool = False


class Known(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The tables. ``distributions`` has the default StorageClass of each."""

    installers: dict[str, str]
    helper_images: str
    generators: list[Generator]
    storage_charts: list[StorageChart]
    distributions: dict[str, str]
    single_node: str
    other_clusters: str


@cache
def known() -> Known:
    """Return the tables."""
    return msgspec.yaml.decode(Path(__file__).with_name("known.yaml").read_bytes(), type=Known)


def installer_in(file: File) -> str:
    """Return the program that a file installs, if it has the pods of no other."""
    if not file.workloads or not ("ClusterRole" in file.kinds or file.path.name == "gotk-components.yaml"):
        return ""
    images = _IMAGE.findall(read(file.path).data.decode("utf-8", "replace"))
    for name, own in known().installers.items():
        others = [image for image in images if not re.search(own, image)]
        if others != images and all(re.search(known().helper_images, image) for image in others):
            return name
    return ""


def generators_in(folder: Path, wanted: Callable[[Path], bool]) -> Iterator[Text]:
    """Yield a remark for each generator, with the command for its best stage."""
    files = list(files_below(folder, wanted, "|".join(one.file for one in known().generators)))
    for one in known().generators:
        named = (path for path in files if re.fullmatch(one.file, path.name))
        if found := [path for path in named if re.search(one.content.encode(), read(path).data)]:
            path = min(found, key=lambda path: rank(path.relative_to(folder).as_posix()))
            command = one.command.replace("FOLDER", shlex.quote(path.parent.as_posix())).removeprefix("cd . && ")
            yield Text(read(path).name, b"", f"{one.tool} makes objects here, and kchaos does not run it", hint=command)
