"""The Kafka API client. `connect(run)` creates one; its methods return the types of `rpk.client.kafka.model`.

Requests are kafka-python messages sent over rpk's own connections, so that all share the same deadlines,
retries and diagnostics. The library is loaded by `connect`, not by importing this module. A client is not
thread-safe, except that threads may use the connections of different brokers (`node`).

When a broker fails, stalls or loses leadership, `retry` resends the request to the broker that is now
responsible, until the deadline. `retry_each` does the same for the items of a batch request.
"""

import threading
from functools import cached_property
from typing import TYPE_CHECKING

from rpk.client.deadline import Deadline
from rpk.client.fan_out import alternating_hosts
from rpk.client.kafka.errors import (
    UNKNOWN_TOPIC_OR_PARTITION,
    RequiredAcls,
    broker_error,
    error_name,
    unknown_topic,
)
from rpk.client.kafka.model import Broker, Metadata, Partition, Topic
from rpk.client.kafka.silent_brokers import BrokerSilent, SilentBrokers
from rpk.client.retries import retry
from rpk.config.address_sources import KAFKA
from rpk.config.run import Run
from rpk.config.settings import Settings
from rpk.out.errors import RpkError, TransientError
from rpk.out.output import NOT_SHOWN

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Mapping, Sequence
    from contextlib import AbstractContextManager
    from types import TracebackType

    from rpk.client.kafka.acls import Acls
    from rpk.client.kafka.configs import Configs
    from rpk.client.kafka.connection import Connection
    from rpk.client.kafka.groups import Groups
    from rpk.client.kafka.log_dirs import LogDirs
    from rpk.client.kafka.offsets import Offsets
    from rpk.client.kafka.protocol import Message
    from rpk.client.kafka.quotas import Quotas
    from rpk.client.kafka.topics import Topics
    from rpk.client.kafka.transactions import Transactions

BOOTSTRAP_WAIT_S = 1.0
"""How long to wait for one of several bootstrap addresses before trying the next."""
_TIMEOUT_ERRORS = ("DIAL_TIMED_OUT", "NO_ANSWER")
STALE_AFTER = 3
"""Failed attempts after which metadata is fetched from another broker, because an isolated broker serves
stale metadata.
"""


def connect(run: Run, *, timeout_s: float | None = None, deadline: Deadline | None = None) -> KafkaClient:
    """Return a client for the run's settings; use it as a context manager. It connects on the first request.

    timeout_s: replaces the configured timeout, unless `--timeout` is given. deadline: an existing deadline to
    share.
    """
    import rpk.client.kafka.connection  # noqa: F401 - loading kafka-python must not count against the deadline

    run.check_addresses(run, KAFKA)
    if deadline is None:
        deadline = Deadline(run.timeout_s(timeout_s), run.settings.retry_timeout_s)
        deadline.follows_progress = timeout_s is None and not run.has_timeout
    return KafkaClient(run.settings, deadline, debug=run.debug, waiting=run.waiting)


