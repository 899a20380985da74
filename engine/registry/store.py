"""Keeps each broker's `Table` in sync with the topic `_schemas`, and serializes changes across the cluster.

Reads are linearizable: the table first catches up with all committed records, so a write through one broker
is visible through any other. A change is computed from such a table and appended conditionally at the next
offset. If another broker wrote first, the append is rejected and the change is recomputed. Changes are atomic
even if the broker crashes. The topic is read only on demand.
"""

import asyncio
import secrets
from collections.abc import Awaitable, Callable, Sequence
from typing import NamedTuple, Protocol
from uuid import UUID

from engine.base.errors import OperatingError
from engine.client.errors import AppendRefused, OutcomeUnknown
from engine.client.next_record import CommittedRange
from engine.client.reader import Records
from engine.registry import conditions
from engine.registry.errors import STORE_FAILED, TIMED_OUT, WRITE_CONFLICT, RegistryError
from engine.registry.records import Entry, encode
from engine.registry.table import CHANGE_ID_HEADER, ORDERED_HEADER, Table
from engine.wire.error_codes import ErrorCode
from engine.wire.records import NewRecord, Record

READ_TIMEOUT_S = 10.0
"""How long a read waits for the topic's leader."""
CHANGE_TIMEOUT_S = 20.0
REQUEST_TIMEOUT_MS = 3_000
RETRY_S = 0.05
READ_BYTES = 4 << 20
REPLAY_SLICE_RECORDS, REPLAY_SLICE_BYTES = 200, 256 << 10
"""Records and bytes replayed before yielding to the event loop."""
CHANGE_IDS_MAX = 1_000


class Decision[Result](NamedTuple):
    """The outcome of a request: its result, and the records to write before returning it."""

    result: Result
    entries: Sequence[Entry] = ()
    tombstone_keys: Sequence[bytes] = ()
    """Record keys to delete with tombstones, before the entries."""
    ordered: bool = True
    """False if the entries repeat a schema that must remain `Table.is_reordered`."""


class SchemasTopic(Protocol):
    """The single partition of `_schemas`."""

    def identity(self) -> UUID | None:
        """Return the topic's id; None if it does not exist."""
        ...

    def fault(self) -> str | None:
        """Return why the topic cannot store schemas; None if it can."""
        ...

    async def create(self) -> None:
        """Create the topic. Raises `OperatingError`."""
        ...

    async def committed(self, *, timeout_ms: int) -> CommittedRange:
        """Return the partition's committed offset range."""
        ...

    async def read(self, offset: int, *, max_bytes: int) -> Records:
        """Read records from `offset`."""
        ...

    async def append_at(self, offset: int, records: Sequence[NewRecord], *, timeout_ms: int) -> bool:
        """Append the records only if they would start at `offset`; return whether they did."""
        ...


