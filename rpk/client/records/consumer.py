"""A librdkafka consumer that reads from given offsets. `GroupConsumer` adds group membership.

`fetch` returns librdkafka's messages, which satisfy `RecordView`. End-of-partition events are recorded in
`reached`, because compaction and transaction markers can leave no record just before the end offset.

Batch CRCs are verified. The records before a corrupt batch are returned, and the next `fetch` fails, unless
the partition was finished meanwhile. A `StallWatch` detects corruption that librdkafka silently retries.
"""

from __future__ import annotations

import operator
import re
import time
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from itertools import compress, count
from typing import Any, TypeVar, cast

import confluent_kafka

from rpk.client.deadline import Deadline
from rpk.client.kafka.errors import UNKNOWN_TOPIC_OR_PARTITION, RequiredAcls, broker_error
from rpk.client.kafka.model import EARLIEST, LATEST, READ_REPLICA_EPOCH, TopicPartition
from rpk.client.records import codes
from rpk.client.records.late_topics import LOSSES, LateTopics
from rpk.client.records.leader_epochs import NO_EPOCH, Position, find_truncations
from rpk.client.records.librdkafka import (
    FETCH_WAIT_MS,
    SOCKET_TIMEOUT_MS,
    ConsumerOptions,
    corruption_error,
    library_error,
    librdkafka_settings,
)
from rpk.client.records.stall_watch import StallWatch
from rpk.client.records.tokens import ExpiryWatch
from rpk.client.retries import retry
from rpk.client.same_cluster import KAFKA, require_same_cluster
from rpk.config.endpoints import join_host_port
from rpk.config.run import Run
from rpk.out.errors import OperationFailed, RpkError, TransientError, UsageError, result_or_raise

__all__ = ["EARLIEST", "FETCH_WAIT_MS", "LATEST", "ConsumerOptions", "RecordConsumer"]

_GROUP_AUTHORIZATION_FAILED = 30
_OFFSET_OUT_OF_RANGE = 1
LEADER_NOT_AVAILABLE = 5
Message = Any
BATCH = 2000
COMMIT_FAILED = "cannot commit the offsets of the printed records"
_OUTAGE_MAX_S = 10.0
_REQUEST_S = 3.0
_BOOTSTRAP_S = 1.0
_VERSION = cast(str, confluent_kafka.__version__)  # the package's type stub declares a tuple
_HAS_SAFE_BATCHES = tuple(map(int, re.findall(r"\d+", _VERSION))) >= (2, 13, 2)
"""Before 2.13.2, librdkafka's batch read counts an end-of-partition event as a record (its issue 4844).

It then skips a record wherever it resumes at its position, as it does itself in a cooperative rebalance.
"""
T = TypeVar("T")


def _key(message: Message) -> TopicPartition:
    return message.topic(), message.partition()


def records_deleted(cause: str, hint: str) -> RpkError:
    """Return the error for records that were removed from the log during a read."""
    return OperationFailed(
        "records were deleted before they were read",
        cause=cause,
        hint=hint,
        name="OFFSET_OUT_OF_RANGE",
        code=_OFFSET_OUT_OF_RANGE,
    )


