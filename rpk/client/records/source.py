"""The interface of every consumer that `topic consume` reads from, and the one check of where a partition continues.

A source does not fetch from a position that is in doubt: a group's commit, an offset that a broker rejected, or one
from an earlier leader epoch. It compares that position with the log, and reports a difference as an event. A partition
whose leader is unavailable waits for its check, while the others continue.
"""

import time
from abc import ABC, abstractmethod
from dataclasses import replace
from typing import TYPE_CHECKING, Any, NamedTuple

from rpk.client.kafka.errors import UNKNOWN_TOPIC_OR_PARTITION
from rpk.client.kafka.model import EARLIEST, LATEST
from rpk.client.records.leader_epochs import Position, epoch_ends
from rpk.out.errors import OperationFailed, RpkError

if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Mapping

    from rpk.client.kafka.model import TopicPartition
    from rpk.client.records.cluster import Cluster
    from rpk.client.records.librdkafka import ConsumerOptions

Record = Any
"""A message of librdkafka, or a `BatchRecord`. Both satisfy `RecordView`."""
CHECK_INTERVAL_S = 0.5
OFFSET_OUT_OF_RANGE = 1


class Records(NamedTuple):
    """Records, in offset order within each partition, and the position after each partition's last one."""

    records: list[Record]
    positions: Mapping[TopicPartition, Position]


class Start(NamedTuple):
    """A position has been checked, and the partition continues at `position`."""

    key: TopicPartition
    position: Position


class End(NamedTuple):
    """All records before `position` have been returned. Markers and compaction can leave none just before it."""

    key: TopicPartition
    position: Position


class Gap(NamedTuple):
    """Offsets that were deleted before they were fetched. A `Start` follows."""

    key: TopicPartition
    offsets: range


class Truncation(NamedTuple):
    """Offsets that the log has lost after they were read, and will use again. A `Start` follows."""

    key: TopicPartition
    offsets: range


class Failure(NamedTuple):
    """The partition cannot be read any further. The error matters only if more of it is wanted."""

    key: TopicPartition
    error: RpkError


Event = Records | Start | End | Gap | Truncation | Failure


def records_deleted(cause: str, hint: str) -> RpkError:
    """Return the error for requested records that are no longer in the log."""
    message = "records were deleted before they were read"
    return OperationFailed(
        message, cause=cause, hint=hint, name="OFFSET_OUT_OF_RANGE", code=OFFSET_OUT_OF_RANGE
    )


