"""The topic of a load test: creates it, waits for its leaders, and deletes it only if this run created it."""

from collections import Counter
from typing import TYPE_CHECKING

from rpk.client.kafka.client import connect
from rpk.client.kafka.errors import TOPIC_ALREADY_EXISTS, UNKNOWN_TOPIC_OR_PARTITION
from rpk.client.kafka.model import LATEST
from rpk.client.kafka.topics import NewTopic
from rpk.out.errors import (
    AuthError,
    OperationFailed,
    RpkError,
    TransientError,
    result_or_raise,
)
from rpk.system.polling import Polling

if TYPE_CHECKING:
    from collections.abc import Callable

    from rpk.benchmark.model import TopicPlan
    from rpk.client.kafka.model import Topic
    from rpk.config.run import Run

_DEFAULT_REPLICAS = 3
_LEADERS_S = 30.0
_RETRY_S = 0.1


class LoadTopic:
    """The lifecycle of a load test's topic. Call `prepare` first and `remove` last. Methods raise RpkError."""

    def __init__(self, run: Run, plan: TopicPlan) -> None:
        self._run = run
        self._plan = plan
        self._created_id: str | None = None
        """ID of the topic that this run created: None if it created none, empty if the broker has no topic IDs."""
        self.name = plan.name
        self.brokers = self.partitions = self.replicas = 0
        self.deleted = False

    def prepare(self, *, dry_run: bool) -> None:
        """Look up the existing topic, or create a new one; a dry run only validates it."""
        plan = self._plan
        with connect(self._run) as client:
            self.brokers = len(client.brokers())
            if plan.existing:
                (topic,) = client.named_topics([self.name])
                self.partitions, self.replicas = len(topic.partitions), topic.replication_factor
                return
            self.partitions = plan.partitions
            self.replicas = plan.replicas or min(_DEFAULT_REPLICAS, self.brokers)
            new_topic = NewTopic(self.name, self.partitions, self.replicas, plan.configs)
            (created,) = client.topics.create([new_topic], validate_only=dry_run)
        if created.error is not None:
            if created.error.code == TOPIC_ALREADY_EXISTS:
                created.error.hint = (
                    "choose another --topic, write to this one with --use-existing-topic, "
                    f"or delete it with rpk topic delete {self.name}"
                )
            raise created.error
        if not dry_run:
            self._created_id = created.topic_id

    def wait_for_leaders(self, stopped: Callable[[], bool]) -> None:
        """Wait until every partition has a leader and, if the plan asks for it, leaders are spread evenly."""
        with connect(self._run) as client, self._run.waiting(f"the leaders of topic {self.name}"):
            for _ in Polling(self._run.timeout_s(_LEADERS_S), _RETRY_S):
                client.renew(self._run.timeout_s())
                topic = client.metadata([self.name]).topic(self.name)
                if topic is not None and isinstance(topic.error, AuthError):
                    raise topic.error
                leaders = _leader_counts(topic)
                if stopped() or (
                    leaders and (not self._plan.wait_balanced or max(leaders) - min(leaders) <= 1)
                ):
                    return
        if not leaders:
            raise TransientError(
                f"topic {self.name} has partitions without a leader",
                hint="check for down brokers with rpk cluster health",
                name="LEADER_NOT_AVAILABLE",
            )
        self._run.out.warning(
            f"brokers lead between {min(leaders)} and {max(leaders)} partitions of topic "
            f"{self.name}, so the load is uneven"
        )

    def end_offsets(self) -> dict[int, int]:
        """Return the end offset of each partition."""
        with connect(self._run) as client:
            results = client.offsets.list({(self.name, index): LATEST for index in range(self.partitions)})
        return {index: result_or_raise(each).offset for (_, index), each in results.items()}

    def remove(self) -> None:
        """Delete the topic if this run created it, unless another topic has taken its name since."""
        if self._created_id is None:
            return
        try:
            with connect(self._run) as client:
                topic = client.metadata([self.name]).topic(self.name)
                if topic and topic.topic_id and self._created_id and topic.topic_id != self._created_id:
                    self._run.out.warning(f"topic {self.name} was recreated during the test, so it is kept")
                    return
                error = client.topics.delete([self.name])[self.name]
        except RpkError as failure:
            error = failure
        if error is not None and error.code != UNKNOWN_TOPIC_OR_PARTITION:
            raise OperationFailed(
                f"cannot delete the benchmark topic {self.name}",
                cause=error.cause or error.message,
                hint=f"delete it with rpk topic delete {self.name}",
                name=error.name,
            )
        self.deleted = True


def _leader_counts(topic: Topic | None) -> list[int]:
    """Return the number of partitions led by each broker that has a replica; empty while any partition has no
    leader.
    """
    if topic is None or any(partition.leader < 0 for partition in topic.partitions):
        return []
    led = Counter(partition.leader for partition in topic.partitions)
    return [led[node] for node in {node for partition in topic.partitions for node in partition.replicas}]
