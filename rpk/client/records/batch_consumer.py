"""A consumer of whole record batches, for output that needs producer ids, attributes, watermarks or control
records.

Each round sends one Fetch request per broker, over the `KafkaClient`'s connections, to the partition's leader
or its preferred read replica (KIP-392). Every batch's CRC is verified.
"""

import time
from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import TYPE_CHECKING, NamedTuple

from rpk.client.kafka.client import KafkaClient, connect
from rpk.client.kafka.errors import broker_error, is_retriable
from rpk.client.kafka.leaders import find_leaders
from rpk.client.kafka.model import TopicPartition
from rpk.client.net.broken_connection import WireError
from rpk.client.records.batch_view import Watermarks
from rpk.client.records.batches import BatchHeader, CorruptBatch, batches, records
from rpk.client.records.librdkafka import CORRUPT_MESSAGE, corruption_error
from rpk.client.records.raw_records import RawRecord, raw_records
from rpk.client.records.verdicts import Verdicts
from rpk.out.errors import OperationFailed, RpkError, TransientError, result_or_raise

if TYPE_CHECKING:
    from rpk.client.kafka.protocol import Message
    from rpk.client.records.librdkafka import ConsumerOptions
    from rpk.config.run import Run

FETCH_VERSION_MAX = 11
_REQUEST_S = 10.0
_OUTAGE_MAX_S = 10.0
STUCK_MAX_S = 30.0
_STUCK_STEP_MAX_S = 5.0
"""The most that one response adds to a partition's stuck time: a caller that pauses learns nothing meanwhile."""
_STORAGE_ERROR = 56
UNREADABLE = "RECORDS_UNREADABLE"


class Fetched(NamedTuple):
    """A batch with a valid CRC. Records below `start` precede the fetch offset."""

    key: TopicPartition
    header: BatchHeader
    body: bytes
    watermarks: Watermarks
    start: int

    def raw_records(self, stop: int) -> Iterator[RawRecord]:
        """Yield the records from the fetch offset up to `stop`. Raises RpkError if they are corrupt."""
        header = self.header
        try:
            if header.base_offset >= self.start and header.last_offset < stop:
                yield from raw_records(header, self.body)
            else:
                yield from (each for each in raw_records(header, self.body) if self.start <= each[0] < stop)
        except WireError as error:
            raise corruption_error(self.key, header.base_offset, str(error)) from error


class _PartitionResponse(NamedTuple):
    """One partition of a Fetch response."""

    key: TopicPartition
    error: int
    watermarks: Watermarks
    aborted: list[tuple[int, int]]
    data: bytes


