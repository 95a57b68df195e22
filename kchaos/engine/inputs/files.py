"""Read files, folders, globs and standard input. Charts and kustomizations are rendered by the user's own tools."""

from __future__ import annotations

import glob
import os
import re
import shlex
import shutil
import subprocess
import sys
from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path
from typing import NamedTuple

from kchaos.canonical import encode
from kchaos.engine.inputs.chart_values import hidden_sets, with_variables, without_values
from kchaos.engine.inputs.gitops import KUSTOMIZATION as KUSTOMIZATION
from kchaos.engine.inputs.gitops import Tools, read_repository, with_charts
from kchaos.engine.inputs.helm_releases import Release
from kchaos.errors import HarnessError, InvalidScenario, Location
from kchaos.hints import closest
from kchaos.models.manifests.load import Text

SUFFIXES = (".yaml", ".yml", ".json")
RENDER_TIMEOUT_S = 120
NO_FILE = "a pipe, socket or device, not a file"


class HelmOptions(NamedTuple):
    """Options for `helm template`."""

    values: tuple[str, ...] = ()
    sets: tuple[str, ...] = ()
    namespace: str = "default"
    release: str = "release"
    kubernetes: str = "1.34"
    strings: tuple[str, ...] = ()
    """Like ``sets``, but passed with ``--set-string``."""
    inline: bytes = b""
    """More values, as JSON."""
    flags: tuple[str, ...] = ()
    """More arguments, which the commands in reports leave out."""


def check_namespace(name: str) -> None:
    """Raise InvalidScenario if the name is not a valid namespace name (an RFC 1123 label)."""
    if len(name) > 63 or re.fullmatch(r"[a-z0-9]([-a-z0-9]*[a-z0-9])?", name) is None:
        raise InvalidScenario(
            f"{name!r} is not a valid namespace name", hint="write lowercase letters, digits and -, at most 63"
        )


def check_chart_options(given: Sequence[str], paths: Iterable[str | Path]) -> None:
    """Reject the chart options named in ``given`` if no path is a chart: they would have no effect."""
    if given and not any((Path(path) / "Chart.yaml").is_file() for path in paths):
        raise InvalidScenario(
            f"{given[0]} needs a chart, but no path is a chart", hint="give the chart's folder, or leave it out"
        )


def read_paths(paths: Sequence[str], helm: HelmOptions | None = None) -> list[Text]:
    """Return the contents of the paths, in order, each file once. Raises InvalidScenario for a missing path."""
    helm = helm or HelmOptions()
    found = [(path, text) for path in paths for text in _read_path(path, helm)]
    files = [text for path, text in found if path != "-" and not Path(path).is_dir()]
    charts = [Path(path).resolve() for path in paths if Path(path).is_dir()]
    deployed = list(with_charts(files, (), _tools(helm, charts)))[len(files) :] if files else []
    texts: list[Text] = []
    seen: dict[tuple[str, str], None] = {}
    for text in [*(text for _, text in found), *deployed]:
        if (text.name, text.home) not in seen or text.name == "-":
            seen[text.name, text.home] = None
            texts.append(text)
    return texts


def _tools(helm: HelmOptions, given: Sequence[Path] = ()) -> Tools:
    """Return the readers for a folder. Charts in ``given`` have their own options and are not rendered per release."""

    def chart(folder: Path, release: Release | None) -> Iterable[Text]:
        return (
            ()
            if folder.resolve() in given
            else _chart(folder, _nested_chart_options(helm, folder, release), release.namespace if release else "")
        )

    return Tools(_file, _kustomize, chart)


def _read_path(path: str, helm: HelmOptions) -> Iterator[Text]:
    if path == "-":
        yield Text("-", _standard_input())
        return
    if not path:
        raise InvalidScenario("an empty path", hint="write . for the current folder")
    found = Path(path)
    if found.is_dir():
        yield from _folder(found, helm)
    elif found.is_file():
        yield _read(found)
    elif any(char in path for char in "*?["):
        matches = sorted(glob.glob(path, recursive=True))  # noqa: PTH207  (patterns may be absolute)
        if not matches:
            raise InvalidScenario("no file matches this pattern", location=Location(path))
        for match in matches:
            if Path(match).is_file():
                yield _read(Path(match))
            elif not Path(match).is_dir():
                yield Text(Path(match).as_posix(), b"", NO_FILE)
    elif found.exists():
        reject_special_file(found)
        yield _read(found)
    else:
        raise InvalidScenario("no such file or folder", location=Location(path), hint=_path_hint(found))


