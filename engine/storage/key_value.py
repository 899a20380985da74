"""A durable key-value store for Raft's votes and marks, keyed by log id and an integer key.

A `put` is atomic. It is one frame of the shard's write-ahead log, so it shares the sync of the data, but it
is not ordered relative to appends. All records are kept in memory. The checkpoint stores them as of its
write-ahead floor, so that older frames can be recycled.

Payload of a frame (whose segment base is -1), and of a log's row in the checkpoint: ``reset u8 (1: delete all
earlier keys of the log), count u32``, then for each key ``key u64, length i32 (-1: the key is removed),
value``.
"""

import base64
import binascii
import struct
import threading
from collections import deque
from collections.abc import Callable, Iterable, Mapping
from typing import TYPE_CHECKING, Protocol

from engine.base.errors import invariant
from engine.storage.errors import CorruptFile, StorageError
from engine.storage.wal_frame import KEY_VALUE_BASE, Entry

if TYPE_CHECKING:
    from engine.storage.disk import Buffer

VALUE_BYTES_MAX = 1 << 20
"""The size limit of a value. Larger data belongs in a log."""

_HEAD = struct.Struct(">BI")
_ENTRY = struct.Struct(">Qi")

PutDone = Callable[[StorageError | None], None]
"""A callback that gets None when the put is durable, or the error. Called once on the loop; from within `put`
if it is rejected.
"""


class Put:
    """One atomic change to a log's keys, queued for the flusher."""

    __slots__ = ("changes", "done", "log_id", "payload", "reset")

    def __init__(
        self, log_id: int, changes: Mapping[int, bytes | None], done: PutDone | None, *, reset: bool
    ) -> None:
        self.log_id = log_id
        self.changes = changes
        self.reset = reset
        self.done = done
        self.payload = encode_changes(changes, reset=reset)

    @property
    def entry(self) -> Entry:
        return self.log_id, KEY_VALUE_BASE, 0, 0, self.payload


def encode_changes(changes: Mapping[int, bytes | None], *, reset: bool = False) -> bytes:
    out = [_HEAD.pack(reset, len(changes))]
    for key, value in changes.items():
        if value is None:
            out.append(_ENTRY.pack(key, -1))
        else:
            invariant(len(value) <= VALUE_BYTES_MAX, "a key-value record exceeds VALUE_BYTES_MAX")
            out.append(_ENTRY.pack(key, len(value)))
            out.append(value)
    return b"".join(out)


def ends_log(payload: Buffer) -> bool:
    """Return whether the payload has no changes, as written when a log is deleted or replaced."""
    return len(payload) == _HEAD.size


def decode_changes(payload: Buffer) -> tuple[dict[int, bytes | None], bool]:
    """Decode a payload into its changes and its reset flag. Raises `CorruptFile`."""
    view = memoryview(payload)
    changes: dict[int, bytes | None] = {}
    try:
        reset, count = _HEAD.unpack_from(view)
        at = _HEAD.size
        for _ in range(count):
            key, length = _ENTRY.unpack_from(view, at)
            at += _ENTRY.size
            if length > len(view) - at:
                raise CorruptFile("a key-value record is cut short")
            changes[key] = None if length < 0 else bytes(view[at : at + length])
            at += max(length, 0)
    except struct.error as error:
        raise CorruptFile("a key-value record is cut short") from error
    if at != len(view):
        raise CorruptFile(f"{len(view) - at} bytes behind a key-value record")
    return changes, bool(reset)


class KeyValueTable:
    """The in-memory table: log id → key → value."""

    __slots__ = ("logs",)

    def __init__(self) -> None:
        self.logs: dict[int, dict[int, bytes]] = {}

    def apply(self, log_id: int, changes: Mapping[int, bytes | None], *, reset: bool) -> None:
        """Apply `changes`, first clearing the log's keys if `reset` is set."""
        keys = self.logs.setdefault(log_id, {})
        if reset:
            keys.clear()
        for key, value in changes.items():
            if value is None:
                keys.pop(key, None)
            else:
                keys[key] = value
        if not keys:
            del self.logs[log_id]

    def replay(self, log_id: int, payload: Buffer) -> None:
        """Apply a frame's payload. Raises `CorruptFile`."""
        changes, reset = decode_changes(payload)
        self.apply(log_id, changes, reset=reset)

    def row(self, log_id: int) -> str:
        return base64.b64encode(encode_changes(self.logs.get(log_id, {}), reset=True)).decode("ascii")

    @classmethod
    def from_rows(cls, rows: Iterable[tuple[int, str]]) -> KeyValueTable:
        """Build a table from the checkpoint's rows. Raises `CorruptFile`."""
        table = cls()
        for log_id, text in rows:
            try:
                table.replay(log_id, base64.b64decode(text, validate=True))
            except (binascii.Error, ValueError) as error:
                raise CorruptFile(f"key-value records of log {log_id}: {error}") from error
        return table


