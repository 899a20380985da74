"""Deletes shared objects that no log references any more.

A partition needs the objects that its placeholders reference. Placeholders leave the disk once their records
are in the partition's own remote segments, or past retention. A leader confirmed by a quorum knows the full
set, because a placeholder is appended soon after its upload or never (`Uploader`). The collector therefore
keeps no persistent state:

1. List the objects, and wait until all of them are too old to gain new references.
2. Query the leader of every cloud topic partition for the oldest object that it needs.
3. Delete the listed objects that are older than all of those. If any leader does not respond, delete nothing.
"""

from collections.abc import Awaitable, Callable
from typing import TYPE_CHECKING

from engine.base.clock import Clock
from engine.tiered.cloud_topics.objects import id_of

if TYPE_CHECKING:
    from engine.objectstore.store import ObjectStore

TIMEOUT_S = 60.0


class GarbageCollector:
    """Garbage collection of shared objects. One broker runs it at a time, though two would be harmless."""

    def __init__(
        self,
        *,
        folder: Callable[[], str],
        oldest: Callable[[], Awaitable[bytes | None]],
        age_s: Callable[[], float],
        clock: Clock,
    ) -> None:
        """`oldest` returns the smallest object ID that any partition needs, or None if a leader did not
        respond.

        `age_s` returns how long to wait between listing objects and deleting them.
        """
        self._folder = folder
        self._oldest = oldest
        self._age_s = age_s
        self._clock = clock
        self._listed: tuple[float, dict[bytes, str]] | None = None
        self.deleted_objects = 0

    def forget(self) -> None:
        """Discard the listing, because another broker has taken over."""
        self._listed = None

    @property
    def is_due(self) -> bool:
        """Whether `clean` would do anything."""
        return self._listed is None or self._clock.monotonic() >= self._listed[0] + self._age_s()

    async def clean(self, store: ObjectStore) -> bool:
        """Delete unreferenced objects; return whether any objects remain. Raises `StoreError`."""
        if self._listed is not None and self._listed[1]:
            names = self._listed[1]
            oldest = await self._oldest()
            if oldest is None:
                return True
            unreferenced = [key for object_id, key in names.items() if object_id < oldest]
            await store.delete(unreferenced, timeout_s=TIMEOUT_S)
            self.deleted_objects += len(unreferenced)
        names = {}
        async for page in store.list(self._folder(), timeout_s=TIMEOUT_S):
            for entry in page:
                object_id = id_of(entry.key)
                if object_id is not None:
                    names[object_id] = entry.key
        self._listed = self._clock.monotonic(), names
        return bool(names)
