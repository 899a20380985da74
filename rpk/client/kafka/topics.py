"""Topic requests: create, delete, add partitions and delete records. Each returns a result or error per item.

If the controller fails during a request, the outcome is unknown, so the request is resent to the next
controller. If that one rejects it because the change is already in place (for example, the topic exists), it
counts as a success.
"""

from types import MappingProxyType
from typing import TYPE_CHECKING, Any, NamedTuple

from rpk.client.kafka.errors import (
    INVALID_PARTITIONS,
    TOPIC_ALREADY_EXISTS,
    UNKNOWN_TOPIC_OR_PARTITION,
    broker_error,
)
from rpk.client.kafka.leaders import call_leaders
from rpk.client.kafka.model import TopicPartition, by_topic
from rpk.out.errors import RpkError, TransientError

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence

    from rpk.client.kafka.client import KafkaClient
    from rpk.client.kafka.model import Topic
    from rpk.client.kafka.protocol import Message

_CHECK_HINT = "the change may still have been applied; check with rpk topic list"

_NONE: Mapping[Any, Any] = MappingProxyType({})


class NewTopic(NamedTuple):
    """A topic to create. -1 selects the broker's default for partitions or replicas; `assignments` replaces both."""

    name: str
    partitions: int = -1
    replicas: int = -1
    configs: Mapping[str, str] = _NONE
    assignments: Mapping[int, Sequence[int]] = _NONE


class CreatedTopic(NamedTuple):
    """The result of creating a topic. Counts are -1 and `configs` is empty if the broker does not report them."""

    name: str
    error: RpkError | None
    topic_id: str = ""
    partitions: int = -1
    replicas: int = -1
    configs: Mapping[str, str | None] = _NONE


