"""The rules that compare the files of two versions. They are checked only with --from."""

from kchaos.models.manifests.notes import Rule

WEAKENS_CHECK, NO_LONGER_PARSES, NOT_LISTED, NEW_NAMES = "KC362", "KC363", "KC364", "KC365"
_MANUAL = "docs/applications/pull-requests.md"
RULES = (
    Rule(WEAKENS_CHECK, "check-not-weakened", "A change does not loosen the settings by which it is checked.", _MANUAL),
    Rule(NO_LONGER_PARSES, "still-parses", "A mounted file that was valid JSON, YAML or TOML still is.", _MANUAL),
    Rule(NOT_LISTED, "new-file-listed", "The kustomization beside a new manifest lists it.", _MANUAL),
    Rule(NEW_NAMES, "new-names-exist", "A name that a change newly refers to is known to the repository.", _MANUAL),
)