class BatchConsumer:
    """A batch consumer. `reached` maps each partition to the offset up to which all records were returned."""

    def __init__(
        self,
        run: Run,
        options: ConsumerOptions,
        *,
        control_records: bool,
        on_error: Callable[[TopicPartition, RpkError], None] | None = None,
        request_s: float = _REQUEST_S,
        outage_s: float | None = _OUTAGE_MAX_S,
        client: KafkaClient | None = None,
    ) -> None:
        """on_error: receives the error of a partition or of its broker, which is then not raised. The partition
        leaves the assignment, and the others continue.

        request_s: the timeout of each request. outage_s: how long transient errors are retried; None leaves
        that limit, and the one on a stuck partition, to the caller. client: an existing client, whose connections are reused.
        """
        self._outage_s = outage_s
        self._request_s = request_s
        self._client = client or connect(run)
        self.options = options
        self._control_records = control_records
        self._on_error = on_error
        self._next_offsets: dict[TopicPartition, int] = {}
        self._by_broker: dict[int, list[TopicPartition]] | None = None
        self._preferred_replicas: dict[TopicPartition, int] = {}
        """The preferred read replicas that leaders named in this round."""
        self._replicas: set[TopicPartition] = set()
        """Partitions fetched from a follower. After any error, they are retried at the leader."""
        self._failing_since_s: float | None = None
        self._failed: dict[TopicPartition, RpkError] = {}
        self._stuck: dict[TopicPartition, _Stuck] = {}
        self._verdicts = Verdicts(run, self._client)
        self.reached: dict[TopicPartition, int] = {}
        self.throttle_ms = 0
        """The longest delay that a quota has imposed; the caller may reset it."""

    def offsets_at(
        self, partitions: Iterable[TopicPartition], timestamp_ms: int
    ) -> dict[TopicPartition, int]:
        """Return each partition's first offset at or after a timestamp, EARLIEST or LATEST; -1 if there is none."""
        self._client.renew(self._request_s)
        listed = self._client.offsets.list(
            dict.fromkeys(partitions, timestamp_ms), read_committed=self.options.read_committed
        )
        return {key: result_or_raise(each).offset for key, each in listed.items()}

    def assign(self, starts: Mapping[TopicPartition, int]) -> None:
        """Replace the assignment with these partitions and start offsets."""
        self.finish(list(self._next_offsets))
        self.add(starts)

    def add(self, starts: Mapping[TopicPartition, int]) -> None:
        """Add partitions and their start offsets to the assignment."""
        if starts:
            self._next_offsets.update(starts)
            self._by_broker = None

    def seek(self, key: TopicPartition, offset: int) -> None:
        """Move an assigned partition to `offset`, without looking up its leader again."""
        self._next_offsets[key] = offset

    def finish(self, partitions: Iterable[TopicPartition]) -> None:
        """Stop fetching these partitions."""
        for key in partitions:
            self._failed.pop(key, None)
            self._stuck.pop(key, None)
            if self._next_offsets.pop(key, None) is not None:
                self._by_broker = None

    def positions(self) -> dict[TopicPartition, int]:
        """Return the next offset of each partition that is being read."""
        return dict(self._next_offsets)

    def close(self) -> None:
        self._client.close()

    def fetch_batches(self, timeout_s: float) -> list[Fetched]:
        """Fetch once from each broker and return the batches, undecoded."""
        self.check_readable()
        fetched: list[Fetched] = []
        try:
            if self._by_broker is None:
                self._find_leaders()
            grouped = self._by_broker or {}
            wait_ms = max(
                1, int(min(timeout_s * 1000, self.options.fetch_max_wait_ms) / max(1, len(grouped)))
            )
            for leader, keys in list(grouped.items()):
                try:
                    fetched += self._fetch_from(leader, keys, wait_ms)
                except RpkError as error:
                    self._fail(keys, error)
                keys.append(keys.pop(0))  # rotate for fairness: a broker fills its response in request order
            self._move_to_preferred_replicas(grouped)
        except RpkError as error:
            self._pause_or_raise(error, timeout_s)
        else:
            self._failing_since_s = None
            if self._stuck and not fetched:
                time.sleep(timeout_s)  # error responses return immediately
        return fetched

    def check_readable(self) -> None:
        """Raise RpkError if a partition has stopped at corrupt data."""
        for key, failure in list(self._failed.items()):
            self._fail([key], failure)

    def storage_error(self) -> RpkError | None:
        """Return the error of a partition that is waiting for its broker's storage. That wait has its own limit."""
        return next(
            (_unreadable(key, each) for key, each in self._stuck.items() if each.is_storage_error), None
        )

    def _fail(self, keys: Iterable[TopicPartition], error: RpkError) -> None:
        for key in keys:
            if self._on_error is None:
                raise error
            self.finish([key])
            self._on_error(key, error)

    def _pause_or_raise(self, error: RpkError, timeout_s: float) -> None:
        """Back off after a transient error, such as a leader change. Raise any other error, or one that
        outlasts `outage_s`.
        """
        now_s = time.monotonic()
        self._failing_since_s = self._failing_since_s or now_s
        expired = self._outage_s is not None and now_s - self._failing_since_s > self._outage_s
        if not error.retryable or error.name == UNREADABLE or expired:
            raise error
        self._client.close()
        self._client.forget()
        self._by_broker = None
        time.sleep(timeout_s)

    def _move_to_preferred_replicas(self, grouped: dict[int, list[TopicPartition]]) -> None:
        for key, replica in self._preferred_replicas.items():
            for keys in grouped.values():
                if key in keys:
                    keys.remove(key)
            grouped.setdefault(replica, []).append(key)
            self._replicas.add(key)
        self._preferred_replicas.clear()
        for node in [node for node, keys in grouped.items() if not keys]:
            del grouped[node]

    def _find_leaders(self) -> None:
        self._replicas.clear()
        self._preferred_replicas.clear()
        self._client.renew(self._request_s)
        leaders = find_leaders(self._client, self._next_offsets)
        for key, error in leaders.errors.items():
            self._fail([key], error)
        self._by_broker = leaders.grouped

    def _fetch_from(self, leader: int, keys: list[TopicPartition], wait_ms: int) -> list[Fetched]:
        self._client.renew(self._request_s + wait_ms / 1000)
        connection = self._client.node(leader)
        options = self.options
        by_topic: dict[str, list[dict[str, int]]] = {}
        for key in keys:
            by_topic.setdefault(key[0], []).append(
                {
                    "partition": key[1],
                    "fetch_offset": self._next_offsets[key],
                    "partition_max_bytes": options.fetch_max_partition_bytes,
                }
            )
        try:
            response = connection.call(
                "Fetch",
                FETCH_VERSION_MAX,
                max_wait_ms=wait_ms,
                min_bytes=1,
                max_bytes=options.fetch_max_bytes,
                isolation_level=int(options.read_committed),
                topics=[{"topic": topic, "partitions": items} for topic, items in by_topic.items()],
                # An older broker serves the same records from the leader.
                rack_id=options.rack if connection.supports("Fetch", 11) else "",
            )
            return self._parse(response)
        except TransientError:
            self._client.forget(leader)
            raise

    def _parse(self, response: Message) -> list[Fetched]:
        if response.error_code:
            raise broker_error(response.error_code, "cannot fetch")
        self.throttle_ms = max(self.throttle_ms, response.throttle_time_ms or 0)
        parts = [
            self._parse_partition(topic.topic, item)
            for topic in response.responses
            for item in topic.partitions
        ]
        fetched: list[Fetched] = []
        positions: dict[TopicPartition, int] = {}
        is_first = True
        for response_part in parts:
            if response_part.key in self._next_offsets:
                positions[response_part.key] = self._collect_batches(
                    response_part, fetched, is_first=is_first
                )
            is_first = is_first and not response_part.data
        # Advance last, so that an error in one partition does not skip the records of the others.
        self._next_offsets.update(positions)
        self.reached.update(positions)
        return fetched

    def _parse_partition(self, topic: str, item: Message) -> _PartitionResponse:
        key = (topic, item.partition_index)
        if item.error_code:
            if (error := self._fetch_error(key, item.error_code)) is not None:
                self._fail([key], error)
        elif item.preferred_read_replica >= 0:
            self._preferred_replicas[key] = item.preferred_read_replica
        watermarks = Watermarks(
            log_start=item.log_start_offset, last_stable=item.last_stable_offset, high=item.high_watermark
        )
        aborted = [(each.producer_id, each.first_offset) for each in item.aborted_transactions or ()]
        return _PartitionResponse(key, item.error_code, watermarks, aborted, item.records or b"")

    def _fetch_error(self, key: TopicPartition, code: int) -> RpkError | None:
        """Return a partition's fetch error. Storage errors are left to `_check_stuck`, which fails only if
        they persist.
        """
        offset = self._next_offsets.get(key, -1)
        if key not in self._replicas:
            if code == CORRUPT_MESSAGE:
                return corruption_error(key, offset, "the broker has no intact copy of these records")
            if code == _STORAGE_ERROR:
                return None
        failure = broker_error(
            code,
            f"cannot read from {key[0]}/{key[1]} at offset {offset}",
            required_acls=self._client.required_acls(topic=("read", key[0])),
        )
        failure.retryable = is_retriable(code) or key in self._replicas
        return failure

    def _collect_batches(
        self, response_part: _PartitionResponse, fetched: list[Fetched], *, is_first: bool
    ) -> int:
        """Append the partition's batches to `fetched`, and return its next offset.

        Corruption is raised by the next fetch, so that a range that ends before it still succeeds. is_first:
        no data precedes this partition in the response, so its first batch must be complete, whatever its
        size (KIP-74).
        """
        key, watermarks = response_part.key, response_part.watermarks
        start = position = self._next_offsets[key]
        skipped = _AbortedFilter(response_part.aborted) if self.options.read_committed else None
        is_cut = bool(response_part.data)
        try:
            for header, body in batches(response_part.data):
                is_cut = False
                if header.base_offset >= watermarks.high:
                    raise CorruptBatch(
                        f"the batch claims offset {header.base_offset}, beyond the end of the log"
                    )
                hidden = skipped is not None and skipped.is_aborted(header, body)
                if header.last_offset < position:
                    continue
                if not hidden and (self._control_records or not header.is_control_batch):
                    fetched.append(Fetched(key, header, body, watermarks, position))
                position = header.last_offset + 1
            if is_cut and is_first:
                raise CorruptBatch("the batch is truncated on the broker")
        except CorruptBatch as error:
            self._failed[key] = corruption_error(key, position, str(error))
        except WireError as error:
            action = f"cannot read from {key[0]}/{key[1]} at offset {position}"
            self._failed[key] = OperationFailed(action, cause=str(error))
        end = watermarks.last_stable if self.options.read_committed else watermarks.high
        if position == start and (response_part.error or (is_first and position < end)):
            self._check_stuck(response_part, position)
        else:
            self._stuck.pop(key, None)
        return position

    def _check_stuck(self, response_part: _PartitionResponse, position: int) -> None:
        """Fail the partition if its broker has not served an offset for longer than a repair or a tiered storage read takes."""
        key, now_s = response_part.key, time.monotonic()
        before = self._stuck.get(key)
        stuck_s = before.stuck_s + min(now_s - before.seen_s, _STUCK_STEP_MAX_S) if before else 0.0
        stuck = self._stuck[key] = _Stuck(position, stuck_s, now_s, response_part.error == _STORAGE_ERROR)
        if stuck_s < STUCK_MAX_S or self._outage_s is None:
            return
        if not (stuck.is_storage_error and self._verdicts.is_pending(key, stuck_s)):
            self._failed[key] = _unreadable(key, stuck)


