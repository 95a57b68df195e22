"""Finds the units of a repository: first what Flux, Argo CD and helmfile deploy, then what none of them reads."""

from __future__ import annotations

import os
import re
import shlex
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence
from pathlib import Path
from typing import NamedTuple

from kchaos.engine.inputs.deploy import charts, fetch, flux
from kchaos.engine.inputs.deploy.bounds import is_within, join
from kchaos.engine.inputs.deploy.documents import (
    WORKLOADS,
    Declared,
    is_file,
    mapping_in,
    objects,
    read,
    read_file,
    syntax_mistakes,
    word,
)
from kchaos.engine.inputs.deploy.helmfile import releases as helmfile
from kchaos.engine.inputs.deploy.inventory import NEVER, File, Folder, look_at
from kchaos.engine.inputs.deploy.kustomizations import Kustomization, included, kustomization_in
from kchaos.engine.inputs.deploy.plain import PlainFiles
from kchaos.engine.inputs.deploy.render import deployers, in_order, is_new, own_texts, units_of
from kchaos.engine.inputs.deploy.repository import Repository
from kchaos.engine.inputs.deploy.units import Build, Chart, Files, RemoteChart, Unit, Unknown
from kchaos.engine.inputs.deploy.variants import NO_STAGE, PRODUCTION, STAGING, cluster_of, rank, stage_of, stem
from kchaos.errors import HarnessError, InvalidScenario
from kchaos.harness.system.cache import cache_folder
from kchaos.models.manifests.source import Deployed, Text

UNLISTED, UNUSED = "not listed by the kustomization", "not deployed by Flux"
BY_HAND = "a bare Pod, taken for one to debug with"
_TO_COPY = re.compile(r"(^|/)_?(templates?|skeletons?|boilerplate|legacy|todo[\w-]*|tests?[-_][\w-]+)(/|$)")
"""Beside a deployer that does not name them, such folders are taken not to be deployed."""
LEADERS = ("Kustomization", "Application", "ApplicationSet")
"""Each of these makes an application of its own. A HelmRelease is rendered later, with the objects beside it."""
_OF_VARIANTS = ("overlays", "overlay", "environments", "envs", "env", "variants")


class Part(NamedTuple):
    """A unit, and what can be told of it without rendering it."""

    unit: Unit
    place: Path
    """What it is named after."""
    files: tuple[File, ...]
    reads: frozenset[Path]
    """Its files, kustomizations and the folders of its charts."""
    workloads: int
    identity: tuple[str, ...] = ()
    """What its kustomizations do to names."""
    cluster: str = ""
    """The folder that its cluster starts from, if the layout shows one."""

    @property
    def managed(self) -> bool:
        """Return whether a deployer in the repository applies it."""
        return self.unit.deployed.managed


