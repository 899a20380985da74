"""Phrases that messages share."""

from collections.abc import Iterable, Sized


def listed(names: Iterable[object], limit: int = 10) -> str:
    """Join the first `limit` names with commas, and count the rest: "a, b and 3 more"."""
    texts = [str(each) for each in names]
    rest = len(texts) - limit
    return ", ".join(texts[:limit]) + (f" and {rest:,} more" if rest > 0 else "")


def counted(number: int, noun: str) -> str:
    """Return a number with its noun, in the regular plural unless it is 1: "2 brokers"."""
    return f"{number} {plural(number, noun)}"


def plural(number: int, noun: str) -> str:
    """Return the form of a regular noun for this number."""
    return noun if number == 1 else f"{noun}s"


def and_more(items: Sized) -> str:
    """Return the suffix for a message about the first of `items`: " (and 2 more)", or nothing."""
    return f" (and {len(items) - 1} more)" if len(items) > 1 else ""
