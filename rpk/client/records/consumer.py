"""A source that reads with librdkafka. `GroupConsumer` adds group membership.

Batch CRCs are verified, and a corrupt batch is a `Failure` after the records before it. librdkafka takes one with a
corrupt length for a partial batch, and silently retries that and KAFKA_STORAGE_ERROR: the caller must notice the stall.
"""

import operator
from contextlib import suppress
from itertools import compress, count
from typing import TYPE_CHECKING, Any, cast

import confluent_kafka
from confluent_kafka import KafkaError, KafkaException, Message
from confluent_kafka import TopicPartition as LibraryPartition

from engine.model.placeholder_group import PLACEHOLDER_GROUP
from rpk.client.kafka.errors import RequiredAcls
from rpk.client.kafka.model import LATEST
from rpk.client.records import codes
from rpk.client.records.leader_epochs import Position
from rpk.client.records.librdkafka import (
    SOCKET_TIMEOUT_MS,
    corruption_error,
    library_error,
    librdkafka_settings,
)
from rpk.client.records.source import End, Event, Failure, Record, Records, Source
from rpk.client.records.tokens import ExpiryWatch
from rpk.client.same_cluster import KAFKA, require_same_cluster
from rpk.config.endpoints import join_host_port
from rpk.out.errors import RpkError, UsageError

if TYPE_CHECKING:
    from collections.abc import Collection, Iterable, Mapping

    from rpk.client.kafka.model import TopicPartition
    from rpk.client.records.cluster import Cluster
    from rpk.client.records.librdkafka import ConsumerOptions
    from rpk.config.run import Run

BATCH = 2000
REQUEST_S = 3.0
_BOOTSTRAP_S = 1.0


def _key(message: Record) -> TopicPartition:
    return message.topic(), message.partition()


def library_partitions(keys: Iterable[TopicPartition]) -> list[LibraryPartition]:
    """Convert partitions for librdkafka."""
    return [LibraryPartition(*key) for key in keys]


def library_starts(starts: Mapping[TopicPartition, Position]) -> list[LibraryPartition]:
    """Convert positions for librdkafka, which needs the epochs to detect a truncation before the first record."""
    return [LibraryPartition(*key, at.offset, leader_epoch=at.epoch) for key, at in starts.items()]