class Finder:
    """Looks through one repository. Of variants it takes production, or with ``variants`` all.

    Given the ``usual`` finder, it passes over no variant either, but in all else decides as that does, and reuses its
    work.
    """

    def __init__(self, repository: Repository, variants: bool, usual: Finder | None = None) -> None:
        self._every = usual is not None
        self._parts: dict[str, Part] = usual._parts if usual else {}
        self._led: dict[str, tuple[list[Declared], list[Declared], list[Unit]]] = usual._led if usual else {}
        self.free: dict[Path, list[File]] = {}
        """The files that no tool reads, by folder, with those of other variants."""
        self._repository, self._all, self._top = repository, variants, repository.top
        self._files = {file.path: file for one in self._top.all() for file in one.files}
        self._taken: set[Path] = set()
        """What deployers read."""
        self.passed: set[Path] = set()
        """What belongs to the variants that are not taken."""
        self.followed: list[Declared] = []
        """The objects whose units are among the parts, or are other variants."""
        self.variants: dict[str, str] = {}
        """What is not taken, and what is instead."""
        self.clusters: dict[str, set[Path]] = {}
        """What is read for each cluster."""
        self.skipped = [pair for one in self._top.all() for pair in one.skipped]
        self.parts = self._find()

    def _find(self) -> list[Part]:
        named = not self._all and self._is_named()
        if named and self._top.chart:
            return []  # it is rendered with the user's options
        if not (self._all or named or self._every):
            self._pass_over_folders(self._top)
        found = [one.kustomization for one in self._top.all() if one.kustomization is not None]
        if self._all and self._top.kustomization is not None and _is_index(found[0]):
            found = found[1:]
        found = found[:1] if named else found
        listed = {path for one in found for path in (*one.below, *one.files, *one.helpers, *one.charts)}
        tools = [*self._kustomizations(found, listed), *self._charts(listed)]
        free = self._free(listed)
        if named:  # it alone says what is deployed
            tools, free = tools[:1], {path: [] for path in free}
            self.skipped = [(UNLISTED, file.path) for one in self._top.all() for file in one.files if file.workloads]
        holders = [self.part(_plain(path, held)) for path, files in free.items() if (held := _leaders(files))]
        managed = [] if named else self._helmfiles()
        managed += self._deployed([*holders, *(one for one in tools if _leaders(one.files))])
        gone = self._taken | self.passed
        self.free = {
            path: [self._with_releases(one) for one in files if one.path not in self._taken]
            for path, files in free.items()
        }
        others = self.plain_parts(lambda path: path not in gone)
        others += [one for one in tools if not self._is_covered(one, gone)]
        released = {path for one in others for path in one.reads if path != one.place}
        others = [one for one in others if one.unit.deployed.tool != "helm" or one.place not in released]
        others = [one._replace(cluster=cluster_of(one.place, self._repository.root, 2)) for one in others]
        parts = self._one_of_each([*others, *managed])
        parts = parts if self._all else self._without_strays(parts, managed)
        running = {str(path) for one in parts for path in (one.place, *one.place.parents)}
        self.variants = {name: instead for name, instead in self.variants.items() if name not in running}
        read_after_all = self.passed.union(*(one.reads for one in parts))
        self.skipped = [(why, path) for why, path in self.skipped if path not in read_after_all]
        return parts

    def plain_parts(self, wanted: Callable[[Path], bool]) -> list[Part]:
        """Return the parts that some of the free files make."""
        free = {path: [file for file in files if wanted(file.path)] for path, files in self.free.items()}
        return [self.part(_plain(*group)) for group in PlainFiles(self._top, free).groups()]

    def _without_strays(self, parts: list[Part], managed: Sequence[Part]) -> list[Part]:
        """Skip what lies in a tree of Flux that does not deploy it, blanks to copy, and loose Pods."""
        if any(one.unit.deployed.tool == "flux" and one.unit.deployed.parent for one in managed):
            unused = [one for one in parts if one.unit.deployed.tool not in ("flux", "argo-cd")]
            entries = {Path(one.unit.deployed.file) for one in managed if one.unit.deployed.object}
            of_flux = {path for one in managed if one.unit.deployed.tool == "flux" for path in one.reads}
            tops = {self._name(path).partition("/")[0] for path in of_flux} | {"bootstrap"}
            unused = [one for one in unused if entries.isdisjoint(one.reads)]
            unused = [one for one in unused if self._name(one.place).partition("/")[0] in tops]
            self.skipped += [(UNUSED, one.place) for one in unused]
            parts = [one for one in parts if one not in unused]
        if any(one.workloads for one in managed):
            blanks = [one for one in parts if not one.managed and _TO_COPY.search(self._name(one.place))]
            blanks = [one for one in blanks if not any("Template" in file.kinds for file in one.files)]
            self.skipped += [(NEVER, one.place) for one in blanks]
            parts = [one for one in parts if one not in blanks]
        if managed or os.path.lexists(self._top.path / ".git"):
            loose = [one for one in parts if _is_loose_pod(one)]
            if any(one.workloads or one.managed for one in parts if one not in loose):
                self.skipped += [(BY_HAND, one.place) for one in loose]
                parts = [one for one in parts if one not in loose]
        return parts

    def _is_named(self) -> bool:
        """Return whether the user gave a chart or kustomization, and no checkout that has deployers beside that."""
        top, options = self._top, self._repository.options
        if not (top.chart or top.kustomization):
            return False
        closure = included(top.kustomization, self._repository.root) if top.kustomization else []
        if options.values or options.sets or options.release != "release" or not os.path.lexists(top.path / ".git"):
            return True
        listed = {path for one in closure for path in (*one.files, *one.helpers)}
        holders = [file.path for one in top.all() for file in one.files if file.deployers]
        return not top.helmfiles and (not holders or not listed.isdisjoint(holders))

    def _kustomizations(self, found: Sequence[Kustomization], listed: set[Path]) -> Iterator[Part]:
        """Yield those that no other includes, and one of each circle."""
        root, reached = self._repository.root, set[Path]()
        for one in sorted(found, key=lambda one: one.folder in listed):
            if one.file not in reached:
                part = self.part(
                    Unit(Deployed("kustomize", one.folder.as_posix(), one.file.as_posix()), (Build(one.folder, root),))
                )
                reached |= part.reads
                yield from [part] if one.tree.get("kind") != "Component" or one is self._top.kustomization else []

    def _charts(self, listed: set[Path]) -> Iterator[Part]:
        root, namespace = self._repository.root, self._repository.options.namespace
        for chart in (one.path for one in self._top.all() if one.chart and one.path not in listed):
            if charts.metadata(chart, root).get("type") == "library":
                continue
            beside = [] if self._all else charts.values_beside(chart)[:1]
            values = [
                one
                for one in beside
                if chart in one.parents and stage_of(os.path.relpath(one, chart)) == PRODUCTION
                if is_within(one, root) and (tree := mapping_in(one)) and not {"kind", "sops"} & {*tree}
            ]
            hint = f"kchaos run {shlex.quote(chart.as_posix())} -f FILE"
            remarks = [
                Text(chart.as_posix(), b"", f"other values than {one}, which is taken", hint=hint) for one in values
            ]
            name = re.sub(r"[^a-z0-9-]+", "-", chart.name.lower())[:53].strip("-") or "release"
            deployed = Deployed("helm", chart.as_posix(), (chart / "Chart.yaml").as_posix())
            yield self.part(Unit(deployed, (Chart(chart, root, name, namespace, tuple(values)), *remarks)))

    def _free(self, listed: set[Path]) -> dict[Path, list[File]]:
        """Return the files that no kustomization decides on, by folder."""
        free: dict[Path, list[File]] = {}
        ruled: set[Path] = set()
        for folder in self._top.all():
            files = [one for one in folder.files if one.path not in listed]
            if folder.kustomization is not None or folder.path in ruled:
                self.skipped += [(UNLISTED, one.path) for one in files]
                ruled.update(one.path for one in folder.below if folder is not self._top)
                # Argo CD's Application often lies beside the kustomization that it deploys.
                files = [one for one in files if one.deployers - {"Kustomization", "HelmRelease"}]
                files = [] if _leaders(one for one in folder.files if one.path in listed) else files
            free[folder.path] = files
        return free

    def _helmfiles(self) -> list[Part]:
        parts: list[Part] = []
        for file in (file for one in self._top.all() for file in one.helmfiles):
            if file not in self._taken and file not in self.passed:
                units = helmfile.releases(file, self._repository.root, self._repository.options, self._every)
                parts += map(self.part, in_order(units))
                self._taken.update(*(one.reads for one in parts))
        return parts

    # -- Flux and Argo CD ----------------------------------------------------------------------------------------------

    def _deployed(self, holders: Sequence[Part]) -> list[Part]:
        """Return what is deployed from those holders of deployers that nothing else deploys."""
        trees: list[tuple[Part, list[Part], set[Path]]] = []
        for holder in sorted(holders, key=lambda one: (stage_of(self._name(one.place)), not _is_entry(one.place))):
            if not any(self._is_covered(holder, reads) for reads in (self.passed, *(tree[2] for tree in trees))):
                parts = list(self._follow(holder, (), set(), 0))
                reads = set[Path]().union(*(one.reads for one in parts))
                trees = [*(tree for tree in trees if not self._is_covered(tree[0], reads)), (holder, parts, reads)]
        found: list[Part] = []
        owners: dict[str, Part] = {}
        seen: set[str] = set()
        roots = Counter(one.unit.deployed.object for _, parts, _ in trees for one in parts if _is_root(one))
        for holder, parts, reads in sorted(trees, key=lambda one: (stage_of(self._name(one[0].place)), -len(one[1]))):
            ids = [one.unit.deployed.object for one in parts if not one.unit.deployed.parent]
            twins = [owners[one] for one in ids if one in owners]
            staged = stage_of(self._name(holder.place)) not in (PRODUCTION, NO_STAGE)
            if not (self._all or self._every) and staged and 2 * len(twins) > len(ids):  # another stage's cluster
                self._pass_over(holder.place, twins[0].place, reads | holder.reads)
            else:
                owners |= {one.unit.deployed.object: holder for one in parts}
                cluster = cluster_of(holder.place, self._repository.root, 3)
                cluster = cluster or self._name(holder.place) * any(roots[one] > 1 for one in ids)
                self.clusters.setdefault(cluster, set()).update(reads)
                parts = [self._in_cluster(one, cluster, found) for one in parts]
                found += [one for one in parts if is_new(one.unit, seen, 0)]
                self._taken |= reads
        return found

    def _in_cluster(self, part: Part, cluster: str, found: Sequence[Part]) -> Part:
        """Place a part. If another cluster has it too, but with other classes or pools, it is judged once more."""
        same = (one for one in found if one.place == part.place and one.unit.deployed[:2] == part.unit.deployed[:2])
        if (first := next(same, None)) and part.workloads and cluster and first.cluster not in ("", cluster):
            differing = filter(None, map(self._files.get, self.clusters[cluster] ^ self.clusters[first.cluster]))
            edited = not self._all and first.unit[1:4] != part.unit[1:4]
            if edited or any(file.kinds & {"StorageClass", "NodePool"} for file in differing):
                part = part._replace(unit=part.unit._replace(variant=cluster))
        return part._replace(cluster=cluster)

    def _follow(self, holder: Part, above: Sequence[Declared], seen: set[str], depth: int) -> Iterator[Part]:
        if (key := repr((holder.unit, [(one.id, one.text.deployed) for one in above]))) not in self._led:
            texts = own_texts(holder.unit, self._repository)
            found, beside = deployers(texts, LEADERS), [*objects(texts, flux.NAMED), *above]
            self._led[key] = found, beside, units_of(found, self._repository, beside)
        found, beside, units = self._led[key]
        self.followed += found
        units = [one for one in units if is_new(one, seen, depth)]
        for part in self._one_of_each([self.part(one) for one in units]):
            yield part
            if _leaders(part.files):
                yield from self._follow(part, beside, seen, depth + 1)

    def _is_covered(self, part: Part, reads: set[Path]) -> bool:
        """Return whether all that a part deploys is read for something else."""
        if part.unit.deployed.tool == "kubectl":
            return part.reads <= reads
        return part.place in reads or Path(part.unit.deployed.file) in reads

    # -- estimates -----------------------------------------------------------------------------------------------------

    def part(self, unit: Unit) -> Part:
        """Return what a unit reads, and about how many workloads it has."""
        if (key := repr(unit)) not in self._parts:
            self._parts[key] = self._part(unit)
        return self._parts[key]

    def _part(self, unit: Unit) -> Part:
        places: list[Path] = []
        paths: list[Path] = []
        found: list[Path | RemoteChart] = []
        reads = {join(self._top.path, one.absolute()) for one in unit.reads}
        more, identity = 0, list[str]()
        for source in unit.sources:
            if isinstance(source, Files):
                places += filter(None, [source.place])
                paths += source.paths
            elif isinstance(source, Unknown):
                more += self._all and bool(unit.reads) and not source.remote  # or --all would pass without it
            elif isinstance(source, Chart):
                named = not (self._all and unit.deployed.object.startswith("Application/"))  # as in stored baselines
                places += [source.chart] if named and isinstance(source.chart, Path) else []
                found.append(source.chart)
                reads.update(one for one in source.values if isinstance(one, Path))
            elif isinstance(source, Build) and (top := kustomization_in(source.folder, source.root, source.edits)):
                places.append(source.folder)
                for one in included(top, source.root):
                    paths += [path for path in one.files if is_within(path, source.root)]
                    found += [path for path in one.charts if is_within(path, source.root)]
                    reads.update((one.file, *one.helpers))
                    if one.tree.get("generators"):
                        paths += [path for path in one.helpers if "Secret" in self._files.get(path, File(path)).kinds]
                    more += (one.remote and (self._all or bool(self._repository.options.fetch))) or _is_broken(one)
                    more += top.folder in one.below  # a circle
                    identity += filter(None, (word(one.tree, key) for key in ("namespace", "namePrefix", "nameSuffix")))
        files = [self._file(path) for path in paths if self._repository.wanted(path)]
        for chart in [*found, *(chart for file in files for chart in self._released(file))]:
            if isinstance(chart, RemoteChart):
                more += self._is_at_hand(chart)
            elif self._repository.wanted(chart):
                folders = charts.local_dependencies(chart, self._repository.root)
                inside = [one for one in folders if one == chart or is_within(one, self._repository.root)]
                templates = [
                    self._file(path) for one in inside for path in one.rglob("*.y*ml") if not path.is_symlink()
                ]
                reads.update(folders)
                files += templates
                if not any(one.workloads or one.deployers for one in templates):
                    more += self._may_have_pods(chart, folders)
        here = (one for one in places if not one.is_relative_to(cache_folder()))
        place = next(here, Path(unit.deployed.file))
        workloads = more + sum(one.workloads for one in files)
        if self._all and not workloads:  # or --all would pass over its mistake
            texts = (read_file(one.path) for one in files if one.path in paths and one.kinds and not one.installer)
            workloads = int(any(syntax_mistakes(one for one in texts if not re.search(rb"\{[{%]|\0", one.data))))
        return Part(unit, place, tuple(files), frozenset((*reads, *paths)), workloads, tuple(identity))

    def _may_have_pods(self, chart: Path, folders: Sequence[Path]) -> bool:
        """Return whether a chart without a workload of its own may get one from a helper or a dependency."""
        if self._all or len(folders) > 1 or any(chart.glob("charts/*")):
            return True
        helpers = (self._file(path) for path in chart.glob("templates/**/*.tpl") if not path.is_symlink())
        lacking = charts.lacking(chart, self._repository.root)
        return any(one.workloads for one in helpers) or any(map(self._is_at_hand, lacking))

    def _file(self, path: Path) -> File:
        if path not in self._files:
            self._files[path] = look_at(path)
        return self._files[path]

    def _released(self, file: File) -> Iterator[Path | RemoteChart]:
        """Yield the charts of a file's HelmReleases, before any patch."""
        for one in deployers([read(file.path)], ["HelmRelease"]) if "HelmRelease" in file.deployers else ():
            try:
                yield flux.FluxObject(one, self._repository, ()).chart()[0]
            except (InvalidScenario, HarnessError):
                continue  # its run says why

    def _is_at_hand(self, chart: Path | RemoteChart) -> bool:
        try:
            return isinstance(chart, Path) or bool(self._repository.options.fetch or fetch.chart(chart, fetch=False))
        except InvalidScenario:
            return False

    def _with_releases(self, file: File) -> File:
        return file._replace(workloads=file.workloads + sum(map(self._is_at_hand, self._released(file))))

    # -- variants ------------------------------------------------------------------------------------------------------

    def _name(self, path: Path) -> str:
        return Path(os.path.relpath(path, self._top.path)).as_posix()

    def _pass_over(self, name: Path | str, instead: Path | str, reads: Iterable[Path]) -> None:
        self.variants.update({str(name): str(instead)} if name != instead else {})
        self.passed.update(reads)

    def _pass_over_folders(self, folder: Folder) -> None:
        """Pass over files and folders such as staging beside production."""
        files = [one.path for one in folder.files if one.kinds and folder.kustomization is None] + folder.helmfiles
        production = {stem(one.stem): one for one in files if stage_of(one.stem) == PRODUCTION}
        for file in (one for one in files if stage_of(one.stem) not in (PRODUCTION, NO_STAGE)):
            plain = (one for one in files if one.stem == stem(file.stem) and self._ids([one]) & self._ids([file]))
            if instead := production.get(stem(file.stem)) or next(plain, None):
                self._pass_over(file, instead, [file])
        best: dict[str, Folder] = {}
        for one in sorted(filter(Folder.has_objects, folder.below), key=lambda one: rank(one.path.name)):
            first = best.setdefault(stem(one.path.name), one)
            if first is one or not self._is_stage_of(one, first):
                self._pass_over_folders(one)
            else:
                held = ((each.path, *each.helmfiles, *(file.path for file in each.files)) for each in one.all())
                self._pass_over(one.path, first.path, (path for paths in held for path in paths))

    def _is_stage_of(self, one: Folder, first: Folder) -> bool:
        if stage_of(one.path.name) == NO_STAGE or (_deploys(one) and not _deploys(first)):
            return False
        if stage_of(first.path.name) in (PRODUCTION, STAGING):
            return True
        mine, its = (self._ids(file.path for below in each.all() for file in below.files) for each in (one, first))
        return bool(mine & its)  # local-storage is no stage of storage

    def _ids(self, paths: Iterable[Path]) -> set[tuple[str, str]]:
        return {(one.kind, one.name) for path in paths for one in objects([read_file(path)], self._file(path).kinds)}

    def _one_of_each(self, parts: Sequence[Part]) -> list[Part]:
        """Return the parts without those that are a variant of a better one."""
        if self._all or self._every:
            return list(parts)
        labels = [self._label(one) for one in parts]
        stems = [stem(label) if part.managed else label for part, label in zip(parts, labels, strict=True)]
        cores = [{file.path for file in one.files if file.workloads or file.deployers} for one in parts]
        stages = [stage_of(f"{label} {one.unit.namespace}") for one, label in zip(parts, labels, strict=True)]
        order = [
            (0, rank(label)) if one.managed else (1, stage_of(label)) for one, label in zip(parts, labels, strict=True)
        ]

        def is_variant(at: int, of: int) -> bool:
            one, other = parts[at], parts[of]
            if "" != one.cluster != other.cluster != "" and stage_of(one.cluster) in (PRODUCTION, NO_STAGE):
                return False
            if stems[at] == stems[of] and labels[at] != labels[of] and stages[at] != NO_STAGE:
                return True
            if one.unit.deployed.object and one.unit.deployed[:2] == other.unit.deployed[:2]:  # in another cluster
                shared = cores[at] & cores[of]
                if shared and all(file.path in shared for file in one.files if file.workloads):
                    return one.unit.deployed.object == other.unit.deployed.object
            if cores[at].isdisjoint(cores[of]):
                return False
            if one.managed:
                alike = stem(one.unit.deployed.name) == stem(other.unit.deployed.name)
                return alike and stages[of] == PRODUCTION and stages[at] not in (PRODUCTION, NO_STAGE)
            siblings = one.place.parent == other.place.parent and one.place.parent.name in _OF_VARIANTS
            same = one.identity == other.identity and cores[at] <= cores[of]
            staged = stages[at] != stages[of] and stages[at] != NO_STAGE
            return one.unit.deployed.tool == "kustomize" and (other.managed or siblings or same or staged)

        taken: list[int] = []
        for at in sorted(range(len(parts)), key=lambda at: (order[at], -len(cores[at]), labels[at])):
            better = next((parts[of] for of in taken if is_variant(at, of)), None)
            if better is None:
                taken.append(at)
            elif parts[at].managed and parts[at].unit.deployed.name != better.unit.deployed.name:
                self._pass_over(parts[at].unit.deployed.name, better.unit.deployed.name, parts[at].reads)
            else:
                self._pass_over(parts[at].place, better.place, parts[at].reads)
        return [parts[at] for at in sorted(taken)]

    def _label(self, part: Part) -> str:
        return f"{self._name(part.place)}/{part.unit.deployed.name if part.managed else ''}"


