"""One look at the cluster on behalf of a read. It runs in the monitor's thread, and changes nothing of the read."""

from contextlib import suppress
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING, NamedTuple

from rpk.client.kafka.errors import TOPIC_AUTHORIZATION_FAILED, UNKNOWN_TOPIC_OR_PARTITION
from rpk.client.kafka.model import LATEST
from rpk.client.records.cluster import ids_of
from rpk.client.records.librdkafka import CORRUPT_BATCH
from rpk.client.records.source import Failure, records_deleted
from rpk.config.expressions import expressions, matching
from rpk.out.errors import RpkError, result_or_raise
from rpk.topic.read_replicas import STALE, staleness

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from rpk.client.kafka.model import Topic, TopicPartition
    from rpk.client.records.batch_consumer import BatchConsumer
    from rpk.client.records.cluster import Cluster
    from rpk.client.records.librdkafka import ConsumerOptions
    from rpk.config.run import Run

_REQUEST_S = 2.0


class Wanted(NamedTuple):
    """A partition's next offset (negative: not known yet), and the end of its range, if it has one."""

    position: int
    end: int | None


@dataclass(kw_only=True)
class Report:
    """The result of one probe. `problem` is an error that made it incomplete."""

    wanted: Mapping[TopicPartition, Wanted]
    started_s: float
    is_thorough: bool
    """Whether partitions without an end were also searched for records behind open transactions."""
    problem: RpkError | None = None
    ids: dict[str, str] = field(default_factory=dict)
    followed: list[Topic] = field(default_factory=list)
    """The topics whose new partitions the read takes up."""
    ends: dict[TopicPartition, int] = field(default_factory=dict)
    """The offsets up to which records can be fetched."""
    blocked: dict[TopicPartition, str] = field(default_factory=dict)
    """The partitions with committed records behind an open transaction, and its description."""
    exhausted: list[TopicPartition] = field(default_factory=list)
    """The partitions whose range has only open and aborted records left."""
    failures: list[Failure] = field(default_factory=list)
    storage_error: RpkError | None = None
    stale: RpkError | None = None


def matches_internal(patterns: Sequence[str]) -> bool:
    """Return whether these expressions ask for internal topics."""
    return any(text.lstrip("^(").startswith("_") for text in patterns)


