"""The state shared by the modules of a shard: stored table, live groups, timers, outbox."""

from collections.abc import Callable, Mapping, Sequence
from uuid import UUID

from engine.base.clock import Clock, expiry_ms, stamp_ms
from engine.coordinator.groups.classic.group import Group
from engine.coordinator.groups.classic.member import Member
from engine.coordinator.groups.conditions import TOO_MANY_GROUPS, GroupMonitor
from engine.coordinator.groups.config import GroupConfig
from engine.coordinator.groups.consumer.group import ConsumerGroupTable
from engine.coordinator.groups.messages import Response
from engine.coordinator.groups.purposes import (
    GroupDeletion,
    OffsetCleanup,
    OffsetsChange,
    StagedOffsets,
    TransactionEnd,
    WritePurpose,
)
from engine.coordinator.groups.records import StagedKey
from engine.coordinator.groups.share.table import ShareTable
from engine.coordinator.groups.staged import InFlightStagedKeys
from engine.coordinator.groups.streams.group import StreamsGroupTable
from engine.coordinator.groups.table import GroupTable
from engine.coordinator.groups.timer_key import TimerKey, TimerKind
from engine.coordinator.outbox import Outbox
from engine.coordinator.shard import Record
from engine.coordinator.timers import Timers
from engine.model.group_config import group_integer, group_number
from engine.model.ids import TopicPartition

_OFFSET_WRITES = (OffsetsChange, TransactionEnd, OffsetCleanup, GroupDeletion)
"""The writes that change committed offsets. A transaction's commit waits for them, because log order decides
which offset wins.
"""
_NO_PARTITIONS: frozenset[TopicPartition] = frozenset()
_SESSION = TimerKind.SESSION
"""Cached, because every commit of a member needs it, and an enum lookup is slow."""