class RecordConsumer(Source):
    """A consumer of the partitions that are added to it. `batch_records` limits the records of one fetch."""

    def __init__(
        self,
        run: Run,
        cluster: Cluster,
        options: ConsumerOptions,
        overrides: Mapping[str, object] | None = None,
    ) -> None:
        """overrides: librdkafka settings."""
        super().__init__(cluster, options)
        require_same_cluster(run, KAFKA)
        self.batch_records = BATCH
        self._run = run
        self._assigned: set[TopicPartition] = set()
        self._failed: set[TopicPartition] = set()
        """The partitions with a corrupt batch, which librdkafka skips."""
        self._rebalanced = False
        self._expiry = ExpiryWatch(run.settings.sasl)
        self._config = librdkafka_settings(run.settings) | {
            "group.id": options.group or PLACEHOLDER_GROUP,
            "enable.auto.commit": False,
            "enable.auto.offset.store": False,
            "enable.partition.eof": True,
            "check.crcs": True,
            "allow.auto.create.topics": False,
            "auto.offset.reset": "error",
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
            "client.rack": options.rack,
            "error_cb": self._on_error,
            **(overrides or {}),
        }
        self._consumer = self._open()

    def close(self) -> None:
        self._consumer.close()

    def _open(self) -> Any:  # noqa: ANN401 - librdkafka's Consumer
        wait_ms, self._has_metadata = self.options.fetch_max_wait_ms, False
        waits = {"fetch.wait.max.ms": wait_ms, "socket.timeout.ms": wait_ms + SOCKET_TIMEOUT_MS}
        try:
            return confluent_kafka.Consumer(waits | self._config)
        except (KafkaException, ValueError) as error:
            raise UsageError("invalid consumer settings", cause=str(error)) from error

    def _apply_fetch_wait(self) -> None:
        """Replace the client, because its fetch wait is fixed. A group member must not have subscribed yet."""
        fetching = {key: self._positions[key] for key in self._assigned - self._unchecked}
        if fetching:
            try:
                brokers = self._consumer.list_topics(min(fetching)[0], timeout=REQUEST_S).brokers
            except KafkaException:
                return  # the old client knows more brokers than a new one would
            # A seed may have stopped since the read began.
            known = (join_host_port(each.host, each.port) for each in brokers.values())
            self._config["bootstrap.servers"] = ",".join((*self._run.settings.brokers, *known))
        self._consumer.close()
        self._consumer, self._assigned = self._open(), set()
        self.add(fetching)

    def _on_error(self, error: KafkaError) -> None:
        self._run.debug(f"librdkafka: {error.str()}")
        self._expiry.on_error(error)

    def _start(self, starts: Mapping[TopicPartition, Position]) -> None:
        self._stop(starts)  # librdkafka rejects a seek in a partition that it has stopped
        if starts and not self._has_metadata:
            # librdkafka closes its bootstrap connection at the first metadata. If that drops the leader lookup of
            # an assignment, it repeats the lookup only after a second.
            self._has_metadata = True
            with suppress(KafkaException):  # the monitor reports an outage
                self._consumer.list_topics(next(iter(starts))[0], timeout=_BOOTSTRAP_S)
        if starts:
            self._consumer.incremental_assign(library_starts(starts))
            self._assigned |= starts.keys()

    def _stop(self, keys: Collection[TopicPartition]) -> None:
        if assigned := self._assigned.intersection(keys):
            self._consumer.incremental_unassign(library_partitions(assigned))
            self._assigned -= assigned
            self._failed -= assigned

    def _fetch(self, timeout_s: float) -> list[Event]:
        self._rebalanced = False
        messages = self._dequeue(self.batch_records)
        if not messages:
            with self._run.waiting("records"):
                first = self._consumer.poll(timeout_s)
            if first is None:
                self._expiry.check()
                return []
            messages = [first, *self._dequeue(self.batch_records - 1)]
        errors: list[Record] = []
        if self._rebalanced or self._failed or self._unchecked or any(map(Message.error, messages)):
            messages, errors = self._split(messages)
        events: list[Event] = []
        if not self._rebalanced:  # after a rebalance, a partition may start again at an earlier offset
            messages = self._in_order(messages, events)
        if messages:
            lasts = self._lasts(messages)
            positions = {_key(last): Position.of(last.offset() + 1, last.leader_epoch()) for last in lasts}
            self._positions |= positions
            events.insert(0, Records(messages, positions))
        return events + [event for message in errors if (event := self._event(message))]

    def _lasts(self, records: list[Record]) -> Iterable[Record]:
        """Return the last record of each partition. Pairs as keys would slow a read of one topic by a tenth."""
        keys: Iterable[object] = map(Message.partition, records)
        if len(self._topics_read) > 1:
            keys = zip(map(Message.topic, records), keys, strict=True)
        return dict(zip(keys, records, strict=True)).values()

    def _dequeue(self, limit: int) -> list[Record]:
        """Return up to `limit` queued messages, without waiting."""
        return cast("list[Record]", self._consumer.consume(limit, 0)) if limit else []

    def _split(self, messages: list[Record]) -> tuple[list[Record], list[Record]]:
        """Separate records from errors, and drop the records of partitions that are no longer read."""
        records: list[Record] = []
        errors: list[Record] = []
        is_filtered = self._rebalanced or self._failed or self._unchecked
        for message in messages:
            error = message.error()
            if is_filtered and error is None and not self._is_read(_key(message)):
                continue
            (records if error is None else errors).append(message)
            if error is not None and error.code() in codes.CORRUPT:
                self._failed.add(_key(message))
                is_filtered = True
        return records, errors

    def _is_read(self, key: TopicPartition) -> bool:
        return key in self._positions and key not in self._unchecked and key not in self._failed

    def _event(self, message: Record) -> Event | None:
        error, key = message.error(), _key(message)
        code = error.code()
        if code == codes.PARTITION_EOF:
            if self._is_read(key) and message.offset() >= self._positions[key].offset:
                return self._end(key, message.offset())
        elif code == codes.AUTO_OFFSET_RESET:
            if self._is_read(key):
                self._unchecked.add(key)
        elif code in codes.RECOVERABLE:
            self._on_error(error)
        elif code == KafkaError.GROUP_AUTHORIZATION_FAILED and not self.options.group:
            pass  # librdkafka looks up the coordinator of the unused placeholder group
        elif code in codes.CORRUPT and message.topic():
            return Failure(key, corruption_error(key, message.offset(), error.str()))
        elif not error.retriable() or error.fatal():
            if not message.topic():
                raise self._read_error(error, "the cluster", "")
            return Failure(key, self._read_error(error, f"{key[0]}/{key[1]}", key[0]))
        return None

    def _end(self, key: TopicPartition, offset: int) -> End:
        if offset > self._positions[key].offset:
            # The library's position has the epoch of a last marker. An earlier epoch may not have reached the offset.
            [item] = self._consumer.position([LibraryPartition(*key)])
            self._positions[key] = Position.of(offset, item.leader_epoch if item.offset >= offset else None)
        return End(key, self._positions[key])

    def _in_order(self, records: list[Record], failures: list[Event]) -> list[Record]:
        """Drop a partition's records from the first impossible offset onward. The CRC does not cover a
        batch's base offset.
        """
        offsets = cast("list[int]", list(map(Message.offset, records)))
        # Offsets increase except where another partition starts, so only the end of each increasing run needs
        # checking.
        ends = (
            [*compress(count(), map(operator.ge, offsets, offsets[1:], strict=False)), len(records) - 1]
            if records
            else []
        )
        for at in ends:
            key = _key(records[at])
            if (end := self._end_before(key, offsets[at])) is not None:
                bad = next(n for n in range(at + 1) if offsets[n] >= end.offset and _key(records[n]) == key)
                reason = "beyond the end of the log"
            elif at + 1 < len(records) and _key(records[at + 1]) == key:
                bad, reason = at + 1, "which is out of order"
            else:
                continue
            if end is not None and 0 <= self._positions[key].epoch < end.epoch:
                self._unchecked.add(key)  # the log may have been truncated since these were fetched
            else:
                before = [record.offset() + 1 for record in records[:bad] if _key(record) == key]
                offset = before[-1] if before else self._positions[key].offset
                cause = f"a batch claims offset {offsets[bad]}, {reason}"
                failures.append(Failure(key, corruption_error(key, offset, cause)))
                self._failed.add(key)
            return self._in_order(
                records[:bad] + [each for each in records[bad:] if _key(each) != key], failures
            )
        return records

    def _end_before(self, key: TopicPartition, offset: int) -> Position | None:
        """Return the partition's end if `offset` is at or past it, otherwise None."""
        _, high = self._consumer.get_watermark_offsets(LibraryPartition(*key), cached=True)
        if not 0 <= high <= offset:
            return None
        end = self._cluster.all_offsets([key], LATEST)[key]  # the cached one can move back after an election
        return end if end.offset <= offset else None

    def _read_error(self, error: KafkaError, where: str, topic: str) -> RpkError:
        return library_error(error, f"cannot read from {where}", self._required_acls(topic))

    def _required_acls(self, topic: str) -> RequiredAcls:
        settings = self._run.settings
        needed = {"topic": ("read", topic), "group": ("read", self.options.group or "")}
        return RequiredAcls(settings.principal, needed, settings.client_address)