def _standard_input() -> bytes:
    try:
        if sys.stdin is None:
            raise OSError(0, "it is closed")
        return sys.stdin.buffer.read()
    except (OSError, ValueError) as error:
        why = getattr(error, "strerror", None) or "it is closed"
        raise InvalidScenario(
            f"can't read standard input: {why}", location=Location("-"), hint="pipe YAML into it"
        ) from error


def reject_special_file(path: Path) -> None:
    """Reject pipes and devices, which can block forever. The shell's /dev/fd/N paths are allowed."""
    if str(path).startswith(("/dev/fd/", "/dev/stdin", "/proc/self/fd/")):
        return
    if path.exists() and not path.is_file() and not path.is_dir():
        raise InvalidScenario(
            NO_FILE, location=Location(str(path)), hint="give a file; or write - and pipe it into standard input"
        )


def _path_hint(path: Path) -> str:

    try:
        names = sorted(one.name for one in (path.parent if str(path.parent) else Path()).iterdir())
    except OSError:
        return f"{path.parent} does not exist either"
    near = closest(path.name, names)
    return f"did you mean {path.parent / near}?" if near else "check the path"


def _read(path: Path) -> Text:
    try:
        return Text(path.as_posix().encode("utf-8", "replace").decode("utf-8"), path.read_bytes())
    except OSError as error:
        raise InvalidScenario(f"can't be read: {error.strerror}", location=Location(str(path))) from error


def _folder(folder: Path, helm: HelmOptions) -> Iterator[Text]:
    if (folder / "Chart.yaml").is_file():
        yield from _chart(folder, helm)
        return
    tools = _tools(helm)
    if any((folder / name).is_file() for name in KUSTOMIZATION):
        yield from with_charts(_kustomize(folder), (), tools)
        return
    found = list(_walk(folder))
    deployed = read_repository(found, SUFFIXES, tools)
    if deployed is not None:
        yield from deployed
        return
    files = [path for path in found if path.suffix.lower() in SUFFIXES]
    if not files:
        raise InvalidScenario("no .yaml, .yml or .json file in this folder", location=Location(str(folder)))
    for path in files:
        yield _file(path)


def _file(path: Path) -> Text:
    """Read a file that was found in a folder."""
    if path.is_symlink() and not path.exists():
        return Text(path.as_posix(), b"", "a broken symbolic link")
    return Text(path.as_posix(), b"", NO_FILE) if path.exists() and not path.is_file() else _read(path)


def _nested_chart_options(helm: HelmOptions, chart: Path, release: Release | None) -> HelmOptions:
    """Return the options for a chart found inside a folder: those of its release, not of the command line."""
    if release is not None:
        files = tuple(str(one) if chart.is_absolute() else os.path.relpath(one) for one in release.files)
        inline = encode(release.values) if release.values or release.sets or release.strings else b""
        return helm._replace(
            values=files,
            sets=release.sets,
            strings=release.strings,
            inline=inline,
            release=release.name,
            namespace=release.namespace,
        )
    name = re.sub(r"[^a-z0-9-]+", "-", chart.name.lower()).strip("-")[:53]
    return helm._replace(values=(), sets=(), release=name or "release")


def _walk(folder: Path) -> Iterator[Path]:
    """Yield the files below a folder in a fixed order, except hidden ones and kchaos.yaml."""
    for base, folders, files in os.walk(folder):
        folders[:] = sorted(name for name in folders if not name.startswith("."))
        for name in sorted(files):
            if not name.startswith(".") and name != "kchaos.yaml":
                yield Path(base) / name


