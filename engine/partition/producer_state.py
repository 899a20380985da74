"""One partition's idempotent producer state (KIP-98): each producer's epoch and last five batches, and
transactions.

Call `check` before an append and `record` after it, then `record_transactional` for transactional batches and
markers. Log replay also uses `record`, so the state in memory matches the log. This module uses no clock and
no I/O.

Snapshot layout, big-endian: version u8 (1), producer count u32, then for each producer ``producer_id i64,
epoch i16, last_timestamp_ms i64, batch count u8`` and for each batch ``base_sequence i32, last_sequence i32,
base_offset i64, next_offset i64, timestamp i64``. Version 2, written once the partition has had transactions,
adds a count u32 of ``producer_id i64, coordinator epoch i32``, and the transactions (`transactions`).
"""

import struct
from typing import TYPE_CHECKING

# The module, not its names: its .pxd binds the same names to C when compiled.
import engine.wire.batch_header as batch_header
from engine.base.errors import OperatingError
from engine.partition.transactions import Transactions
from engine.wire.error_codes import ErrorCode
from engine.wire.errors import RecordError
from engine.wire.records import ABORT, read_marker

if TYPE_CHECKING:
    from engine.wire.batch_header import Buffer

REMEMBERED_BATCHES = 5
"""Clients keep at most this many requests in flight per connection while idempotence is on."""
PRODUCERS_MAX = 100_000
"""The maximum number of producers per partition; beyond it, the least recently active is evicted."""
SEQUENCE_MAX = 2**31 - 1
SENT_BYTES_MAX = 8 << 20
"""The size limit of the state sent to another replica; the least recently active producers are omitted."""

_SNAPSHOT_VERSION = 1
_WITH_TRANSACTIONS = 2
_HEAD = struct.Struct(">BI")
_PRODUCER = struct.Struct(">qhqB")
_BATCH = struct.Struct(">iiqqq")
_pack_batch = _BATCH.pack
_BATCH_BYTES = _BATCH.size
_WINDOW_BYTES = REMEMBERED_BATCHES * _BATCH_BYTES
_CONTROL = batch_header.CONTROL
_COUNT = struct.Struct(">I")
_COORDINATOR = struct.Struct(">qi")


class SnapshotError(OperatingError):
    """An invalid producer snapshot. The state is rebuilt from the log instead."""


class RememberedBatch:
    """One appended batch of a producer."""

    __slots__ = ("base_offset", "base_sequence", "last_sequence", "next_offset", "timestamp")

    def __init__(
        self, base_sequence: int, last_sequence: int, base_offset: int, next_offset: int, timestamp: int
    ) -> None:
        self.base_sequence = base_sequence
        self.last_sequence = last_sequence
        self.base_offset = base_offset
        self.next_offset = next_offset
        self.timestamp = timestamp
        """Log append time in ms, or -1 where the topic keeps the producer's timestamps."""


class ProducerEntry:
    """One producer: its epoch, its last batches, and the time of its last batch (wall ms).

    An entry stays for days after its producer has left, so the batches are packed into one `bytes`.
    """

    __slots__ = ("coordinator_epoch", "epoch", "last_sequence", "last_timestamp_ms", "window")

    def __init__(self, epoch: int) -> None:
        self.epoch = epoch
        self.coordinator_epoch = -1
        """The epoch of the coordinator that wrote the producer's last marker, or -1."""
        self.window = b""
        """The last batches, oldest first, in the snapshot's layout."""
        self.last_sequence = -1
        """The last sequence number in `window`, or -1 if it is empty."""
        self.last_timestamp_ms = -1

    @property
    def batches(self) -> list[RememberedBatch]:
        """The last batches, oldest first."""
        return [RememberedBatch(*fields) for fields in _BATCH.iter_unpack(self.window)]

    def set_window(self, window: bytes) -> None:
        self.window = window
        self.last_sequence = _BATCH.unpack_from(window, len(window) - _BATCH_BYTES)[1] if window else -1

    def window_before(self, offset: int) -> bytes:
        """The part of `window` with the batches that end at or before `offset`."""
        end = len(self.window)
        while end and _BATCH.unpack_from(self.window, end - _BATCH_BYTES)[3] > offset:
            end -= _BATCH_BYTES
        return self.window[:end]


def _encode_producer(producer_id: int, entry: ProducerEntry, window: bytes) -> bytes:
    count = len(window) // _BATCH_BYTES
    return _PRODUCER.pack(producer_id, entry.epoch, entry.last_timestamp_ms, count) + window


