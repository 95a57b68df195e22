"""Renders a self-contained HTML page: inline style and script, escaped values, and a policy that blocks the rest."""

from __future__ import annotations

import base64
import hashlib
import pickle
import re
import sys
from collections.abc import Mapping
from contextlib import suppress
from importlib import resources
from importlib.util import cache_from_source
from pathlib import Path
from typing import Any

import jinja2
from jinja2 import BytecodeCache, DictLoader, Environment, StrictUndefined
from jinja2.bccache import Bucket
from markupsafe import Markup

from kchaos.engine.support.output import write_atomically

MAX_PAGE_BYTES = 1_000_000
"""Maximum bytes of a page. A larger one is rendered again with shorter lists and fewer diagrams."""
_INVALID_CHARACTERS = re.compile("[\x00-\x08\x0b\x0c\x0e-\x1f\x7f-\x9f\ud800-\udfff\ufffe\uffff]")
"""Characters that are invalid in HTML or cannot be encoded as UTF-8."""
_OPTIONS: dict[str, Any] = {"autoescape": True, "trim_blocks": True, "lstrip_blocks": True}


class _Compiled(BytecodeCache):
    """Keeps compiled templates, because compiling takes ten times as long as rendering.

    They are also stored where Python stores the bytecode of this package, and on the same terms.
    """

    def __init__(self) -> None:
        self._bytecode: dict[str, bytes] = {}

    def load_bytecode(self, bucket: Bucket) -> None:
        """Load cached bytecode. jinja2 checks that the source and the version of Python are unchanged."""
        with suppress(OSError, EOFError, ValueError, pickle.UnpicklingError):  # missing or damaged: compile it
            bucket.bytecode_from_string(self._bytecode.get(bucket.key) or _stored(bucket).read_bytes())

    def dump_bytecode(self, bucket: Bucket) -> None:
        """Store bytecode in the cache."""
        data = self._bytecode[bucket.key] = bucket.bytecode_to_string()
        if not sys.dont_write_bytecode:
            with suppress(OSError):  # an installation may be read-only
                write_atomically(_stored(bucket), lambda path: path.write_bytes(data))

    def get_source_checksum(self, source: str) -> str:
        """Return a hash of all that decides the bytecode."""
        return super().get_source_checksum(f"{jinja2.__version__} {_OPTIONS} {source}")


def _stored(bucket: Bucket) -> Path:
    return Path(cache_from_source(str(Path(__file__).with_name(f"template-{bucket.key}.py"))))


_COMPILED = _Compiled()


def render_page(template: str, helpers: Mapping[str, Any], values: Mapping[str, Any], package: str = "") -> str:
    """Render a template with ``values``.

    ``package`` adds another package's templates and styles. ``helpers`` are the functions that templates may call.
    Templates also get ``style``, ``script`` and ``script_hash`` (for the Content-Security-Policy).
    """
    packages = [__package__, *([package] if package else [])]
    environment = Environment(
        **_OPTIONS,
        undefined=StrictUndefined,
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
    return _INVALID_CHARACTERS.sub("\ufffd", page)


def _files(package: str, ending: str) -> dict[str, str]:
    files = resources.files(package).iterdir()
    return {one.name: one.read_text(encoding="utf-8") for one in files if one.name.endswith(ending)}
