"""The command's first moment, also as `python -m kchaos`: what it writes fits any code page, and Ctrl-C while Python still loads is no traceback."""

from __future__ import annotations

import codecs
import io
import sys

INTERRUPTED = 130
"""As a shell tells of a process that Ctrl-C ended."""
PLAIN = {
    "→": "->",
    "←": "<-",
    "↔": "<->",
    "…": "...",
    "–": "-",
    "—": "-",
    "−": "-",
    "─": "-",
    "│": "|",
    "×": "x",
    "·": "-",
    "•": "*",
    "≥": ">=",
    "≤": "<=",
    "≠": "!=",
    "“": '"',
    "”": '"',
    "„": '"',
    "‘": "'",
    "’": "'",
    "✓": "ok",
    "✗": "x",
    "µ": "u",
}
"""How signs are written where the code page of the output has none for them; all others become a question mark."""


class _Ascii(io.TextIOWrapper):
    """ASCII under another name: click takes a stream that calls itself so for a mistake, and writes UTF-8 into it."""

    def write(self, text: str) -> int:
        """Write text in ASCII."""
        super().write(text.encode("ascii", "plain").decode("ascii"))
        return len(text)


def _plain(error: UnicodeError) -> tuple[str, int]:
    """Return what stands for signs that can't be written (an error handler of `codecs`)."""
    if not isinstance(error, UnicodeEncodeError):
        raise error
    return "".join(PLAIN.get(sign, "?") for sign in error.object[error.start : error.end]), error.end


def write_anywhere() -> None:
    """Let standard output and standard error take every text, whatever their code page: on Windows that of a pipe is no UTF-8."""
    codecs.register_error("plain", _plain)
    for name in ("stdout", "stderr"):
        stream = getattr(sys, name)
        if not isinstance(stream, io.TextIOWrapper):  # closed, or somebody else's
            continue
        if codecs.lookup(stream.encoding).name == "ascii":
            lines = stream.line_buffering
            setattr(sys, name, _Ascii(stream.detach(), encoding="latin-1", line_buffering=lines))
        else:
            stream.reconfigure(errors="plain")


def main() -> None:
    """Load the command line, run it and exit."""
    try:
        write_anywhere()
        from kchaos.cli import main as command

        command()
    except KeyboardInterrupt:  # before the command line listens to signals, or after: nothing has begun, or all is said
        sys.stderr.write("interrupted\n")
        sys.exit(INTERRUPTED)


if __name__ == "__main__":
    main()
