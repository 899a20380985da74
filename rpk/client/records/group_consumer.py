"""A consumer group member: resolves where each assigned partition starts, and tracks which commits were confirmed."""

from __future__ import annotations

import faulthandler
import threading
import time
from collections import defaultdict
from collections.abc import Callable, Container, Iterable, Mapping, Sequence
from concurrent.futures import Future, InvalidStateError
from contextlib import suppress
from typing import Any

from confluent_kafka import OFFSET_BEGINNING, OFFSET_END, KafkaError

from rpk.client.deadline import Deadline
from rpk.client.kafka.client import connect
from rpk.client.kafka.model import EARLIEST, LATEST, TopicPartition
from rpk.client.records import codes
from rpk.client.records.consumer import BATCH, COMMIT_FAILED, Message, RecordConsumer, records_deleted
from rpk.client.records.leader_epochs import EpochHistory, Position, truncation_text
from rpk.client.records.librdkafka import ConsumerOptions, library_error
from rpk.client.retries import retry
from rpk.config.run import Run
from rpk.out.errors import OperationFailed, RpkError, TransientError

SESSION_TIMEOUT_S = 45.0
POLL_INTERVAL_S = 300.0
POLL_INTERVAL_MAX_S = 86_400.0
"""The largest max.poll.interval.ms that librdkafka accepts."""
_HEARTBEAT_S = 3.0
_REQUEST_S = 3.0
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
    """A group member. `committed` holds the offsets that the coordinator is known to have stored."""

    def __init__(
        self,
        run: Run,
        options: ConsumerOptions,
        *,
        session_timeout_s: float = SESSION_TIMEOUT_S,
        poll_interval_s: float = POLL_INTERVAL_S,
    ) -> None:
        self.heartbeat_s = min(_HEARTBEAT_S, session_timeout_s / 3)
        self.committed: dict[TopicPartition, int] = {}
        self.deleted = 0
        """The number of offsets that were deleted before the group read them."""
        self.starts_at_end = options.reset_to_end
        self._epochs: defaultdict[TopicPartition, EpochHistory] = defaultdict(EpochHistory)
        self.initial_partitions: Container[TopicPartition] | None = None
        """The partitions that existed when the read began, if they are known."""
        self._topics: set[str] = set()
        self._dropped: set[str] = set()
        """The topics that have left the subscription, but may still be assigned."""
        self._callbacks: dict[str, Callable[[Any, list[Any]], None]] = {}
        self._options = options
        self._poll_interval_s = max(poll_interval_s, session_timeout_s)
        self._paused: set[TopicPartition] = set()
        self._assigned: set[TopicPartition] = set()
        self._failure: RpkError | None = None
        self._subscribed = False
        self._closing = False
        self._closed: Future[bool] = Future()
        self._close_callbacks: int | None = None
        """The number of rebalance callbacks within librdkafka's close, once that has begun."""
        self._revoking = False
        self._ending = False
        self._in_flight: list[tuple[float, dict[TopicPartition, int]]] = []
        """The commits without an outcome, oldest first, each with the time at which it was sent."""
        self._deferred: dict[TopicPartition, int] = {}
        self._at_risk: dict[TopicPartition, int] = {}
        """Offsets that were committed while an older commit was in flight."""
        self._revoked_s = 0.0
        overrides = {
            "auto.offset.reset": "error",
            "session.timeout.ms": round(session_timeout_s * 1000),
            "heartbeat.interval.ms": round(self.heartbeat_s * 1000),
            "max.poll.interval.ms": round(self._poll_interval_s * 1000),
            "on_commit": self._on_commit,
        }
        super().__init__(run, options, outage_s=None, overrides=overrides)

    def subscribe(
        self,
        topics: list[str],
        on_assign: Callable[[dict[TopicPartition, int]], None],
        on_revoke: Callable[[list[TopicPartition]], None],
        *,
        cancelled: Callable[[], bool] = lambda: False,
        timed_out: Callable[[], bool] = lambda: False,
    ) -> None:
        """Join the group. `fetch` calls `on_assign` with the start offsets (negative: not known yet) and `on_revoke`.

        Fetching those offsets is not retried once the read is `cancelled` or has `timed_out`.
        """

        def should_retry(error: RpkError) -> bool:
            return error.retryable and not (cancelled() or timed_out())

        def assigned(consumer: Any, items: list[Any]) -> None:  # noqa: ANN401 - librdkafka's Consumer
            self._rebalanced = True
            self._guard_close()
            if self._closing or self._ending:
                return
            try:
                starts = self._start_offsets([(item.topic, item.partition) for item in items], should_retry)
            except RpkError as error:
                self._failure = None if cancelled() else error
                return
            if paused := self._paused & starts.keys():
                consumer.resume([self._topic_partition(*key) for key in paused])
                self._paused -= paused
            for key, offset in starts.items():
                self._epochs[key].note(Position(offset, self._known_epoch(key, offset)))
            items = self._start_items(starts)
            if self._options.balancer == "cooperative-sticky":
                consumer.incremental_assign(items)
            else:
                consumer.assign(items)
            self._assigned |= starts.keys()
            self._starts |= starts
            on_assign(starts)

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
            self._assigned.difference_update(keys)
            for key in keys:
                for state in (self._starts, self.reached, self._corruption_errors, self.committed):
                    state.pop(key, None)
                for history in (self._epochs, self._known_epochs, self._truncated):
                    history.pop(key, None)

        self._topics = set(topics)
        self._callbacks = {"on_assign": assigned, "on_revoke": revoked}
        self._consumer.subscribe(topics, **self._callbacks)
        self._subscribed = True

    def add(self, starts: Mapping[TopicPartition, int]) -> None:
        """Subscribe to the topics of these partitions. The group assigns them, and decides where they start."""
        if topics := {topic for topic, _ in starts} - self._topics:
            self._topics |= topics
            self._dropped -= topics
            self._consumer.subscribe(sorted(self._topics), **self._callbacks)

    def drop(self, topic: str) -> None:
        """Unsubscribe from a topic, so that the group can assign it to a member that may read it."""
        self._dropped = {name for name, _ in self._assigned if name in self._dropped} | {topic}
        self._topics.discard(topic)
        self._consumer.subscribe(sorted(self._topics), **self._callbacks)

    def owned_partitions(self) -> set[TopicPartition]:
        """Return the partitions that are assigned to any member; none if the coordinator does not tell."""
        try:
            with connect(self._run, deadline=Deadline(_REQUEST_S)) as client:
                [group] = client.groups.describe([self._group])
        except RpkError as error:
            self._debug(f"the assignments are unknown: {error}")
            return set()
        return {key for member in group.members for key in member.assigned}

    def _starts_at_end(self, key: TopicPartition) -> bool:
        """Whether a partition without a commit starts at its end. One that appeared later has only new records."""
        return self.starts_at_end and (self.initial_partitions is None or key in self.initial_partitions)

    def fetch(self, timeout_s: float) -> list[Message]:
        """Return the records that have arrived, except those of partitions that were revoked meanwhile."""
        records = super().fetch(timeout_s)
        if self._failure is not None:
            raise self._failure
        self._check_handover()
        self._send_deferred()
        if not self._rebalanced:
            return records
        for key in self.reached.keys() - self._assigned:
            del self.reached[key]
        return [record for record in records if (record.topic(), record.partition()) in self._assigned]

    def finish(self, partitions: Iterable[TopicPartition]) -> None:
        """Stop fetching these partitions; they stay assigned."""
        keys = list(partitions)
        for key in keys:
            self._corruption_errors.pop(key, None)
            self._truncated.pop(key, None)
        self._paused.update(keys)
        self._consumer.pause([self._topic_partition(*key) for key in keys])

    def positions(self) -> dict[TopicPartition, int]:
        """Return the next offset of each partition that is still being fetched."""
        return {key: offset for key, offset in super().positions().items() if key not in self._paused}

    def note_delivered(self, key: TopicPartition, offset: int, epoch: int | None) -> None:
        """Note the leader epoch to commit with a next offset. None: that of the last record or marker fetched."""
        position = self._validated_positions({key: offset})[key] if epoch is None else Position(offset, epoch)
        self._epochs[key].note(position)

    def _commit_epoch(self, key: TopicPartition, offset: int) -> int:
        return self._epochs[key].epoch_at(offset)

    def _restart(self, key: TopicPartition, start: int) -> None:
        for state in (self._epochs, self.committed, self._deferred):
            state.pop(key, None)
        if self._options.balancer == "cooperative-sticky":
            super()._restart(key, start)
            return
        # The other balancers allow only a whole assignment.
        current = super().positions()
        self._starts |= {each: offset for each, offset in current.items() if offset >= 0} | {key: start}
        self._known_epochs |= self._validated_positions(
            {each: offset for each, offset in self._starts.items() if each != key}
        )
        self._consumer.assign(self._start_items(self._starts))
        self._consumer.pause([self._topic_partition(*each) for each in self._paused & self._assigned])

    def committed_offsets(self, partitions: Iterable[TopicPartition]) -> dict[TopicPartition, int]:
        """Fetch the group's offsets from the coordinator; partitions without one are omitted. Raises RpkError."""
        return {key: position.offset for key, position in self._committed_positions(partitions).items()}

    def _committed_positions(self, partitions: Iterable[TopicPartition]) -> dict[TopicPartition, Position]:
        operation = f"cannot fetch the offsets of group {self._group}"
        try:
            items = self._consumer.committed(
                [self._topic_partition(*key) for key in partitions], timeout=_REQUEST_S
            )
        except self._exception as error:
            raise library_error(error.args[0], operation, self._required_acls("")) from error
        for item in items:
            if item.error is not None:
                failure = library_error(item.error, operation, self._required_acls(item.topic))
                self._raise_unless_late(item.topic, failure)
        return {
            (item.topic, item.partition): Position.of(item.offset, item.leader_epoch)
            for item in items
            if item.offset >= 0
        }

    def lags(self, keys: Sequence[TopicPartition]) -> list[int]:
        """Return how many offsets the group has yet to read in each partition; 0 if one attempt does not tell."""
        try:
            latest = self._offsets_at(list(keys), LATEST, Deadline(_REQUEST_S))
            earliest = self._offsets_at(list(keys), EARLIEST, Deadline(_REQUEST_S))
            starts = (latest if self.starts_at_end else earliest) | self.committed_offsets(keys)
        except RpkError as error:
            self._debug(f"the lag is unknown: {error}")
            return [0] * len(keys)
        return [max(0, latest[key] - max(starts[key], earliest[key])) for key in keys]

    def _start_offsets(
        self, keys: list[TopicPartition], should_retry: Callable[[RpkError], bool]
    ) -> dict[TopicPartition, int]:
        """Resolve the start offsets here, because librdkafka would reset an invalid one without reporting it."""
        if not keys:
            return {}
        positions = retry(
            lambda: self._committed_positions(keys),
            "fetching offsets",
            Deadline(SESSION_TIMEOUT_S),
            should_retry=should_retry,
            debug=self._debug,
            waiting=self._waiting,
        )
        committed = {key: position.offset for key, position in positions.items()}
        self.committed |= committed
        self._known_epochs |= positions
        to_end = set(filter(self._starts_at_end, keys))
        try:
            earliest = self._offsets_at(keys, EARLIEST, Deadline(_REQUEST_S))
            latest = self._offsets_at(keys, LATEST, Deadline(_REQUEST_S))
        except RpkError as error:
            # A partition without a leader must not hold up the others.
            self._debug(f"the start offsets cannot be validated: {error}")
            return {key: OFFSET_END if key in to_end else OFFSET_BEGINNING for key in keys} | committed
        starts = earliest | {key: latest[key] for key in to_end}
        # Only a log whose epoch has changed since the commit can have been truncated.
        truncated = self._find_truncations(
            {
                key: position
                for key, position in positions.items()
                if key in self._end_positions and position.epoch < self._end_positions[key].epoch
            }
        )
        for key, offset in committed.items():
            name = f"{key[0]}/{key[1]}"
            if lost := truncated.get(key):
                offset = lost.start
                del self._known_epochs[key]
                self.committed[key] = -1  # the same offset in the new epoch needs another commit
                self._run.out.warning(f"{truncation_text(key, lost)}; group {self._group} resumes there")
            if offset < earliest[key]:
                starts[key] = earliest[key]
                self.deleted += earliest[key] - offset
                self._run.out.warning(
                    f"offsets {offset} to {earliest[key] - 1} of {name} were deleted before group {self._group} read them"
                )
            elif offset > latest[key] and self._is_past_the_log(key, offset):
                self._run.out.warning(
                    f"the committed offset {offset} is past the end of {name}; resuming at {starts[key]}"
                )
            else:
                starts[key] = offset
        return starts

    def _is_past_the_log(self, key: TopicPartition, offset: int) -> bool:
        return offset > self._log_end(key)

    def _out_of_range(self, key: TopicPartition, offset: int) -> None:
        """Fail the next fetch, so that the records before the gap are delivered and committed first."""
        self._corruption_errors[key] = records_deleted(
            f"{key[0]}/{key[1]} no longer has offset {offset}",
            hint="run the command again to resume at the oldest remaining record",
        )

    def _read_error(self, message: Message) -> RpkError:
        code = message.error().code()
        if code == KafkaError.INCONSISTENT_GROUP_PROTOCOL:
            return OperationFailed(
                f"cannot join group {self._group}",
                cause=f"its members do not support the balancer {self._options.balancer}",
                hint=f"pass --balancer with the BALANCER that rpk group describe {self._group} shows; "
                "kcat and Kafka's console consumer use range",
                name="INCONSISTENT_GROUP_PROTOCOL",
                code=code,
            )
        if code != codes.MAX_POLL_EXCEEDED:
            return super()._read_error(message)
        return OperationFailed(
            f"this consumer was removed from group {self._group}",
            cause=f"its output was blocked for more than {self._poll_interval_s:g}s",
            hint="run the command again to resume; process records with --exec if they take that long",
            name="MAX_POLL_EXCEEDED",
        )

    def _on_commit(self, error: object, items: list[Any]) -> None:
        if not self._in_flight:
            return
        offsets = {(item.topic, item.partition): item.offset for item in items}
        at = next((at for at, (_, each) in enumerate(self._in_flight) if each == offsets), 0)
        _, sent = self._in_flight.pop(at)
        if error is not None:
            self._debug(f"a commit failed: {error}")
        stored = {(item.topic, item.partition) for item in items if error is None and item.error is None}
        for key in sent.keys() & self._assigned:
            if key in stored:
                self.committed[key] = sent[key]
            else:
                self.committed.pop(key, None)  # a commit that timed out may have been stored

    def commit(self, offsets: Mapping[TopicPartition, int], *, wait: bool) -> None:
        """Commit those offsets that are not confirmed yet. With `wait`, raise RpkError unless they are stored.

        librdkafka retries each commit on its own, so an earlier one could replace a later one. Therefore the
        last commit waits for all others, and none is sent while one is overdue: `fetch` sends the newest of
        those that had to wait.

        Except in `on_revoke`, `wait` ends the read: it may discard records.
        """
        self._deferred = {}
        if not wait:
            self._deferred = dict(offsets)
            self._send_deferred()
        elif self._revoking:
            self._commit_before_revocation(offsets)
        else:
            self._commit_last(dict(offsets))

    def _unconfirmed(self, offsets: Mapping[TopicPartition, int]) -> dict[TopicPartition, int]:
        return {
            key: offset
            for key, offset in offsets.items()
            if key in self._assigned and key[0] not in self._dropped and self.committed.get(key) != offset
        }

    def _send_deferred(self) -> None:
        if not self._deferred:
            return
        offsets, now_s = self._unconfirmed(self._deferred), time.monotonic()
        if self._in_flight and (
            now_s - self._in_flight[0][0] >= _COMMIT_OVERDUE_S
            or offsets.items() <= self._in_flight[-1][1].items()
        ):
            return
        self._deferred = {}
        if offsets:
            super().commit(offsets, wait=False)
            self._in_flight.append((now_s, offsets))

    def _commit_before_revocation(self, offsets: Mapping[TopicPartition, int]) -> None:
        # The library blocks other threads during a callback, so their commit would arrive after the next
        # owner's. librdkafka waits for a missing coordinator for at most the session timeout.
        latest = {key: at for key, at in offsets.items() if key[0] not in self._dropped}
        offsets = self._unconfirmed(offsets)
        super().commit(offsets, wait=True)
        self.committed |= offsets
        # A callback cannot poll for the outcome of the commits in flight.
        for _, sent in self._in_flight:
            self._at_risk |= {key: at for key, at in latest.items() if sent.get(key, at) != at}
        self._revoked_s = time.monotonic()

    def _check_handover(self) -> None:
        """Warn if a commit that was in flight during a revocation has replaced the revocation's own."""
        if not self._at_risk or (self._in_flight and self._in_flight[0][0] <= self._revoked_s):
            return
        at_risk, self._at_risk = self._at_risk, {}
        try:
            stored = self.committed_offsets(at_risk)
        except RpkError as error:
            self._debug(f"the last commit cannot be verified: {error}")
            stored = {}
        if behind := [key for key, offset in at_risk.items() if stored.get(key, -1) < offset]:
            self._run.out.warning(
                f"a delayed commit may have moved group {self._group} back in {behind[0][0]}/{behind[0][1]} "
                "during a rebalance; records may be printed again"
            )

    def _commit_last(self, offsets: dict[TopicPartition, int]) -> None:
        self._ending = True
        deadline = Deadline(_COMMIT_S)
        while self._in_flight and not deadline.is_expired:
            self._consumer.poll(_COMMIT_POLL_S)  # a callback does not end the poll
        self._check_handover()
        offsets = self._unconfirmed(offsets)
        commit = super().commit
        if self._in_flight or (
            offsets and not _finishes(lambda: commit(offsets, wait=True), deadline.remaining_s())
        ):
            self._expiry.check()
            raise TransientError(
                COMMIT_FAILED,
                cause=f"the coordinator of group {self._group} has not responded for {_COMMIT_S:g}s",
                hint="check the brokers with rpk cluster health; the next run may print these records again",
                name="TIMED_OUT",
            )
        self.committed |= offsets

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
                with connect(self._run, deadline=Deadline(_REQUEST_S)) as client:
                    client.groups.leave(self._group, member_id)
            except RpkError as error:
                self._debug(f"the membership expires with its session: {error}")

    def _run_pending_rebalance(self) -> bool:
        """Run the pending callbacks, discarding any records; return whether the assignment changed."""
        self._rebalanced = False
        self._consumer.consume(BATCH, 0)
        return self._rebalanced

    def _member_id(self) -> str:
        """Return the member id, or "". Waits briefly, since a JoinGroup in flight may have reserved one."""
        deadline = Deadline(_MEMBER_ID_S)
        while not (member_id := self._consumer.memberid()) and self._subscribed and not deadline.is_expired:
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
