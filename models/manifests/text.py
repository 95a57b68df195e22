"""Bytes to text as people keep it: in any encoding, with messages of helm or kubectl above it, as `helm install --dry-run` prints it, between fences.

What is no part of the manifests becomes blanks, so that every line and column stays where it is in the user's file.
"""

from __future__ import annotations

import codecs
import re
from typing import NamedTuple

_MARKS = (
    (codecs.BOM_UTF8, "utf-8"),
    (codecs.BOM_UTF32_LE, "utf-32"),
    (codecs.BOM_UTF32_BE, "utf-32"),  # before those that they begin with
    (codecs.BOM_UTF16_LE, "utf-16"),
    (codecs.BOM_UTF16_BE, "utf-16"),
)
_ZEROS: dict[tuple[int, ...], str] = {
    (0, 1, 1, 1): "utf-32-le",
    (1, 1, 1, 0): "utf-32-be",
    (0, 1, 0, 1): "utf-16-le",
    (1, 0, 1, 0): "utf-16-be",
}
"""Which of four bytes are zero in text that is mostly ASCII."""
_MESSAGE = re.compile(
    r"(?:WARNING|Warning|warning|ERROR|Error|error|INFO|level=|time=|DEBUG)\b.*[:=]"
    r"|[IWEF]\d{4} \d\d:\d\d:\d\d|\d{4}[/-]\d\d[/-]\d\d[T ]\d\d:\d\d:\d\d|[\w./-]+\.go:\d+:|walk\.go|coalesce\.go"
    r"|Release \"|Hang tight|Saving \d+ chart|Deleting outdated|Downloading |Pulled: |Digest: sha256:|Update Complete|\.\.\.Successfully|Getting updates"
    r"|[A-Za-z][\w'./-]* [\w(\"'/-]"  # words, as no key has them
    r"|[$+>] *(?:helm|kubectl|kustomize|oc|helmfile)\b|Decrypting |Building dependency|Comparing release|Templating release"
)
"""A line that helm, kubectl and their like write beside the manifests."""
_STRAY_LINE = re.compile(
    r"^(?:(?:WARNING|Warning): \S.*|\w+\.go:\d+: .*|[IWEF]\d{4} \d\d:\d\d:\d\d.*|Error from server.*|level=\w+ .*|time=\".*)$",
    re.MULTILINE,
)
"""What these tools write to standard error, wherever it falls between the lines of the output; no object has such a key."""
_BEGIN = re.compile(r"^(?:---|apiVersion|kind|metadata|items|[\"']?apiVersion|[{\[%])", re.MULTILINE)
_RELEASE = re.compile(r"^(?:HOOKS|MANIFEST|NOTES):[ \t\r]*$", re.MULTILINE)
_FENCE = re.compile(r"^(?:```+|~~~+)[ \t]*([\w-]*).*$", re.MULTILINE)
_CONTROLS = re.compile(rb"[\x00-\x08\x0e-\x1a\x1c-\x1f]")
_COLOUR = re.compile(r"\x1b\[[0-9;]*m")
"""What terminals colour words with: some tools write it into files, too."""
_STRAY = re.compile("[\udc80-\udcff]")
LONG = 200
"""A longer row of blanks becomes a comment: readers take it for deep indentation."""


class Remark(NamedTuple):
    """What was left out of a text, or is wrong with it: 1-based line, level, words, advice."""

    line: int
    level: str
    message: str
    hint: str = ""


