"""`rpk topic produce --dry-run`: checks each record against the limits of the producer and of its topic."""

import zlib
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from rpk.client.kafka.client import connect
from rpk.client.records.producer import (
    BATCH_BYTES_MAX,
    OutgoingRecord,
    ProducerOptions,
    check_record,
    record_bytes,
)
from rpk.out.errors import OperationFailed, RpkError
from rpk.topic.acknowledged import over_client_limit
from rpk.topic.collector import infrequent_gc
from rpk.topic.interrupt import Interrupt
from rpk.topic.produce_limits import BATCH_HEADER_BYTES, TopicLimits
from rpk.topic.produce_session import RecordDefaults, with_record_number
from rpk.topic.record_streams import InputStream
from rpk.topic.selection import select_partitions

if TYPE_CHECKING:
    from rpk.client.kafka.model import Topic
    from rpk.config.run import Run
    from rpk.out.records.incoming import InputRecord, Reader
    from rpk.topic.produce_retention import RetentionCheck

ROWS_SHOWN_MAX = 100
"""How many bad records are listed. Reading stops at the next one that is invalid."""
_BATCH_RECORDS_MAX = 10_000
"""librdkafka's batch.num.messages."""


@dataclass(slots=True)
class _Batch:
    """Records that the producer may send together; `first` is the number of the first."""

    first: int
    size_bytes: int = 0
    records: list[OutgoingRecord] = field(default_factory=list)


