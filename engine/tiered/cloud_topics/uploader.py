"""Collects batches of many partitions and uploads them as one shared object. Loop thread only.

An object is sealed when its first batch has waited for the upload interval, or when it has enough bytes or
partitions. Each caller receives its placeholder once the object is in the bucket. A failed upload is retried
while any caller is still waiting. Objects that no log references are deleted later by `cleaning`.
"""

import asyncio
import os
from collections import deque
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING

from engine.base.clock import Clock
from engine.base.tasks import TaskSet
from engine.objectstore.errors import StoreError
from engine.partition.append_checks import CheckedBatch
from engine.partition.cloud_partition import StoredBatch, refused_batch
from engine.tiered.cloud_topics.objects import ID_BYTES, NO_OBJECT, object_id
from engine.tiered.cloud_topics.placeholder import placeholder

if TYPE_CHECKING:
    from engine.objectstore.store import ObjectStore

HELD_BYTES_MAX = 64 << 20
"""Limit on the bytes waiting for upload; further batches are rejected."""
UPLOADS_MAX = 8
"""Maximum number of concurrent uploads; further objects are queued."""
ATTEMPT_TIMEOUT_S = 10.0
RETRY_S = 0.2


@dataclass(frozen=True, slots=True, kw_only=True)
class UploadSettings:
    """Upload settings from the `cloud_topics_*` cluster properties."""

    interval_s: float
    """The longest time a batch waits for others."""
    size_threshold: int
    """An object that reaches this size is uploaded immediately."""
    partition_threshold: int
    """An object with batches of this many partitions is uploaded immediately."""
    append_timeout_s: float
    """Time from an object's creation within which its placeholders must be appended. Garbage collection waits
    longer.
    """


class _SharedObject:
    """Batches that are uploaded together."""

    __slots__ = ("append_until_s", "batches", "id", "size")

    def __init__(self, identity: bytes, append_until_s: float) -> None:
        self.id = identity
        self.append_until_s = append_until_s
        """The append deadline, fixed at creation even if the settings change."""
        self.size = 0
        self.batches: list[tuple[int, memoryview | bytearray, asyncio.Future[bytearray]]] = []
        """The batches as (log ID, batch, future for its placeholder)."""


class Uploader:
    """Collects batches into shared objects and uploads them."""

    def __init__(
        self,
        *,
        store: Callable[[], ObjectStore | None],
        folder: Callable[[], str],
        settings: Callable[[], UploadSettings],
        clock: Clock,
    ) -> None:
        """`folder` returns the key prefix of the shared objects."""
        self._store = store
        self._folder = folder
        self._settings = settings
        self._clock = clock
        self._open: _SharedObject | None = None
        self._timer: asyncio.TimerHandle | None = None
        self._slots = asyncio.Semaphore(UPLOADS_MAX)
        self._tasks = TaskSet()
        self._appendable: deque[_SharedObject] = deque()
        """The objects whose placeholders may still be appended, oldest first."""
        self._is_closed = False
        self.held_bytes = 0

    async def store(self, log_id: int, checked: CheckedBatch, timeout_s: float) -> CheckedBatch:
        """Upload `checked`; return the placeholder to append, or a batch with a retriable error."""
        if checked.refusal is not None:
            return checked
        _, batch = checked.outcome()
        try:
            placeholder, until_s = await self.upload(log_id, batch, timeout_s)
        except StoreError as error:
            return refused_batch(checked.records, str(error))
        return StoredBatch(checked.records, placeholder, stored_bytes=len(batch), append_until_s=until_s)

    async def upload(
        self, log_id: int, batch: memoryview | bytearray, timeout_s: float
    ) -> tuple[bytearray, float]:
        """Upload a batch of the log `log_id`; return its placeholder and the monotonic deadline for appending
        it.

        Raises `StoreError`, in which case the batch must not be appended.
        """
        if self._store() is None or self._is_closed:
            raise StoreError("object storage is disabled")
        if self.held_bytes + len(batch) > HELD_BYTES_MAX:
            raise StoreError("too many records are waiting for upload to object storage")
        settings = self._settings()
        shared = self._open
        if shared is None:
            shared = self._open = _SharedObject(
                object_id(self._clock.wall_ms(), os.urandom(ID_BYTES // 2)),
                self._clock.monotonic() + settings.append_timeout_s,
            )
            self._appendable.append(shared)
            self._timer = asyncio.get_running_loop().call_later(settings.interval_s, self._seal)
        self._drop_expired()
        done: asyncio.Future[bytearray] = asyncio.get_running_loop().create_future()
        shared.batches.append((log_id, batch, done))
        shared.size += len(batch)
        self.held_bytes += len(batch)
        if shared.size >= settings.size_threshold or (
            len(shared.batches) >= settings.partition_threshold
            and len({entry[0] for entry in shared.batches}) >= settings.partition_threshold
        ):
            self._seal()
        try:
            async with asyncio.timeout(min(timeout_s, settings.append_timeout_s)):
                return await done, shared.append_until_s
        except TimeoutError as error:
            raise StoreError(f"the upload to object storage timed out after {timeout_s:.1f} s") from error

    @property
    def oldest(self) -> bytes:
        """The smallest ID of an object whose placeholders may still be appended."""
        self._drop_expired()
        return min((entry.id for entry in self._appendable), default=NO_OBJECT)

    async def close(self) -> None:
        """Cancel pending uploads; their callers get a `StoreError`."""
        self._is_closed = True
        self._seal()
        await self._tasks.stop()

    def _drop_expired(self) -> None:
        now_s = self._clock.monotonic()
        while self._appendable and now_s > self._appendable[0].append_until_s:
            self._appendable.popleft()

    def _seal(self) -> None:
        shared, self._open = self._open, None
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None
        if shared is not None:
            task = self._tasks.spawn(self._upload_object(shared))
            task.add_done_callback(partial(self._on_upload_done, shared))

    def _on_upload_done(self, shared: _SharedObject, task: asyncio.Task[None]) -> None:
        self.held_bytes -= shared.size
        for _, _, done in shared.batches:
            if not done.done():
                done.set_exception(StoreError("the upload was cancelled"))
                done.exception()  # mark it as retrieved, in case the caller was cancelled
        if not task.cancelled():
            task.result()

    async def _upload_object(self, shared: _SharedObject) -> None:
        async with self._slots:
            await self._put(shared)

    async def _put(self, shared: _SharedObject) -> None:
        shared.batches.sort(key=lambda entry: entry[0])  # a stable sort keeps each partition's order
        data = b"".join(batch for _, batch, _ in shared.batches)
        key = self._folder() + shared.id.hex()
        while True:
            if all(done.done() for _, _, done in shared.batches):
                return
            store = self._store()
            try:
                if store is None:
                    raise StoreError("object storage is disabled")
                await store.put(key, data, timeout_s=ATTEMPT_TIMEOUT_S)
                break
            except StoreError:
                await asyncio.sleep(RETRY_S)
        position = 0
        for _, batch, done in shared.batches:
            if not done.done():
                done.set_result(placeholder(batch, shared.id, len(data), position))
            position += len(batch)
