"""Terminal detection, terminal width and ANSI colours."""

import os
from collections.abc import Mapping
from typing import TextIO

CHOICES = ("auto", "always", "never")
WIDTH_DEFAULT = 80

_CODES = {"bold": "1", "dim": "2", "red": "31", "green": "32", "yellow": "33", "cyan": "36"}


def wants_colour(choice: str, environment: Mapping[str, str], stream: TextIO) -> bool:
    """Return whether to colour `stream`. Precedence: `--color`, NO_COLOR and TERM=dumb, the forcing
    variables, isatty.
    """
    if choice != "auto":
        return choice == "always"
    if environment.get("NO_COLOR") or environment.get("TERM") == "dumb":
        return False
    for name in ("FORCE_COLOR", "CLICOLOR_FORCE"):
        if environment.get(name, "0") not in ("", "0"):
            return True
    return is_terminal(stream)


def is_terminal(stream: TextIO) -> bool:
    """Return whether `stream` is an open terminal."""
    try:
        return stream.isatty()
    except ValueError:
        return False


def terminal_width(stream: TextIO, environment: Mapping[str, str]) -> int:
    """Return the width of the stream's terminal: COLUMNS, else the reported size, else 80."""
    text = environment.get("COLUMNS", "")
    if text.isdecimal() and int(text) > 0:
        return int(text)
    try:
        return os.get_terminal_size(stream.fileno()).columns or WIDTH_DEFAULT
    except OSError, ValueError:
        return WIDTH_DEFAULT


def paint(text: str, style: str, *, enabled: bool) -> str:
    """Return `text` in `style` (bold, dim, red, green, yellow, cyan), or as it is."""
    return f"\x1b[{_CODES[style]}m{text}\x1b[0m" if enabled else text
