"""A cache of parsed schemas, because each new version may be compared with all earlier ones in both directions."""

from collections.abc import Callable

from engine.schemas.source import Source

TEXT_BYTES_MAX = 4 << 20
"""Limit on the total text of cached schemas; the parsed form takes about thirty times as much."""


class SchemaCache[Loaded]:
    """An LRU cache around `load`, bounded by the size of the schema texts."""

    def __init__(self, load: Callable[[Source], Loaded]) -> None:
        self._load = load
        self._cache: dict[Source, Loaded] = {}
        self._bytes = 0

    def __call__(self, source: Source) -> Loaded:
        """Return the parsed schema, loading it on a cache miss."""
        if source in self._cache:
            schema = self._cache.pop(source)
        else:
            schema = self._load(source)
            self._bytes += _size(source)
        self._cache[source] = schema
        while self._bytes > TEXT_BYTES_MAX:
            oldest = next(iter(self._cache))
            del self._cache[oldest]
            self._bytes -= _size(oldest)
        return schema


def _size(source: Source) -> int:
    return len(source.text) + sum(len(each.text) for each in source.references)
