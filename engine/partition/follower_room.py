"""Limits the records with acks=0 or 1 that a shard accepts while a majority needs followers with full disks (ADR 15).

Such a follower stores what its leader has accepted down to a floor. Records beyond that could not commit, and
every trim would wait behind them. Each leader therefore keeps within its share of the room that the follower
reports, counting what the follower still lacks and what the report may be too old to include.
"""

from collections import Counter
from collections.abc import Callable, Hashable, Mapping
from typing import TYPE_CHECKING, NamedTuple

from engine.base.clock import Clock
from engine.model.ids import NodeId
from engine.raft.quorum import is_quorum
from engine.storage.log import Log

if TYPE_CHECKING:
    from engine.raft.group import Group

REPORT_AGE_S = 4.0
"""A bound on the age of a report's measurement: the disk's poll interval, and the time until gossip is overdue."""
MEASURE_S = 0.25
"""How long reports and backlogs are reused. Measuring visits every group of the shard."""


class Room(NamedTuple):
    """The bytes that this shard may add to a full disk."""

    disk: Hashable
    """Identifies the disk, which the shards of a host share."""
    bytes: int


class FollowerRoom:
    """One shard's account of the full disks of other brokers. Loop thread only; bounded by the led partitions."""

    def __init__(
        self, clock: Clock, groups: Mapping[int, Group], room_of: Callable[[NodeId], Room | None]
    ) -> None:
        """`groups` is the shard's live table of groups. `room_of` returns None without a current report."""
        self._clock = clock
        self._groups = groups
        self._room_of = room_of
        self._measured_s = self._period_s = clock.monotonic() - 2 * REPORT_AGE_S
        self._rooms: dict[NodeId, Room | None] = {}
        self._measured: set[int] = set()
        """The groups that `_backlog` includes."""
        self._backlog: Counter[Hashable] = Counter()
        """By disk, the bytes that its followers lacked at the last measurement."""
        self._accepted: Counter[Hashable] = Counter()
        """By disk, the bytes accepted in the current period of `REPORT_AGE_S`."""
        self._accepted_before: Counter[Hashable] = Counter()

    def reserve(self, group: Group, size: int) -> bool:
        """Return whether a majority of the group can store `size` more bytes, and if so account for them."""
        self._refresh()
        if group.group_id not in self._measured:  # it has only just been elected
            self._measure(group)
        followers, voters = group.followers, group.configuration.voters
        rooms = self._rooms_for(group)
        storing = {node for node in voters if followers.takes_records(node)}
        storing.update(
            node for node, room in rooms.items() if followers.counts(node) and self._fits(room, size)
        )
        if not is_quorum(voters, storing):
            return False
        for room in rooms.values():
            self._accepted[room.disk] += size
        return True

    def _fits(self, room: Room, size: int) -> bool:
        disk = room.disk
        return self._backlog[disk] + self._accepted_before[disk] + self._accepted[disk] + size <= room.bytes

    def _rooms_for(self, group: Group) -> dict[NodeId, Room]:
        """Return the rooms of the group's full followers that have a current report."""
        rooms = {}
        for node in group.followers.with_full_disks():
            if node not in self._rooms:
                self._rooms[node] = self._room_of(node)
            if (room := self._rooms[node]) is not None:
                rooms[node] = room
        return rooms

    def _refresh(self) -> None:
        now = self._clock.monotonic()
        if now - self._period_s >= REPORT_AGE_S:
            is_recent = now - self._period_s < 2 * REPORT_AGE_S
            self._accepted_before = self._accepted if is_recent else Counter()
            self._accepted, self._period_s = Counter(), now
        if now - self._measured_s >= MEASURE_S:
            self._measured_s = now
            self._rooms, self._measured, self._backlog = {}, set(), Counter()
            for group in self._groups.values():
                if group.leads:
                    self._measure(group)

    def _measure(self, group: Group) -> None:
        """Add what the group's full followers lack, unless a majority does without them: they then store nothing."""
        self._measured.add(group.group_id)
        followers, voters = group.followers, group.configuration.voters
        rooms = self._rooms_for(group)
        if rooms and not is_quorum(voters, set(filter(followers.takes_records, voters))):
            for node, room in rooms.items():
                self._backlog[room.disk] += _bytes_from(group.log, followers.durable_offset_of(node))


def _bytes_from(log: Log, offset: int) -> int:
    """Return an upper bound on the size of the batches from `offset` on, without reading the disk."""
    if offset >= log.end_offset:
        return 0
    segments = log.segments[log.segment_number(offset) :]
    index = segments[0].index
    before = index.positions[index.entry_for_offset(offset)] if index is not None and index.positions else 0
    return sum(segment.size for segment in segments) - before
