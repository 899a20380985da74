"""Loads the records that fetches did not find in the page cache, and reads ahead for a consumer that continues.

A load outlives its fetch, which may respond with other partitions meanwhile. It holds no records: the next fetch
finds them in the page cache. Loop thread only.
"""

import asyncio
from collections.abc import Hashable
from functools import partial

from engine.base.bounded import BoundedDict
from engine.partition.errors import PartitionError
from engine.partition.partition import Partition
from engine.partition.record_reads import load_records, read_for_consumer
from engine.storage.readers import THREADS, NotCached
from engine.wire.error_codes import ErrorCode

CLIENT_LOADS_MAX = 64
"""The pending loads of one client: about one response with the default limits."""
REMEMBERED_MAX = 4096

_Key = tuple[int, int]
"""A log id and an offset."""


class FetchLoads:
    """The pending loads of a shard's consumers."""

    def __init__(self) -> None:
        self.loaded: dict[_Key, None] = BoundedDict(REMEMBERED_MAX)
        """The positions that needed the disk, until a fetch has read them."""
        self._errors: dict[_Key, ErrorCode] = BoundedDict(REMEMBERED_MAX)
        self._pending: dict[Hashable, dict[_Key, asyncio.Task[None]]] = {}

    def start(
        self, client: Hashable, partition: Partition, offset: int, max_bytes: int, isolation: int
    ) -> asyncio.Future[None]:
        """Load records, and return a future after which the client should read again."""
        key = (partition.log.log_id, offset)
        pending = self._pending.setdefault(client, {})
        if key not in pending:
            if len(pending) >= CLIENT_LOADS_MAX:
                return next(iter(pending.values()))
            pending[key] = asyncio.ensure_future(self._load(client, partition, offset, max_bytes, isolation))
            pending[key].add_done_callback(partial(self._forget, client, key))
        return pending[key]

    def take_error(self, partition: Partition, offset: int) -> ErrorCode | None:
        """Return the error of the last load at this position, once."""
        return self._errors.pop((partition.log.log_id, offset), None)

    def read_ahead(
        self, client: Hashable, partition: Partition, offset: int, end: int, max_bytes: int, isolation: int
    ) -> None:
        """Load the records after [offset, end) if those needed the disk, and the client has few loads pending."""
        key = (partition.log.log_id, offset)
        if key in self.loaded:
            del self.loaded[key]
            if len(self._pending.get(client, ())) < THREADS:
                self.start(client, partition, end, max_bytes, isolation)

    def cancel(self, client: Hashable) -> None:
        """Drop the loads of a client that has disconnected."""
        for task in self._pending.get(client, {}).values():
            task.cancel()

    def close(self) -> None:
        for client in self._pending:
            self.cancel(client)

    def _forget(self, client: Hashable, key: _Key, _task: object) -> None:
        del self._pending[client][key]
        if not self._pending[client]:
            del self._pending[client]

    async def _load(
        self, client: Hashable, partition: Partition, offset: int, max_bytes: int, isolation: int
    ) -> None:
        key = (partition.log.log_id, offset)

        def read(offset: int, max_bytes: int, isolation: int) -> None:
            try:
                read_for_consumer(partition, offset, max_bytes, isolation)
            except NotCached:
                self.loaded[key] = None
                raise

        try:
            await load_records(client, partition, offset, max_bytes, isolation, read)
        except PartitionError as error:
            if error.code is ErrorCode.KAFKA_STORAGE_ERROR:  # the next read finds any other error by itself
                self._errors[key] = error.code
