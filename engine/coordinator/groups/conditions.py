"""Conditions (`engine.base.conditions`) raised by groups: rejected members and commits, and repeated rebalances."""

import logging
from functools import partial
from typing import TYPE_CHECKING, Protocol

from engine.base.bounded import BoundedDict
from engine.base.clock import Clock
from engine.base.conditions import RECENT_S, Kind
from engine.base.repeats import KEYS_MAX, Repeats
from engine.wire.error_codes import ErrorCode

if TYPE_CHECKING:
    from engine.coordinator.groups.classic.member import Member

TIMEOUT_WINDOW_S = 900.0
"""Two timeouts within this time are a pattern. It spans several default poll intervals."""
POLL_INTERVALS_MAX = 5
"""A member that leaves after more poll intervals than this is assumed to have shut down."""
SHORT_STAYS = 10
"""This many members that leave within `SHORT_STAY_MS` of joining, in `RECENT_S`, are a restart loop."""
SHORT_STAY_MS = 10_000
SHORT_RETENTION_MS = 86_400_000
"""With a shorter offset retention, expiry is reported even if the group does not return."""

_kind = partial(
    Kind,
    area="groups",
    resource="group",
    logger=logging.getLogger("engine.coordinator.groups"),
    expires_s=RECENT_S,
    log_level=logging.INFO,
)

REBALANCING = _kind(
    name="group_keeps_rebalancing",
    summary="group {subject} keeps rebalancing because members keep leaving or rejoining",
    fix="check the consumers for restarts and for exceeding max.poll.interval.ms; "
    "with group.instance.id, a restart causes no rebalance",
)
RESTARTING = _kind(
    name="group_members_restarting",
    summary="consumers of group {subject} keep joining and leaving within seconds",
    fix="the consumers' logs show why they exit; rpk group why shows whether they stop at the same offset",
    explains=(REBALANCING.name,),
    expires_s=30.0,
)
REMOVED_MEMBER_COMMITS = _kind(
    name="commit_by_removed_member",
    summary="offset commits of group {subject} are rejected because the consumer was removed from the group",
    fix="raise the consumer's max.poll.interval.ms or session.timeout.ms, or process fewer records per poll",
)
SESSION_TIMEOUTS = _kind(
    name="group_session_timeouts",
    summary="group {subject} keeps rebalancing because members miss their session timeout",
    fix="check the consumers for crashes, pauses and network loss, or raise session.timeout.ms "
    "(for newer group protocols, a group config such as consumer.session.timeout.ms)",
    explains=(REBALANCING.name, REMOVED_MEMBER_COMMITS.name),
)
POLL_TIMEOUTS = _kind(
    name="group_poll_timeouts",
    summary="group {subject} rebalances because members exceed max.poll.interval.ms",
    fix="raise the consumer's max.poll.interval.ms, or process fewer records per poll (max.poll.records)",
    explains=(REBALANCING.name, REMOVED_MEMBER_COMMITS.name),
)
DUPLICATE_INSTANCE = _kind(
    name="duplicate_group_instance_id",
    summary="two consumers of group {subject} use the same group.instance.id, so one is fenced",
    fix="give each consumer its own group.instance.id, or stop the duplicate",
    explains=(REBALANCING.name,),
)
INCOMPATIBLE = _kind(
    name="incompatible_group_protocol",
    summary="a client cannot join group {subject} because its assignors or protocol are incompatible",
    fix="give all members a common partition.assignment.strategy (or a supported group.remote.assignor), "
    "or give the client another group.id",
)
FULL = _kind(
    name="group_full",
    summary="consumers cannot join group {subject} because it has reached its maximum size",
    fix="run fewer consumers in the group",
)
SESSION_TIMEOUT_REJECTED = _kind(
    name="session_timeout_rejected",
    summary="a consumer cannot join group {subject} because its session timeout is outside the allowed range",
    fix="change the consumer's session.timeout.ms, or the range: rpk cluster config set "
    "group_min_session_timeout_ms MS (or group_max_session_timeout_ms)",
)
STATE_TOO_LARGE = _kind(
    name="group_state_too_large",
    summary="the state of group {subject} is too large to store, so it cannot finish a rebalance",
    fix="split the group, or subscribe its members to fewer topics",
    explains=(REBALANCING.name,),
    log_level=logging.ERROR,
)
OUTSIDER_COMMITS = _kind(
    name="commit_by_non_member",
    summary="offset commits of group {subject} are rejected because they come from outside the active group",
    fix="give consumers that assign their own partitions another group.id; stop the group before resetting its offsets",
)
METADATA_TOO_LARGE = _kind(
    name="offset_metadata_too_large",
    summary="offset commits of group {subject} are rejected because their metadata is too large",
    fix="commit less metadata with each offset",
)
OFFSETS_EXPIRED = _kind(
    name="group_offsets_expired",
    summary="the committed offsets of group {subject} expired, so its consumers start at auto.offset.reset",
    fix="keep offsets longer: rpk cluster config set group_offset_retention_sec SECONDS; "
    "set the position with rpk group seek",
)
TOO_MANY_GROUPS = _kind(
    name="too_many_groups",
    resource="cluster",
    summary="new groups are rejected because the coordinator holds too many",
    fix="reuse group ids, and delete unused groups: rpk group delete GROUP",
)