class _Stuck(NamedTuple):
    """An offset that the broker has not served for `stuck_s`, as of its response at `seen_s`."""

    offset: int
    stuck_s: float
    seen_s: float
    is_storage_error: bool


def _unreadable(key: TopicPartition, stuck: _Stuck) -> RpkError:
    response = (
        "KAFKA_STORAGE_ERROR" if stuck.is_storage_error else "no records, although the log has later offsets"
    )
    return TransientError(
        f"the records of {key[0]}/{key[1]} cannot be read at offset {stuck.offset}",
        cause=f"for {stuck.stuck_s:.0f}s the broker has returned {response}",
        hint="rpk cluster health lists damaged partitions, failed disks and object storage problems",
        name=UNREADABLE,
    )


class _AbortedFilter:
    """A filter for aborted transactions, each of which spans from its first offset to its producer's abort marker."""

    def __init__(self, aborted: list[tuple[int, int]]) -> None:
        self._waiting = sorted((first, producer) for producer, first in aborted)
        self._open: set[int] = set()

    def is_aborted(self, header: BatchHeader, body: bytes) -> bool:
        """Return whether the batch belongs to an aborted transaction. Must be called in offset order."""
        while self._waiting and self._waiting[0][0] <= header.last_offset:
            self._open.add(self._waiting.pop(0)[1])
        if header.is_control_batch:
            for fields in records(header, body):
                marker = fields[2] or b""
                if marker[2:4] == b"\x00\x00":  # an abort marker; 1 is a commit
                    self._open.discard(header.producer_id)
            return False
        return header.is_transactional and header.producer_id in self._open