class DryRun:
    """Reads the whole input, and reports the records that a real run would not produce."""

    def __init__(
        self,
        run: Run,
        options: ProducerOptions,
        defaults: RecordDefaults,
        find_topic: Callable[[str], Topic],
        retention: RetentionCheck,
    ) -> None:
        self._run = run
        self._options = options
        self._defaults = defaults
        self._find_topic = find_topic
        self._topics: dict[str, tuple[Topic, TopicLimits]] = {}
        self._batches: dict[tuple[str, int], _Batch] = {}
        self._retention = retention
        self._read = 0
        self._rejected = 0
        self._first_failure: RpkError | None = None
        self._first_invalid: RpkError | None = None
        """The first error that would stop a real run, which decides the exit status."""
        self._problems: list[str] = []
        self._unusable: set[str] = set()
        """The topics that are missing or accept no records. Each is reported once."""

    def check(self, reader: Reader) -> None:
        """Check all records of stdin. Raises RpkError if any would fail."""
        if self._defaults.topic is not None:
            self._topic(self._defaults.topic)
        is_readable = True
        with Interrupt() as interrupt, infrequent_gc():
            source = InputStream(self._run.out.stdin, interrupt.wake_fd)
            while not interrupt.signal_number and is_readable:
                chunk = source.read(None)
                if chunk is None:
                    continue
                is_readable = self._check_records(reader, reader.feed(chunk) if chunk else reader.finish())
                self._check_batches()  # at every chunk, which bounds the memory
                if not chunk:
                    break
            interrupt.end()
        self._report_problems(is_complete=is_readable)
        if not self._read:
            self._defaults.check_empty_input(reader)
        topics = ", ".join(sorted(self._topics)) or "no topic"
        noun = "record" if self._read == 1 else "records"
        self._run.out.notice(f"dry run: {self._read} {noun} would be produced to {topics}")

    def _report_problems(self, *, is_complete: bool) -> None:
        """List the bad records, and raise the error that a real run would end with."""
        invalid, out = self._first_invalid, self._run.out
        if (first := invalid or self._first_failure) is None:
            return
        is_only_problem = first is invalid and self._rejected == 1
        for problem in () if is_only_problem else self._problems:
            out.notice(problem)
        if not is_complete:
            out.notice(f"dry run: the input after record {self._read} was not checked")
        if is_only_problem:
            raise first
        message = f"dry run: {self._rejected} of {self._read} records would not be produced"
        if len(self._problems) == ROWS_SHOWN_MAX < self._rejected:
            message += f"; the first {ROWS_SHOWN_MAX} are listed"
        error = OperationFailed(
            message,
            cause=str(first.as_json()["message"]) if first is invalid else first.cause,
            hint=first.hint,
            name=first.name,
        )
        if invalid is not None:
            error.exit_code, error.code = invalid.exit_code, invalid.code
        raise error

    def _check_records(self, reader: Reader, records: list[InputRecord] | None) -> bool:
        """Check the records and the reader's errors. Return whether the input after them can be checked."""
        while records is not None:
            for record in records:
                self._read += 1
                if self._defaults.topic_of(record) in self._unusable:
                    self._rejected += 1
                    continue
                try:
                    self._check_record(record)
                except RpkError as error:
                    if error.retryable:
                        raise
                    if not self._note_invalid(error):
                        return False
            if reader.error is None:
                return True
            self._read += 1
            records = reader.resume() if self._note_invalid(reader.error) else None
        return False

    def _note_invalid(self, error: RpkError) -> bool:
        """Note an error that would stop a real run. Return whether it was within the limit."""
        self._first_invalid = self._first_invalid or error
        return self._note(str(error.as_json()["message"]), 1)

    def _note(self, problem: str, count: int) -> bool:
        self._rejected += count
        if has_room := len(self._problems) < ROWS_SHOWN_MAX:
            self._problems.append(problem)
        return has_room

    def _check_record(self, parsed: InputRecord) -> None:
        try:
            name, record = self._defaults.complete(parsed)
            topic, limits = self._topic(name)
            check_record(record, self._options)
            if record.get("partition", 0) >= len(topic.partitions):
                select_partitions(topic, [record["partition"]])
        except RpkError as error:
            with_record_number(error, self._read)
            raise
        self._retention.check((parsed,), self._read)
        size_bytes, client_limit = record_bytes(record), self._options.record_bytes_max
        if (
            size_bytes > client_limit and record.get("timestamp") != 0
        ):  # records with timestamp 0 bypass librdkafka
            self._reject(self._read, name, over_client_limit(size_bytes, client_limit))
        elif violation := limits.violation(record, size_bytes):
            self._reject(self._read, name, violation)
        elif limits.batch_bytes_max < min(client_limit, BATCH_BYTES_MAX):
            # Any hash spreads keys as evenly as the partitioner does; records without a key stick to one partition.
            spread = zlib.crc32(record.get("key") or b"") % len(topic.partitions)
            batch = self._batches.setdefault((name, record.get("partition", spread)), _Batch(self._read))
            if len(batch.records) < _BATCH_RECORDS_MAX:
                batch.records.append(record)
                batch.size_bytes += size_bytes

    def _check_batches(self) -> None:
        for (name, _), batch in self._batches.items():
            limits = self._topics[name][1]
            limit = limits.batch_bytes_max
            if batch.size_bytes + BATCH_HEADER_BYTES > limit and limits.stored_bytes(batch.records) > limit:
                self._reject(batch.first, name, limits.batch_too_large(), len(batch.records))
        self._batches.clear()

    def _reject(self, number: int, topic: str, failure: RpkError, count: int = 1) -> None:
        self._note(f"record {number} would not be produced to {topic}: {failure.cause}", count)
        self._first_failure = self._first_failure or failure

    def _topic(self, name: str) -> tuple[Topic, TopicLimits]:
        if name not in self._topics:
            self._unusable.add(name)
            topic = self._find_topic(name)
            with connect(self._run) as client:
                limits = TopicLimits.describe(client, name, self._options.compression)
                refusal = limits.refusal(client)
            if refusal is not None:
                raise refusal
            if limits.unchecked:
                self._run.out.warning(f"the limits of topic {name} are not checked: {limits.unchecked}")
            if limits.validates_schemas:
                self._run.out.warning(f"topic {name} validates schema IDs, which a dry run does not check")
            self._topics[name] = topic, limits
            self._unusable.remove(name)
        return self._topics[name]
