"""Reads the old version that --from and --from-values name, for one application or for each of a folder."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from functools import partial
from glob import has_magic
from pathlib import Path
from typing import NamedTuple

from kchaos.commands.shared.option_values import RunOptions
from kchaos.commands.shared.printing import encodable
from kchaos.engine.inputs.applications import find_applications
from kchaos.engine.inputs.deploy.bounds import join, real_path
from kchaos.engine.inputs.deploy.units import Application
from kchaos.engine.inputs.files import HelmOptions, read_paths
from kchaos.engine.inputs.revisions import GIT, checked_out
from kchaos.engine.request import OldVersion
from kchaos.errors import InvalidScenario, Location
from kchaos.models.manifests.source import Text


class OldSide(NamedTuple):
    """Where the old files are. ``moved`` returns the old place of a new path, and ``shown`` undoes that in a text."""

    label: str
    paths: Sequence[str]
    values: Sequence[str]
    moved: Callable[[str], str]
    shown: Callable[[str], str]

    def read(self, helm: HelmOptions, without: Sequence[Path]) -> OldVersion:
        """Return the old version of one application. Raises InvalidScenario if it does not render."""
        options, folder = self._options(helm), join(Path(self.paths[0]), "") if len(self.paths) == 1 else None
        if folder is None or not folder.is_dir():
            return self._version(partial(read_paths, self.paths, options))
        if helm.app in ("", "."):
            return self._version(lambda: find_applications(folder, options, self._places(without)).texts(None))
        found = (
            self.applications(folder, helm, without, variants).get(helm.app.rstrip("/")) for variants in (False, True)
        )
        return next(filter(None, found), self.none)()

    def applications(
        self, folder: Path, helm: HelmOptions, without: Sequence[Path], variants: bool
    ) -> dict[str, Callable[[], OldVersion]]:
        """Return what reads each application below an old folder, by name; that of the folder itself is ``.``."""
        if not folder.is_dir():
            return {}
        found = find_applications(folder, self._options(helm), self._places(without), variants)
        return {own_name(one, folder): partial(self._version, partial(found.texts, one)) for one in found.applications}

    def _options(self, helm: HelmOptions) -> HelmOptions:
        return helm._replace(values=tuple(self.values), exclude_in=self._places([helm.exclude_in])[0], app="")

    def _places(self, paths: Sequence[Path]) -> list[Path]:
        return [Path(self.moved(str(path))) for path in paths]

    def none(self) -> OldVersion:
        """Return the old version of an application that is new."""
        return OldVersion(self.label, ())

    def _version(self, read: Callable[[], list[Text]]) -> OldVersion:
        try:
            return OldVersion(self.label, read(), self.shown)
        except InvalidScenario as error:
            if error.message.startswith("no .yaml"):
                return self.none()
            why = self.shown(" ".join(error.message.split()))
            hint = "give its values with --from-values, another --from, or run it without"
            raise InvalidScenario(f"the old version ({self.label}) does not render: {why}", hint=hint) from error


def own_name(application: Application, folder: Path) -> str:
    """Return the name of an application, whatever the folder that it was found in is called."""
    return "." if application.folder == folder and application.name == real_path(folder).name else application.name


@contextmanager
def old_side(options: RunOptions) -> Iterator[OldSide | None]:
    """Yield the old files while they are needed; None without --from. Raises InvalidScenario."""
    old, paths = options.old, options.paths
    for file in (file for file in options.old_values if not Path(file).is_file()):
        raise InvalidScenario("--from-values: no such file", location=Location(file), hint="check the path")
    if old is None:
        label = encodable(", ".join(options.old_values))
        yield OldSide(label, paths, options.old_values, str, str) if options.old_values else None
    elif old.startswith(GIT):
        if "-" in paths:
            raise InvalidScenario("standard input has no old version in git", hint="give a path, or --from OLD.yaml")
        with checked_out(old.removeprefix(GIT), paths[0]) as checkout:
            moved = checkout.moved
            for path in (path for path in paths if not Path(path).exists() and Path(moved(path)).exists()):
                hint = "to see what pruning it would delete, give the folder above it"
                raise InvalidScenario(
                    f"it is gone since {old}, so there is nothing to run", location=Location(path), hint=hint
                )
            values = options.old_values or [moved(file) for file in options.values if Path(moved(file)).exists()]
            kept = [moved(path) for path in paths if has_magic(path) or Path(moved(path)).exists()]
            top = join(Path(paths[0]), checkout.top).as_posix()
            shown = partial(_replaced, f"{checkout.copy}/", "" if top == "." else f"{top}/")
            yield OldSide(encodable(f"{old} ({checkout.commit[:8]})"), kept, values, moved, shown)
    else:
        if old == "-" or not (Path(old).exists() or (old and has_magic(old))):
            hint = f"give the old files, or write {GIT}{old or 'HEAD'} for a revision"
            raise InvalidScenario("--from: no such file or folder", location=Location(old), hint=hint)
        new, was = Path(paths[0]).as_posix(), Path(old).as_posix()
        moved = partial(_moved, real_path(Path(new)), Path(old))
        values = options.old_values or [moved(file) if Path(moved(file)).exists() else file for file in options.values]
        yield OldSide(encodable(old), [old], values, moved, partial(_replaced, was, new))


def _replaced(old: str, new: str, text: str) -> str:
    return text.replace(old, new)


def _moved(new: Path, old: Path, path: str) -> str:
    full = real_path(Path(path))
    return str(old / full.relative_to(new)) if full.is_relative_to(new) else path
