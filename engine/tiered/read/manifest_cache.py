"""A cache of partition manifests. Manifests are immutable, so entries never go stale."""

import asyncio
from collections.abc import Awaitable, Callable

from engine.base.bounded import BoundedDict
from engine.base.tasks import shielded
from engine.objectstore.errors import ManifestError
from engine.objectstore.names import ManifestName, RemotePartition
from engine.tiered.manifest import PartitionManifest

MANIFESTS_MAX = 100
"""Number of partitions cached. A large manifest takes a few hundred KiB."""


class Manifests:
    """Recently read manifests, by name."""

    def __init__(self, get: Callable[[str], Awaitable[bytes]]) -> None:
        """`get` downloads a whole small object or raises `StoreError`."""
        self._get = get
        self._cache: dict[RemotePartition, tuple[str, asyncio.Task[PartitionManifest]]] = BoundedDict(
            MANIFESTS_MAX
        )
        """The name and download task of each partition's latest manifest. Concurrent readers share the task."""

    async def get(self, partition: RemotePartition, name: str) -> PartitionManifest:
        """Return the manifest of that name. Raises `StoreError`, `ManifestError`."""
        cached = self._cache.pop(partition, None)
        if cached is None or cached[0] != name or _failed(cached[1]):
            parsed = ManifestName.parse(name)
            if parsed is None:
                raise ManifestError(f"{name} is not a valid manifest name")
            cached = (name, asyncio.ensure_future(self._read(partition.manifest_key(parsed), parsed)))
        self._cache[partition] = cached
        return await shielded(cached[1])

    async def _read(self, key: str, name: ManifestName) -> PartitionManifest:
        data = await self._get(key)
        return await asyncio.to_thread(
            PartitionManifest.decode, data, name
        )  # a large manifest takes milliseconds


def _failed(task: asyncio.Task[PartitionManifest]) -> bool:
    return task.done() and (task.cancelled() or task.exception() is not None)
