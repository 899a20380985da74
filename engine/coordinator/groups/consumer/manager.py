"""The consumer groups (KIP-848) of one shard: turns requests and timers into responses and records, without
I/O.

A group exists while the log has records of it. A classic group is upgraded when its first KIP-848 member
joins, and downgraded when only classic members remain (`group_consumer_migration_policy`).
"""

import logging
from collections.abc import Callable, Collection
from dataclasses import dataclass

from engine.coordinator.groups import conditions
from engine.coordinator.groups.classic.group import Group
from engine.coordinator.groups.classic.membership import is_storable
from engine.coordinator.groups.classic.rebalance import Rebalance
from engine.coordinator.groups.classic.states import GroupState
from engine.coordinator.groups.consumer.group import ConsumerGroup, Draft
from engine.coordinator.groups.consumer.hosted_members import ClassicMemberHandler
from engine.coordinator.groups.consumer.membership import Membership, check
from engine.coordinator.groups.consumer.messages import (
    ConsumerGroupDescription,
    ConsumerHeartbeat,
    ConsumerHeartbeatResponse,
    ConsumerMemberDescription,
    ResolvedRegexes,
)
from engine.coordinator.groups.consumer.migration import common_protocols, downgrade_group, upgrade_group
from engine.coordinator.groups.consumer.records import RegexKey, RegexMatches
from engine.coordinator.groups.messages import CommittedOffset
from engine.coordinator.groups.modern.errors import HeartbeatRejected
from engine.coordinator.groups.modern.manager import ModernGroups, no_op
from engine.coordinator.groups.modern.member import JOINING_EPOCH
from engine.coordinator.groups.modern.member_timers import MemberTimers
from engine.coordinator.groups.modern.rounds import Rounds, Step
from engine.coordinator.groups.modern.topics import Topics
from engine.coordinator.groups.purposes import OffsetCleanup, Round
from engine.coordinator.groups.records import group_key, offset_key
from engine.coordinator.groups.shard_state import ShardState
from engine.coordinator.groups.timer_key import TimerKey, TimerKind
from engine.model.ids import TopicPartition
from engine.wire.error_codes import ErrorCode

_log = logging.getLogger("engine.coordinator.groups.consumer_groups")

REGEX_REFRESH_INTERVAL_MIN_MS = 10_000
"""The minimum interval between resolving a group's regex subscriptions after topics have changed."""

ResolveRegexes = Callable[[str, frozenset[str]], None]
"""Starts resolving (group id, regexes) in the background. The result goes to `ConsumerGroups.regexes_resolved`."""
_SESSION = TimerKind.CONSUMER_SESSION
"""Cached, because every heartbeat needs it, and an enum lookup is slow."""


@dataclass(slots=True, kw_only=True)
class _RegexResolution:
    """The latest resolution of a group's regex subscriptions."""

    regexes: frozenset[str]
    topics_version: int
    started_at: float
    visible: Callable[[Collection[str]], frozenset[str]]
    is_in_flight: bool = True


