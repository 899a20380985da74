"""Distinguishes a quiet topic from an outage, a deletion or a stale read replica, which librdkafka does not report."""

from __future__ import annotations

import time
from collections.abc import Collection, Iterable
from typing import TYPE_CHECKING

from rpk.client.deadline import Deadline
from rpk.client.kafka.errors import UNKNOWN_TOPIC_OR_PARTITION
from rpk.client.kafka.model import LATEST, READ_REPLICA_EPOCH
from rpk.client.records.late_topics import LateTopics
from rpk.out.errors import NotFound, RpkError, TransientError
from rpk.topic.read_replicas import STALE, staleness

if TYPE_CHECKING:
    from rpk.client.kafka.client import KafkaClient
    from rpk.client.kafka.model import Topic, TopicPartition
    from rpk.config.run import Run

OUTAGE_S = 30.0
"""How long a read with a stop condition waits for unavailable partitions."""
FOLLOWING_OUTAGE_S = 900.0
QUIET_INTERVAL_S = 5.0
BUSY_INTERVAL_S = 30.0
RETRY_INTERVAL_S = 1.0
_REQUEST_S = 5.0


class PartitionWatch:
    """Lists end offsets over its own connections. `problem` is the error of the last probe, if it failed."""

    def __init__(self, run: Run, *, outage_s: float, read_committed: bool, is_bounded: bool = False) -> None:
        """is_bounded: the read ends even if no more records arrive."""
        self.outage_s = outage_s
        self.problem: RpkError | None = None
        self.read_replicas: set[str] = set()
        """The read replicas among the topics."""
        self.late_topics = LateTopics()
        self._missing: set[str] = set()
        """The late topics that the last probe did not find."""
        self._topic_ids: dict[str, str] = {}
        self._stale: RpkError | None = None
        self._warned_stale = False
        self._is_bounded = is_bounded
        self._run = run
        self._read_committed = read_committed
        self._client: KafkaClient | None = None
        self._probed_s = self._failing_since_s = time.monotonic()
        self._warned = False

    def check(self, partitions: Collection[TopicPartition], silent_s: float) -> None:
        """Probe if it is time to; raise RpkError for a deleted topic, an outage that has lasted too long, or a
        read replica that will get no more records.

        silent_s: the time since the last record.
        """
        interval_s = QUIET_INTERVAL_S if self.problem is None else RETRY_INTERVAL_S
        if time.monotonic() - self._probed_s < (interval_s if silent_s >= interval_s else BUSY_INTERVAL_S):
            return
        self.end_offsets(partitions)
        if self.problem is None:
            stale = self.probe_replicas()
            if stale is not None and not stale.retryable and silent_s >= QUIET_INTERVAL_S:
                raise stale
            if stale is not None and stale.retryable and not self._is_bounded:
                self.warn_if_stale()
            return
        failing_s = time.monotonic() - self._failing_since_s
        if min(failing_s, silent_s) >= self.outage_s:
            raise self.outage(f"the records have been unavailable for {self.outage_s:g}s")
        if failing_s >= RETRY_INTERVAL_S and not self._warned:
            self._warned = True
            self._run.out.warning(f"{_reason(self.problem)}; retrying for up to {self.outage_s:g}s")

    def identify(self, topics: Iterable[Topic]) -> None:
        """Note the topics' IDs, and warn of each that has changed: a consumer keeps its offsets in the new topic."""
        for topic in topics:
            if topic.topic_id and self._topic_ids.setdefault(topic.name, topic.topic_id) != topic.topic_id:
                self._topic_ids[topic.name] = topic.topic_id
                self._run.out.warning(
                    f"topic {topic.name} was recreated during the read, which may have skipped its first records; "
                    "to get them, read it again with -o start, without a group"
                )

    def forget(self, topic: str) -> None:
        """Forget a topic that the read has dropped. One with the same name is read from its start."""
        self._topic_ids.pop(topic, None)

    def probe_replicas(self) -> RpkError | None:
        """Return the error of a stale read replica, if there is one."""
        error = staleness(self._run, self.read_replicas)
        if error is not None and error.name != STALE:
            return None  # an outage, which the probes report
        self._stale = error
        self._warned_stale = self._warned_stale and error is not None
        return error

    def warn_if_stale(self) -> None:
        """Warn once of what `probe_replicas` found. This is for a read that does not end with that error."""
        if self._stale is not None and not self._warned_stale:
            self._warned_stale = True
            self._run.out.warning(_reason(self._stale))

    def end_offsets(self, partitions: Collection[TopicPartition]) -> dict[TopicPartition, int] | None:
        """Return the end offsets, or None if a partition is unavailable. Raises NotFound for a deleted topic.

        A late topic that is deleted or denied is omitted instead.
        """
        previous, self.problem = self.problem, None
        missing, self._missing = self._missing, set()
        ends = {}
        for key, end in self._list(partitions).items():
            if not isinstance(end, RpkError):
                ends[key] = end
                continue
            # A broker that is starting may not know a topic yet, so one response is not proof.
            if (
                key[0] in self.late_topics
                and end.code == UNKNOWN_TOPIC_OR_PARTITION
                and key[0] not in missing
            ):
                self._missing.add(key[0])
                continue
            if self.late_topics.excuse(key[0], end):
                continue
            if previous is not None and end.code == previous.code == UNKNOWN_TOPIC_OR_PARTITION:
                raise NotFound(
                    f"topic {key[0]} was deleted while it was being read",
                    hint="list the topics with rpk topic list",
                    name=end.name,
                    code=end.code,
                )
            if self.problem is None or end.code == UNKNOWN_TOPIC_OR_PARTITION:
                self.problem = end
        self._probed_s = time.monotonic()
        if self.problem is None:
            if self._warned:
                self._run.out.notice("the partitions are available again")
            self._warned = False
            return ends
        if previous is None:
            self._failing_since_s = self._probed_s
        self.close()
        return None

    def outage(self, message: str) -> RpkError:
        """Return the error for a read that ends during the current problem."""
        return TransientError(
            message,
            cause=None if self.problem is None else _reason(self.problem),
            hint="check the brokers with rpk cluster health; --timeout sets how long to wait",
            name="ALL_BROKERS_DOWN" if self.problem and self.problem.code is None else "TIMED_OUT",
        )

    def close(self) -> None:
        """Close the connections; the next probe opens new ones."""
        if self._client is not None:
            self._client.close()
            self._client.forget()

    def _list(self, partitions: Collection[TopicPartition]) -> dict[TopicPartition, int | RpkError]:
        if not partitions:
            return {}
        from rpk.client.kafka.client import connect

        try:
            if self._client is None:
                self._client = connect(self._run, deadline=Deadline(_REQUEST_S, retry_s=0.0))
            self._client.renew(_REQUEST_S)
            metadata = self._client.metadata(sorted({topic for topic, _ in partitions}))
            self.identify(metadata.topics)
            ends = self._client.offsets.list(
                dict.fromkeys(partitions, LATEST), read_committed=self._read_committed, metadata=metadata
            )
        except RpkError as error:
            return dict.fromkeys(partitions, error)
        self.read_replicas.update(
            topic
            for (topic, _), end in ends.items()
            if not isinstance(end, RpkError) and end.leader_epoch >= READ_REPLICA_EPOCH
        )
        return {key: end if isinstance(end, RpkError) else end.offset for key, end in ends.items()}


def _reason(error: RpkError) -> str:
    return f"{error.message}: {error.cause}" if error.cause else error.message
