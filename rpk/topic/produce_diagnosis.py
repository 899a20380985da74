"""Finds the causes of delivery failures, for which librdkafka reports only an error code."""

from typing import TYPE_CHECKING, Any

from rpk.client.deadline import Deadline
from rpk.client.records.producer import ProducerOptions, record_bytes
from rpk.out.errors import RpkError
from rpk.topic.stalled import full_brokers

if TYPE_CHECKING:
    from rpk.config.run import Run
    from rpk.topic.produce_limits import TopicLimits

_REQUEST_S = 2.0


class Diagnosis:
    """Explains delivery failures. It reads a topic's limits only when they are first needed, so a plain, successful
    run makes no extra requests.
    """

    def __init__(self, run: Run, options: ProducerOptions) -> None:
        self._run = run
        self._options = options
        self._limits: dict[str, TopicLimits | None] = {}

    def limits(self, topic: str) -> TopicLimits | None:
        """Return the topic's limits, or None if they cannot be read."""
        from rpk.client.kafka.client import connect
        from rpk.topic.produce_limits import TopicLimits

        if topic not in self._limits:
            try:
                with connect(self._run, timeout_s=_REQUEST_S) as client:
                    self._limits[topic] = TopicLimits.describe(client, topic, self._options.compression)
            except RpkError as error:
                self._run.debug(f"cannot read the limits of topic {topic}: {error}")
                self._limits[topic] = None
        return self._limits[topic]

    def violation(self, message: Any, timestamp: int) -> RpkError | None:  # noqa: ANN401 - librdkafka's Message
        """Return the limit that a rejected record exceeds by itself; brokers reject its whole batch with it."""
        limits = self.limits(message.topic())
        record = {"key": message.key(), "value": message.value(), "timestamp": timestamp}
        if limits is None:
            return None
        size_bytes = record_bytes(record)
        return limits.violation(record, size_bytes) or limits.decompression_violation(record, size_bytes)

    def oversized_request(self, topic: str, message: Any) -> str | None:  # noqa: ANN401 - librdkafka's Message
        """Return the request limit that explains a delivery timeout. `message` is the largest that timed out."""
        from rpk.client.kafka import request_limit
        from rpk.client.kafka.client import connect
        from rpk.topic.produce_limits import batch_bytes

        try:
            with connect(self._run, deadline=Deadline(_REQUEST_S, retry_s=0.0)) as client:
                (described,) = client.named_topics([topic])
                leader = next((p.leader for p in described.partitions if p.index == message.partition()), -1)
                if leader < 0:
                    return None
                limit = request_limit.request_limit(client, leader)
        except RpkError:
            return None
        record = {"key": message.key(), "value": message.value()}
        largest_bytes = record_bytes(record)
        if limit is not None and largest_bytes > limit:
            size_bytes = batch_bytes([record], self._options.compression)
            if size_bytes > limit:
                return request_limit.describe_excess(size_bytes, leader, limit)
        # Only the broker knows the size of a batch, and a limit that its memory has lowered.
        return self._reported_request(leader)

    def _reported_request(self, node: int) -> str | None:
        from rpk.client import admin

        try:
            with admin.connect(self._run, timeout_s=_REQUEST_S) as client:
                conditions = client.cluster.conditions()["conditions"]
        except RpkError:
            return None
        for each in conditions:
            if (each["kind"], each["node_id"]) == ("request_too_large", node):
                return f"broker {node} is disconnecting clients at {each['subject']}: {each['cause']}"
        return None

    def timeout(self, topic: str) -> str:
        """Describe a delivery timeout, with the state of the brokers where it explains it."""
        from rpk.client.kafka.client import connect

        cause = f"MSG_TIMED_OUT: no acknowledgement within {self._options.delivery_timeout_ms / 1000:g}s"
        try:
            with connect(self._run, deadline=Deadline(_REQUEST_S)) as client:
                (described,) = client.named_topics([topic])
        except RpkError as error:
            return f"{cause}; {error.message}" + (f": {error.cause}" if error.cause else "")
        leaderless = [each.index for each in described.partitions if each.leader < 0]
        if leaderless:
            cause += f"; partition {leaderless[0]} has no leader"
        replicas = {node for each in described.partitions for node in each.replicas}
        if full := sorted(replicas.intersection(full_brokers(self._run))):
            cause += f"; the disk of broker {', '.join(map(str, full))} is full, so it rejects records until space is freed"
        return cause