def _plain(place: Path, files: Iterable[File]) -> Unit:
    return Unit(
        Deployed("kubectl", place.as_posix(), place.as_posix()), (Files(tuple(one.path for one in files), place),)
    )


def _leaders(files: Iterable[File]) -> list[File]:
    return [one for one in files if not one.deployers.isdisjoint(LEADERS)]


def _is_root(part: Part) -> bool:
    return part.unit.deployed.tool == "flux" and not part.unit.deployed.parent


def _is_loose_pod(part: Part) -> bool:
    kinds = {kind for file in part.files for kind in file.kinds} & {*WORKLOADS, "Service"}
    return part.unit.deployed.tool == "kubectl" and part.workloads > 0 and kinds == {"Pod"}


def _is_entry(place: Path) -> bool:
    """Guess whether a cluster starts from a folder. A wrong guess only costs time."""
    return re.search("cluster|flux|bootstrap|root", place.as_posix()) is not None


def _deploys(folder: Folder) -> bool:
    return any(
        one.chart or one.kustomization or one.helmfiles or any(file.workloads or file.deployers for file in one.files)
        for one in folder.all()
    )


def _is_index(one: Kustomization) -> bool:
    return one.only_lists() and len(one.below) > 1 and not one.tree.get("namespace")


def _is_broken(one: Kustomization) -> bool:
    return not one.tree or not all(map(is_file, one.files))
