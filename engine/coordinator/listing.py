"""Lists a coordinator's contents across several event loop iterations."""

from collections.abc import Callable, Iterable, Iterator


def shard_by_shard[ShardT, T](shards: Iterable[ShardT], read: Callable[[ShardT], Iterable[T]]) -> Iterator[T]:
    """Yield the items that `read` returns for each shard. Each shard's items are copied first, so the caller
    may await between them.
    """
    for shard in tuple(shards):
        yield from tuple(read(shard))
