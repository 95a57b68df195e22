"""Helm hooks, and which of them `helm install` runs."""

from __future__ import annotations

from kchaos.models.api.tree import Obj, as_mapping, get

INSTALL_HOOKS = ("pre-install", "post-install", "crd-install")


def hook_of(obj: Obj) -> str:
    """Return an object's hooks as they are written, or "" for none."""
    return str(as_mapping(get(obj, "metadata", "annotations")).get("helm.sh/hook") or "")


def is_installed(obj: Obj) -> bool:
    """Return whether `helm install` creates an object."""
    hook = hook_of(obj)
    return not hook or any(part.strip() in INSTALL_HOOKS for part in hook.split(","))
