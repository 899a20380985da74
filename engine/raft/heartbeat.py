"""Node liveness: nodes send each other a frame every heartbeat interval, empty if necessary.

Quiet groups rely on this instead of sending heartbeats of their own. A node for which a hub vouches needs none either; see `hubs`.
"""

from collections.abc import Callable, Collection, Mapping

from engine.model.ids import NodeId


class _Node:
    __slots__ = (
        "alive",
        "dropped_since",
        "incarnation",
        "last_contact_tick",
        "previous_incarnation",
        "restarts",
    )

    def __init__(self, now: int) -> None:
        self.last_contact_tick = now
        self.alive = True
        self.incarnation: int | None = None
        self.previous_incarnation: int | None = None
        self.dropped_since: int | None = None
        """The tick since which all frames have come from `previous_incarnation`."""
        self.restarts = 0


class NodeLiveness:
    """Tracks every node that shares a group with this one, in ticks of the manager's clock."""

    def __init__(
        self,
        silence_ticks: int,
        on_down: Callable[[NodeId], None],
        on_up: Callable[[NodeId], None],
    ) -> None:
        """A node is down after `silence_ticks` without a frame from it."""
        self.silence_ticks = silence_ticks
        """The number of ticks without a frame after which a node is down. May be changed at any time."""
        self._on_down = on_down
        self._on_up = on_up
        self._nodes: dict[NodeId, _Node] = {}
        self.direct: dict[NodeId, _Node] = {}
        """The tracked nodes whose own frames decide whether they are up."""
        self.vouched: Mapping[int, int] = {}
        """The incarnations of the nodes that are running according to the hubs."""

    @property
    def suspect_ticks(self) -> int:
        """The silence after which a hub stops vouching for a node. The rest of the timeout is left for probes."""
        return self.silence_ticks // 2

    def vouch(self, vouched: Mapping[int, int], now: int) -> None:
        """Replace `vouched`. A node that was left out, or has restarted, must soon send a frame itself."""
        self.vouched = vouched
        for node, state in self._nodes.items():
            if node not in self.direct and vouched.get(node) != state.incarnation:
                state.last_contact_tick = max(state.last_contact_tick, now - self.suspect_ticks)
                self.direct[node] = state

    def rely_on_hubs(self, now: int, exceptions: Collection[NodeId]) -> None:
        """Stop expecting frames from the vouched nodes whose current process has sent one."""
        for node, state in tuple(self.direct.items()):
            if state.alive and self.vouched.get(node, -1) == state.incarnation and node not in exceptions:
                del self.direct[node]
        for node in exceptions:
            if node in self._nodes and node not in self.direct:
                self.direct[node] = self._nodes[node]
                self.direct[node].last_contact_tick = now

    def add(self, node: NodeId, now: int) -> None:
        """Track `node`; does nothing if it is tracked already."""
        if node not in self._nodes:
            self._nodes[node] = self.direct[node] = _Node(now)

    def remove(self, node: NodeId) -> None:
        self._nodes.pop(node, None)
        self.direct.pop(node, None)

    def alive(self, node: NodeId) -> bool:
        """Whether the node is up; true for nodes that are not tracked."""
        state = self._nodes.get(node)
        return state is None or state.alive

    def incarnation(self, node: NodeId) -> int | None:
        """Return the incarnation in the node's last frame, or None if there was none."""
        state = self._nodes.get(node)
        return None if state is None else state.incarnation

    def restarts(self, node: NodeId) -> int:
        """Return how often the node's incarnation has changed."""
        state = self._nodes.get(node)
        return 0 if state is None else state.restarts

    def last_contact_tick(self, node: NodeId, now: int) -> int:
        """Return the tick of the node's last sign of life, or 0 if it is not tracked."""
        if node in self.direct:
            return self.direct[node].last_contact_tick
        return now if node in self._nodes else 0

    def record_frame(self, node: NodeId, incarnation: int, now: int) -> bool:
        """Record a frame from this incarnation of `node`, and return whether to process it.

        Frames sent before the node restarted are dropped, because the entries that they acknowledge may be
        lost. Incarnations have no order, so a late frame can pass for a restart: the incarnation that alone
        keeps sending for a whole timeout is the current one.
        """
        state = self._nodes.get(node)
        if state is None:
            return True
        if incarnation == state.previous_incarnation:
            if state.dropped_since is None or self.vouched.get(node) == state.incarnation:
                state.dropped_since = now
            if now - state.dropped_since < self.silence_ticks:
                return False
        state.dropped_since = None
        state.last_contact_tick = now
        if state.incarnation not in (None, incarnation):
            self.lost(node)
            state.previous_incarnation = state.incarnation
            state.restarts += 1
        state.incarnation = incarnation
        if not state.alive:
            state.alive = True
            self._on_up(node)
        return True

    def lost(self, node: NodeId) -> None:
        """The connection to the node was lost: report it as down at once."""
        state = self._nodes.get(node)
        if state is not None and state.alive:
            state.alive = False
            self.direct[node] = state
            self._on_down(node)

    def check(self, now: int) -> None:
        """Called every heartbeat interval: report nodes that have been silent for too long."""
        for node, state in tuple(self.direct.items()):
            if state.alive and now - state.last_contact_tick >= self.silence_ticks:
                state.alive = False
                self._on_down(node)