def encoding_of(data: bytes) -> str:
    """Return the encoding of a text: by its byte order mark, else by where its zeros are; utf-8 for all others, empty for what is no text."""
    for mark, name in _MARKS:
        if data.startswith(mark):
            return "utf-8-sig" if name == "utf-8" else name
    if b"\0" not in data[:8192]:
        return "utf-8"
    head = data[: len(data) // 4 * 4][:4096]
    counts = [head[place::4].count(0) for place in range(4)]
    most = len(head) // 4
    return _ZEROS.get(tuple(int(count * 2 > most) for count in counts), "") if most else ""


def decode(data: bytes) -> tuple[str, Remark | None]:
    """Return the text of a file in any encoding, and what is wrong with it. Bytes that fit no UTF-8 are read as Windows writes them."""
    encoding = encoding_of(data)
    if not encoding:
        return "", Remark(0, "error", "a binary file, not YAML", "give text files")
    try:
        return _lines(data.decode(encoding)), None
    except UnicodeDecodeError as error:
        if not encoding.startswith("utf-8"):
            return _lines(data.decode(encoding, "replace")), None
        line, byte = data.count(b"\n", 0, error.start) + 1, data[error.start]
        if _CONTROLS.search(data[:8192]):
            return "", Remark(line, "error", "a binary file, not UTF-8 text", "give text files")
        meant = bytes([byte]).decode("cp1252", "replace")
        says = f"not UTF-8 text: the byte 0x{byte:02X}" + (
            f", which is {meant} in Windows-1252" if meant.isprintable() and meant != "\ufffd" else ""
        )
        text = _STRAY.sub(_windows, data.decode("utf-8", "surrogateescape"))
        return _lines(text), Remark(line, "error", f"{says}; kubectl refuses it", "save the file as UTF-8")


def _windows(found: re.Match[str]) -> str:
    """Return the sign that Windows writes as a stray byte."""
    return bytes([ord(found[0]) - 0xDC00]).decode("cp1252", "replace")


def _lines(text: str) -> str:
    """Return text with line ends that all readers know, without colours and without the byte order marks that joined files leave."""
    text = re.sub(r"\r(?!\n)", "\n", text) if "\r" in text else text
    text = re.sub(r"^\ufeff", "", text, flags=re.MULTILINE) if "\ufeff" in text else text
    return _COLOUR.sub("", text) if "\x1b[" in text else text


def blank(text: str, begin: int, end: int) -> str:
    """Return a text with blanks instead of a part of it: all else keeps its line and column."""
    rows = (" " * len(row) if len(row) < LONG else "#" + " " * (len(row) - 1) for row in text[begin:end].split("\n"))
    return text[:begin] + "\n".join(rows) + text[end:]


def unwrap(text: str) -> tuple[str, list[Remark]]:
    """Return the manifests alone, and what was left out around them."""
    remarks: list[Remark] = []
    for part in (_release, _fences, _messages, _strays):
        found = part(text)
        if found is not None:
            text, remark = found
            remarks.append(remark)
    return text, remarks


def _release(text: str) -> tuple[str, Remark] | None:
    """Leave out what `helm install --dry-run` and `helm get all` print around the manifests."""
    heads = {found[0].strip(" \t\r:"): found for found in _RELEASE.finditer(text)} if "MANIFEST:" in text else {}
    first = heads.get("HOOKS") or heads.get("MANIFEST")
    if "MANIFEST" not in heads or first is None or _BEGIN.match(text) is not None:
        return None
    line = text.count("\n", 0, first.start()) + 1
    out = blank(text, 0, first.end())
    manifest = heads["MANIFEST"]
    out = blank(out, manifest.start(), manifest.end())
    if "NOTES" in heads and heads["NOTES"].start() > manifest.start():
        out = blank(out, heads["NOTES"].start(), len(out))
    return out, Remark(
        line, "info", "the output of `helm install --dry-run`: what stands below HOOKS and MANIFEST is read"
    )


def _fences(text: str) -> tuple[str, Remark] | None:
    """Leave out the fences of Markdown, and what stands outside them."""
    found = list(_FENCE.finditer(text)) if "```" in text or "~~~" in text else []
    if not found or (_BEGIN.search(text[: found[0].start()]) is not None and len(found) > 1):
        return None  # in the text of a value
    line = text.count("\n", 0, found[0].start()) + 1
    out, end = text, 0
    for opening, closing in zip(found[::2], [*found[1::2], None], strict=False):
        other = opening[1].lower() not in ("", "yaml", "yml", "json", "k8s", "kubernetes")
        until = closing.start() if closing is not None else len(text)
        if closing is None and _BEGIN.search(text[end : opening.start()]) is not None:  # only its end is there
            return blank(out, opening.start(), len(text)), Remark(line, "warning", *_FENCED)
        out = blank(out, end, until if other else opening.end())
        if not other and end:
            out = out[: opening.start()] + "---" + out[opening.start() + 3 :]  # a document of its own
        end = closing.start() if closing is not None else len(text)
    return blank(out, end, len(out)), Remark(line, "warning", *_FENCED)


_FENCED = ("a fence of Markdown: kubectl refuses the file; what stands within is read", "remove the fences")


def _messages(text: str) -> tuple[str, Remark] | None:
    """Leave out lines that a tool wrote above the first document, as `> all.yaml 2>&1` does."""
    begin = _BEGIN.search(text)
    if begin is None or begin.start() == 0:
        return None
    above = [
        (number, row)
        for number, row in enumerate(text[: begin.start()].split("\n"), 1)
        if row.strip() and row.lstrip()[0] != "#"
    ]
    lines, told = [number for number, _ in above], [_MESSAGE.match(row) is not None for _, row in above]
    if not (any(told) if begin[0] == "---" else told and all(told)):
        return None
    where = f"line {lines[0]} is" if len(lines) == 1 else f"lines {lines[0]} to {lines[-1]} are"
    return blank(text, 0, begin.start()), Remark(lines[0], "info", f"{where} {_NO_YAML}")


_NO_YAML = "no YAML but a message of helm or kubectl: left out"


def _strays(text: str) -> tuple[str, Remark] | None:
    """Leave out such lines between and after the objects."""
    found = list(_STRAY_LINE.finditer(text))
    for one in found:
        text = blank(text, one.start(), one.end())
    if not found:
        return None
    line = text.count("\n", 0, found[0].start()) + 1
    more = f" and {len(found) - 1} more are" if len(found) > 1 else " is"
    return text, Remark(line, "info", f"line {line}{more} {_NO_YAML}")