class RecordConsumer:
    """A consumer of assigned partitions. `reached` maps each partition to the offset of its latest
    end-of-partition event.
    """

    def __init__(
        self,
        run: Run,
        options: ConsumerOptions,
        *,
        outage_s: float | None = _OUTAGE_MAX_S,
        overrides: Mapping[str, object] | None = None,
    ) -> None:
        """outage_s: how long `fetch` tolerates that all brokers are down; None leaves the limit to the caller.

        overrides: librdkafka settings. With `auto.offset.reset=error`, deleted offsets are reported in `gaps`.
        """
        require_same_cluster(run, KAFKA)
        self._message_error = confluent_kafka.Message.error
        self._message_offset: Callable[[Message], Any] = confluent_kafka.Message.offset
        self._topic_partition = confluent_kafka.TopicPartition
        self._exception = confluent_kafka.KafkaException
        self.reached: dict[TopicPartition, int] = {}
        self.read_replicas: set[str] = set()
        """The topics whose listed end offsets showed them to be read replicas."""
        self.late_topics = LateTopics()
        self._corruption_errors: dict[TopicPartition, RpkError] = {}
        self._starts: dict[TopicPartition, int] = {}
        self._rebalanced = False
        self._bootstrapped = False
        self._outage_s = outage_s
        self.batch_records = BATCH
        self.gaps: list[tuple[TopicPartition, range]] = []
        """Offsets that were deleted before they were fetched, and skipped."""
        self.truncations: list[tuple[TopicPartition, range]] = []
        """Offsets that a log lost after they were passed. The partition has resumed at the first of them."""
        self._truncated: dict[TopicPartition, range] = {}
        self._known_epochs: dict[TopicPartition, Position] = {}
        """The epochs of start offsets that were committed, or reached by a previous client."""
        self._end_positions: dict[TopicPartition, Position] = {}
        self._run = run
        self._watch = StallWatch(run, options, self._lagging_positions)
        self._down_since_s: float | None = None
        self._timeout_s = run.timeout_s()
        self._debug = run.debug
        self._settings = run.settings
        self._group = options.group or ""
        self._waiting = run.waiting
        self._expiry = ExpiryWatch(run.settings.sasl)
        config: dict[str, Any] = dict(librdkafka_settings(run.settings))
        config |= {
            "group.id": options.group or "rpk-without-a-group",
            "enable.auto.commit": False,
            "enable.auto.offset.store": False,
            "enable.partition.eof": True,
            "check.crcs": True,
            "allow.auto.create.topics": False,
            "auto.offset.reset": "latest" if options.reset_to_end else "earliest",
            "isolation.level": "read_committed" if options.read_committed else "read_uncommitted",
            "fetch.max.bytes": max(options.fetch_max_bytes, 1024),
            "message.max.bytes": max(1000, min(1_000_000, options.fetch_max_bytes)),
            "max.partition.fetch.bytes": options.fetch_max_partition_bytes,
            # By default librdkafka pauses for a second when its queue fills, but a pipe drains the queue much
            # sooner.
            "fetch.queue.backoff.ms": 2,
            "queued.min.messages": options.prefetch_records,
            "queued.max.messages.kbytes": options.prefetch_bytes >> 10,
            "partition.assignment.strategy": options.balancer,
            "error_cb": self._on_error,
        }
        config |= overrides or {}
        if options.rack:
            config["client.rack"] = options.rack
        self._config = config
        self._waiting_fetch_wait_ms = options.waiting_fetch_wait_ms
        self._consumer = self._open(options.fetch_max_wait_ms)

    def _open(self, wait_ms: int) -> Any:  # noqa: ANN401 - librdkafka's Consumer
        waits = {"fetch.wait.max.ms": wait_ms, "socket.timeout.ms": wait_ms + SOCKET_TIMEOUT_MS}
        try:
            return confluent_kafka.Consumer(waits | self._config)
        except (confluent_kafka.KafkaException, ValueError) as error:
            raise UsageError("invalid consumer settings", cause=str(error)) from error

    def prepare_to_wait(self, must_wait: Callable[[], bool]) -> None:
        """Change to `waiting_fetch_wait_ms` if it is set and the read `must_wait` for new records.

        librdkafka's fetch wait is fixed, so this replaces the client. Call it before subscribing.
        """
        if self._waiting_fetch_wait_ms is None or not must_wait():
            return
        if positions := self.positions():
            self._known_epochs |= self._validated_positions(positions)
            try:
                brokers = self._consumer.list_topics(min(positions)[0], timeout=_REQUEST_S).brokers
            except self._exception:
                return  # the read reports an outage
            # A seed may have stopped since the read began.
            known = (join_host_port(each.host, each.port) for each in brokers.values())
            self._config["bootstrap.servers"] = ",".join((*self._settings.brokers, *known))
        self._consumer.close()
        self._bootstrapped, self._down_since_s = False, None
        self._consumer, self._waiting_fetch_wait_ms = self._open(self._waiting_fetch_wait_ms), None
        if positions:
            self.assign(positions)

    def _on_error(self, error: Any) -> None:  # noqa: ANN401 - librdkafka's KafkaError
        self._debug(f"librdkafka: {error.str()}")
        self._expiry.on_error(error)
        if error.code() == codes.ALL_BROKERS_DOWN and self._down_since_s is None:
            self._down_since_s = time.monotonic()

    def offsets_at(
        self, partitions: Iterable[TopicPartition], timestamp_ms: int
    ) -> dict[TopicPartition, int]:
        """Return each partition's first offset at or after a timestamp, EARLIEST or LATEST; -1 if there is
        none.

        The partitions must exist, because librdkafka's "unknown partition" is interpreted as "no leader".
        """
        keys = list(partitions)
        if not keys:
            return {}
        deadline = Deadline(self._timeout_s)

        def refresh_leaders(_tries: int) -> None:
            # librdkafka caches that a partition has no leader, for longer than the default timeout.
            names = {topic for topic, _ in keys}
            with suppress(self._exception):  # the next attempt reports the cause
                self._consumer.list_topics(
                    names.pop() if len(names) == 1 else None, timeout=deadline.remaining_s(_REQUEST_S)
                )

        return self._retry(
            lambda: self._offsets_at(keys, timestamp_ms, deadline),
            "listing offsets",
            deadline,
            refresh_leaders,
        )

    def find_read_replicas(self, partitions: Iterable[TopicPartition]) -> None:
        """Fill `read_replicas` for a read that lists no offsets. One attempt: outages are left to the read."""
        firsts = {key[0]: key for key in sorted(partitions, reverse=True)}
        with suppress(RpkError):
            self._offsets_at(list(firsts.values()), LATEST, Deadline(_REQUEST_S))

    def _retry(
        self,
        attempt: Callable[[], T],
        action: str,
        deadline: Deadline,
        between: Callable[[int], None] = lambda _: None,
    ) -> T:
        return retry(attempt, action, deadline, between=between, debug=self._debug, waiting=self._waiting)

    def _bootstrap(self, partitions: list[TopicPartition], deadline: Deadline) -> None:
        """Wait for the first metadata, on which librdkafka closes its bootstrap connection.

        If that drops the leader lookup of `offsets_for_times`, librdkafka repeats it only after about 0.6 s.
        """
        if partitions and not self._bootstrapped:
            self._bootstrapped = True
            with suppress(self._exception):  # listing the offsets reports the cause
                self._consumer.list_topics(partitions[0][0], timeout=deadline.remaining_s(_BOOTSTRAP_S))

    def _offsets_at(
        self, partitions: list[TopicPartition], timestamp_ms: int, deadline: Deadline
    ) -> dict[TopicPartition, int]:
        requested = [self._topic_partition(topic, partition, timestamp_ms) for topic, partition in partitions]
        try:
            with self._waiting("the offsets of the partitions"):
                self._bootstrap(partitions, deadline)
                listed = self._consumer.offsets_for_times(
                    requested, timeout=deadline.request_timeout_s(_REQUEST_S)
                )
        except self._exception as error:
            if error.args[0].code() == codes.UNKNOWN_PARTITION:
                names = ", ".join(sorted({item.topic for item in requested}))
                raise TransientError(
                    f"a partition of topic {names} has no leader",
                    cause="too many of its replicas are down, or a leader election is in progress",
                    hint="check for down brokers and leaderless partitions with rpk cluster health",
                    name="LEADER_NOT_AVAILABLE",
                    code=LEADER_NOT_AVAILABLE,
                ) from error
            raise library_error(error.args[0], "cannot list the offsets of the partitions") from error
        for item in listed:
            if item.error is not None:
                raise library_error(item.error, f"cannot list the offsets of {item.topic}/{item.partition}")
            if (item.leader_epoch or 0) >= READ_REPLICA_EPOCH:
                self.read_replicas.add(item.topic)
            elif timestamp_ms == LATEST:
                self._end_positions[item.topic, item.partition] = Position.of(item.offset, item.leader_epoch)
        return {(item.topic, item.partition): item.offset for item in listed}

    def assign(self, starts: Mapping[TopicPartition, int]) -> None:
        """Replace the assignment with these partitions and start offsets."""
        self._starts = dict(starts)
        self._corruption_errors.clear()
        self._consumer.assign(self._start_items(starts))

    def add(self, starts: Mapping[TopicPartition, int]) -> None:
        """Add partitions and their start offsets to the assignment."""
        self._starts |= starts
        self._consumer.incremental_assign(self._start_items(starts))

    def _start_items(self, starts: Mapping[TopicPartition, int]) -> list[Any]:
        """Return librdkafka's partitions, with the epochs that let it detect a truncation before the first record."""
        return [
            self._topic_partition(*key, offset, leader_epoch=self._known_epoch(key, offset))
            for key, offset in starts.items()
        ]

    def _known_epoch(self, key: TopicPartition, offset: int) -> int:
        for known in (self._known_epochs.get(key), self._end_positions.get(key)):
            if known is not None and known.offset == offset and known.epoch != NO_EPOCH:
                return known.epoch
        return NO_EPOCH

    def _validated_positions(self, offsets: Mapping[TopicPartition, int]) -> dict[TopicPartition, Position]:
        """Add the epoch to each offset that is the partition's start or its current position."""
        positions = {}
        for item in self._consumer.position([self._topic_partition(*key) for key in offsets]):
            key = (item.topic, item.partition)
            is_current = item.offset == offsets[key] and item.leader_epoch is not None
            epoch = item.leader_epoch if is_current else self._known_epoch(key, offsets[key])
            positions[key] = Position(offsets[key], epoch)
        return positions

    def finish(self, partitions: Iterable[TopicPartition]) -> None:
        """Stop fetching these partitions."""
        keys = list(partitions)
        for key in keys:
            self._corruption_errors.pop(key, None)
            self._truncated.pop(key, None)
        self._consumer.incremental_unassign([self._topic_partition(*key) for key in keys])

    def drop(self, topic: str) -> None:
        """Stop reading a topic, and forget its positions: one with the same name may be added later."""
        self.finish([(topic, item.partition) for item in self._consumer.assignment() if item.topic == topic])
        for state in (self._starts, self.reached, self._known_epochs, self._end_positions):
            for key in [key for key in state if key[0] == topic]:
                del state[key]

    def fetch(self, timeout_s: float) -> list[Message]:
        """Return the available records, waiting up to `timeout_s` for the first."""
        self._raise_if_corrupt()
        if self._truncated:
            self._resume_truncated()
        self._watch.check()
        self._rebalanced = False
        messages = self._dequeue(self.batch_records)
        if not messages:
            with self._waiting("records"):
                first = self._consumer.poll(timeout_s)
            if first is None:
                self._expiry.check()
                self._check_down()
                return []
            messages = [first]
            if self.batch_records > 1:
                messages += self._dequeue(self.batch_records - 1)
        if any(map(self._message_error, messages)):
            messages = self._events(messages)
        if messages:
            self._down_since_s = None
            if not self._rebalanced:
                messages = self._in_order(messages)
        return messages

    def _dequeue(self, limit: int) -> list[Message]:
        """Return up to `limit` queued messages, without waiting."""
        if _HAS_SAFE_BATCHES:
            return cast("list[Message]", self._consumer.consume(limit, 0))
        messages: list[Message] = []
        # A batch must end at a rebalance, after which a partition may start again at an earlier offset.
        while len(messages) < limit and not self._rebalanced:
            if (message := self._consumer.poll(0)) is None:
                break
            messages.append(message)
        return messages

    def check_readable(self) -> None:
        """Raise RpkError if corrupt data is blocking a partition. Call this before giving up on further records."""
        self._raise_if_corrupt()
        self._watch.check_now()

    def awaits_verdict(self) -> bool:
        """Return whether a broker is about to decide whether the records that block a partition are lost."""
        return self._watch.awaits_verdict()

    def check_overdue(self) -> None:
        """Raise the error that a pending verdict has held back. Call this when the read has no time left."""
        self._watch.check_overdue()

    def _raise_if_corrupt(self) -> None:
        for error in self._corruption_errors.values():
            raise error

    def _in_order(self, records: list[Message]) -> list[Message]:
        """Drop a partition's records from the first impossible offset onward. The CRC does not cover a
        batch's base offset.
        """
        offsets = list(map(self._message_offset, records))
        # Offsets increase except where another partition starts, so only the end of each increasing run needs
        # checking.
        ends = [*compress(count(), map(operator.ge, offsets, offsets[1:])), len(records) - 1]
        for at in ends:
            key = _key(records[at])
            if (end := self._end_before(key, offsets[at])) is not None:
                bad_index = next(n for n in range(at + 1) if offsets[n] >= end and _key(records[n]) == key)
                return self._drop_from(records, bad_index, "beyond the end of the log")
            if at + 1 < len(records) and _key(records[at + 1]) == key:
                return self._drop_from(records, at + 1, "which is out of order")
        return records

    def _end_before(self, key: TopicPartition, offset: int) -> int | None:
        """Return the partition's end offset if `offset` is at or past it, otherwise None."""
        _, high = self._consumer.get_watermark_offsets(self._topic_partition(*key), cached=True)
        if not 0 <= high <= offset:
            return None
        end = self.offsets_at([key], LATEST)[key]  # the cached watermark can move back after a leader change
        return end if end <= offset else None

    def _drop_from(self, records: list[Message], bad_index: int, reason: str) -> list[Message]:
        key = _key(records[bad_index])
        before = [record.offset() + 1 for record in records[:bad_index] if _key(record) == key]
        claimed = records[bad_index].offset()
        cause = f"a batch claims offset {claimed}, {reason}"
        self._corruption_errors[key] = corruption_error(key, before[-1] if before else claimed, cause)
        self.reached.pop(key, None)
        kept = records[:bad_index] + [record for record in records[bad_index:] if _key(record) != key]
        return self._in_order(kept) if kept else kept

    def _events(self, messages: list[Message]) -> list[Message]:
        records: list[Message] = []
        for message in messages:
            error = message.error()
            if self._corruption_errors and _key(message) in self._corruption_errors:
                continue  # librdkafka skips a corrupt batch and continues
            if error is None:
                records.append(message)
            elif error.code() in codes.CORRUPT and message.topic() is not None:
                self._corruption_errors[_key(message)] = corruption_error(
                    _key(message), message.offset(), error.str()
                )
            elif error.code() == codes.PARTITION_EOF:
                self._down_since_s = None
                topic, partition, offset = message.topic(), message.partition(), message.offset()
                if topic is not None and partition is not None and offset is not None:
                    self.reached[topic, partition] = offset
            elif error.code() == _GROUP_AUTHORIZATION_FAILED and not self._group:
                pass  # librdkafka looks up the coordinator of the unused placeholder group
            elif error.code() in codes.RECOVERABLE:
                self._on_error(error)
            elif error.code() == codes.AUTO_OFFSET_RESET:
                try:
                    self._on_invalid_offset(_key(message), message.offset())
                except RpkError as failure:
                    self._raise_unless_late(message.topic(), failure)
            elif not error.retriable() or error.fatal():
                self._raise_unless_late(message.topic(), self._read_error(message))
        return records

    def _raise_unless_late(self, topic: str | None, error: RpkError) -> None:
        if not self.late_topics.excuse(topic, error):
            raise error

    def _read_error(self, message: Message) -> RpkError:
        where = f"{message.topic()}/{message.partition()}" if message.topic() else "the cluster"
        return library_error(
            message.error(), f"cannot read from {where}", self._required_acls(message.topic() or "")
        )

    def _on_invalid_offset(self, key: TopicPartition, offset: int | None) -> None:
        """Handle a partition that librdkafka has stopped. It gives no offset for a truncation."""
        [item] = self._consumer.position([self._topic_partition(*key)])
        position = Position.of(item.offset, item.leader_epoch)
        if position.offset < 0:
            start = self._starts.get(key, -1)
            position = Position(start, self._known_epoch(key, start))
        if lost := self._find_truncations({key: position}):
            self._truncated |= lost
        elif key[0] in self.late_topics and self._log_end(key) < position.offset:
            raise broker_error(UNKNOWN_TOPIC_OR_PARTITION, f"topic {key[0]} was recreated")
        elif offset is not None and offset >= 0:
            self._out_of_range(key, offset)
        else:
            self._corruption_errors[key] = records_deleted(
                f"{key[0]}/{key[1]} was truncated near offset {position.offset}, and its broker cannot tell where",
                hint=f"show its offsets with rpk topic describe {key[0]} -p",
            )

    def _log_end(self, key: TopicPartition) -> int:
        """Return the high watermark: a read-committed consumer lists only the last stable offset."""
        from rpk.client.kafka.client import connect

        with connect(self._run) as client:
            return result_or_raise(client.offsets.list({key: LATEST})[key]).offset

    def _find_truncations(self, positions: Mapping[TopicPartition, Position]) -> dict[TopicPartition, range]:
        known = {key: position for key, position in positions.items() if position.epoch != NO_EPOCH}
        if not known:
            return {}
        from rpk.client.kafka.client import connect

        with connect(self._run) as client:
            return find_truncations(client, known)

    def _resume_truncated(self) -> None:
        """Move back to the truncations. This waits for the next fetch, so that earlier records are delivered first."""
        truncated, self._truncated = self._truncated, {}
        for key, lost in truncated.items():
            for state in (self.reached, self._known_epochs, self._end_positions):
                state.pop(key, None)
            self._restart(key, lost.start)
            self.truncations.append((key, lost))

    def _restart(self, key: TopicPartition, start: int) -> None:
        self._starts[key] = start
        # librdkafka has stopped the partition, and rejects a seek in that state.
        self._consumer.incremental_unassign([self._topic_partition(*key)])
        self._consumer.incremental_assign([self._topic_partition(*key, start)])

    def _out_of_range(self, key: TopicPartition, offset: int) -> None:
        """Resume a partition at its new log start offset. If the log has shrunk instead, fail the next fetch."""
        start = self.offsets_at([key], EARLIEST)[key]
        if start <= offset:
            self._corruption_errors[key] = records_deleted(
                f"{key[0]}/{key[1]} now ends before offset {offset}: it was truncated, or its topic was recreated",
                hint=f"show its offsets with rpk topic describe {key[0]} -p",
            )
            return
        self.gaps.append((key, range(offset, start)))
        self._restart(key, start)

    def positions(self) -> dict[TopicPartition, int]:
        """Return the next offset of each assigned partition; negative where it is not known yet."""
        positions = {}
        for item in self._consumer.position(self._consumer.assignment()):
            key = (item.topic, item.partition)
            positions[key] = max(item.offset, self._starts.get(key, -1), self.reached.get(key, -1))
        return positions

    def _lagging_positions(self) -> dict[TopicPartition, int]:
        """Return the next offset of each assigned partition that is not known to be at its end."""
        behind = {}
        for key, position in self.positions().items():
            _, high = self._consumer.get_watermark_offsets(self._topic_partition(*key), cached=True)
            if position >= 0 and not 0 <= high <= position:
                behind[key] = position
        return behind

    def _required_acls(self, topic: str) -> RequiredAcls:
        needed = {"topic": ("read", topic), "group": ("read", self._group)}
        return RequiredAcls(self._settings.principal, needed, self._settings.client_address)

    def _check_down(self) -> None:
        if self._outage_s is None or self._down_since_s is None:
            return
        if time.monotonic() - self._down_since_s <= self._outage_s:
            return
        try:
            # librdkafka reports no reconnection, and a quiet topic yields no record that would show one.
            self._consumer.list_topics(next(iter(self._starts), (None,))[0], timeout=_REQUEST_S)
        except self._exception as error:
            raise TransientError(
                f"no broker has responded for {self._outage_s:g}s",
                cause=f"cannot connect to {', '.join(self._settings.brokers)} or any other broker of the cluster",
                hint="check that the brokers are running with rpk cluster health",
                name="ALL_BROKERS_DOWN",
            ) from error
        self._down_since_s = None

    def commit(self, offsets: Mapping[TopicPartition, int], *, wait: bool) -> None:
        """Commit the next offsets to read. With `wait`, block until the coordinator responds."""
        items = [
            self._topic_partition(*key, offset, leader_epoch=self._commit_epoch(key, offset))
            for key, offset in offsets.items()
        ]
        if not items:
            return
        if wait:
            self._retry(lambda: self._commit(items, wait=True), "committing", Deadline(self._timeout_s))
        else:
            self._commit(items, wait=False)

    def _commit_epoch(self, key: TopicPartition, offset: int) -> int:
        return self._known_epoch(key, offset)

    def _commit(self, items: list[Any], *, wait: bool) -> None:
        if wait:
            self._expiry.check()
        try:
            results = self._consumer.commit(offsets=items, asynchronous=not wait)
        except self._exception as error:
            failure = library_error(error.args[0], COMMIT_FAILED, self._required_acls(""))
            topics = sorted({item.topic for item in items})
            if not (wait and failure.code in LOSSES and any(topic in self.late_topics for topic in topics)):
                raise failure from error
            if len(topics) == 1:
                self._raise_unless_late(topics[0], failure)
                return
            for topic in topics:  # the error does not name its topic
                self._commit([item for item in items if item.topic == topic], wait=True)
            return
        for item in results or ():
            if item.error is not None:
                failure = library_error(item.error, COMMIT_FAILED, self._required_acls(item.topic))
                self._raise_unless_late(item.topic, failure)

    def close(self) -> None:
        """Leave the group and close the connections."""
        self._watch.close()
        self._consumer.close()