class ShardState:
    """The state of one offsets partition's coordinator. Only committed records change the durable part."""

    def __init__(
        self,
        config: GroupConfig,
        clock: Clock,
        new_uuid: Callable[[], UUID],
        configs_of: Callable[[str], Mapping[str, str]],
        is_share_group: Callable[[str], bool],
    ) -> None:
        """`configs_of` returns a group's config overrides. Members of other protocols cannot join a share group."""
        self.config = config
        self.configs_of = configs_of
        self.clock = clock
        self.new_uuid = new_uuid
        self.table = GroupTable()
        self.consumer_groups = ConsumerGroupTable()
        self.share_table = ShareTable()
        self.streams_groups = StreamsGroupTable()
        self.groups: dict[str, Group] = {}
        self.timers: Timers[TimerKey] = Timers()
        self.is_share_group = is_share_group
        self.outbox = Outbox(clock)
        self.reply: Callable[[int | None, Response], None] = self.outbox.reply
        self.monitor = GroupMonitor(clock)
        self.rebalances = 0
        """The number of generations since the start, for metrics."""
        self._writes_by_group: dict[str, dict[int, WritePurpose]] = {}
        """The purposes of each group's writes in flight, by write number."""
        self.staging = InFlightStagedKeys()

    # --- writes --------------------------------------------------------------------------------------------------

    def write(
        self, purpose: WritePurpose, records: Sequence[Record], apply: Callable[[], None] | None = None
    ) -> int:
        """Queue records for the log, and return the write's number. For `apply`, see `Write.apply`."""
        number = self.outbox.write(records, purpose, self.config.write_timeout_ms, apply)
        self._writes_by_group.setdefault(purpose.group_id, {})[number] = purpose
        return number

    def settle(self, number: int) -> tuple[WritePurpose, bool]:
        """Stop tracking a finished write. Return its purpose, and whether it had timed out."""
        purpose, is_overdue = self.outbox.settle(number)
        writes = self._writes_by_group[purpose.group_id]
        del writes[number]
        if not writes:
            del self._writes_by_group[purpose.group_id]
        if isinstance(purpose, StagedOffsets):
            self.staging.end(purpose.keys)
        return purpose, is_overdue

    @property
    def is_write_queue_full(self) -> bool:
        """Whether new writes must be rejected."""
        return self.outbox.open_writes >= self.config.queued_writes_max

    # --- time ----------------------------------------------------------------------------------------------------

    def now_ms(self) -> int:
        """Return the wall time for the timestamps of records."""
        return stamp_ms(self.clock)

    def expiry_ms(self) -> int:
        """Return the wall time against which stored timestamps expire."""
        return expiry_ms(self.clock)

    def set_timer(self, key: TimerKey, after_ms: float) -> None:
        """Set timer `key` to expire in `after_ms`."""
        self.timers.set(key, self.clock.monotonic() + max(after_ms, 0) / 1000)

    def reset_session(self, group: Group, member: Member, timeout_ms: int | None = None) -> None:
        """Restart a member's session timeout; `timeout_ms` overrides the member's own."""
        after_ms = member.session_timeout_ms if timeout_ms is None else timeout_ms
        self.set_timer(TimerKey(_SESSION, group.group_id, member.member_id), after_ms)

    def consumer_timing_ms(self, group_id: str) -> tuple[int, int]:
        """Return the consumer group's session timeout, and its heartbeat interval: at most a third of that."""
        timeout_ms = self.config.consumer_session_timeout_ms
        interval_ms = self.config.consumer_heartbeat_interval_ms
        if configs := self.configs_of(group_id):
            timeout_ms = group_integer(configs, "consumer.session.timeout.ms") or timeout_ms
            interval_ms = group_integer(configs, "consumer.heartbeat.interval.ms") or interval_ms
        return timeout_ms, min(interval_ms, timeout_ms // 3)

    def consumer_session_timeout_ms(self, group_id: str) -> int:
        return self.consumer_timing_ms(group_id)[0]

    def consumer_heartbeat_interval_ms(self, group_id: str) -> int:
        return self.consumer_timing_ms(group_id)[1]

    def share_session_timeout_ms(self, group_id: str) -> int:
        return group_number(self.configs_of(group_id), "share.session.timeout.ms")

    def share_heartbeat_interval_ms(self, group_id: str) -> int:
        """Return the share group's heartbeat interval, at most a third of its session timeout."""
        interval_ms = group_number(self.configs_of(group_id), "share.heartbeat.interval.ms")
        return min(interval_ms, self.share_session_timeout_ms(group_id) // 3)

    def streams_session_timeout_ms(self, group_id: str) -> int:
        return group_number(self.configs_of(group_id), "streams.session.timeout.ms")

    def streams_heartbeat_interval_ms(self, group_id: str) -> int:
        """Return the streams group's heartbeat interval, at most a third of its session timeout."""
        interval_ms = group_number(self.configs_of(group_id), "streams.heartbeat.interval.ms")
        return min(interval_ms, self.streams_session_timeout_ms(group_id) // 3)

    def streams_standbys(self, group_id: str) -> int:
        """Return the streams group's number of standby replicas per stateful task."""
        return group_number(self.configs_of(group_id), "streams.num.standby.replicas")

    # --- groups --------------------------------------------------------------------------------------------------

    def group_for_write(self, group_id: str) -> Group | None:
        """Return the classic group, creating it if necessary, or None if the group limit is reached."""
        group = self.groups.get(group_id)
        if group is None and len(self.groups) < self.config.groups_max:
            group = self.groups[group_id] = Group(group_id, self.now_ms())
        if group is None:
            TOO_MANY_GROUPS.report(
                "",
                f"an offsets partition has reached its limit of {self.config.groups_max} groups",
                group=group_id,
            )
        return group

    def reduce_to_offsets(self, group_id: str) -> None:
        """Reduce a classic group that another group type has replaced to a holder of its offsets."""
        classic = self.groups.get(group_id)
        if classic is None or classic.protocol_type is None:
            return
        del self.groups[group_id]
        if self.table.offsets(group_id):
            rest = self.groups[group_id] = Group(group_id, self.now_ms())
            rest.was_stored = True

    def is_unused(self, group: Group) -> bool:
        """Return whether the group has no members and was never stored. It may have pending member ids."""
        return not group.members and not group.was_stored and not self.table.knows(group.group_id)

    def forget_if_unused(self, group: Group) -> None:
        """Drop a group without members, stored records or open writes."""
        is_idle = not group.pending_members and group.group_id not in self._writes_by_group
        if is_idle and self.is_unused(group) and self.groups.get(group.group_id) is group:
            del self.groups[group.group_id]

    def offsets_in_flight(self, group_id: str) -> frozenset[TopicPartition]:
        """Return the group's partitions with an offset write or deletion in flight."""
        purposes = self._writes_by_group.get(group_id, {}).values()
        return frozenset().union(*[each.partitions for each in purposes if isinstance(each, _OFFSET_WRITES)])

    def staged_keys(self, group_id: str) -> frozenset[StagedKey]:
        """Return the keys of the group's offsets in open transactions, including those being written."""
        return frozenset((*self.table.staged.keys_of(group_id), *self.staging.keys_of(group_id)))

    def staged_partitions(self, group_id: str) -> frozenset[TopicPartition]:
        """Return the partitions of `staged_keys`."""
        staged = self.table.staged.partitions(group_id)
        if not staged and not self.staging.keys_of(group_id):
            return _NO_PARTITIONS
        return self.staging.partitions(group_id).union(staged)