_HEARTBEAT_ERRORS = {
    ErrorCode.FENCED_INSTANCE_ID: DUPLICATE_INSTANCE,
    ErrorCode.UNRELEASED_INSTANCE_ID: DUPLICATE_INSTANCE,
    ErrorCode.UNSUPPORTED_ASSIGNOR: INCOMPATIBLE,
    ErrorCode.GROUP_MAX_SIZE_REACHED: FULL,
}


class Client(Protocol):
    """A member or a request that identifies its client."""

    @property
    def client_id(self) -> str: ...

    @property
    def client_host(self) -> str: ...


def describe(client: Client) -> str:
    """Return the client id and address of a member or request."""
    return f"client {client.client_id[:100]!r} at {client.client_host.removeprefix('/')}"


def heartbeat_rejected(group_id: str, client: str, code: ErrorCode, message: str | None) -> None:
    """Report a rejected ConsumerGroupHeartbeat, unless the error is a normal part of the protocol."""
    kind = _HEARTBEAT_ERRORS.get(code)
    if kind is not None:
        fix = "run fewer consumers, or run rpk cluster config set group_consumer_max_size COUNT"
        kind.report(group_id, f"{client}: {message or code.name}", fix=fix if kind is FULL else None)


def instance_fenced(group_id: str, instance_id: str | None) -> None:
    """Report a request from a static member that another one has replaced."""
    cause = f"the earlier consumer with group.instance.id {instance_id!r:.100} gets FENCED_INSTANCE_ID"
    DUPLICATE_INSTANCE.report(group_id, cause)