class PutQueue(Protocol):
    """The part of the flusher's interface that puts use."""

    lock: threading.Lock
    puts: list[Put]
    idle: bool

    def wake_soon(self) -> None: ...


class KeyValueStore:
    """The key-value store of one shard. Loop thread only; the flusher writes its `Put`s."""

    __slots__ = ("_durable", "_flusher", "_latest", "_refusal", "_rows", "_waiting", "puts")

    def __init__(self, recovered: KeyValueTable, flusher: PutQueue) -> None:
        self._flusher = flusher
        self._durable = recovered
        self._latest = KeyValueTable()
        for log_id, keys in recovered.logs.items():
            self._latest.logs[log_id] = dict(keys)
        self._rows: dict[int, str] = {}
        self._waiting: deque[Put] = deque()
        self._refusal: StorageError | None = None
        self.puts = 0
        """Puts since the start, for metrics."""

    def get(self, log_id: int, key: int) -> bytes | None:
        """Return the latest value, whether durable or pending. Values of failed puts are never returned."""
        keys = self._latest.logs.get(log_id)
        return None if keys is None else keys.get(key)

    def items(self, log_id: int) -> dict[int, bytes]:
        """Return the latest keys and values of a log, whether durable or pending."""
        return dict(self._latest.logs.get(log_id, {}))

    def log_ids(self) -> list[int]:
        """Logs with at least one key."""
        return list(self._latest.logs)

    def put(self, log_id: int, changes: Mapping[int, bytes | None], done: PutDone | None = None) -> None:
        """Set keys atomically; a value of None removes its key. `done` is called when the put is durable or
        has failed.

        Write-cached records that were flushed before it are then durable too.
        """
        self._enqueue(Put(log_id, dict(changes), done, reset=False))

    def replace(self, log_id: int, keys: Mapping[int, bytes], done: PutDone | None = None) -> None:
        """Atomically replace all of the log's keys with `keys`. `done` is as for `put`."""
        self._enqueue(Put(log_id, dict(keys), done, reset=True))

    def delete(self, log_id: int) -> None:
        """Forget all keys of a log that is deleted. Written even if there are none, so that a restart knows that the log was deleted and not lost."""
        self._enqueue(Put(log_id, {}, None, reset=True))

    def mark_replaced(self, log_id: int) -> None:
        """Write a frame without changes, which tells a recovery without a checkpoint to skip the log's earlier frames."""
        self._enqueue(Put(log_id, {}, None, reset=False))

    def _enqueue(self, put: Put) -> None:
        if self._refusal is not None:
            if put.done is not None:
                put.done(self._refusal)
            return
        self._latest.apply(put.log_id, put.changes, reset=put.reset)
        self._waiting.append(put)
        self.puts += 1
        flusher = self._flusher
        with flusher.lock:
            flusher.puts.append(put)
        if flusher.idle:
            flusher.wake_soon()

    def flushed(self, puts: list[Put], error: StorageError | None) -> None:
        """Complete flushed `puts`, in order.

        After an error they are undone in memory, but a restart may still find them. That is safe: they were
        never acknowledged, and later puts are replayed after them.
        """
        failed = set()
        for put in puts:
            self._waiting.popleft()
            # A failed deletion is not retried, so it is applied anyway: the next checkpoint makes it durable.
            if error is None or not put.changes:
                self._durable.apply(put.log_id, put.changes, reset=put.reset)
                self._rows.pop(put.log_id, None)
            else:
                failed.add(put.log_id)
        if failed:
            self._roll_back(failed)
        for put in puts:
            if put.done is not None:
                put.done(error)

    def _roll_back(self, log_ids: set[int]) -> None:
        latest = self._latest
        for log_id in log_ids:
            latest.logs.pop(log_id, None)
            durable = self._durable.logs.get(log_id)
            if durable is not None:
                latest.logs[log_id] = dict(durable)
        for put in self._waiting:
            if put.log_id in log_ids:
                latest.apply(put.log_id, put.changes, reset=put.reset)

    def refuse(self, error: StorageError) -> None:
        """Fail all future puts with `error`, because the storage is closing or its flusher has stopped."""
        self._refusal = error

    def abandon(self, error: StorageError) -> None:
        """Fail pending and future puts with `error`, because nothing more will be flushed."""
        self.refuse(error)
        if self._waiting:
            self.flushed(list(self._waiting), error)

    def rows(self) -> list[tuple[int, str]]:
        """Return the checkpoint rows for all durable records."""
        rows = []
        for log_id in self._durable.logs:
            row = self._rows.get(log_id)
            if row is None:
                row = self._rows[log_id] = self._durable.row(log_id)
            rows.append((log_id, row))
        return rows
