"""A dictionary with a maximum size."""


class BoundedDict[K, V](dict[K, V]):
    """Evicts the oldest key when an item assignment exceeds `size_max`. `update` and `setdefault` do not evict."""

    def __init__(self, size_max: int) -> None:
        self._size_max = size_max

    def __setitem__(self, key: K, value: V) -> None:
        super().__setitem__(key, value)
        if len(self) > self._size_max:
            del self[next(iter(self))]
