"""Reviews what a change does to its own check: its settings, Python, ignore rules, and files that nothing includes."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from functools import partial
from pathlib import Path
from typing import NamedTuple

from msgspec.structs import replace

from kchaos.check.property import Severity
from kchaos.check.verdict import Finding, with_consequences
from kchaos.commands.run.old_side import OldSide
from kchaos.commands.shared.printing import encodable
from kchaos.engine.findings.grouping import accepted, findings_from_notes, unknowns
from kchaos.engine.inputs.counterparts import Counterparts
from kchaos.engine.inputs.deploy.bounds import join, real_path
from kchaos.engine.inputs.deploy.documents import SUFFIXES, is_file, read, syntax_mistakes
from kchaos.engine.inputs.deploy.find import UNLISTED
from kchaos.engine.inputs.deploy.inventory import Patterns, is_ignored, look_at, scan
from kchaos.engine.inputs.deploy.repository import top_of
from kchaos.engine.inputs.document import read_document
from kchaos.engine.inputs.settings.loosened import Loosened, loosened
from kchaos.engine.inputs.settings.properties import trusted_declarations
from kchaos.engine.inputs.settings.read import FILE, Accept, Settings, load_settings, nearest_file, usual_file
from kchaos.engine.inputs.trust import Place, Trust
from kchaos.engine.results.baseline import decide_verdict
from kchaos.engine.results.corpus import FOLDER as CORPUS
from kchaos.engine.results.result import Result
from kchaos.engine.results.upgrade import UpgradeResult, merge_upgrades
from kchaos.engine.upgrade.changed_lines import changed_lines
from kchaos.engine.upgrade.declared import NOT_LISTED, WEAKENS_CHECK
from kchaos.engine.upgrade.new_names import NewNames
from kchaos.errors import InvalidScenario
from kchaos.harness.words import listed
from kchaos.models.api.ids import named
from kchaos.models.manifests.notes import Note
from kchaos.models.manifests.yamltree import line_of

TRUSTED = "--trust-settings names this commit"


class Weakening(NamedTuple):
    """A change that hides something from the check, with its place."""

    file: Path
    line: int
    change: Loosened
    used: bool
    """Whether it counts in this very run."""


class Review(NamedTuple):
    """What belongs to the change as a whole, and to none of its applications."""

    weakenings: Sequence[Weakening] = ()
    notes: Sequence[Note] = ()
    caveats: Sequence[str] = ()
    remarks: Sequence[str] = ()
    skipped: Sequence[str] = ()
    trusted: bool = False
    accepts: Sequence[Accept] = ()

    def with_folder(self, both: Counterparts) -> Review:
        """Add the changed manifests in a folder that no application includes, and what the others newly name."""
        given, reasons = both.new.repository.given, {real_path(path): why for why, path in both.new.not_read}
        inside = (
            path
            for path in both.unread()
            if path.suffix in SUFFIXES and (real_path(given) in path.parents or look_at(path).deployers)
        )
        files = {path: encodable(join(given, path).as_posix()) for path in inside if look_at(path).kinds}
        if both.broken_deployers > 0 or not both.new.parts:
            return self
        forgotten = [
            name
            for path, name in files.items()
            if real_path(given) in path.parents
            and reasons.get(path, UNLISTED) == UNLISTED
            and _is_forgotten(path, both)
        ]
        what = "this file is new, but the kustomization beside it does not list it, so it is not deployed"
        hint = "add it to `resources` or `patches`, unless something else applies it"
        notes = [Note(NOT_LISTED, "warning", name, 1, what, hint) for name in forgotten]
        names = NewNames(both.new, both.checkout)
        notes += [note for path in both.edited_files() for note in names.notes(join(given, path))]
        notes += [note for gone in both.gone_services() for note in names.callers(*gone)]
        notes += _broken_values(both)
        skipped = [name for name in files.values() if name not in forgotten]
        return self._replace(notes=[*self.notes, *notes], skipped=[*self.skipped, *skipped])

    def findings(self, others: Sequence[Finding]) -> Iterator[Finding]:
        """Yield its findings. ``others`` are those of the applications, which a new ``accept`` may hide."""
        told = {(other.file, other.line) for other in with_consequences(others) if other.fails(Severity.WARNING)}
        notes = [note for note in self.notes if not note.line or (note.file, note.line) not in told]
        for finding, _ in findings_from_notes(notes, self.accepts):
            yield replace(finding, changed_at=f"{finding.file}:{finding.line}".removesuffix(":0"))
        for file, line, (_, what, hides, accept), used in self.weakenings:
            hides = _hidden_by(accept, others) if accept else hides
            effect = (
                f"This can hide {hides}" if used else f"This check did not use that. Once merged, it can hide {hides}"
            )
            name, hint = encodable(file.as_posix()), "let a reviewer confirm that this is meant"
            hint += "; --trust-settings, which the recipes set from a label, uses it now" * (
                not used and file.suffix != ".py"
            )
            note = Note(WEAKENS_CHECK, "warning", name, line, encodable(f"the change {what}. {effect}"), hint)
            ((finding, _),) = findings_from_notes(
                [note._replace(root=encodable(f"{name}: {what}"))], ()
            )  # no `accept` hides it
            yield replace(finding, changed_at=f"{name}:{line}".removesuffix(":0"), accepted=TRUSTED * self.trusted)

    def upgrade(self, found: UpgradeResult | None) -> UpgradeResult | None:
        """Return the result of an upgrade with its remarks."""
        own = UpgradeResult(old="", caveats=(*self.caveats,), remarks=(*self.remarks,), skipped_files=(*self.skipped,))
        return found and merge_upgrades([found, own])

    def added_to(self, result: Result, others: Sequence[Finding] = ()) -> Result:
        """Return a result with its findings and remarks, and with the verdict that follows."""
        own, result = (
            list(self.findings([*result.findings, *others])),
            replace(result, upgrade=self.upgrade(result.upgrade)),
        )
        if not own:
            return result
        findings = sorted(
            [*own, *result.findings],
            key=lambda one: (bool(one.accepted), one.please_report, one.known, one.severity.rank),
        )
        reasons = (*result.reasons, *unknowns(own))
        verdict = decide_verdict(findings, Severity(result.fail_on), bool(reasons))
        return replace(
            result, findings=tuple(findings), reasons=reasons, verdict=verdict.value, exit_code=int(verdict.exit_code)
        )


def _broken_values(both: Counterparts) -> Iterator[Note]:
    """Yield an error for each values file that no longer parses, which no rendering shows if its chart is unknown."""
    for path in (path for path in sorted(both.files) if "values" in path.name and path.suffix in (".yaml", ".yml")):
        old, given = both.checkout.old(path), both.new.repository.given
        if is_file(path) and is_file(old) and real_path(given) in path.parents and both.new.repository.wanted(path):
            was, now = read(old), read(join(given, path))
            for mistake in () if any(syntax_mistakes([was])) else syntax_mistakes([now]):
                if not any(b"{{" in row for row in {*now.data.splitlines()} - {*was.data.splitlines()}):  # no template
                    yield Note(
                        "KC308", "error", mistake.file, mistake.line, f"these values are no longer YAML: {mistake.why}"
                    )


def _is_forgotten(path: Path, both: Counterparts) -> bool:
    """Secrets and Jobs are often applied by hand, and an entry that is commented out is left out on purpose."""
    lists = [file.read_bytes() for file in path.parent.glob("kustomization.y*ml") if is_file(file)]
    by_hand = look_at(path).kinds <= {"Secret", "Job", "Pod"} or any(
        path.name.encode(errors="replace") in data for data in lists
    )
    return (
        bool(lists) and not by_hand and not both.checkout.old(path).exists() and both.checkout.old(path.parent).exists()
    )


def _hidden_by(accept: Accept, findings: Sequence[Finding]) -> str:
    hidden = dict.fromkeys(
        f"the {finding.severity.value} {finding.id} in {named(finding.object) if finding.object else finding.file}"
        for finding in with_consequences(findings)
        if accepted([accept], finding.id, (finding.fingerprint, *finding.earlier), finding.affected, finding.formerly)
    )
    return listed(list(hidden), 3) or "such findings, of which this run has none"


class Reviewer:
    """Compares the files that control the check. ``trust`` says which of their versions this run uses."""

    def __init__(self, side: OldSide, trust: Trust) -> None:
        self._side, self._options, self._old, self._trust = side, side.options, side.checkout.old, trust
        self._roots = [join(Path(path), "") for path in side.options.paths if Path(path).is_dir()]
        self._weakenings: list[Weakening] = []
        self._notes: list[Note] = []
        self._caveats: list[str] = []
        self.invalid: set[Path] = set()
        """The old settings that can't be read, and that the change edits."""
        self.accepts: list[Accept] = []
        """Those of the old settings."""

    def review(self) -> Review:
        """Return what was found. Raises InvalidScenario."""
        options, changed = self._options, self._side.changed
        for was, now in self._settings_files() if changed else ():
            self._compare(was, now)
        self._python(options.python, options.python, Path())
        for file in (file for file in options.python if options.pull_request and real_path(file) in changed):
            try:
                trusted_declarations(file, self._trust)
            except InvalidScenario as error:
                self.invalid.add(real_path(file))
                self._caveats.append(f"{file} of the base is invalid ({error.message}), so it is left out")
        for file in (path for path in sorted(changed) if path.name == ".gitignore"):
            hidden = self._visible(partial(self._only_old, file)) - self._visible(Path)
            # git does not deploy what it ignores, unless it tracks it
            if hidden := {path for path in hidden if self._old(path).exists() or real_path(path) in changed}:
                self._add(file, Loosened("", "adds an ignore rule", _files(hidden)), self._trust.rules)
        for file in (path for path in sorted(changed) if path.name == ".sourceignore"):
            before, after = (partial(is_ignored, patterns=Patterns.of(file, place)) for place in (self._old, Path))
            if hidden := self._visible(Path, before) - self._visible(Path, after):
                self._add(file, Loosened("", "adds an ignore rule for Flux", _files(hidden)), Path)
        corpus, named_files = real_path(Path(options.corpus or CORPUS)), (options.baseline, options.topology)
        for path in (path for path in sorted(changed) if corpus in path.parents and is_file(self._old(path))):
            self._add(
                path, Loosened("", "removes or edits a saved failure", "the return of that failure"), self._trust.rules
            )
        for path in (path for path in named_files if path and real_path(path) in changed and is_file(self._old(path))):
            self._add(
                path, Loosened("", f"edits {path.name}", "findings that its old version shows"), self._trust.rules
            )
        self._submodules()
        return Review(list(dict.fromkeys(self._weakenings)), self._notes, list(dict.fromkeys(self._caveats)))

    def _only_old(self, file: Path, path: Path) -> Path:
        return self._old(path) if real_path(path) == file else path

    def _settings_files(self) -> dict[tuple[Path | None, Path | None], None]:
        """Return the files that count in the old and the new version. A new one may take the place of another."""
        options, places = self._options, (self._old, Path)
        if options.config is not None:
            return (
                {(options.config if is_file(self._old(options.config)) else None, options.config): None}
                if is_file(options.config)
                else {}
            )
        usual = [usual_file(options.paths, place) for place in places]
        pairs = [usual]
        for root in self._roots:
            named = (path for path in self._side.changed if path.name == FILE or path.suffix == ".py")
            for folder in sorted({join(root, path.parent) for path in named if real_path(root) in path.parents}):
                if not folder.exists() or self._was_renamed(folder / FILE):
                    continue
                pairs.append(
                    [nearest_file(folder, root, place) or file for place, file in zip(places, usual, strict=True)]
                )
        return dict.fromkeys((was, now) for was, now in pairs if was or now)

    def _was_renamed(self, file: Path) -> bool:
        gone = (self._old(path) for path in self._side.changed if path.name == FILE and not path.parent.exists())
        return (
            is_file(file)
            and not self._old(file.parent).exists()
            and any(is_file(old) and old.read_bytes() == file.read_bytes() for old in gone)
        )

    def _compare(self, was: Path | None, now: Path | None) -> None:
        old = new = Settings()
        try:
            old = (
                load_settings(
                    was, Trust(self._old, python=self._trust.python if self._trust.settings is not Path else None)
                )
                if was
                else old
            )
        except InvalidScenario as error:
            assert was is not None
            at_fault = {real_path(was), real_path(Path(error.location.file if error.location else was))}
            if self._trust.settings is not Path and at_fault.isdisjoint(self._side.changed):
                return  # the run says so
            if self._trust.settings is not Path:
                self.invalid.add(real_path(was))
                self._caveats.append(
                    f"{was} of the base is invalid ({error.message}), so the default settings are used"
                )
        try:
            new = load_settings(now, Trust(python=None)) if now else new
            absent = [
                entry.python for entry in new.properties if entry.python and not is_file(new.folder() / entry.python)
            ]
            if absent:
                raise InvalidScenario(f"no such file: {absent[0]}", hint="add it, or remove it from `properties`")
        except InvalidScenario as error:
            file, line = (error.location.file, error.location.line) if error.location else (str(now), 0)
            summary = f"kchaos can't use these settings, so every check would fail after the merge: {error.message}"
            self._notes += [Note("KC301", "error", file, line, summary, error.hint)] * (
                self._trust.settings is not Path
            )
            return
        self.accepts += old.accept
        where = now if now and (was is None or is_file(was)) else was
        assert where is not None
        for change in (*loosened(old, new), *self._exclusions(old, new)):
            self._add(where, change, self._trust.settings)
        files = ([side.folder() / entry.python for entry in side.properties if entry.python] for side in (old, new))
        self._python(next(files), next(files), where)

    def _exclusions(self, old: Settings, new: Settings) -> Iterator[Loosened]:
        if (old.exclude, old.folder()) == (new.exclude, new.folder()) or not new.exclude:
            return
        was, now = (Patterns(side.folder(), side.exclude) for side in (old, new))
        hidden = self._visible(self._old, was.match) - self._visible(self._old, now.match)
        added = [pattern for pattern in new.exclude if pattern not in old.exclude and not pattern.startswith("!")]
        if added or hidden:
            field = f"exclude[{new.exclude.index(added[0])}]" if added else "exclude"
            yield Loosened(field, f"excludes {listed(added, 3) or 'more files'}", _files(hidden))

    def _python(self, was: Sequence[Path], now: Sequence[Path], settings: Path) -> None:
        for file in (file for file in was if is_file(self._old(file))):
            if real_path(file) not in map(real_path, now):
                self._add(
                    settings,
                    Loosened("properties", f"drops the properties in {file}", "their violations"),
                    self._trust.settings,
                )
            elif real_path(file) in self._side.changed:
                self._add(
                    file, Loosened("", "edits these properties", "what their old version reports"), self._trust.python
                )
        if self._trust.python not in (Path, None):
            new = (file for file in now if not is_file(self._old(file)))
            self._caveats += [
                f"{file} is new Python, so its properties are checked only after the merge" for file in new
            ]

    def _submodules(self) -> None:
        for path in (path for path in sorted(self._side.changed) if path.is_dir() and self._old(path).is_dir()):
            if not (any(path.iterdir()) and any(self._old(path).iterdir())):
                name, hint = self._name(path).as_posix(), "check it out with its history: git submodule update --init"
                why = f"the submodule {name} has changed, but not both of its versions are here"
                self._notes.append(Note("KC311", "unknown", name, 0, why, hint))

    def _visible(self, rules: Place, excluded: Callable[[Path], bool | None] = lambda _: False) -> set[Path]:
        """Return the manifests, charts and kustomizations that a run would look at."""
        found: set[Path] = set()
        for root in self._roots:
            for folder in scan(root, top_of(root), lambda path: not excluded(path), rules=rules).all():
                found |= {*(file.path for file in folder.files if file.kinds), *folder.helmfiles}
                found |= (
                    {folder.path / "Chart.yaml"}
                    if folder.chart
                    else {folder.kustomization.file}
                    if folder.kustomization
                    else set()
                )
        return found

    def _name(self, path: Path) -> Path:
        return join(Path(self._options.paths[0]), path) if path.is_absolute() else path

    def _add(self, file: Path, change: Loosened, place: Place | None) -> None:
        line = 0
        if is_file(file) and change.field:
            document = read_document(file)[1]
            line = line_of(document.node, change.field) if document else 0
        elif is_file(file):
            was, now = (path.read_text("utf-8", "replace") if is_file(path) else "" for path in (self._old(file), file))
            line = next((each.line for each in changed_lines("", was, now)), 0)
        self._weakenings.append(Weakening(self._name(file), line, change, used=place is Path))


def _files(paths: set[Path]) -> str:
    return (
        f"all findings in {listed(sorted(map(Path.as_posix, paths)), 3)}"
        if paths
        else "such files, of which there are none yet"
    )