class ProducerStates:
    """All idempotent producers of one partition, least recently active first."""

    __slots__ = ("_entries", "_producers_max", "omits_unreadable", "transactions")

    def __init__(self, producers_max: int = PRODUCERS_MAX) -> None:
        self._entries: dict[int, ProducerEntry] = {}
        self._producers_max = producers_max
        self.transactions: Transactions | None = None
        """The transaction state, or None until the partition's first transaction."""
        self.omits_unreadable = False
        """Whether the replay skipped records that the disk may return later."""

    def __len__(self) -> int:
        return len(self._entries)

    def get(self, producer_id: int) -> ProducerEntry | None:
        return self._entries.get(producer_id)

    def ids(self) -> list[int]:
        return list(self._entries)

    def items(self) -> list[tuple[int, ProducerEntry]]:
        return list(self._entries.items())

    def check(self, header: batch_header.BatchHeader) -> RememberedBatch | None:
        """Check the batch's epoch and sequence. Return the original batch if it is a duplicate, or None if it
        may be appended.

        Raises `RecordError`: INVALID_PRODUCER_EPOCH for a fenced producer, OUT_OF_ORDER_SEQUENCE_NUMBER for a
        gap. An unknown producer may start at any sequence, since its state may have expired.
        """
        entry = self._entries.get(header.producer_id)
        if entry is None:
            return None
        epoch = header.producer_epoch
        base_sequence = header.base_sequence
        if epoch == entry.epoch:
            if not entry.window:
                return None
            if base_sequence == (0 if entry.last_sequence == SEQUENCE_MAX else entry.last_sequence + 1):
                return None
            last_sequence = header.last_sequence
            for batch in entry.batches:
                if batch.base_sequence == base_sequence and batch.last_sequence == last_sequence:
                    return batch
            raise RecordError(
                ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER,
                f"producer {header.producer_id} sent sequence {base_sequence} after {entry.last_sequence}",
            )
        if epoch < entry.epoch:
            raise RecordError(
                ErrorCode.INVALID_PRODUCER_EPOCH,
                f"producer {header.producer_id} has epoch {epoch}, the current one is {entry.epoch}",
            )
        if base_sequence != 0:
            raise RecordError(
                ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER,
                f"producer {header.producer_id} began epoch {epoch} with sequence {base_sequence}, not 0",
            )
        return None

    def missing_before(self, header: batch_header.BatchHeader) -> int:
        """Return the first missing sequence before a batch that `check` rejected, or -1 if the batch is an
        old duplicate.
        """
        entry = self._entries.get(header.producer_id)
        if entry is None or entry.epoch != header.producer_epoch or not entry.window:
            return 0
        missing: int = (entry.last_sequence + 1) & SEQUENCE_MAX
        ahead: int = (header.base_sequence - missing) & SEQUENCE_MAX
        return missing if 0 < ahead < SEQUENCE_MAX // 2 else -1

    def record(self, header: batch_header.BatchHeader, timestamp: int, now_ms: int) -> None:
        """Record an appended batch, whose `header` has its final offset.

        `timestamp` is the log append time or -1, and `now_ms` becomes the producer's last activity for
        `expire`. A transaction marker has no sequence and only raises the epoch.
        """
        producer_id = header.producer_id
        entries = self._entries
        entry = entries.pop(producer_id, None)
        if entry is None:
            entry = ProducerEntry(header.producer_epoch)
            if len(entries) >= self._producers_max:
                self._evict_oldest()
        elif entry.epoch != header.producer_epoch:
            entry.epoch = header.producer_epoch
            entry.set_window(b"")
        entries[producer_id] = entry
        entry.last_timestamp_ms = now_ms
        if not header.attributes & _CONTROL:
            window = entry.window
            if len(window) == _WINDOW_BYTES:
                window = window[_BATCH_BYTES:]
            last_sequence = header.last_sequence
            entry.last_sequence = last_sequence
            entry.window = window + _pack_batch(
                header.base_sequence, last_sequence, header.base_offset, header.next_offset, timestamp
            )

    def _evict_oldest(self) -> None:
        """Evict the least recently active producer that has no open transaction."""
        kept = () if self.transactions is None else self.transactions.producers
        for producer_id in self._entries:
            if producer_id not in kept:
                del self._entries[producer_id]
                return

    def record_transactional(self, header: batch_header.BatchHeader, batch: "Buffer") -> None:
        """Track a transactional batch or marker. If `record` is called for it, that comes first."""
        if header.is_control:
            control, coordinator_epoch = read_marker(batch)
            self.record_marker(header, coordinator_epoch, aborted=control == ABORT)
            return
        if self.transactions is None:
            self.transactions = Transactions()
        if header.record_count:  # compaction leaves empty ones of transactions that have ended
            self.transactions.began(header.producer_id, header.base_offset)

    def record_marker(
        self, header: batch_header.BatchHeader, coordinator_epoch: int, *, aborted: bool
    ) -> None:
        """Track a marker whose content is known, as `record_transactional` does after decoding it."""
        if self.transactions is None:
            self.transactions = Transactions()
        entry = self._entries.get(header.producer_id)
        if entry is not None:
            entry.coordinator_epoch = coordinator_epoch
        self.transactions.ended(header.producer_id, header.base_offset, aborted=aborted)

    def forget_transactions(self) -> None:
        """Discard the transaction state, because deleted records between it and the log start may have held
        markers.

        Transactions that still matter have records in the log, and are rebuilt from those.
        """
        if self.transactions is not None:
            self.transactions = Transactions()

    def truncate(self, end_offset: int) -> None:
        """Forget the batches from `end_offset` on, but keep the producer epochs."""
        if self.transactions is not None:
            self.transactions.truncate(end_offset)
        for entry in self._entries.values():
            entry.set_window(entry.window_before(end_offset))

    def idle_since(self) -> list[int]:
        """The time of the last batch of each producer that `expire` may forget."""
        kept = () if self.transactions is None else self.transactions.producers
        times = []
        for producer_id, entry in self._entries.items():
            if producer_id not in kept:
                times.append(entry.last_timestamp_ms)
        return times

    def expire(self, before_ms: int, count_max: int | None = None) -> int:
        """Forget producers idle since `before_ms` (wall clock) and without an open transaction; returns how many.

        With `count_max`, at most that many, the least recently active first.
        """
        kept = () if self.transactions is None else self.transactions.producers
        gone = []
        for producer_id, entry in self._entries.items():
            if entry.last_timestamp_ms < before_ms and producer_id not in kept:
                gone.append(producer_id)
        gone = gone[:count_max]
        for producer_id in gone:
            del self._entries[producer_id]
        if len(gone) > len(self._entries):
            self._entries = dict(self._entries)  # deletions do not shrink a dict
        return len(gone)

    def to_bytes(self) -> bytes:
        out = [
            _encode_producer(producer_id, entry, entry.window) for producer_id, entry in self._entries.items()
        ]
        return self._snapshot(out, self.transactions)

    def _snapshot(self, producers: list[bytes], transactions: Transactions | None) -> bytes:
        version = _SNAPSHOT_VERSION if transactions is None else _WITH_TRANSACTIONS
        out = [_HEAD.pack(version, len(producers)), *producers]
        if transactions is not None:
            coordinators = [
                _COORDINATOR.pack(producer_id, entry.coordinator_epoch)
                for producer_id, entry in self._entries.items()
                if entry.coordinator_epoch >= 0
            ]
            out += [_COUNT.pack(len(coordinators)), *coordinators, transactions.to_bytes()]
        return b"".join(out)

    def before(self, offset: int, bytes_max: int = SENT_BYTES_MAX) -> bytes:
        """Return a snapshot of the state from batches below `offset` (at most the high watermark), or b"" if
        there is none.

        Replaying the log from `offset` on top of it yields the current state.
        """
        out: list[bytes] = []
        remaining_bytes = bytes_max
        for producer_id, entry in reversed(self._entries.items()):
            window = entry.window_before(offset)
            if entry.window and not window:
                continue
            out.append(_encode_producer(producer_id, entry, window))
            remaining_bytes -= len(out[-1])
            if remaining_bytes < 0:
                out.pop()
                break
        transactions = None if self.transactions is None else self.transactions.before(offset)
        if not out and transactions is None:
            return b""
        out.reverse()
        return self._snapshot(out, transactions)

    @classmethod
    def from_bytes(cls, data: bytes, producers_max: int = PRODUCERS_MAX) -> "ProducerStates":
        """Restore a snapshot. Raises `SnapshotError`, and nothing else, for other bytes."""
        states = cls(producers_max)
        try:
            version, count = _HEAD.unpack_from(data, 0)
            if version not in {_SNAPSHOT_VERSION, _WITH_TRANSACTIONS}:
                raise SnapshotError(f"unknown producer snapshot version {version}")
            at = _HEAD.size
            for _ in range(count):
                producer_id, epoch, last_timestamp_ms, batches = _PRODUCER.unpack_from(data, at)
                at += _PRODUCER.size
                entry = ProducerEntry(epoch)
                entry.last_timestamp_ms = last_timestamp_ms
                end = at + batches * _BATCH_BYTES
                if end > len(data):
                    raise SnapshotError("the producer snapshot is truncated")
                entry.set_window(bytes(data[max(at, end - _WINDOW_BYTES) : end]))
                at = end
                states._entries[producer_id] = entry
            if version == _WITH_TRANSACTIONS:
                at = states._read_transactions(memoryview(data), at)
        except struct.error as error:
            raise SnapshotError("the producer snapshot is truncated") from error
        if at != len(data):
            raise SnapshotError(f"{len(data) - at} trailing bytes after the producer snapshot")
        return states

    def _read_transactions(self, data: memoryview, at: int) -> int:
        (count,) = _COUNT.unpack_from(data, at)
        at += _COUNT.size
        for _ in range(count):
            producer_id, coordinator_epoch = _COORDINATOR.unpack_from(data, at)
            at += _COORDINATOR.size
            entry = self._entries.get(producer_id)
            if entry is not None:
                entry.coordinator_epoch = coordinator_epoch
        self.transactions, at = Transactions.read(data, at)
        return at
