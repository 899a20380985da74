"""Phrases that messages share."""

from __future__ import annotations

from collections.abc import Iterable


def listed(names: Iterable[object], limit: int = 10) -> str:
    """Join the first `limit` names with commas, and count the rest: "a, b and 3 more"."""
    texts = [str(each) for each in names]
    rest = len(texts) - limit
    return ", ".join(texts[:limit]) + (f" and {rest:,} more" if rest > 0 else "")
