"""A consumer group member: finds where each assigned partition starts, and tracks which commits were confirmed.

A commit's leader epoch is used only if rpk wrote it together with that offset, for this topic. Some clients commit an
earlier epoch, and tools copy one from another cluster; either would make an intact log look truncated.
"""

import faulthandler
import threading
import time
from concurrent.futures import Future, InvalidStateError
from contextlib import suppress
from typing import TYPE_CHECKING, Any

from confluent_kafka import KafkaError, KafkaException
from confluent_kafka import TopicPartition as LibraryPartition

from rpk.client.deadline import Deadline
from rpk.client.kafka.model import EARLIEST, LATEST, TopicPartition
from rpk.client.records import codes
from rpk.client.records.consumer import BATCH, REQUEST_S, RecordConsumer, library_partitions, library_starts
from rpk.client.records.leader_epochs import Position
from rpk.client.records.librdkafka import ConsumerOptions, library_error
from rpk.client.records.source import Event, Failure, Records, Truncation
from rpk.client.retries import retry
from rpk.out.errors import OperationFailed, RpkError, TransientError

if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Container, Iterable, Mapping

    from rpk.client.records.cluster import Cluster
    from rpk.config.run import Run

COMMIT_FAILED = "cannot commit the offsets of the printed records"
SESSION_TIMEOUT_S = 45.0
POLL_INTERVAL_S = 300.0
POLL_INTERVAL_MAX_S = 86_400.0
"""The largest max.poll.interval.ms that librdkafka accepts."""
_HEARTBEAT_S = 3.0
_COMMIT_S = 10.0
_COMMIT_POLL_S = 0.001
_COMMIT_OVERDUE_S = 1.0
"""After this time without an outcome, a commit is probably being retried."""
_LEAVE_S = 5.0
_CLOSE_MAX_S = 30.0
"""When a close that has defeated the shorter deadlines, which need the GIL, ends the process."""
_STDERR = 2
_MEMBER_ID_S = 1.0
_MEMBER_ID_CHECK_S = 0.01