class KafkaClient:
    """Connections to one cluster, opened as they are needed, all under one deadline."""

    def __init__(
        self,
        settings: Settings,
        deadline: Deadline,
        *,
        debug: Callable[[str], None] = lambda _: None,
        waiting: Callable[[str], AbstractContextManager[None]] = lambda _: NOT_SHOWN,
    ) -> None:
        """debug: receives debug lines. waiting: a context manager that shows a progress indicator (`Run.waiting`)."""
        self.settings = settings
        self.deadline = deadline
        self.debug = debug
        self.waiting = waiting
        self.broker_warnings: list[str] = []
        """Warnings from brokers about successful requests, such as that a config has no effect."""
        self.silent_brokers = SilentBrokers(self)
        self._bootstrap_lock = threading.Lock()
        self._bootstrap: Connection | None = None
        self._addresses = alternating_hosts(settings.brokers)
        """Bootstrap addresses, in the order to try them."""
        self._has_connected = False
        self._nodes: dict[int, Connection] = {}
        self._unresponsive: set[int] = set()
        self._brokers: dict[int, Broker] = {}
        self._controller_id = -1

    def __enter__(self) -> KafkaClient:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        self.close()

    def close(self) -> None:
        for connection in (*self._nodes.values(), *((self._bootstrap,) if self._bootstrap else ())):
            connection.close()
        self._nodes.clear()
        self._bootstrap = None

    def renew(self, seconds: float) -> None:
        """Start a new deadline, for open connections too: each step of a long command gets its own."""
        self.deadline = Deadline(seconds, self.deadline.retry_s)
        self.silent_brokers = SilentBrokers(self)
        for connection in (*self._nodes.values(), *((self._bootstrap,) if self._bootstrap else ())):
            connection.deadline = self.deadline

    # -- areas, each loaded when first used -------------------------------------------------------------------------

    @property
    def topics(self) -> Topics:
        """Topic requests: create, delete, add partitions and delete records."""
        from rpk.client.kafka.topics import Topics

        return Topics(self)

    @property
    def configs(self) -> Configs:
        """Config requests: describe and alter."""
        from rpk.client.kafka.configs import Configs

        return Configs(self)

    @property
    def offsets(self) -> Offsets:
        """ListOffsets requests."""
        from rpk.client.kafka.offsets import Offsets

        return Offsets(self)

    @cached_property
    def groups(self) -> Groups:
        """Group requests. Cached, because it remembers which described groups are share groups."""
        from rpk.client.kafka.groups import Groups

        return Groups(self)

    @property
    def acls(self) -> Acls:
        """ACL requests: create, describe and delete."""
        from rpk.client.kafka.acls import Acls

        return Acls(self)

    @property
    def quotas(self) -> Quotas:
        """Client quota requests: describe and alter."""
        from rpk.client.kafka.quotas import Quotas

        return Quotas(self)

    @property
    def transactions(self) -> Transactions:
        """Transaction requests: list, describe, abort and describe producers."""
        from rpk.client.kafka.transactions import Transactions

        return Transactions(self)

    @property
    def log_dirs(self) -> LogDirs:
        """DescribeLogDirs requests."""
        from rpk.client.kafka.log_dirs import LogDirs

        return LogDirs(self)

    # -- metadata -----------------------------------------------------------------------------------------------------

    def metadata(self, topics: Sequence[str] | None = None, *, allow_auto_create: bool = False) -> Metadata:
        """Fetch the brokers and the named topics. None requests all topics, and () none."""
        names = None if topics is None else list(topics)
        response = self.retry(
            lambda: self.bootstrap().metadata(names, allow_auto_create=allow_auto_create),
            "fetching metadata",
        )
        brokers = [Broker(each.node_id, each.host or "", each.port, each.rack) for each in response.brokers]
        self._brokers = {broker.node_id: broker for broker in brokers}
        self._addresses += alternating_hosts(b.address for b in brokers if b.address not in self._addresses)
        self._controller_id = response.controller_id
        return Metadata(
            cluster_id=response.cluster_id,
            controller_id=response.controller_id,
            brokers=tuple(sorted(brokers, key=lambda broker: broker.node_id)),
            topics=tuple(sorted(self._topics_in(response), key=lambda topic: topic.name)),
        )

    def topics_on_controller(self, names: Sequence[str]) -> list[Topic]:
        """Describe topics on the controller, without retries. Another broker may not have applied a change yet."""
        return self._topics_in(self.controller().metadata(list(names), allow_auto_create=False))

    def _topics_in(self, response: Message) -> list[Topic]:
        return [
            _topic(raw, self.required_acls(topic=("describe", raw.name or ""))) for raw in response.topics
        ]

    def named_topics(self, names: Sequence[str]) -> list[Topic]:
        """Return the named topics in order, without duplicates.

        Raises the error of the first unavailable topic: NotFound, with the closest existing name, or
        AuthError.
        """
        topics = []
        for topic in self.find_topics(names).values():
            if isinstance(topic, RpkError):
                raise topic
            if topic.error is not None:
                raise topic.error
            topics.append(topic)
        return topics

    def find_topics(self, names: Sequence[str]) -> dict[str, Topic | RpkError]:
        """Map each name, in order, to its topic or to an error: unknown, unauthorized or invalid name.

        Topics are requested by name, because a full listing omits those that the user may not see. Topics
        that are unknown or lack a leader are requested again from another broker, because the first may be
        isolated.
        """
        requested = list(dict.fromkeys(names))
        by_name = {topic.name: topic for topic in self.metadata(requested).topics} if requested else {}
        possibly_stale = [name for name in requested if name not in by_name or _may_be_stale(by_name[name])]
        if possibly_stale and len(self._brokers) > 1:
            self.rotate_bootstrap()
            others = self.metadata(possibly_stale).topics
            by_name.update({topic.name: topic for topic in others if not _is_unknown(topic)})
        known: list[str] | None = None
        results: dict[str, Topic | RpkError] = {}
        for name in requested:
            topic = by_name.get(name)
            if topic is None or _is_unknown(topic):
                if known is None:
                    known = [each.name for each in self.metadata().topics]
                results[name] = unknown_topic(name, known)
            elif topic.error is not None and not topic.error.retryable:
                results[name] = topic.error
            else:
                results[name] = topic
        return results

    # -- authorization
    # ------------------------------------------------------------------------------------------------

    @property
    def principal(self) -> str:
        """The client's principal, as written in ACLs."""
        return self.settings.principal

    def required_acls(self, **needed: tuple[str, str]) -> RequiredAcls:
        """Describe the permissions that a request needs, such as `topic=("describe", name)`, for
        authorization errors.
        """
        settings = self.settings
        return RequiredAcls(self.principal, needed, settings.client_address, settings.selection.applied_to)

    def brokers(self) -> dict[int, Broker]:
        """Return the brokers by id, from cached metadata if possible."""
        if not self._brokers:
            self.metadata(())
        return self._brokers

    # -- connections --------------------------------------------------------------------------------------------------

    def bootstrap(self) -> Connection:
        """Return a connection to the first address that responds: the seeds in order, then discovered brokers."""
        if self._bootstrap is not None and not self._bootstrap.closed:
            return self._bootstrap
        errors: list[RpkError] = []
        connection = (
            self._first_open(errors, give_up_after_s=BOOTSTRAP_WAIT_S) if len(self._addresses) > 1 else None
        )
        if connection is None and (not errors or any(error.name in _TIMEOUT_ERRORS for error in errors)):
            errors.clear()
            connection = self._first_open(errors)
        if connection is not None:
            self._has_connected = True
            self._bootstrap = connection
            self.settings.client_address = connection.local_host
            return connection
        first = errors[0]
        if len(errors) > 1:
            others = "; ".join(error.message for error in errors[1:])
            first.cause = f"{first.cause}; also: {others}" if first.cause else others
        raise first

    def _first_open(
        self, errors: list[RpkError], *, give_up_after_s: float | None = None
    ) -> Connection | None:
        """Connect to the first address that responds and move it to the front, and those that failed to the
        back. Failures are appended to `errors`.
        """
        for at, address in enumerate(self._addresses):
            try:
                connection = self.new_connection(address).open(give_up_after_s=give_up_after_s)
            except TransientError as error:
                errors.append(error)
                if self.deadline.is_expired:
                    break
            else:
                self._addresses = self._addresses[at:] + self._addresses[:at]
                return connection
        return None

    def rotate_bootstrap(self) -> None:
        """Send the next metadata request to a different broker."""
        if len(self._addresses) > 1:
            self._addresses.append(self._addresses.pop(0))
            if self._bootstrap is not None:
                self._bootstrap.close()
        self._brokers = {}

    def node(self, node_id: int, *, timeout_s: float | None = None) -> Connection:
        """Return a connection to a broker at its advertised address.

        timeout_s: shortens the wait for one of several brokers, though not below BOOTSTRAP_WAIT_S.
        """
        connection = self._nodes.get(node_id)
        if connection is not None and not connection.closed:
            return connection
        with self._bootstrap_lock:
            broker = self.brokers().get(node_id)
            if broker is None:
                raise TransientError(
                    f"broker {node_id} is not in the cluster's metadata", name="BROKER_NOT_AVAILABLE"
                )
            bootstrap = self.bootstrap()
        give_up_after_s = None
        if len(self._brokers) > 1:
            # Leadership may have moved, so use a short timeout until this broker has failed once.
            give_up_after_s = (
                self.settings.dial_timeout_s if node_id in self._unresponsive else BOOTSTRAP_WAIT_S
            )
            if timeout_s is not None:
                give_up_after_s = min(give_up_after_s, max(timeout_s, BOOTSTRAP_WAIT_S))
        try:
            connection = self.new_connection(broker.address).open(give_up_after_s=give_up_after_s)
        except TransientError as error:
            from rpk.client.kafka.diagnose import advertised_error

            self._unresponsive.add(node_id)
            if broker.address == bootstrap.address or self.deadline.is_expired:
                raise
            raise advertised_error(node_id, broker.address, bootstrap.address, error) from error
        self._nodes[node_id] = connection
        return connection

    def controller(self) -> Connection:
        """Return a connection to the controller, or to any broker if the metadata names none."""
        self.brokers()
        return self.node(self._controller_id) if self._controller_id in self._brokers else self.bootstrap()

    def forget(self, node_id: int | None = None) -> None:
        """Discard the cached broker metadata, and close the connection to `node_id` if given."""
        if node_id is not None and (broken := self._nodes.pop(node_id, None)) is not None:
            broken.close()
        self._brokers = {}

    def retry[T](self, attempt: Callable[[], T], action: str) -> T:
        """Call `attempt` until it succeeds, raises a non-retriable error or the deadline passes.

        Nothing is retried if no broker has ever responded.
        """

        def between(tries: int) -> None:
            if tries % STALE_AFTER:
                self.forget()
            else:
                self.rotate_bootstrap()

        try:
            result = retry(
                attempt,
                action,
                self.deadline,
                should_retry=lambda error: (
                    error.retryable and self._has_connected and not isinstance(error, BrokerSilent)
                ),
                between=between,
                debug=self.debug,
                waiting=self.waiting,
            )
        except RpkError as error:
            self._select_cluster([error])
            raise
        self.deadline.progress(action)
        return result

    def _select_cluster(self, results: Iterable[object]) -> None:
        """Make the hints of the errors among `results` select this cluster, since a copy has two."""
        for each in results:
            if isinstance(each, RpkError):
                self.settings.selection.apply_to_error(each)

    def change[T](
        self, send: Callable[[Connection], T], action: str, check: str, *, is_dry_run: bool = False
    ) -> T:
        """`retry` for a change on the controller. `send` may return the errors of its items, in a list or dict.

        A temporary error after a request was sent says that the change may still apply, and to run `check`.
        """
        from rpk.client.unknown_outcome import Change

        change = Change(action, check, is_dry_run=is_dry_run)
        try:
            with change.explained():
                result = self.retry(lambda: send(change.sent_on(self.controller())), action)
        except RpkError as error:
            self._select_cluster([error])
            raise
        items = result.values() if isinstance(result, dict) else result if isinstance(result, list) else ()
        change.explain(items)
        self._select_cluster(items)
        return result

    def retry_each[K, V](
        self,
        keys: Iterable[K],
        send: Callable[[list[K]], Mapping[K, V | RpkError]],
        action: str,
        *,
        should_retry: Callable[[K, RpkError], bool] = lambda _, error: error.retryable,
    ) -> dict[K, V | RpkError]:
        """Call `send` with the keys, and return each key's result or error. This is `retry` for batch
        requests.

        Only failed keys for which `should_retry` returns True are retried. Raises RpkError if no attempt returned
        any result.
        """
        left = list(dict.fromkeys(keys))
        results: dict[K, V | RpkError] = {}

        def attempt() -> None:
            results.update(send(left))
            failed = {key: error for key in left if isinstance(error := results.get(key), RpkError)}
            if finished := [key for key in left if key not in failed]:
                self.deadline.progress((action, finished))
            left[:] = [key for key, error in failed.items() if should_retry(key, error)]
            if left:
                raise _PartialFailure(failed[left[0]])

        try:
            if left:
                self.retry(attempt, action)
        except _PartialFailure:
            pass
        except RpkError as error:
            if not results:
                raise
            results.update({key: error for key in left if key not in results})
        self._select_cluster(results.values())
        return results

    def new_connection(self, address: str) -> Connection:
        """Return an unopened connection with this client's settings. The caller closes it."""
        from rpk.client.kafka.connection import Connection

        settings = self.settings
        return Connection(
            address,
            tls=settings.kafka_tls,
            sasl=settings.sasl,
            client_id=settings.client_id,
            dial_timeout_s=settings.dial_timeout_s,
            deadline=self.deadline,
            debug=self.debug,
            waiting=self.waiting,
        )