def _run(command: Sequence[str], what: str, helm: HelmOptions | None = None) -> bytes:
    helm = helm or HelmOptions()
    sets = (*helm.sets, *helm.strings)
    hidden = hidden_sets(sets, None)
    shown = " ".join(hidden.get(word, word) for word in command)
    try:
        done = subprocess.run(command, input=helm.inline, capture_output=True, timeout=RENDER_TIMEOUT_S, check=False)
    except OSError as error:
        raise InvalidScenario(f"{what} can't be started: {error.strerror}", hint=f"the command was: {shown}") from error
    except subprocess.TimeoutExpired:
        raise HarnessError(f"{what} took longer than {RENDER_TIMEOUT_S} s: {shown}") from None
    if done.returncode:
        files = [Path(one).read_bytes() for one in helm.values if Path(one).is_file() and os.access(one, os.R_OK)]
        detail = without_values(done.stderr.decode("utf-8", "replace").strip(), sets, [*files, helm.inline])
        detail = detail or f"exit code {done.returncode}"
        raise InvalidScenario(f"{what} failed: {detail}", hint=f"the command was: {shown}")
    return done.stdout


def _chart(folder: Path, helm: HelmOptions, home: str = "") -> Iterator[Text]:
    """Render a chart. ``home`` is the release's namespace, for objects that specify none."""
    if shutil.which("helm") is None:
        raise InvalidScenario(
            "this folder is a Helm chart, and helm is not installed",
            location=Location(str(folder)),
            hint="install helm, or render it elsewhere and give the output: helm template NAME CHART > all.yaml",
        )
    command, options = ["helm", "template", helm.release, str(folder), "--namespace", helm.namespace], list[str]()
    for value in (*helm.values, *(["-"] if helm.inline else [])):
        options += ["--values", value]
    for one in helm.sets:
        options += ["--set", one]
    for one in helm.strings:
        options += ["--set-string", one]
    rendered = _run([*command, "--kube-version", f"{helm.kubernetes}.0", *helm.flags, *options], "helm template", helm)
    texts = list(split_sources(rendered, folder))
    commands = _shell_commands(command, options, helm, texts)
    yield from (text._replace(commands=commands, home=home) for text in texts)


def _shell_commands(
    command: Sequence[str], options: Sequence[str], helm: HelmOptions, texts: Sequence[Text]
) -> tuple[str, ...]:
    """Return shell lines that render a chart. A file or a variable replaces the values that may be secret."""
    if not helm.inline:
        sets = hidden_sets(helm.sets, texts)
        words = (with_variables(sets[word]) if word in sets else shlex.quote(word) for word in (*command, *options))
        return (" ".join(words),)
    file = f"{helm.release}-values.yaml"
    files = [part for value in (*helm.values, file) for part in ("--values", value)]
    return f"# {file}: fill it with the values of the HelmRelease or Application", shlex.join([*command, *files])


def _kustomize(folder: Path) -> Iterator[Text]:
    for tool in (["kubectl", "kustomize"], ["kustomize", "build"]):
        if shutil.which(tool[0]) is not None:
            yield Text(folder.as_posix(), _run([*tool, str(folder)], " ".join(tool)))
            return
    raise InvalidScenario(
        "this folder is a kustomization, and neither kubectl nor kustomize is installed",
        location=Location(str(folder)),
        hint="install kubectl, or render it elsewhere and give the output: kubectl kustomize FOLDER > all.yaml",
    )


def split_sources(rendered: bytes, folder: Path) -> Iterable[Text]:
    """Split `helm template` output at its ``# Source:`` comments, so that findings name the template's file."""
    blocks: list[tuple[str, list[bytes]]] = [(folder.as_posix(), [])]
    for row in rendered.splitlines(keepends=True):
        if row.startswith(b"# Source: "):
            source = row[len(b"# Source: ") :].strip().decode("utf-8", "replace")
            inner = source.split("/", 1)[-1]
            blocks.append(((folder / inner).as_posix(), [b"---\n"]))
        else:
            blocks[-1][1].append(row)
    merged: dict[str, list[bytes]] = {}
    for name, rows in blocks:
        merged.setdefault(name, []).extend(rows)
    return [
        Text(f"{name} (rendered)", b"".join(rows)) for name, rows in merged.items() if b"".join(rows).strip(b"-\n \t")
    ]
