"""Lookup of leaders and coordinators, and requests to all leaders or all brokers, with retries when one fails."""

from typing import TYPE_CHECKING, NamedTuple

from rpk.client.fan_out import fan_out
from rpk.client.kafka.errors import (
    COORDINATOR_NOT_AVAILABLE,
    NOT_LEADER_CODES,
    UNKNOWN_TOPIC_OR_PARTITION,
    broker_error,
)
from rpk.client.kafka.model import Metadata, TopicPartition
from rpk.client.kafka.silent_brokers import BrokerSilent
from rpk.out.errors import RpkError

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Mapping, Sequence

    from rpk.client.kafka.client import KafkaClient

NO_COORDINATOR = -1
"""Placeholder broker id for groups and transactional ids that currently have no coordinator."""
_KEY_TYPES = {"group": 0, "transactional-id": 1}
_DISPLAY_NAMES = {"group": "group", "transactional-id": "transactional id"}


class Leaders(NamedTuple):
    """Partitions grouped by leader, and the error of each partition that has no leader or does not exist."""

    grouped: dict[int, list[TopicPartition]]
    errors: dict[TopicPartition, RpkError]
    unreplicated: frozenset[TopicPartition]
    """Partitions with a single replica, which cannot fail over."""
    offline: frozenset[TopicPartition]
    """Leaderless partitions whose replicas are all offline."""


def find_leaders(
    client: KafkaClient, partitions: Iterable[TopicPartition], metadata: Metadata | None = None
) -> Leaders:
    """Look up the partitions' leaders in `metadata`, by default in fresh metadata."""
    partitions = list(partitions)
    metadata = metadata or client.metadata(sorted({topic for topic, _ in partitions}))
    known = {(topic.name, each.index): each for topic in metadata.topics for each in topic.partitions}
    topic_errors = {topic.name: topic.error for topic in metadata.topics if topic.error is not None}
    grouped: dict[int, list[TopicPartition]] = {}
    errors: dict[TopicPartition, RpkError] = {}
    for key in partitions:
        name, index = key
        partition = known.get(key)
        if name in topic_errors:
            errors[key] = topic_errors[name]
        elif partition is None:
            errors[key] = broker_error(UNKNOWN_TOPIC_OR_PARTITION, f"there is no partition {name}/{index}")
        elif partition.leader >= 0:
            grouped.setdefault(partition.leader, []).append(key)
        elif partition.error is not None and partition.error.code not in NOT_LEADER_CODES:
            errors[key] = partition.error  # no election will help
        else:
            down = ", ".join(map(str, partition.offline))
            why = f": its replica on broker {down} is offline" if down else ""
            errors[key] = broker_error(5, f"partition {name}/{index} has no leader{why}")
    unreplicated = frozenset(key for key, partition in known.items() if len(partition.replicas) == 1)
    offline = frozenset(
        key
        for key, each in known.items()
        if each.leader < 0 and each.offline and set(each.replicas) <= set(each.offline)
    )
    return Leaders(grouped, errors, unreplicated, offline)


def missing_partitions(
    client: KafkaClient, partitions: Iterable[TopicPartition]
) -> dict[TopicPartition, RpkError]:
    """Return the errors of partitions that do not exist or are not authorized. A leaderless partition counts
    as existing.
    """
    errors = find_leaders(client, partitions).errors
    return {key: error for key, error in errors.items() if not error.retryable}