class GroupConsumer(RecordConsumer):
    """A group member. `committed` holds the positions that the coordinator is known to have stored."""

    def __init__(
        self,
        run: Run,
        cluster: Cluster,
        options: ConsumerOptions,
        *,
        session_timeout_s: float = SESSION_TIMEOUT_S,
        poll_interval_s: float = POLL_INTERVAL_S,
    ) -> None:
        self.group = options.group or ""
        self.heartbeat_s = min(_HEARTBEAT_S, session_timeout_s / 3)
        self.committed: dict[TopicPartition, Position] = {}
        self._topics: set[str] = set()
        self._callbacks: dict[str, Callable[[Any, list[Any]], None]] = {}
        self._poll_interval_s = max(poll_interval_s, session_timeout_s)
        self._is_cooperative = options.balancer == "cooperative-sticky"
        self._paused: set[TopicPartition] = set()
        self._failure: RpkError | None = None
        self._closing = self._revoking = self._ending = False
        self._closed: Future[bool] = Future()
        self._close_callbacks: int | None = None
        """The number of rebalance callbacks within librdkafka's close, once that has begun."""
        self._in_flight: list[tuple[float, dict[TopicPartition, Position]]] = []
        """The commits without an outcome, oldest first, each with the time at which it was sent."""
        self._deferred: dict[TopicPartition, Position] = {}
        self._at_risk: dict[TopicPartition, Position] = {}
        """Positions that were committed while an older commit was in flight."""
        self._revoked_s = 0.0
        overrides = {
            "session.timeout.ms": round(session_timeout_s * 1000),
            "heartbeat.interval.ms": round(self.heartbeat_s * 1000),
            "max.poll.interval.ms": round(self._poll_interval_s * 1000),
            "on_commit": self._on_commit,
        }
        super().__init__(run, cluster, options, overrides)

    def subscribe(
        self,
        topics: Iterable[str],
        on_assign: Callable[[list[TopicPartition]], None],
        on_revoke: Callable[[list[TopicPartition]], None],
        *,
        at_end: Container[TopicPartition] = (),
        cancelled: Callable[[], bool] = lambda: False,
        timed_out: Callable[[], bool] = lambda: False,
    ) -> None:
        """Join the group. `fetch` calls `on_assign` and `on_revoke`, and returns a `Start` for each assigned partition.

        at_end: the partitions that start at their end if they have no commit. Fetching the commits is not retried
        once the read is `cancelled` or has `timed_out`.
        """

        def assigned(_consumer: object, items: list[Any]) -> None:
            self._rebalanced = True
            self._guard_close()
            if self._closing or self._ending:
                return
            keys = [(item.topic, item.partition) for item in items]
            try:
                committed = retry(
                    lambda: self.fetch_commits(keys),
                    "fetching offsets",
                    Deadline(SESSION_TIMEOUT_S),
                    should_retry=lambda error: error.retryable and not (cancelled() or timed_out()),
                    debug=self._run.debug,
                    waiting=self._run.waiting,
                )
            except RpkError as error:
                self._failure = None if cancelled() else error
                return
            self.committed |= committed
            self.add_unchecked(
                {key: Position(LATEST if key in at_end else EARLIEST) for key in keys} | committed
            )
            self._positions |= self._check(keys)
            self._assigned.update(keys)
            self._assign(keys)
            on_assign(keys)

        def revoked(_consumer: object, items: list[Any]) -> None:
            self._rebalanced = True
            self._guard_close()
            if self._closing:
                return
            keys = [(item.topic, item.partition) for item in items]
            self._revoking = True
            try:
                on_revoke(keys)
            finally:
                self._revoking = False
            for state in (self._assigned, self._failed, self._unchecked):
                state.difference_update(keys)
            self._events = [
                each for each in self._events if isinstance(each, Records) or each.key in self._assigned
            ]
            for key in keys:
                self._positions.pop(key, None)
                self.committed.pop(key, None)

        self._callbacks = {"on_assign": assigned, "on_revoke": revoked}
        self.resubscribe(topics)

    def resubscribe(self, topics: Iterable[str]) -> None:
        """Change the subscription. The group assigns the partitions of a new topic, and decides where they start."""
        if (wanted := set(topics)) != self._topics:
            self._topics = wanted
            self._consumer.subscribe(sorted(wanted), **self._callbacks)

    def owned_partitions(self) -> set[TopicPartition]:
        """Return the partitions that are assigned to any member; none if the coordinator does not tell."""
        try:
            with self._cluster.client() as client:
                [group] = client.groups.describe([self.group])
        except RpkError as error:
            self._run.debug(f"the assignments are unknown: {error}")
            return set()
        return {key for member in group.members for key in member.assigned}

    def _fetch(self, timeout_s: float) -> list[Event]:
        events = super()._fetch(timeout_s)
        if self._failure is not None:
            raise self._failure
        self._check_handover()
        self._send_deferred()
        return events

    def _check(self, keys: Collection[TopicPartition]) -> dict[TopicPartition, Position]:
        starts = super()._check(keys)
        # A commit that has passed the check needs no new one for its epoch alone.
        truncated = {each.key for each in self._events if isinstance(each, Truncation)}
        for key, start in starts.items():
            if key in self.committed and self.committed[key].offset == start.offset and key not in truncated:
                self.committed[key] = start
        return starts

    def _start(self, starts: Mapping[TopicPartition, Position]) -> None:
        if starts and self._is_cooperative:
            self._consumer.incremental_unassign(library_partitions(starts))
        if starts:
            self._assign(starts if self._is_cooperative else self._assigned)

    def _assign(self, keys: Collection[TopicPartition]) -> None:
        """Hand partitions to librdkafka: some with the cooperative balancer, otherwise all. Idle ones are paused."""
        starts = {key: self._positions[key] for key in keys if self._is_read(key)}
        # Not OFFSET_END: librdkafka can apply that lookup's result to the next assignment, which skips records.
        idle = {key: Position(0) for key in keys if key not in starts}
        self._consumer.resume(library_partitions(self._paused & starts.keys()))
        self._paused -= starts.keys()
        assign = self._consumer.incremental_assign if self._is_cooperative else self._consumer.assign
        assign(library_starts(starts | idle))
        self._stop(idle)

    def _stop(self, keys: Collection[TopicPartition]) -> None:
        """Pause these partitions; they stay assigned."""
        if assigned := self._assigned.intersection(keys):
            self._paused |= assigned
            self._consumer.pause(library_partitions(assigned))

    def fetch_commits(self, keys: Collection[TopicPartition]) -> dict[TopicPartition, Position]:
        """Return the group's commits; partitions without one are omitted. Raises RpkError."""
        operation = f"cannot fetch the offsets of group {self.group}"
        try:
            items = self._consumer.committed(library_partitions(keys), timeout=REQUEST_S) if keys else ()
        except KafkaException as error:
            raise library_error(error.args[0], operation, self._required_acls("")) from error
        positions = {}
        for item in items:
            key, position = (item.topic, item.partition), Position.of(item.offset, item.leader_epoch)
            if item.error is not None:
                failure = library_error(item.error, operation, self._required_acls(item.topic))
                if failure.retryable:
                    raise failure
                self._events.append(Failure(key, failure))
            elif item.offset >= 0:
                positions[key] = (
                    position if item.metadata == self._mark(key, position) else Position(item.offset)
                )
        return positions

    def _mark(self, key: TopicPartition, position: Position) -> str:
        """Return the metadata of rpk's own commit."""
        return f"rpk:{self._cluster.topic_ids.get(key[0], '')[:8]}:{position.offset}:{position.epoch}"

    def _past_the_end(self, key: TopicPartition, offset: int, end: int) -> RpkError:
        return OperationFailed(
            f"group {self.group} is past the end of {key[0]}/{key[1]}",
            cause=f"its offset is {offset}, but the log ends at {end}, so it is unknown which records the group has read",
            hint=f"choose where to resume with rpk group seek {self.group} --to-offset {key[0]}/{key[1]}=OFFSET",
            name="OFFSET_OUT_OF_RANGE",
        )

    def _read_error(self, error: KafkaError, where: str, topic: str) -> RpkError:
        if error.code() == KafkaError.INCONSISTENT_GROUP_PROTOCOL:
            return OperationFailed(
                f"cannot join group {self.group}",
                cause=f"its members do not support the balancer {self.options.balancer}",
                hint=f"pass --balancer with the BALANCER that rpk group describe {self.group} shows; "
                "kcat and Kafka's console consumer use range",
                name="INCONSISTENT_GROUP_PROTOCOL",
                code=error.code(),
            )
        if error.code() != codes.MAX_POLL_EXCEEDED:
            return super()._read_error(error, where, topic)
        return OperationFailed(
            f"this consumer was removed from group {self.group}",
            cause=f"its output was blocked for more than {self._poll_interval_s:g}s",
            hint="run the command again to resume; process records with --exec if they take that long",
            name="MAX_POLL_EXCEEDED",
        )

    def _on_commit(self, error: object, items: list[Any]) -> None:
        if not self._in_flight:
            return
        offsets = {(item.topic, item.partition): item.offset for item in items}
        pending = ({key: at.offset for key, at in each.items()} for _, each in self._in_flight)
        _, sent = self._in_flight.pop(next((at for at, each in enumerate(pending) if each == offsets), 0))
        if error is not None:
            self._run.debug(f"a commit failed: {error}")
        stored = {(item.topic, item.partition) for item in items if error is None and item.error is None}
        for key in sent.keys() & self._assigned:
            if key in stored:
                self.committed[key] = sent[key]
            else:
                self.committed.pop(key, None)  # a commit that timed out may have been stored

    def commit(self, positions: Mapping[TopicPartition, Position], *, wait: bool) -> None:
        """Commit those positions that are not confirmed yet. With `wait`, raise RpkError unless they are stored.

        librdkafka retries each commit on its own, so an earlier one could replace a later one. Therefore the
        last commit waits for all others, and none is sent while one is overdue: `fetch` sends the newest of
        those that had to wait.

        Except in `on_revoke`, `wait` ends the read: it may discard records.
        """
        self._deferred = {}
        if not wait:
            self._deferred = dict(positions)
            self._send_deferred()
        elif self._revoking:
            self._commit_before_revocation(positions)
        else:
            self._commit_last(dict(positions))

    def _unconfirmed(self, positions: Mapping[TopicPartition, Position]) -> dict[TopicPartition, Position]:
        return {
            key: at
            for key, at in positions.items()
            if key in self._assigned and self.committed.get(key) != at
        }

    def _send(self, positions: Mapping[TopicPartition, Position], *, wait: bool) -> None:
        items = [
            LibraryPartition(*key, at.offset, self._mark(key, at), at.epoch) for key, at in positions.items()
        ]
        try:
            results = self._consumer.commit(offsets=items, asynchronous=not wait)
        except KafkaException as error:
            raise library_error(error.args[0], COMMIT_FAILED, self._required_acls("")) from error
        for item in results or ():
            if item.error is not None:
                raise library_error(item.error, COMMIT_FAILED, self._required_acls(item.topic))

    def _store(self, positions: Mapping[TopicPartition, Position]) -> None:
        def attempt() -> None:
            self._expiry.check()
            self._send(positions, wait=True)

        if positions:
            run = self._run
            retry(attempt, "committing", Deadline(run.timeout_s()), debug=run.debug, waiting=run.waiting)
            self.committed |= positions

    def _send_deferred(self) -> None:
        if not self._deferred:
            return
        positions, now_s = self._unconfirmed(self._deferred), time.monotonic()
        if self._in_flight and (
            now_s - self._in_flight[0][0] >= _COMMIT_OVERDUE_S
            or positions.items() <= self._in_flight[-1][1].items()
        ):
            return
        self._deferred = {}
        if positions:
            self._send(positions, wait=False)
            self._in_flight.append((now_s, positions))

    def _commit_before_revocation(self, positions: Mapping[TopicPartition, Position]) -> None:
        # The library blocks other threads during a callback, so their commit would arrive after the next
        # owner's. librdkafka waits for a missing coordinator for at most the session timeout.
        self._store(self._unconfirmed(positions))
        # A callback cannot poll for the outcome of the commits in flight.
        for _, sent in self._in_flight:
            self._at_risk |= {key: at for key, at in positions.items() if sent.get(key, at) != at}
        self._revoked_s = time.monotonic()

    def _check_handover(self) -> None:
        """Warn if a commit that was in flight during a revocation has replaced the revocation's own."""
        if not self._at_risk or (self._in_flight and self._in_flight[0][0] <= self._revoked_s):
            return
        at_risk, self._at_risk = self._at_risk, {}
        try:
            stored = self.fetch_commits(at_risk)
        except RpkError as error:
            self._run.debug(f"the last commit cannot be verified: {error}")
            stored = {}
        if behind := [
            key for key, at in at_risk.items() if key not in stored or stored[key].offset < at.offset
        ]:
            self._run.out.warning(
                f"a delayed commit may have moved group {self.group} back in {behind[0][0]}/{behind[0][1]} "
                "during a rebalance; records may be printed again"
            )

    def _commit_last(self, positions: dict[TopicPartition, Position]) -> None:
        self._ending = True
        deadline = Deadline(_COMMIT_S)
        while self._in_flight and not deadline.is_expired:
            self._consumer.poll(_COMMIT_POLL_S)  # a callback does not end the poll
        self._check_handover()
        positions = self._unconfirmed(positions)
        if self._in_flight or (
            positions and not _finishes(lambda: self._store(positions), deadline.remaining_s())
        ):
            self._expiry.check()
            raise TransientError(
                COMMIT_FAILED,
                cause=f"the coordinator of group {self.group} has not responded for {_COMMIT_S:g}s",
                hint="check the brokers with rpk cluster health; the next run may print these records again",
                name="TIMED_OUT",
            )

    def close(self) -> None:
        """Leave the group. If its coordinator is down, the membership expires with the session instead."""
        # This timer runs in a thread that needs no GIL. It prints the stacks, and exits with 1.
        faulthandler.dump_traceback_later(_CLOSE_MAX_S, exit=True, file=_STDERR)
        try:
            self._leave()
        finally:
            faulthandler.cancel_dump_traceback_later()

    def _guard_close(self) -> None:
        """Abandon librdkafka's close at a rebalance callback that is not its first, or that comes too late.

        The first callback can end the membership. When another returns, the library calls the terminated group,
        and can wait forever while it holds the GIL (librdkafka issue 4884). So that callback never returns.
        """
        if self._close_callbacks is None:
            return
        self._close_callbacks += 1
        if self._close_callbacks > 1 or self._closed.done():
            with suppress(InvalidStateError):
                self._closed.set_result(False)
            threading.Event().wait()

    def _leave(self) -> None:
        self._closing = True
        member_id = ""
        close = super().close

        def identify_and_close() -> None:
            nonlocal member_id
            member_id = self._member_id()
            # A pending rebalance callback would run in the close, before the close's own: see `_guard_close`.
            while self._run_pending_rebalance():
                self._assigned.clear()
                member_id = self._member_id()
            self._close_callbacks = 0
            close()

        is_closed = _finishes(identify_and_close, _LEAVE_S, self._closed)
        # librdkafka sends no LeaveGroup for a cooperative member without partitions, and a broker may queue one
        # behind a JoinGroup. This request must follow the close, or the consumer would rejoin.
        if member_id and not (is_closed and self._assigned):
            try:
                with self._cluster.client() as client:
                    client.groups.leave(self.group, member_id)
            except RpkError as error:
                self._run.debug(f"the membership expires with its session: {error}")

    def _run_pending_rebalance(self) -> bool:
        """Run the pending callbacks, discarding any records; return whether the assignment changed."""
        self._rebalanced = False
        self._consumer.consume(BATCH, 0)
        return self._rebalanced

    def _member_id(self) -> str:
        """Return the member id, or "". Waits briefly, since a JoinGroup in flight may have reserved one."""
        deadline = Deadline(_MEMBER_ID_S)
        while not (member_id := self._consumer.memberid()) and self._topics and not deadline.is_expired:
            time.sleep(_MEMBER_ID_CHECK_S)
        return member_id or ""


def _finishes(call: Callable[[], None], timeout_s: float, outcome: Future[bool] | None = None) -> bool:
    """Run a librdkafka call that takes no timeout; return whether it finished in time, or raise its exception.

    outcome: setting it to False ends the wait early. It is cancelled if the time runs out.
    """
    outcome = outcome or Future()

    def run() -> None:
        with suppress(InvalidStateError):  # the caller no longer waits
            try:
                call()
            except Exception as error:  # noqa: BLE001 - raised in the caller's thread
                outcome.set_exception(error)
            else:
                outcome.set_result(True)

    threading.Thread(target=run, daemon=True).start()
    try:
        return outcome.result(timeout_s)
    except TimeoutError:
        outcome.cancel()
        return False
