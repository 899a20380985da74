"""Limits how many groups wake at once for an election or for a node that went down or came up.

One node shares thousands of groups with another. If all woke together, their messages would delay each other and the
heartbeats between nodes beyond the election timeout, which causes further elections. A woken group therefore occupies
a slot until it is quiet again, and the others wait: first those without a leader that were in use recently,
then the rest without a leader. A group becomes quiet between two writes, so being quiet does not show that it is unused.

Waiting is safe: to a group, it is a longer election timeout or a slower failure detector. A group receives its deferred
notifications before it processes a message or a timer.
"""

from collections import OrderedDict
from collections.abc import Iterable
from typing import TYPE_CHECKING

from engine.model.ids import NodeId
from engine.raft.ports import CONTROLLER_GROUP
from engine.raft.quorum import is_quorum

if TYPE_CHECKING:
    from engine.raft.interfaces import ShardState, WakingGroup

SLOT_ELECTIONS = 2
"""Minimum election timeouts after which a group that stays active, or cannot elect a leader, loses its slot."""
IN_USE_ELECTIONS = 20
"""Minimum election timeouts after its leader's last message for which a group counts as in use."""
UNRESPONSIVE_ELECTIONS = 40
"""Minimum election timeouts for which a leader without a follower's response still delays wake-ups that are not urgent."""


class Wakeups:
    """The woken and the waiting groups of one shard. The controller's group never waits. Loop thread only."""

    def __init__(self, manager: ShardState) -> None:
        self._manager = manager
        self.deferred: dict[WakingGroup, dict[NodeId, int]] = {}
        """The nodes about which each group has yet to be notified, with their restart counts when it last was."""
        self._slots: dict[WakingGroup, int] = {}
        """The woken groups, each with the tick at which it woke."""
        self._unresponsive: dict[WakingGroup, int] = {}
        """Idle leaders that wait for a follower, such as one that its restarted node has yet to open, and since when."""
        self._contacts: dict[WakingGroup, int] = {}
        """The tick of the last message from a lost leader. The core forgets it, but an election may have to be repeated."""
        self._in_use: OrderedDict[WakingGroup, None] = OrderedDict()
        """Waiting groups that need a leader, can elect one, and were in use when they lost the last."""
        self._urgent: OrderedDict[WakingGroup, None] = OrderedDict()
        """The other waiting groups that need a leader and can elect one."""
        self._others: OrderedDict[WakingGroup, None] = OrderedDict()

    def node_changed(self, node: NodeId, groups: Iterable[WakingGroup]) -> None:
        """Notify the groups that `node` went down or came up: active groups now, quiet ones when they get a slot."""
        restarts = self._manager.nodes.restarts(node)
        for group in sorted(groups, key=lambda group: group.core.last_contact_tick or 0, reverse=True):
            core = group.core
            if core.is_quiet and core.leader not in (node, core.node):
                continue  # one follower does not depend on another
            self.deferred.setdefault(group, {}).setdefault(node, restarts)
            if core.leader == node:
                self._note_contact(group)
            if core.is_quiet and group.group_id != CONTROLLER_GROUP:
                (self._election_queue(group) if core.leader == node else self._others)[group] = None
                continue
            if core.leader == node:
                self._take_slot(group)  # clients are using it, so its election does not wait
            self.notify(group)
        self._wake_waiting()

    def notify(self, group: WakingGroup) -> None:
        """Deliver the group's deferred notifications. An outage that ended without a restart is left out."""
        nodes = self._manager.nodes
        for node, restarts in self.deferred.pop(group, {}).items():
            group.note_changed()
            if not nodes.alive(node) or nodes.restarts(node) != restarts:
                group.peer_down(node)
            if nodes.alive(node):
                group.peer_up(node)

    def election_timed_out(self, group: WakingGroup) -> None:
        """Let the group campaign now if it has a slot, and otherwise when it gets one."""
        self._note_contact(group)
        if group in self._slots or group.group_id == CONTROLLER_GROUP:
            group.tick()
            return
        voters = group.configuration.voters
        can_elect = is_quorum(voters, set(filter(self._manager.nodes.alive, voters)))
        (self._election_queue(group) if can_elect else self._others)[group] = None

    def heartbeat_due(self, group: WakingGroup) -> None:
        """Limit the idle leaders that send heartbeats in vain.

        Further ones treat the silent follower as down, so that they become quiet, and try again when they get a slot.
        """
        silent = self._silent_followers(group)
        if not silent or group in self._unresponsive or group.group_id == CONTROLLER_GROUP:
            return
        if len(self._unresponsive) < self._manager.config.wakeups_max:
            self._unresponsive[group] = self._manager.clock.now
            return
        for node in silent:
            group.peer_down(node)
        self._others[group] = None

    def tick(self, now: int) -> None:
        """Free the slots that are no longer needed, and give them to waiting groups."""
        election_ticks = self._manager.config.raft.election_ticks
        for group, woke_at in tuple(self._slots.items()):
            if group.core.is_quiet or now - woke_at >= SLOT_ELECTIONS * election_ticks:
                del self._slots[group]
        for group, since in tuple(self._unresponsive.items()):
            if now - since >= UNRESPONSIVE_ELECTIONS * election_ticks or not self._silent_followers(group):
                del self._unresponsive[group]
        self._wake_waiting()

    def forget(self, group: WakingGroup) -> None:
        """Drop a closed group."""
        queues = (self._in_use, self._urgent, self._others)
        for groups in (self.deferred, self._slots, self._unresponsive, self._contacts, *queues):
            groups.pop(group, None)

    def _note_contact(self, group: WakingGroup) -> None:
        if group.core.last_contact_tick is not None:
            self._contacts[group] = group.core.last_contact_tick

    def _election_queue(self, group: WakingGroup) -> OrderedDict[WakingGroup, None]:
        contact, manager = self._contacts.get(group), self._manager
        since = manager.clock.now - IN_USE_ELECTIONS * manager.config.raft.election_ticks
        return self._in_use if contact is not None and contact > since else self._urgent

    def _wake_waiting(self) -> None:
        manager = self._manager
        while waiting := self._in_use or self._urgent or self._others:
            awake = len(self._slots) + (len(self._unresponsive) if waiting is self._others else 0)
            if awake >= manager.config.wakeups_max:
                return
            group, _ = waiting.popitem(last=False)
            self.notify(group)
            for node, progress in group.core.leading.progress.items() if group.core.leading else ():
                if progress.is_down and manager.nodes.alive(node):
                    group.peer_up(node)
            deadline = manager.deadline_tick(group)
            if deadline is not None:
                self._take_slot(group)
                if deadline <= manager.clock.now and group.core.leading is None:
                    group.tick()

    def _take_slot(self, group: WakingGroup) -> None:
        self._slots[group] = self._manager.clock.now

    def _silent_followers(self, group: WakingGroup) -> list[NodeId]:
        """Return the followers for which an otherwise idle leader has waited for an election timeout."""
        leading, manager = group.core.leading, self._manager
        before = manager.clock.now - manager.config.raft.election_ticks
        if leading is None or leading.active_at > before or group.core.is_quiet:
            return []
        return [
            node
            for node, each in leading.progress.items()
            if not each.is_down and each.last_contact_tick <= before
        ]
