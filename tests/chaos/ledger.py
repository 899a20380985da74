"""A compact history of the records that clients sent, got acknowledged and consumed, at eight bytes per
observation.

Each record's value encodes its producer, partition and sequence number (see `encode_value`), so an observation is
only an array index and one integer.
"""

import struct
import threading
import time
from array import array
from collections import defaultdict
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field

_STAMP = struct.Struct(">4sHHQ")
_MAGIC = b"CHS1"
_PERIOD = 251
SEQUENCE_BITS = 44
UNSET = -1
UNKNOWN_OFFSET = -2
"""Marks a record acknowledged at an unknown offset. When a response is lost, librdkafka infers the
acknowledgement from that of a later batch.
"""
GAP_SECONDS_MIN = 0.25
"""The shortest gap between acknowledgements that is recorded."""
EXAMPLES_MAX = 20


def encode_value(producer: int, partition: int, sequence: int) -> bytes:
    """Return the self-describing value of a record, 16 to 316 bytes long."""
    fill = sequence * 37 % 301
    return _STAMP.pack(_MAGIC, producer, partition, sequence) + bytes([sequence % _PERIOD]) * fill


def decode_value(value: bytes | None) -> tuple[int, int, int] | None:
    """Return the (producer, partition, sequence) in a value, or None if `encode_value` did not create it."""
    if value is None or len(value) < _STAMP.size:
        return None
    magic, producer, partition, sequence = _STAMP.unpack_from(value)
    if magic != _MAGIC or value != encode_value(producer, partition, sequence):
        return None
    return producer, partition, sequence


def identity(producer: int, sequence: int) -> int:
    """Pack a producer and sequence number into one integer that is unique within a partition."""
    return producer << SEQUENCE_BITS | sequence


def split(record: int) -> tuple[int, int]:
    """Unpack the result of `identity` into (producer, sequence)."""
    return record >> SEQUENCE_BITS, record & ((1 << SEQUENCE_BITS) - 1)


class SparseArray:
    """A growable array of integers, indexed by offset or sequence number. Unset entries are `UNSET`."""

    def __init__(self, numbers: Iterable[int] = ()) -> None:
        self._numbers = array("q", numbers)

    def __len__(self) -> int:
        return len(self._numbers)

    def __getitem__(self, index: int) -> int:
        return self._numbers[index] if 0 <= index < len(self._numbers) else UNSET

    def put(self, index: int, number: int) -> int:
        """Store `number` unless the entry is already set, and return the previous value."""
        missing = index + 1 - len(self._numbers)
        if missing > 0:
            self._numbers.extend([UNSET] * missing)
        before = self._numbers[index]
        if before == UNSET:
            self._numbers[index] = number
        return before

    def items(self) -> Iterator[tuple[int, int]]:
        """Iterate over the (index, number) of all set entries."""
        return ((index, number) for index, number in enumerate(self._numbers) if number != UNSET)

    def missing(self, end: int) -> list[int]:
        """Return the unset indexes below `end`."""
        return [index for index in range(end) if self[index] == UNSET]


@dataclass(frozen=True, slots=True)
class AckGap:
    """An interval in which a partition acknowledged nothing, in monotonic seconds."""

    partition: int
    began: float
    ended: float


@dataclass(slots=True)
class Ledger:
    """The history of a chaos run. Its methods are called from the clients' threads."""

    partitions: int
    sent: dict[tuple[int, int], int] = field(default_factory=lambda: defaultdict(int))
    """The number of records sent, by (producer, partition). Sequence numbers start at 0."""
    acked: dict[tuple[int, int], SparseArray] = field(default_factory=lambda: defaultdict(SparseArray))
    """The acknowledged offset of each sequence number, by (producer, partition)."""
    acks: dict[int, int] = field(default_factory=lambda: defaultdict(int))
    """The number of acknowledgements by producer."""
    views: dict[str, list[SparseArray]] = field(default_factory=dict)
    """The record seen at each offset, by consumer name and partition."""
    committed: dict[int, int] = field(default_factory=dict)
    """The highest commit of the group that was acknowledged, by partition."""
    commits: int = 0
    delayed_commits: set[tuple[int, int]] = field(default_factory=set)
    """The partition and offset of commits that may still be in flight on a connection that the client closed."""
    ack_gaps: list[AckGap] = field(default_factory=list)
    last_ack: list[float] = field(default_factory=list)
    """The monotonic time of each partition's latest acknowledgement."""
    violations: dict[str, list[str]] = field(default_factory=lambda: defaultdict(list))
    """The first examples of each kind of violation."""
    _lock: threading.Lock = field(default_factory=threading.Lock)

    def __post_init__(self) -> None:
        self.last_ack = [time.monotonic()] * self.partitions

    def add_violation(self, kind: str, text: str) -> None:
        """Record a violation."""
        with self._lock:
            if len(self.violations[kind]) < EXAMPLES_MAX:
                self.violations[kind].append(text)

    def view(self, name: str) -> list[SparseArray]:
        """Return a consumer's view, creating it on first use."""
        with self._lock:
            return self.views.setdefault(name, [SparseArray() for _ in range(self.partitions)])

    def ack(self, producer: int, partition: int, sequence: int, offset: int | None) -> None:
        """Record an acknowledgement. `offset` is None if the client does not know it."""
        now = time.monotonic()
        before = self.acked[producer, partition].put(sequence, UNKNOWN_OFFSET if offset is None else offset)
        if before != UNSET:
            self.add_violation(
                "acked twice", f"record {producer}/{sequence} of {partition}: {before}, {offset}"
            )
        else:
            self.acks[producer] += 1
        last, self.last_ack[partition] = self.last_ack[partition], now
        if now - last >= GAP_SECONDS_MIN:
            self.ack_gaps.append(AckGap(partition, last, now))

    def record_consumed(self, name: str, partition: int, offset: int, value: bytes | None) -> None:
        """Record that a consumer received a record."""
        decoded = decode_value(value)
        if decoded is None or decoded[1] != partition:
            self.add_violation(
                "phantom", f"{name} saw at {partition}/{offset} what nobody sent there: {value!r:.80}"
            )
            return
        record = identity(decoded[0], decoded[2])
        before = self.view(name)[partition].put(offset, record)
        if before not in {UNSET, record}:
            self.add_violation(
                "offset moved",
                f"{name} saw at {partition}/{offset} first {split(before)}, then {split(record)}",
            )

    def commit(self, partition: int, offset: int) -> None:
        """Record an acknowledged offset commit."""
        with self._lock:
            self.commits += 1
            self.committed[partition] = max(offset, self.committed.get(partition, 0))

    def floor(self) -> dict[int, int]:
        """Return the acknowledged commits, which are a lower bound for any later offset fetch."""
        with self._lock:
            return dict(self.committed)

    def check_committed(self, observer: str, floor: dict[int, int], fetched: dict[int, int]) -> None:
        """Check fetched offsets against the `floor` taken before the request was sent.

        Commits have no sequence number, so a delayed one can replace a later one (docs/consumer-groups.md).
        """
        for partition, offset in fetched.items():
            if offset < floor.get(partition, offset) and (partition, offset) not in self.delayed_commits:
                self.add_violation(
                    "commit went back",
                    f"{observer} was told {offset} for partition {partition} after {floor[partition]} was acknowledged",
                )

    @property
    def acked_count(self) -> int:
        """The total number of acknowledged records."""
        return sum(list(self.acks.values()))
