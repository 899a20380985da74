"""State shared by all connections of a shard: loop, limits, memory and time budgets, receive buffer."""

import asyncio
import logging
from typing import TYPE_CHECKING

# Import the module, not its names: when compiled, its .pxd binds the same names to C.
import engine.net.budget as net_budget
import engine.net.turns as net_turns
from engine.base.clock import Clock, SystemClock
from engine.net.close_log import CloseLog
from engine.net.limits import NetLimits

if TYPE_CHECKING:
    from engine.net.connection import FrameConnection

RECEIVE_BUFFER_BYTES = 288 * 1024
"""More than the TLS layer decrypts after one read of 256 KiB; see `FrameConnection.get_buffer`."""
TICK_S = 1.0

_logger = logging.getLogger("engine.net")


class NetShared:
    """The state shared by a shard's connections. Event loop thread only."""

    __slots__ = (
        "_dirty",
        "_flush_scheduled",
        "_limits",
        "_receive_buffer",
        "budget",
        "close_log",
        "held",
        "loop",
        "receive_view",
        "tick",
        "turns",
    )

    def __init__(
        self, loop: asyncio.AbstractEventLoop, limits: NetLimits, clock: Clock | None = None
    ) -> None:
        self.loop = loop
        self.turns = net_turns.Turns(loop, clock or SystemClock(), self._flush_dirty)
        self._limits = limits
        self.budget = net_budget.MemoryBudget(max(limits.memory_bytes_max, limits.request_bytes_max))
        self.close_log = CloseLog(_logger)
        self.held = False
        """Whether fault injection has suspended all connections; see `Server.hold`."""
        self.tick = 0
        """Seconds since start, counted by the server's sweep."""
        self._receive_buffer = bytearray(RECEIVE_BUFFER_BYTES)
        self.receive_view = memoryview(self._receive_buffer)
        """One buffer serves all connections, because the event loop fills and delivers it in a single step."""
        self._dirty: list[FrameConnection] = []
        self._flush_scheduled = False

    @property
    def limits(self) -> NetLimits:
        """The current limits. A change applies to the memory budget at once, and to new connections."""
        return self._limits

    @limits.setter
    def limits(self, limits: NetLimits) -> None:
        self._limits = limits
        self.budget.limit_bytes = max(limits.memory_bytes_max, limits.request_bytes_max)

    def flush_after_turn(self, connection: "FrameConnection") -> None:
        """Flush `connection`, which is taking its turn, together with the others of its batch."""
        self._dirty.append(connection)

    def flush_soon(self, connection: "FrameConnection") -> None:
        """Flush `connection` after this event loop iteration's callbacks have queued their responses."""
        self.schedule_flush()
        self._dirty.append(connection)

    def schedule_flush(self) -> None:
        """Send the responses of the callbacks that are scheduled now directly after them, before the loop polls again."""
        if not self._flush_scheduled:
            self._flush_scheduled = True
            self.loop.call_soon(self._flush_all)

    def _flush_all(self) -> None:
        self._flush_scheduled = False
        self._flush_dirty()

    def _flush_dirty(self) -> None:
        dirty, self._dirty = self._dirty, []
        for connection in dirty:
            try:
                connection.flush()
            except Exception as error:  # noqa: BLE001  # the other connections must still be served
                self.report_error(connection, error)

    def report_error(self, connection: "FrameConnection", error: Exception) -> None:
        """Handle an unexpected exception as the event loop does for a protocol callback."""
        connection.abort("internal error")
        self.loop.call_exception_handler(
            {"message": f"internal error on the connection of {connection.peer}", "exception": error}
        )
