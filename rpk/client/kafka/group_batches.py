"""Requests about many groups: batched by coordinator, and sent to all coordinators concurrently."""

from typing import TYPE_CHECKING

from rpk.client.fan_out import fan_out
from rpk.client.kafka.errors import broker_error
from rpk.client.kafka.silent_brokers import BrokerSilent
from rpk.out.errors import OperationFailed, RpkError

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence

    from rpk.client.kafka.client import KafkaClient
    from rpk.client.kafka.protocol import Message

BATCH_GROUPS_MAX = 1000


def call_group_coordinators[V](
    client: KafkaClient,
    names: Sequence[str],
    send: Callable[[int, Sequence[str]], Mapping[str, V | RpkError]],
    verb: str,
    coordinators: dict[str, int],
) -> dict[str, V | RpkError]:
    """Call `send(coordinator, groups)` for all coordinators concurrently, and return each group's result or error.

    `coordinators` holds those already known, and is updated. Groups with a retriable error are looked up and sent
    again. Once other groups have a result, that lasts only as long as `SilentBrokers` allows, which leaves time
    for the caller's next requests. `send` may use only its coordinator's connection.
    """
    results: dict[str, V | RpkError] = {}
    pending = list(dict.fromkeys(names))
    action = f"{verb} group {pending[0]}" if len(pending) == 1 else f"{verb} groups"

    def attempt() -> None:
        batches: dict[int, list[str]] = {}
        unknown = [name for name in pending if name in results or name not in coordinators]
        located = {**coordinators, **_find_coordinators(client, unknown)}
        for name in pending:
            if isinstance(node := located[name], RpkError):
                results[name] = node
            else:
                coordinators[name] = node
                batches.setdefault(node, []).append(name)

        def send_all(node: int) -> dict[str, V | RpkError]:
            return {name: each for batch in _split(batches[node]) for name, each in send(node, batch).items()}

        for node, sent in fan_out(batches, lambda node: client.silent_brokers.call(node, send_all)).items():
            for name in batches[node]:
                results[name] = sent if isinstance(sent, RpkError) else sent.get(name, _omitted(name))
        errors = {
            name: error
            for name in pending
            if isinstance(error := results[name], RpkError)
            and error.retryable
            and not isinstance(error, BrokerSilent)
        }
        has_result = any(not isinstance(each, RpkError) for each in results.values())
        if has_result and errors and not client.silent_brokers.may_wait_for_election():
            # A silent broker's last failure is still retried, to check once more for a new coordinator.
            errors = {name: error for name, error in errors.items() if error.code is None}
        pending[:] = errors
        if errors:
            raise errors[pending[0]]

    try:
        if pending:
            client.retry(attempt, action)
    except RpkError as error:
        results.update({name: error for name in pending if len(pending) == 1 or name not in results})
    return results


def _find_coordinators(client: KafkaClient, names: Sequence[str]) -> dict[str, int | RpkError]:
    """Return each group's coordinator or error, without retries."""
    entries: dict[str, Message] = {}
    for batch in _split(names):
        connection = client.bootstrap()
        if len(batch) > 1 and connection.supports("FindCoordinator", 4):  # KIP-699
            response = connection.call("FindCoordinator", 4, lowest=4, coordinator_keys=list(batch))
            entries.update({each.key: each for each in response.coordinators})
        else:
            entries.update({name: connection.call("FindCoordinator", 3, key=name) for name in batch})
    located: dict[str, int | RpkError] = {}
    for name in names:
        if (entry := entries.get(name)) is None:
            located[name] = _omitted(name)
        elif entry.error_code:
            located[name] = broker_error(
                entry.error_code,
                f"cannot find the coordinator of group {name}",
                entry.error_message,
                required_acls=client.required_acls(group=("describe", name)),
            )
        else:
            located[name] = entry.node_id
    return located


def _split(names: Sequence[str]) -> list[Sequence[str]]:
    return [names[at : at + BATCH_GROUPS_MAX] for at in range(0, len(names), BATCH_GROUPS_MAX)]


def _omitted(name: str) -> RpkError:
    return OperationFailed(f"the broker's response omits group {name}")
