"""Sizes of files that a running broker may delete at any moment."""

from contextlib import suppress


def total_size(paths):
    total = 0
    for path in paths:
        with suppress(FileNotFoundError):
            total += path.stat().st_size
    return total
