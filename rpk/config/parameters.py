"""Markers that a command adds to the `Annotated` type of a flag or argument, to say how its value is read.

Without one, an empty value causes a warning in a command that changes something, and a list of arguments is split
at line breaks.
"""

from __future__ import annotations

from typing import NamedTuple

VERBATIM = object()
"""Any text is meaningful, even an empty one or one with line breaks."""
NAMES = object()
"""A repeatable flag takes one name per line. A flag that is parsed with `comma_separated` does not need this."""


class Filter(NamedTuple):
    """An empty value matches everything, so a `DESTRUCTIVE` command refuses it.

    Flags with the same `name` are alternatives: while one of them narrows the selection, the others may be empty.
    only: the one value with which this flag is such an alternative.
    """

    name: str
    only: str = ""
