"""The median, without importing `statistics`, which would cost every broker about 0.2 MiB."""

from collections.abc import Collection


def median_high(values: Collection[int]) -> int:
    """Return the middle of at least one value, or the higher of the two middle ones."""
    return sorted(values)[len(values) // 2]
