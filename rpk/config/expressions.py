"""Selection of names by regular expressions that must match the whole name."""

import re
from collections.abc import Iterable, Sequence

from rpk.out.errors import UsageError


def expression(text: str) -> re.Pattern[str]:
    """Compile a pattern that must match a whole name; `*` alone matches all names. Raises UsageError if it is
    invalid.
    """
    if text in ("*", "^*", "*$", "^*$"):
        text = ".*"  # Go accepts this pattern and matches everything; Python rejects it
    text = text.removeprefix("^")
    if text.endswith("$") and not text.endswith(r"\$"):
        text = text[:-1]
    try:
        return re.compile(f"(?:{text})\\Z")
    except re.error as error:
        raise UsageError(f"{text!r} is not a valid regular expression", cause=str(error)) from error


def expressions(texts: Sequence[str]) -> list[re.Pattern[str]]:
    return [expression(text) for text in texts]


def matching(names: Iterable[str], patterns: Sequence[re.Pattern[str]]) -> list[str]:
    """Return the names that match any of the patterns, in their original order."""
    return [name for name in names if any(pattern.match(name) for pattern in patterns)]