class _PartialFailure(TransientError):
    """Some items of a batch request failed with retriable errors."""

    def __init__(self, first: RpkError) -> None:
        super().__init__(first.message, cause=first.cause, name=first.name, code=first.code)


def _may_be_stale(topic: Topic) -> bool:
    """Return whether the topic is unknown or lacks a leader, so that another broker may have newer metadata."""
    return _is_unknown(topic) or any(partition.leader < 0 for partition in topic.partitions)


def _is_unknown(topic: Topic) -> bool:
    return topic.error is not None and topic.error.code == UNKNOWN_TOPIC_OR_PARTITION


def _topic(raw: Message, required_acls: RequiredAcls) -> Topic:
    code, name = raw.error_code, raw.name
    return Topic(
        name=name or "",
        topic_id=raw.topic_id.hex if raw.topic_id else "",
        internal=raw.is_internal,
        partitions=tuple(
            sorted((_partition(name or "", item) for item in raw.partitions), key=lambda p: p.index)
        ),
        error=broker_error(
            code,
            _topic_problem(code, name or ""),
            required_acls=required_acls,
        )
        if code
        else None,
    )


def _topic_problem(code: int, name: str) -> str:
    return (
        f"topic {name} does not exist"
        if code == UNKNOWN_TOPIC_OR_PARTITION
        else f"cannot describe topic {name}"
    )


def _partition(topic: str, raw: Message) -> Partition:
    code, index = raw.error_code, raw.partition_index
    return Partition(
        index=index,
        leader=raw.leader_id,
        leader_epoch=raw.leader_epoch,
        replicas=tuple(raw.replica_nodes or ()),
        in_sync=tuple(raw.isr_nodes or ()),
        offline=tuple(raw.offline_replicas or ()),
        error=broker_error(code, f"partition {topic}/{index}") if code else None,
    )


__all__ = ["KafkaClient", "connect", "error_name"]
