"""Reports a securityContext or a mount under which a known image does not start."""

from __future__ import annotations

from collections.abc import Iterator

from kchaos.check.diagnosis import Evidence
from kchaos.check.property import Traits
from kchaos.models.api.tree import get, mappings
from kchaos.models.datastores.detect import Store
from kchaos.models.manifests.notes import Note, Rule
from kchaos.models.manifests.pod_templates import Pods
from kchaos.models.programs.containers import Container, holds
from kchaos.models.programs.images import is_named, is_official

RULE = "KC358"


def context_notes(pods: Pods, container: Container) -> Iterator[Note]:
    """Yield warnings only, since an image of that name may be built otherwise."""
    known = next((one for one in container.in_image if is_named(one, container.image) and not one.role), None)
    if known is None or pods.manifest is None:
        return
    context = {**get(pods.spec, "securityContext", default={}), **get(container.spec, "securityContext", default={})}
    path = next(path for path, one in pods.containers() if one is container.spec)
    start = f"container {container.name} in {pods.display_name} can't start: judging by its name, {container.image}"
    official = is_official(known, container.image)
    if official and known.starts_as_root and context.get("runAsNonRoot") and not context.get("runAsUser"):
        text = f"{start} starts as root, which runAsNonRoot forbids"
        yield pods.manifest.note(RULE, "warning", path, text, "set runAsUser to the image's own user")
    writes = known.writes if context.get("readOnlyRootFilesystem") and not container.spec.get("command") else None
    as_known = official or not known.starts_as_root  # others build the images of such programs in their own way
    if writes and as_known and container.program is known and holds(writes, container.settings):
        mounts = [str(one.get("mountPath")) for one in mappings(container.spec, "volumeMounts")]
        given = [f"{one.removeprefix('/var').rstrip('/')}/" for one in mounts]  # /var/run is a link to /run
        lacking = [one for one in writes.paths if not any(_related(one.removeprefix("/var"), at) for at in given)]
        if lacking:
            text = f"{start} writes to {' and '.join(lacking)}, which readOnlyRootFilesystem forbids"
            yield pods.manifest.note(RULE, "warning", path, text, "allow it to write, or give it a volume there")


def mount_notes(pods: Pods, found: Store) -> Iterator[Note]:
    """Report a mount at the directory of an older version. A digest without a version may well be that version."""
    if found.refused and pods.manifest is not None and not (found.guessed and "@" in found.image):
        path = next(path for path, one in pods.containers() if one.get("name") == found.container)
        text = f"container {found.container} in {pods.display_name} can't start: since version {found.program.since}, "
        text += f"the image of {found.program.name} refuses a mount at {found.path}"
        text += f" (a guess: {found.image} may be older, or a Secret may set its directory)" * found.guessed
        hint = "pin the version that wrote the data. To upgrade, dump the data with that version, and restore it into "
        hint += f"a new volume at {found.data.image_volume}"
        note = pods.manifest.note(RULE, "warning" if found.guessed else "error", f"{path}.image", text, hint)
        yield note.caused_by("mount of an older version", Evidence.GUESS if found.guessed else Evidence.CATALOGUE)


def _related(path: str, mount: str) -> bool:
    return f"{path}/".startswith(mount) or mount.startswith(f"{path}/")


RULES = (
    Rule(
        "KC358",
        "context-fits",
        "A known image fits its securityContext and mounts.",
        "docs/applications/programs.md",
        Traits(evidence=(Evidence.CATALOGUE,)),
    ),
)