class ConsumerGroups(ModernGroups[ConsumerGroup, Draft]):
    """The manager of a shard's consumer groups."""

    def __init__(
        self,
        state: ShardState,
        topics: Topics,
        resolve_regexes: ResolveRegexes,
        rebalance: Rebalance,
        restore_classic: Callable[[str], None],
    ) -> None:
        """`restore_classic` is called after a write that leaves no consumer group under an id, to restore any
        classic group.
        """
        self._state = state
        self._topics = topics
        self._resolve_regexes = resolve_regexes
        self._groups = state.consumer_groups.groups
        self._membership = Membership(
            lambda: state.config, topics, state.consumer_heartbeat_interval_ms, state.clock
        )
        self._rebalance = rebalance
        self._restore_classic = restore_classic
        self._timers = MemberTimers(
            state,
            self._groups,
            session=_SESSION,
            revocation=TimerKind.CONSUMER_REVOCATION,
            session_timeout_ms=self._session_timeout_ms,
        )
        self._rounds = Rounds(state, self._new_draft, self._after_write, self._before_write)
        self.classic_members = ClassicMemberHandler(
            state, topics, self._membership, self._rounds, self._timers
        )
        self._resolutions: dict[str, _RegexResolution] = {}

    def _new_draft(self, group_id: str) -> Draft:
        return Draft(self._groups.get(group_id) or ConsumerGroup(group_id))

    def loaded(self) -> None:
        for group in self:
            group.rebuild_owner_index()
        super().loaded()

    @property
    def assignments(self) -> int:
        """The number of target assignments computed since the start, for metrics."""
        return self._membership.assignments

    # --- heartbeats ----------------------------------------------------------------------------------------------

    def heartbeat(self, token: int, request: ConsumerHeartbeat) -> None:
        """Process a ConsumerGroupHeartbeat, and respond once the records that the response depends on are committed."""

        def on_error(code: ErrorCode, message: str | None = None) -> None:
            self._state.reply(token, ConsumerHeartbeatResponse(error=code, message=message))

        response: ConsumerHeartbeatResponse | None = None

        def decide(draft: Draft) -> Callable[[], None]:
            nonlocal response
            roll_back = no_op
            try:
                classic = self._group_to_upgrade(draft, request)
                if classic is not None and classic.members:
                    roll_back = draft.savepoint()
                    upgrade_group(draft, classic, self._topics)
                self._membership.apply_heartbeat(draft, request)
            except HeartbeatRejected as rejection:
                roll_back()
                response = ConsumerHeartbeatResponse(error=rejection.code, message=str(rejection))
                return stored
            if classic is not None:
                draft.records.append((group_key(request.group_id), None))
                if classic.members:
                    self._rebalance.suspend(classic)
            if draft.group.epoch == draft.group.target_epoch:
                # Reconcile now: the owned partitions refer to the current target, which later joins in this
                # round may change.
                response = self._membership.reconcile_member(draft, request)
            return stored

        def conclude(draft: Draft) -> None:
            nonlocal response
            if response is None:
                response = self._membership.reconcile_member(draft, request)

        def stored() -> None:
            if response is not None:
                self._respond(token, request, response)

        try:
            check(request)
            self._check_size(request)
        except HeartbeatRejected as rejection:
            on_error(rejection.code, str(rejection))
            return
        self._submit_heartbeat(request.group_id, request.member_id, Step(decide, on_error, conclude))

    def renew_session(self, request: ConsumerHeartbeat) -> ConsumerHeartbeatResponse | None:
        """Serve a ConsumerGroupHeartbeat that only postpones a session timeout. This has no output, so it needs
        no step. Return None, and change nothing, if the request needs `heartbeat`.

        The group has no write in flight, so the response depends only on committed records.
        """
        state, group_id, member_id = self._state, request.group_id, request.member_id
        group = self._groups.get(group_id)
        if (
            group is None
            or self._rounds.is_busy(group_id)
            or state.is_write_queue_full
            or not self._membership.changes_nothing(group, request)
        ):
            return None
        timeout_ms, interval_ms = state.consumer_timing_ms(group_id)
        key = TimerKey(_SESSION, group_id, member_id)
        if not state.timers.postpone(key, state.clock.monotonic() + timeout_ms / 1000):
            return None
        state.monitor.active(group_id)
        regex = group.members[member_id].regex
        if regex is not None:
            self._resolve_if_due(group, regex, request)
        return ConsumerHeartbeatResponse(
            member_id=member_id, member_epoch=request.member_epoch, interval_ms=interval_ms
        )

    def _check_size(self, request: ConsumerHeartbeat) -> None:
        if not all(map(is_storable, (request.group_id, request.member_id, request.regex))):
            raise HeartbeatRejected(ErrorCode.INVALID_REQUEST, "an id or the regular expression is too long")
        size = sum(map(len, request.topics or ()))
        if size > self._state.config.member_protocols_bytes_max:
            raise HeartbeatRejected(
                ErrorCode.INVALID_REQUEST, "the subscribed topic names exceed the total size limit"
            )

    def _group_to_upgrade(self, draft: Draft, request: ConsumerHeartbeat) -> Group | None:
        """Return the classic group that this heartbeat upgrades, if any.

        Raises `HeartbeatRejected` if the consumer group cannot be created.
        """
        group_id = draft.group.group_id
        if draft.group.epoch:
            return None
        if group_id in self._state.streams_groups.groups:
            raise HeartbeatRejected(
                ErrorCode.GROUP_ID_NOT_FOUND, f"group {group_id!r} is a streams group: delete it first"
            )
        classic = self._state.groups.get(group_id)
        if draft.is_downgraded or (classic is not None and classic.state is GroupState.DEAD):
            raise HeartbeatRejected(ErrorCode.COORDINATOR_NOT_AVAILABLE, "the group is being replaced")
        if self._state.is_share_group(group_id):
            raise HeartbeatRejected(ErrorCode.GROUP_ID_NOT_FOUND, f"group {group_id!r} is a share group")
        if classic is None:
            if len(self._state.groups) + len(self._groups) >= self._state.config.groups_max:
                raise HeartbeatRejected(
                    ErrorCode.COORDINATOR_NOT_AVAILABLE, "the maximum number of groups is reached"
                )
            return None
        if classic.members and not self._state.config.consumer_migration.may_upgrade:
            raise HeartbeatRejected(
                ErrorCode.GROUP_ID_NOT_FOUND,
                f"group {group_id!r} has members that use the classic protocol: stop them first",
            )
        if classic.members and request.member_epoch != JOINING_EPOCH:
            raise HeartbeatRejected(
                ErrorCode.UNKNOWN_MEMBER_ID,
                "the group was converted to the classic protocol without this member",
            )
        return classic

    def _respond(self, token: int, request: ConsumerHeartbeat, response: ConsumerHeartbeatResponse) -> None:
        self._state.reply(token, response)
        group = self._groups.get(request.group_id)
        member = group.members.get(request.member_id) if group is not None else None
        if group is not None and member is not None and member.regex is not None:
            self._resolve_if_due(group, member.regex, request)

    # --- regular expressions -------------------------------------------------------------------------------------

    def _resolve_if_due(self, group: ConsumerGroup, regex: str, request: ConsumerHeartbeat) -> None:
        """Start resolving the group's regex subscriptions if the last result may be outdated."""
        last, now = self._resolutions.get(group.group_id), self._state.clock.monotonic()
        if last is not None:
            age_ms = (now - last.started_at) * 1000
            is_due = (
                regex not in last.regexes
                or regex not in group.matches  # dropped when its last subscriber left
                or (last.topics_version != self._topics.version and age_ms >= REGEX_REFRESH_INTERVAL_MIN_MS)
                or age_ms >= self._state.config.consumer_regex_refresh_ms
            )
            if last.is_in_flight or not is_due:
                return
        regexes = group.regexes()
        self._resolutions[group.group_id] = _RegexResolution(
            regexes=regexes, topics_version=self._topics.version, started_at=now, visible=request.visible
        )
        self._resolve_regexes(group.group_id, regexes)

    def regexes_resolved(self, resolved: ResolvedRegexes) -> None:
        """Store the topics that the group's regex subscriptions resolved to."""
        resolution = self._resolutions.get(resolved.group_id)
        if resolution is None:
            return
        resolution.is_in_flight = False
        matches = {regex: resolution.visible(topics) for regex, topics in resolved.matches.items()}

        def decide(draft: Draft) -> Callable[[], None]:
            group = draft.group
            used = group.regexes()
            is_changed = False
            for regex, topics in matches.items():
                stored_matches = group.matches.get(regex)
                if regex in used and (stored_matches is None or stored_matches.topics != topics):
                    value = RegexMatches(topics=topics, timestamp_ms=self._state.now_ms())
                    draft.put(RegexKey(group.group_id, regex), value)
                    is_changed = is_changed or bool(topics) or stored_matches is not None
            if is_changed:
                self._membership.bump_epoch_if_changed(draft, is_changed=True)
            return no_op

        def on_error(_code: ErrorCode) -> None:
            self._resolutions.pop(resolved.group_id, None)

        self._rounds.submit(resolved.group_id, Step(decide, on_error))

    # --- time ----------------------------------------------------------------------------------------------------

    def _before_write(self, draft: Draft) -> None:
        """Downgrade the group to a classic group if all remaining members use the classic protocol.

        The members must be at the same epoch, which becomes the generation. A member at another epoch would
        lose its partitions without committing its offsets.
        """
        members = draft.group.members
        if (
            members
            and draft.records
            and self._state.config.consumer_migration.may_downgrade
            and all(member.classic is not None for member in members.values())
            and len({draft.group.current_assignment(member_id).epoch for member_id in members}) == 1
            and common_protocols(draft.group)
        ):
            _log.info("group %s: no member uses broker-side assignment", draft.group.group_id)
            downgrade_group(draft, self._topics, self._state.now_ms())

    def _after_write(self, finished_round: Round) -> None:
        for member_id in finished_round.reassigned_members:
            self._timers.update_timers(finished_round.group_id, member_id)
        if finished_round.group_id in self._groups:
            self._state.reduce_to_offsets(finished_round.group_id)
        else:
            self._membership.forget(finished_round.group_id)
            self._resolutions.pop(finished_round.group_id, None)
            self._restore_classic(finished_round.group_id)

    def _session_timeout_ms(self, group_id: str, member_id: str) -> int:
        group = self._groups.get(group_id)
        member = group.members.get(member_id) if group is not None else None
        if member is not None and member.classic is not None:
            return member.classic.session_timeout_ms
        return self._state.consumer_session_timeout_ms(group_id)

    def _remove_expired_member(self, draft: Draft, key: TimerKey) -> None:
        is_session = key.kind is _SESSION
        reason = "missed its session timeout" if is_session else "did not revoke its partitions in time"
        _log.info("group %s: member %s %s and is removed", key.group_id, key.member_id, reason)
        member = draft.group.members[key.member_id]
        if is_session:
            timeout_ms = self._session_timeout_ms(key.group_id, key.member_id)
            self._state.monitor.session_timed_out(key.group_id, member, timeout_ms)
        else:
            cause = f"{conditions.describe(member)} {reason} ({member.rebalance_timeout_ms} ms)"
            self._state.monitor.poll_timed_out(key.group_id, cause)
        self._membership.remove(draft, key.member_id)

    # --- offsets and deletion ------------------------------------------------------------------------------------

    def topics_read(self, group_id: str) -> frozenset[str]:
        """Return the topics that the group's members subscribe to."""
        return self._groups[group_id].topics() if group_id in self._groups else frozenset()

    def expire(self, now_ms: int | None = None) -> None:
        """Delete expired offsets of unsubscribed topics, and empty groups without offsets.

        Retention counts from when the last member left, because an active member may have had nothing to
        commit for a long time.
        """
        now_ms = self._state.expiry_ms() if now_ms is None else now_ms
        retention_ms = self._state.config.offset_retention_ms
        if retention_ms is None:
            return
        for group_id, group in tuple(self._groups.items()):
            if self._state.is_write_queue_full:
                return
            if not group.has_resolved_topics:
                continue
            offsets = self._state.table.offsets(group_id)
            staged = self._state.staged_partitions(group_id)
            in_flight = self._state.offsets_in_flight(group_id) | staged
            topics = group.topics()
            expired = [
                partition
                for partition, offset in offsets.items()
                if partition not in in_flight
                and partition.topic not in topics
                and self._is_expired(offset, group.emptied_ms, retention_ms, now_ms)
            ]
            if expired and not group.members:
                self._state.monitor.offsets_expired(group_id, len(expired), retention_ms)
            if expired:
                cleanup = OffsetCleanup(group_id=group_id, partitions=tuple(expired))
                self._state.write(cleanup, _tombstones(group_id, expired))
            if not group.members and len(expired) == len(offsets) and not in_flight:
                self._delete_if_empty(group_id)

    def _is_expired(self, offset: CommittedOffset, emptied_ms: int, retention_ms: int, now_ms: int) -> bool:
        due_ms = offset.expire_timestamp_ms
        if due_ms < 0:
            due_ms = max(offset.commit_timestamp_ms, emptied_ms) + retention_ms
        return now_ms >= due_ms

    # --- reading -------------------------------------------------------------------------------------------------

    def describe(self, group_id: str) -> ConsumerGroupDescription:
        """Return the ConsumerGroupDescribe result for one group."""
        group = self._groups.get(group_id)
        if group is None:
            is_classic = group_id in self._state.groups
            return ConsumerGroupDescription(
                group_id=group_id,
                error=ErrorCode.GROUP_ID_NOT_FOUND,
                message=f"Group {group_id} is not a consumer group."
                if is_classic
                else f"Group {group_id} not found.",
            )
        return ConsumerGroupDescription(
            group_id=group_id,
            state=group.state,
            epoch=group.epoch,
            target_epoch=group.target_epoch,
            assignor=self._membership.assignor(group),
            members=tuple(
                ConsumerMemberDescription(
                    member_id=member_id,
                    subscription=subscription,
                    current=group.current_assignment(member_id),
                    target=group.target(member_id),
                )
                for member_id, subscription in group.members.items()
            ),
            topics=group.topics(),
        )


def _tombstones(group_id: str, partitions: Collection[TopicPartition]) -> list[tuple[bytes, None]]:
    return [(offset_key(group_id, partition), None) for partition in sorted(partitions)]
