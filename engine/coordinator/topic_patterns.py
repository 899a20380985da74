"""Matches clients' regular expressions for topics and transactional ids with RE2, whose matching time is linear in
the text for any pattern.

Call these functions in a thread, never on the event loop. The library releases the GIL while it compiles and
matches.
"""

import time
from collections.abc import Collection
from functools import lru_cache
from typing import Any

from engine.base.errors import OperatingError

PATTERN_MEMORY_BYTES = 1 << 20
"""The memory limit of a compiled pattern. Larger patterns are rejected."""
NAMES_PER_GIL_RELEASE = 100
"""The number of names matched before yielding the GIL to the event loop's thread."""


class BadPattern(OperatingError):
    """A regular expression that is invalid or too large."""


@lru_cache(maxsize=256)
def _compiled(pattern: str) -> Any:  # noqa: ANN401 — the library has no types
    import re2

    options = re2.Options()
    options.log_errors = False
    options.max_mem = PATTERN_MEMORY_BYTES
    options.never_capture = True
    try:
        return re2.compile(pattern, options)
    except re2.error as bad:
        reason = bad.args[0] if bad.args else "it cannot be read"
        text = reason.decode(errors="replace") if isinstance(reason, bytes) else str(reason)
        raise BadPattern(f"the regular expression {pattern!r} is invalid: {text}") from bad


def check_pattern(pattern: str) -> None:
    """Raise `BadPattern` if the pattern does not compile."""
    _compiled(pattern)


def match_topics(patterns: Collection[str], names: Collection[str]) -> dict[str, frozenset[str]]:
    """Return, for each pattern, the names that it matches in full. An invalid pattern matches none."""
    return {pattern: match_names(pattern, names) for pattern in patterns}


def match_names(pattern: str, names: Collection[str]) -> frozenset[str]:
    """Return the names that the pattern matches in full. An invalid pattern matches none."""
    try:
        fullmatch = _compiled(pattern).fullmatch
    except BadPattern:
        return frozenset()
    matches = set()
    for at, name in enumerate(names, 1):
        if fullmatch(name) is not None:
            matches.add(name)
        if at % NAMES_PER_GIL_RELEASE == 0:
            time.sleep(0)
    return frozenset(matches)
