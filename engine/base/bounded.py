"""A dictionary with a maximum size."""

from typing import TypeVar

_K = TypeVar("_K")
_V = TypeVar("_V")


class BoundedDict(dict[_K, _V]):
    """Evicts the oldest key when an item assignment exceeds `size_max`. `update` and `setdefault` do not evict."""

    def __init__(self, size_max: int) -> None:
        self._size_max = size_max

    def __setitem__(self, key: _K, value: _V) -> None:
        super().__setitem__(key, value)
        if len(self) > self._size_max:
            del self[next(iter(self))]