class Source(ABC):
    """A consumer. It retries while brokers are unavailable, and leaves the limit to its caller."""

    def __init__(self, cluster: Cluster, options: ConsumerOptions) -> None:
        self.options = options
        self._cluster = cluster
        self._positions: dict[TopicPartition, Position] = {}
        self._unchecked: set[TopicPartition] = set()
        self._topics_read: set[str] = set()
        self._check_due_s = 0.0
        self._events: list[Event] = []

    def add(self, starts: Mapping[TopicPartition, Position]) -> None:
        """Read these partitions from positions that were just listed."""
        self._note(starts)
        self._start(starts)

    def add_unchecked(self, starts: Mapping[TopicPartition, Position]) -> None:
        """Read these partitions once their positions are checked. An offset may be EARLIEST or LATEST."""
        self._note(starts)
        self._unchecked |= starts.keys()

    def _note(self, starts: Mapping[TopicPartition, Position]) -> None:
        self._positions |= starts
        self._topics_read.update(topic for topic, _ in starts)

    def finish(self, keys: Collection[TopicPartition]) -> None:
        """Stop fetching these partitions."""
        self._stop(keys)
        for key in keys:
            self._positions.pop(key, None)
            self._unchecked.discard(key)

    def positions(self) -> dict[TopicPartition, int]:
        """Return the next offset of each partition that is being read; negative until its position is checked."""
        return {key: at.offset for key, at in self._positions.items()} | dict.fromkeys(self._unchecked, -1)

    def fetch(self, timeout_s: float) -> list[Event]:
        """Return what has happened, waiting up to `timeout_s` for records. Raises RpkError if the whole read fails."""
        fetched = self._fetch(timeout_s)
        events, self._events = [*self._events, *fetched], []
        if self._unchecked and time.monotonic() >= self._check_due_s:
            self.add(self._check(sorted(self._unchecked)))
            events, self._events = events + self._events, []
        return events

    def prepare_to_wait(self, must_wait: Callable[[], bool]) -> None:
        """Change to `waiting_fetch_wait_ms` if it is set and the read `must_wait` for new records."""
        wait_ms = self.options.waiting_fetch_wait_ms
        if wait_ms is not None and must_wait():
            self.options = replace(self.options, fetch_max_wait_ms=wait_ms, waiting_fetch_wait_ms=None)
            self._apply_fetch_wait()

    @abstractmethod
    def close(self) -> None: ...

    @abstractmethod
    def _start(self, starts: Mapping[TopicPartition, Position]) -> None:
        """Fetch these partitions from these positions, whether or not they are being fetched."""

    @abstractmethod
    def _stop(self, keys: Collection[TopicPartition]) -> None: ...

    @abstractmethod
    def _fetch(self, timeout_s: float) -> list[Event]:
        """Return the next events, and advance `_positions` past them."""

    @abstractmethod
    def _apply_fetch_wait(self) -> None: ...

    def _check(self, keys: Collection[TopicPartition]) -> dict[TopicPartition, Position]:
        """Check these positions in doubt once, and return where their partitions continue. Adds to `_events`."""
        started_s, cluster = time.monotonic(), self._cluster
        # The ends come first, so that a truncation after the check is one in a later epoch than theirs.
        ends = self._available(cluster.offsets(keys, LATEST))
        oldest = self._available(cluster.offsets(ends, EARLIEST))
        positions = {key: self._positions[key] for key in oldest}
        at_end = [key for key, at in positions.items() if at.offset == LATEST]
        listed = cluster.offsets(at_end, LATEST, read_committed=self.options.read_committed)
        offsets = {key: at.offset for key, at in positions.items() if key not in listed}
        offsets |= {key: at.offset for key, at in self._available(listed).items()}
        if older := {key: at for key, at in positions.items() if 0 <= at.epoch < ends[key].epoch}:
            for key, end in self._epoch_ends(older).items():
                if isinstance(end, RpkError):
                    del offsets[key]
                    self._available({key: end})
                elif 0 <= end < offsets[key]:
                    self._events.append(Truncation(key, range(end, offsets[key])))
                    offsets[key] = end
        starts = {}
        for key, offset in offsets.items():
            if offset > ends[key].offset and key not in listed:
                self._events.append(Failure(key, self._past_the_end(key, offset, ends[key].offset)))
                continue
            self._unchecked.remove(key)
            if 0 <= offset < oldest[key].offset:
                self._events.append(Gap(key, range(offset, oldest[key].offset)))
            starts[key] = Position(max(offset, oldest[key].offset), ends[key].epoch)
            self._events.append(Start(key, starts[key]))
        # A leader that hangs must not take more than a fifth of the time.
        self._check_due_s = time.monotonic() + max(CHECK_INTERVAL_S, 4 * (time.monotonic() - started_s))
        return starts

    def _available(
        self, listed: Mapping[TopicPartition, Position | RpkError]
    ) -> dict[TopicPartition, Position]:
        """Return the results, and report the lasting errors. Whether an unknown topic is gone is for the caller to find."""
        for key, each in listed.items():
            if isinstance(each, RpkError) and not each.retryable and each.code != UNKNOWN_TOPIC_OR_PARTITION:
                self._events.append(Failure(key, each))
        return {key: each for key, each in listed.items() if not isinstance(each, RpkError)}

    def _epoch_ends(
        self, positions: Mapping[TopicPartition, Position]
    ) -> Mapping[TopicPartition, int | RpkError]:
        try:
            with self._cluster.client() as client:
                return epoch_ends(client, positions)
        except RpkError as error:
            return dict.fromkeys(positions, error)

    def _past_the_end(self, key: TopicPartition, offset: int, end: int) -> RpkError:
        return records_deleted(
            f"{key[0]}/{key[1]} now ends at offset {end}, before {offset}: it was truncated, or its topic was recreated",
            hint=f"show its offsets with rpk topic describe {key[0]} -p",
        )