class Prober:
    """Fills reports, one at a time."""

    def __init__(self, run: Run, cluster: Cluster, options: ConsumerOptions, patterns: Sequence[str]) -> None:
        """patterns: select further topics to follow."""
        self._run, self._cluster = run, cluster
        self._options = replace(options, fetch_max_wait_ms=1, fetch_max_bytes=1 << 20)
        self._patterns, self._follows_internal = expressions(patterns), matches_internal(patterns)
        self._blockers: dict[tuple[TopicPartition, int], str] = {}
        """The transactions that are known to hide committed records, by partition and position."""
        self._consumer: BatchConsumer | None = None
        self._fetched: dict[TopicPartition, int] = {}
        """The stalled positions that `_consumer` is still examining."""
        self._readable: dict[TopicPartition, int] = {}
        self._errors: dict[TopicPartition, RpkError] = {}

    def is_readable(self, key: TopicPartition, position: int) -> bool:
        """Return whether records were found at this position, so that its source is merely busy."""
        return self._readable.get(key) == position

    def list_partitions(self, report: Report) -> None:
        """Fetch the metadata and the end offsets."""
        cluster, names = self._cluster, {*self._cluster.topic_ids, *(topic for topic, _ in report.wanted)}
        try:
            with cluster.client() as client:
                metadata = client.metadata(None if self._patterns else sorted(names))
                topics = {topic.name: topic for topic in metadata.topics}
                # A full listing does not tell a deleted topic from a denied one.
                if absent := sorted(names - topics.keys()):
                    topics |= {topic.name: topic for topic in client.metadata(absent).topics}
                report.ids = ids_of(topics[name] for name in names & topics.keys())
                report.followed = [topics[name] for name in report.ids] + [
                    topics[name]
                    for name in matching(topics.keys() - names, self._patterns)
                    if self._follows_internal or not topics[name].internal
                ]
                ends = client.offsets.list(
                    dict.fromkeys(report.wanted, LATEST),
                    read_committed=self._options.read_committed,
                    metadata=metadata._replace(topics=tuple(topics.values())),
                )
        except RpkError as error:
            report.problem, ends = error, {}
        for key, end in ends.items():
            if not isinstance(end, RpkError):
                report.ends[key] = end.offset
            elif end.code == TOPIC_AUTHORIZATION_FAILED:
                report.failures.append(Failure(key, end))
            elif report.problem is None or report.problem.code == UNKNOWN_TOPIC_OR_PARTITION:
                report.problem = end
        if report.problem is not None:
            cluster.reconnect()

    def examine(self, report: Report, stalled: set[TopicPartition]) -> None:
        """Find out why these partitions do not advance, and whether read replicas are current."""
        behind = {
            key for key in stalled & report.ends.keys() if report.wanted[key].position < report.ends[key]
        }
        self._fetch(report, {key: report.wanted[key].position for key in behind})
        try:
            self._look_past_the_end(report, stalled & report.ends.keys() - behind)
        except RpkError as error:
            report.problem = report.problem or error
        if (stale := staleness(self._run, self._cluster.read_replicas)) is not None and stale.name == STALE:
            report.stale = stale

    def _look_past_the_end(self, report: Report, keys: set[TopicPartition]) -> None:
        """Check partitions with nothing to fetch for a truncation, and for committed records past the last stable offset."""
        wanted = {key: report.wanted[key] for key in keys if report.is_thorough or report.wanted[key].end}
        self._blockers = {at: text for at, text in self._blockers.items() if at[0] in wanted}
        ranges = {}
        for key, high in self._high_watermarks(wanted).items():
            position, end = wanted[key]
            if end is not None and high < end:
                cause = f"{key[0]}/{key[1]} was truncated, and now ends at offset {high}, before {end}"
                report.failures.append(Failure(key, records_deleted(cause, hint="run the command again")))
            elif (key, position) in self._blockers:
                report.blocked[key] = self._blockers[key, position]
            elif self._options.read_committed and (offsets := range(position, end or high)):
                ranges[key] = offsets
        if not ranges:
            return
        from rpk.topic.consume import transactions

        with self._cluster.client() as client:
            committing = transactions.committing_producers(client)
        hidden = transactions.with_committed_records(
            self._run, ranges, self._high_watermarks(ranges), committing
        )
        report.exhausted = [key for key in ranges if key not in hidden]
        for key, stable in self._cluster.offsets(hidden, LATEST, read_committed=True).items():
            offset = result_or_raise(stable).offset
            if offset <= ranges[key].start:  # otherwise they can be fetched now
                with self._cluster.client() as client:
                    blocker = transactions.describe_blocker(client, key, offset)
                report.blocked[key] = self._blockers[key, ranges[key].start] = blocker
            else:
                report.ends[key] = offset

    def _high_watermarks(self, keys: Mapping[TopicPartition, object]) -> dict[TopicPartition, int]:
        return {key: result_or_raise(end).offset for key, end in self._cluster.offsets(keys, LATEST).items()}

    def _fetch(self, report: Report, stalled: dict[TopicPartition, int]) -> None:
        """Fetch from stalled positions with a consumer that reports what librdkafka silently retries."""
        stalled = {key: at for key, at in stalled.items() if not self.is_readable(key, at)}
        if not (stalled or self._fetched):
            return
        from rpk.client.records.batch_consumer import UNREADABLE, BatchConsumer

        with self._cluster.client() as client:
            consumer = self._consumer = self._consumer or BatchConsumer(
                self._run,
                self._options,
                control_records=False,
                on_error=self._errors.__setitem__,
                request_s=_REQUEST_S,
                client=client,
            )
            # An examination in progress continues, past aborted records and through storage errors.
            consumer.finish([key for key, at in self._fetched.items() if stalled.get(key) != at])
            consumer.add({key: at for key, at in stalled.items() if self._fetched.get(key) != at})
            self._errors.clear()
            with suppress(RpkError):  # an outage, which the listing reports
                for batch in consumer.fetch_batches(0) if stalled else ():
                    if batch.header.records_count:
                        self._readable[batch.key] = stalled[batch.key]
            # Corruption after readable records is reported only if the source gets that far.
            consumer.finish([key for key, at in stalled.items() if self.is_readable(key, at)])
            consumer.check_readable()
        self._fetched = {key: stalled[key] for key in consumer.positions()}
        report.storage_error = consumer.storage_error()
        # The source handles elections, lost brokers and invalid offsets itself.
        report.failures += [
            Failure(*each) for each in self._errors.items() if each[1].name in (CORRUPT_BATCH, UNREADABLE)
        ]