class GroupMonitor:
    """Reports events that recur in the groups of one shard. Single ones, like a consumer's crash, are normal."""

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._timeouts = Repeats(2, TIMEOUT_WINDOW_S, gap_s=5.0)
        self._changes = Repeats(4, RECENT_S, gap_s=1.0)
        self._rebalances = Repeats(20, RECENT_S, gap_s=1.0)
        self._short_stays = Repeats(SHORT_STAYS, RECENT_S, gap_s=1.0)
        self._late_leaves = Repeats(1, TIMEOUT_WINDOW_S)
        """Clients that left without a reason about a poll interval after joining."""
        self._returns = Repeats(1, TIMEOUT_WINDOW_S)
        """Groups to which such a client returned."""
        self._commits = Repeats(3, RECENT_S, gap_s=1.0)
        self._expired: dict[str, str] = BoundedDict(KEYS_MAX)
        """The cause to report for each group whose offsets expired, should it return."""

    def rebalancing(self, group_id: str, reason: str) -> None:
        """Count a rebalance of a classic group."""
        if self._rebalances.add(group_id, self._clock.monotonic()):
            # A client's own reason follows the semicolon, and may name topics.
            REBALANCING.report(group_id, f"the last rebalance: {reason.partition(';')[0]}")

    def joined(self, group_id: str, member: Member, members: int) -> None:
        """Count a new member of a classic group that now has `members`. Joins alone are a scale-up."""
        self.active(group_id)
        now_s = self._clock.monotonic()
        if self._late_leaves.is_recurring((group_id, describe(member)), now_s):
            self._returns.add(group_id, now_s)
        if (
            members > 1
            and self._changes.add((group_id, "join"), now_s)
            and self._changes.is_recurring((group_id, "leave"), now_s)
        ):
            cause = f"members joined and left at least 4 times in {RECENT_S:g} s, most recently {describe(member)}"
            REBALANCING.report(group_id, cause)

    def left(self, group_id: str, member: Member, reason: str) -> None:
        """Count a LeaveGroup. Clients also send one when the application stops polling."""
        now_s = self._clock.monotonic()
        self._changes.add((group_id, "leave"), now_s)
        interval_ms = member.rebalance_timeout_ms
        age_ms = 0 if member.joined_s is None else (now_s - member.joined_s) * 1000
        if member.joined_s is not None and age_ms < SHORT_STAY_MS and self._short_stays.add(group_id, now_s):
            RESTARTING.report(
                group_id,
                f"at least {SHORT_STAYS} members left within {SHORT_STAY_MS // 1000} s of joining "
                f"in {RECENT_S:g} s, most recently {describe(member)}",
            )
        if "poll timeout" in reason or "max.poll" in reason:
            POLL_TIMEOUTS.report(group_id, f"{describe(member)} did not poll for {interval_ms} ms and left")
        elif not reason and 0 < interval_ms <= age_ms <= POLL_INTERVALS_MAX * interval_ms:
            # librdkafka gives no reason. Unlike a consumer that shuts down, a slow one returns and leaves again.
            self._late_leaves.add((group_id, describe(member)), now_s)
            if self._returns.is_recurring(group_id, now_s):
                POLL_TIMEOUTS.report(
                    group_id,
                    f"{describe(member)} left again, {age_ms:.0f} ms after joining, "
                    f"which suggests that it exceeded its max.poll.interval.ms of {interval_ms}",
                )

    def poll_timed_out(self, group_id: str, cause: str) -> None:
        """Count a member that was too slow to poll or to take part in a rebalance."""
        if self._timeouts.add((group_id, "poll"), self._clock.monotonic()):
            POLL_TIMEOUTS.report(group_id, cause)

    def session_timed_out(self, group_id: str, member: Client, timeout_ms: int) -> None:
        """Count a member whose heartbeats stopped."""
        if self._timeouts.add((group_id, "session"), self._clock.monotonic()):
            SESSION_TIMEOUTS.report(group_id, f"{describe(member)} sent no heartbeat for {timeout_ms} ms")

    def commit_rejected(self, group_id: str, member_id: str, generation: int) -> None:
        """Count a commit that got UNKNOWN_MEMBER_ID."""
        kind = REMOVED_MEMBER_COMMITS if member_id or generation >= 0 else OUTSIDER_COMMITS
        if self._commits.add((group_id, kind.name), self._clock.monotonic()):
            sender = f"member {member_id[:150]!r}" if member_id else "a client without a member id"
            kind.report(group_id, f"{sender} gets UNKNOWN_MEMBER_ID")

    def offsets_expired(self, group_id: str, count: int, retention_ms: int) -> None:
        """Record that an empty group lost its offsets. That is harmless if the group was abandoned."""
        cause = (
            f"{count} offsets were unused for longer than group_offset_retention_sec ({retention_ms // 1000})"
        )
        self._expired[group_id] = cause
        if retention_ms < SHORT_RETENTION_MS:
            OFFSETS_EXPIRED.report(group_id, cause)

    def active(self, group_id: str) -> None:
        """Report the expired offsets of a group that has a member again."""
        cause = self._expired.pop(group_id, None)
        if cause is not None:
            OFFSETS_EXPIRED.report(group_id, cause)