class Store:
    """A shard's replica of the registry's state. Loop thread only."""

    def __init__(self, topic: SchemasTopic) -> None:
        self._topic = topic
        self._identity: UUID | None = None
        self._table = Table()
        self._next_offset = 0
        self._reading = asyncio.Lock()
        self._changing = asyncio.Lock()
        self._change_ids: dict[bytes, None] = {}
        """The IDs of the most recently replayed changes, from their record headers."""

    async def table(self) -> Table:
        """Catch up with all committed records and return the table. Raises `RegistryError` if the topic is
        unreadable.
        """
        deadline = asyncio.get_running_loop().time() + READ_TIMEOUT_S
        while True:
            try:
                await self._catch_up()
                conditions.TOPIC_UNAVAILABLE.clear("read")
                return self._table
            except OperatingError as error:
                if asyncio.get_running_loop().time() >= deadline:
                    conditions.TOPIC_UNAVAILABLE.report("read", str(error))
                    raise RegistryError(
                        TIMED_OUT, f"the topic _schemas cannot be read now: {error}"
                    ) from error
            await asyncio.sleep(RETRY_S)

    @property
    def known(self) -> Table:
        """The table without catching up, which is sufficient for immutable data."""
        return self._table

    async def _catch_up(self) -> None:
        identity = self._topic.identity()
        if identity is None:
            if self._identity is not None:
                self._reset(None)
            return
        committed = await self._topic.committed(timeout_ms=REQUEST_TIMEOUT_MS)
        async with self._reading:
            if identity != self._identity:
                self._reset(identity)
            self._next_offset = max(self._next_offset, committed.start_offset)
            while self._next_offset < committed.end_offset:
                batch = await self._topic.read(self._next_offset, max_bytes=READ_BYTES)
                await self._replay(batch.records)
                self._next_offset = max(batch.next_offset, self._next_offset)

    def _reset(self, identity: UUID | None) -> None:
        """Reset the table, because the topic was created, deleted or recreated."""
        self._identity, self._table, self._next_offset = identity, Table(), 0

    async def _replay(self, records: Sequence[Record]) -> None:
        count = size = 0
        for record in records:
            self._table.replay(record)
            self._next_offset = record.offset + 1
            count, size = count + 1, size + len(record.value or b"")
            for name, value in record.headers:
                if name == CHANGE_ID_HEADER and value:
                    self._change_ids[value] = None
            if count >= REPLAY_SLICE_RECORDS or size >= REPLAY_SLICE_BYTES:
                count = size = 0
                await asyncio.sleep(0)
        while len(self._change_ids) > CHANGE_IDS_MAX:
            del self._change_ids[next(iter(self._change_ids))]

    async def change[Result](
        self,
        decide: Callable[[Table], Awaitable[Decision[Result]]],
        before_write: Callable[[], Awaitable[None]] | None = None,
    ) -> Result:
        """Write the entries that `decide` returns, and return its result. Raises `RegistryError`.

        `decide` runs again after each conflicting write. It also runs once before the lock is acquired, so
        that its expensive steps are cached by then, and so that a request that changes nothing does not wait.
        Any other request then awaits `before_write`, which may reject it.
        """
        decision = await decide(await self.table())
        if not decision.entries:
            return decision.result
        if before_write is not None:
            await before_write()
        deadline = asyncio.get_running_loop().time() + CHANGE_TIMEOUT_S
        try:
            async with asyncio.timeout_at(deadline):
                await self._changing.acquire()
        except TimeoutError:
            raise RegistryError(
                TIMED_OUT, "earlier changes are still waiting to be written to the topic _schemas"
            ) from None
        try:
            return await self._change_with_retries(decide, deadline)
        finally:
            self._changing.release()

    async def _change_with_retries[Result](
        self, decide: Callable[[Table], Awaitable[Decision[Result]]], deadline: float
    ) -> Result:
        in_doubt: dict[bytes, Result] = {}
        """The IDs of changes whose append had an unknown outcome, and the result to return if one was committed."""
        last_error = ""
        while True:
            await self.table()
            for change_id, result in in_doubt.items():
                if change_id in self._change_ids:
                    return result
            offset, table = self._next_offset, self._table
            decision = await decide(table)
            if not decision.entries:
                return decision.result
            fault = self._topic.fault()
            if fault is not None:
                conditions.TOPIC_UNUSABLE.report("", fault)
                raise RegistryError(STORE_FAILED, f"the topic _schemas cannot be used: {fault}")
            if offset == self._next_offset and table is self._table:
                change_id = secrets.token_bytes(12)
                try:
                    if await self._try_append(offset, decision, change_id):
                        conditions.TOPIC_UNAVAILABLE.clear("write")
                        conditions.TOPIC_UNUSABLE.clear()
                        return decision.result
                    last_error = ""
                except OutcomeUnknown as error:
                    in_doubt[change_id] = decision.result
                    last_error = str(error)
                except AppendRefused as error:
                    if error.code is ErrorCode.MESSAGE_TOO_LARGE:
                        raise RegistryError(
                            413, f"the schema is too large for the topic _schemas: {error}"
                        ) from error
                    last_error = str(error)
                except OperatingError as error:
                    last_error = str(error)
            if asyncio.get_running_loop().time() >= deadline:
                if last_error:
                    conditions.TOPIC_UNAVAILABLE.report("write", last_error)
                    raise RegistryError(
                        STORE_FAILED, f"the topic _schemas cannot be written now: {last_error}"
                    )
                raise RegistryError(
                    WRITE_CONFLICT,
                    "the write repeatedly conflicted with writes from other brokers; try again",
                )
            await asyncio.sleep(RETRY_S * secrets.randbelow(100) / 100)

    async def _try_append[Result](self, offset: int, decision: Decision[Result], change_id: bytes) -> bool:
        if self._topic.identity() is None:
            await self._topic.create()
        headers = (
            ((CHANGE_ID_HEADER, change_id), (ORDERED_HEADER, b""))
            if decision.ordered
            else ((CHANGE_ID_HEADER, change_id),)
        )
        records = [NewRecord(key, None, headers) for key in decision.tombstone_keys]
        records += [encode(entry)._replace(headers=headers) for entry in decision.entries]
        if not await self._topic.append_at(offset, records, timeout_ms=REQUEST_TIMEOUT_MS):
            return False
        async with self._reading:
            if self._next_offset == offset and self._identity == self._topic.identity():
                await self._replay(
                    [
                        Record(offset + at, -1, key, value, headers)
                        for at, (key, value, *_) in enumerate(records)
                    ]
                )
        return True
