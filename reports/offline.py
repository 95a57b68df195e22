"""A page of one file that asks for nothing: templates, style and script of ours in it, all else escaped, a policy that allows no more."""

from __future__ import annotations

import base64
import hashlib
import re
from collections.abc import Mapping
from importlib import resources
from typing import Any

from jinja2 import BytecodeCache, DictLoader, Environment, StrictUndefined
from jinja2.bccache import Bucket
from markupsafe import Markup

MOST = 1_000_000
"""Bytes of a page: one that would be larger has shorter lists and fewer pictures."""
_UNFIT = re.compile("[\x00-\x08\x0b\x0c\x0e-\x1f\x7f-\x9f\ud800-\udfff\ufffe\uffff]")
"""What may not stand in HTML, or can't be written as UTF-8."""


class _Compiled(BytecodeCache):
    """Templates that were compiled already: that takes longer than to fill them, and a run writes its report several times."""

    def __init__(self) -> None:
        self._known: dict[str, bytes] = {}

    def load_bytecode(self, bucket: Bucket) -> None:
        """Give what is known; jinja2 looks whether the text is still the same."""
        if bucket.key in self._known:
            bucket.bytecode_from_string(self._known[bucket.key])

    def dump_bytecode(self, bucket: Bucket) -> None:
        """Keep it."""
        self._known[bucket.key] = bucket.bytecode_to_string()


_COMPILED = _Compiled()


def fill(template: str, helpers: Mapping[str, Any], values: Mapping[str, Any], package: str = "") -> str:
    """Return the page that a template makes of values.

    ``package``: beside this package's templates and style, those of one more; ``helpers`` is what templates may call. A template gets
    ``style``, ``script`` and ``script_hash`` (for its Content-Security-Policy).
    """
    packages = [__package__, *([package] if package else [])]
    environment = Environment(
        autoescape=True,
        undefined=StrictUndefined,
        trim_blocks=True,
        lstrip_blocks=True,
        bytecode_cache=_COMPILED,
        loader=DictLoader({name: text for one in packages for name, text in _files(one, ".j2").items()}),
    )
    environment.globals.update(helpers)
    environment.filters["zip"] = zip
    style = "\n".join(text for one in packages for text in _files(one, ".css").values())
    script = _files(__package__, ".js")["report.js"]
    page = environment.get_template(template).render(
        values,
        script=Markup(script),
        style=Markup(style),
        script_hash=base64.b64encode(hashlib.sha256(script.encode()).digest()).decode(),
    )
    return _UNFIT.sub("\ufffd", page)


def _files(package: str, ending: str) -> dict[str, str]:
    files = resources.files(package).iterdir()
    return {one.name: one.read_text(encoding="utf-8") for one in files if one.name.endswith(ending)}