class Topics:
    """The topic requests of a `KafkaClient`."""

    def __init__(self, client: KafkaClient) -> None:
        self._client = client

    def _timeout_ms(self) -> int:
        """Return the broker-side timeout. It is shorter than the client's, so that the broker can report the cause."""
        wait_s = self._client.deadline.request_timeout_s(self._client.settings.dial_timeout_s)
        return max(int(wait_s * 1000) - 100, 100)

    def create(self, topics: Sequence[NewTopic], *, validate_only: bool = False) -> list[CreatedTopic]:
        """Create topics, and return the results in the requested order."""
        entries = [
            {
                "name": topic.name,
                "num_partitions": -1 if topic.assignments else topic.partitions,
                "replication_factor": -1 if topic.assignments else topic.replicas,
                "assignments": [
                    {"partition_index": index, "broker_ids": list(nodes)}
                    for index, nodes in topic.assignments.items()
                ],
                "configs": [{"name": name, "value": value} for name, value in topic.configs.items()],
            }
            for topic in topics
        ]
        uses_defaults = any(
            -1 in (each.partitions, each.replicas) and not each.assignments for each in topics
        )
        entry_by_name = {topic.name: item for topic, item in zip(topics, entries, strict=True)}
        before = {
            each.name for each in self._client.metadata(list(entry_by_name)).topics if each.error is None
        }

        def send(names: Sequence[str]) -> dict[str, CreatedTopic | RpkError]:
            response = self._client.controller().call(
                "CreateTopics",
                7,
                lowest=4 if uses_defaults else 0,  # before KIP-464, -1 is an invalid count
                topics=[entry_by_name[name] for name in names],
                timeout_ms=self._timeout_ms(),
                validate_only=validate_only,
            )
            return {item.name: self._created(item) for item in response.topics}

        def done(names: Sequence[str]) -> dict[str, CreatedTopic]:
            existing = {
                each.name: each for each in self._client.topics_on_controller(names) if each.error is None
            }
            requested = {topic.name: topic for topic in topics}
            return {
                name: CreatedTopic(
                    name=name,
                    error=None,
                    topic_id=topic.topic_id,
                    partitions=len(topic.partitions),
                    replicas=topic.replication_factor,
                )
                for name, topic in existing.items()
                if name not in before and _matches_request(topic, requested[name])
            }

        outcomes = self._call_controller(
            list(entry_by_name), send, "create", done=None if validate_only else (TOPIC_ALREADY_EXISTS, done)
        )
        return [
            CreatedTopic(name=name, error=result) if isinstance(result, RpkError) else result
            for name, result in ((topic.name, outcomes[topic.name]) for topic in topics)
        ]

    def reassignments(self) -> dict[TopicPartition, Sequence[int]]:
        """Return the new replicas of each partition that is being reassigned (KIP-455). Raises RpkError."""

        def attempt() -> dict[TopicPartition, Sequence[int]]:
            response = self._client.controller().call(
                "ListPartitionReassignments", 0, timeout_ms=self._timeout_ms(), topics=None
            )
            if response.error_code:
                raise broker_error(response.error_code, "cannot list reassignments", response.error_message)
            return {
                (topic.name, each.partition_index): each.adding_replicas
                for topic in response.topics
                for each in topic.partitions
            }

        return self._client.retry(attempt, "listing reassignments")

    def delete(self, names: Sequence[str]) -> dict[str, RpkError | None]:
        """Delete topics, and return each one's error or None."""

        def send(names: Sequence[str]) -> dict[str, RpkError | None]:
            controller = self._client.controller()
            response = controller.call(
                "DeleteTopics",
                6,
                topics=[{"name": name} for name in names] if controller.supports("DeleteTopics", 6) else [],
                topic_names=list(names),  # used by versions before 6
                timeout_ms=self._timeout_ms(),
            )
            return {
                item.name: self._error(
                    item.error_code,
                    f"cannot delete topic {item.name}",
                    item.error_message,
                    topic=("delete", item.name),
                )
                for item in response.responses
            }

        def done(names: Sequence[str]) -> dict[str, None]:
            return dict.fromkeys(names)

        return self._call_controller(names, send, "delete", done=(UNKNOWN_TOPIC_OR_PARTITION, done))

    def set_partitions(
        self, totals: Mapping[str, int], *, validate_only: bool = False
    ) -> dict[str, RpkError | None]:
        """Grow topics to a total number of partitions."""

        def send(names: Sequence[str]) -> dict[str, RpkError | None]:
            response = self._client.controller().call(
                "CreatePartitions",
                3,
                topics=[{"name": name, "count": totals[name], "assignments": None} for name in names],
                timeout_ms=self._timeout_ms(),
                validate_only=validate_only,
            )
            return {
                item.name: self._error(
                    item.error_code,
                    f"cannot add partitions to topic {item.name}",
                    item.error_message,
                    topic=("alter", item.name),
                )
                for item in response.results
            }

        def done(names: Sequence[str]) -> dict[str, None]:
            existing = self._client.topics_on_controller(names)
            return {topic.name: None for topic in existing if len(topic.partitions) == totals[topic.name]}

        return self._call_controller(
            list(totals),
            send,
            "add partitions to",
            done=None if validate_only else (INVALID_PARTITIONS, done),
        )

    def _call_controller[V](
        self,
        names: Sequence[str],
        send: Callable[[Sequence[str]], Mapping[str, V | RpkError]],
        verb: str,
        *,
        done: tuple[int, Callable[[Sequence[str]], Mapping[str, V]]] | None,
    ) -> dict[str, V | RpkError]:
        """Send a change to the controller with `send`, and return each topic's result or error.

        done: the error code that means "already applied", and a function that returns the topics among those
        that an earlier attempt of this command changed.
        """
        unconfirmed: set[str] = set()
        """Topics whose change was sent and may have been applied, even if no response arrived."""

        def attempt(names: list[str]) -> dict[str, V | RpkError]:
            self._client.controller()
            before = unconfirmed.intersection(names)
            unconfirmed.update(names)
            replies = send(names)
            outcomes = {
                name: replies.get(name, _missing_from_response(f"cannot {verb} topic {name}"))
                for name in names
            }
            if done is not None:
                code, find_done = done
                refused = [name for name in before if getattr(outcomes[name], "code", None) == code]
                outcomes.update(find_done(refused) if refused else {})
            return outcomes

        try:
            outcomes = self._client.retry_each(names, attempt, f"asking the controller to {verb} topics")
        except TransientError as error:
            if not unconfirmed or done is None:
                raise
            raise TransientError(
                f"no broker confirmed the request to {verb} topic {', '.join(sorted(unconfirmed))}",
                cause=error.message if error.cause is None else f"{error.message}: {error.cause}",
                hint=_CHECK_HINT,
                name=error.name,
            ) from error
        for name, result in outcomes.items():
            if done is not None and name in unconfirmed and isinstance(result, TransientError):
                result.hint = _CHECK_HINT
        return outcomes

    def delete_records(self, before: Mapping[TopicPartition, int]) -> dict[TopicPartition, int | RpkError]:
        """Delete the records below the offsets (-1: all). Return each partition's new log start offset or error."""

        def send_to(
            leader: int, partitions: Sequence[TopicPartition]
        ) -> dict[TopicPartition, int | RpkError]:
            response = self._client.node(leader).call(
                "DeleteRecords",
                2,
                topics=[
                    {
                        "name": topic,
                        "partitions": [
                            {"partition_index": index, "offset": before[topic, index]} for index in indexes
                        ],
                    }
                    for topic, indexes in by_topic(partitions).items()
                ],
                timeout_ms=self._timeout_ms(),
            )
            outcomes: dict[TopicPartition, int | RpkError] = {}
            for topic in response.topics:
                for item in topic.partitions:
                    action = f"cannot delete records of {topic.name}/{item.partition_index}"
                    error = self._error(item.error_code, action, None, topic=("delete", topic.name))
                    outcomes[topic.name, item.partition_index] = error or item.low_watermark
            return outcomes

        return call_leaders(self._client, before, send_to, "deleting records")

    def _error(
        self, code: int, action: str, message: str | None, **needed: tuple[str, str]
    ) -> RpkError | None:
        return (
            broker_error(code, action, message, required_acls=self._client.required_acls(**needed))
            if code
            else None
        )

    def _created(self, item: Message) -> CreatedTopic | RpkError:
        name = item.name
        if item.error_code:
            return broker_error(
                item.error_code,
                f"cannot create topic {name}",
                item.error_message,
                required_acls=self._client.required_acls(topic=("create", name), cluster=("create", "")),
            )
        if item.error_message:
            self._client.broker_warnings.append(f"{name}: {item.error_message}")
        return CreatedTopic(
            name=name,
            error=None,
            topic_id=item.topic_id.hex if item.topic_id else "",
            partitions=item.num_partitions or -1,
            replicas=item.replication_factor or -1,
            configs={config.name: config.value for config in item.configs or ()},
        )


def _missing_from_response(action: str) -> RpkError:
    """Return the error for a topic that is missing from the response."""
    return broker_error(-1, action, "the response does not include this topic")


def _matches_request(topic: Topic, requested: NewTopic) -> bool:
    """Return whether an existing topic has the requested partition and replica counts."""
    partitions = len(requested.assignments) or requested.partitions
    return partitions in (-1, len(topic.partitions)) and (
        bool(requested.assignments) or requested.replicas in (-1, topic.replication_factor)
    )