def call_leaders[V](
    client: KafkaClient,
    partitions: Iterable[TopicPartition],
    send: Callable[[int, list[TopicPartition]], Mapping[TopicPartition, V | RpkError]],
    action: str,
    *,
    partial: bool = False,
    metadata: Metadata | None = None,
) -> dict[TopicPartition, V | RpkError]:
    """Call `send(leader, partitions)` for all leaders concurrently, and return each partition's result or error.

    Partitions whose leader moved, disconnected or has stale metadata are retried until the deadline. An
    unreachable leader is not retried if it is the only replica. `send` may use only its leader's connection.

    partial: the caller can use an incomplete result, so unavailable partitions are retried only for as long as
    `SilentBrokers` allows, which leaves time for its other requests.
    metadata: fresh metadata of the topics, which saves the first attempt a round trip.
    """
    unrecoverable: set[TopicPartition] = set()

    def attempt(keys: list[TopicPartition]) -> dict[TopicPartition, V | RpkError]:
        nonlocal metadata
        grouped, errors, unreplicated, offline = find_leaders(client, keys, metadata)
        metadata = None
        results: dict[TopicPartition, V | RpkError] = dict(errors)
        unrecoverable.update(key for key, error in errors.items() if not error.retryable)
        if partial and errors:
            unrecoverable.update(offline if client.silent_brokers.may_wait_for_election() else errors)
        connected: set[int] = set()

        def send_to(leader: int) -> Mapping[TopicPartition, V | RpkError]:
            client.node(leader)
            connected.add(leader)
            return send(leader, grouped[leader])

        by_leader = _call_each(client, grouped, send_to) if partial else fan_out(grouped, send_to)
        for leader, result in by_leader.items():
            if not isinstance(result, RpkError):
                results.update(result)
                continue
            results.update(dict.fromkeys(grouped[leader], result))
            if isinstance(result, BrokerSilent):
                unrecoverable.update(grouped[leader])
            elif leader not in connected:
                unrecoverable.update(unreplicated.intersection(grouped[leader]))
        return results

    def should_retry(key: TopicPartition, error: RpkError) -> bool:
        # A leader may not know yet about a partition that is already in the metadata.
        return key not in unrecoverable and (error.retryable or error.code == UNKNOWN_TOPIC_OR_PARTITION)

    return client.retry_each(partitions, attempt, action, should_retry=should_retry)


def first_unavailable(*results: Mapping[TopicPartition, object]) -> RpkError | None:
    """Return the error of the first partition without a reachable leader in results of `call_leaders`, if any."""
    errors = (each for result in results for each in result.values() if isinstance(each, RpkError))
    return next((each for each in errors if each.retryable and each.code != UNKNOWN_TOPIC_OR_PARTITION), None)


def call_brokers[V](
    client: KafkaClient, send: Callable[[int], V], action: str, brokers: Sequence[int] | None = None
) -> dict[int, V | RpkError]:
    """Call `send` concurrently for `brokers` (default: all), and return each broker's result or error.

    If one fails, all are queried again, because its partitions may have moved to another. An unreachable
    broker is retried for as long as `SilentBrokers` allows, or until it leaves the metadata. `send` may use only
    its broker's connection.
    """
    results: dict[int, V | RpkError] = {}

    def attempt() -> None:
        nonlocal results
        listed = sorted(client.brokers())
        results = _call_each(client, listed if brokers is None else brokers, send)
        for result in results.values():
            if isinstance(result, RpkError) and result.retryable and not isinstance(result, BrokerSilent):
                raise result

    try:
        client.retry(attempt, action)
    except RpkError:
        if not results:
            raise
    return results


def call_coordinators[V](
    client: KafkaClient, state_topic: str, send: Callable[[int], V], action: str
) -> dict[int, V | RpkError]:
    """Like `call_brokers`, but first wait for every partition of the coordinators' topic to have a leader.

    No broker lists the entries of a leaderless partition, so one that remains is an error under NO_COORDINATOR.
    """

    def check(topics: list[str]) -> dict[str, RpkError | None]:
        outcomes: dict[str, RpkError | None] = dict.fromkeys(topics)
        for topic in client.metadata(topics).topics:
            if leaderless := [str(each.index) for each in topic.partitions if each.leader < 0]:
                outcomes[topic.name] = broker_error(
                    COORDINATOR_NOT_AVAILABLE,
                    f"partition {', '.join(leaderless)} of {topic.name} has no leader",
                )
        return outcomes

    error = client.retry_each(
        [state_topic],
        check,
        "finding the coordinators",
        should_retry=lambda _, error: error.retryable and client.silent_brokers.may_wait_for_election(),
    )[state_topic]
    results = call_brokers(client, send, action)
    return results if error is None else {**results, NO_COORDINATOR: error}


def _call_each[V](
    client: KafkaClient, brokers: Iterable[int], send: Callable[[int], V]
) -> dict[int, V | RpkError]:
    return fan_out(brokers, lambda node: client.silent_brokers.call(node, send))


def find_coordinator(client: KafkaClient, kind: str, key: str) -> int:
    """Return the node id of the coordinator of a `group` or `transactional-id`, retrying while it loads."""
    action = f"{_DISPLAY_NAMES[kind]} {key}"

    def attempt() -> int:
        response = client.bootstrap().call(
            "FindCoordinator",
            3,
            key=key,
            key_type=_KEY_TYPES[kind],
        )
        if response.error_code:
            raise broker_error(
                response.error_code,
                f"cannot find the coordinator of {action}",
                response.error_message,
                required_acls=client.required_acls(**{kind: ("describe", key)}),
            )
        return int(response.node_id)

    return client.retry(attempt, f"finding the coordinator of {action}")
