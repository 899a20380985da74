"""One connection: splits the input into frames, sends responses in order, enforces the limits of one peer.

Its states are in `life_cycle`. `BufferedProtocol` receives into a buffer shared by all
connections of the loop, which is safe because the loop fills and delivers it in one step. Reading is paused while the
peer has too many requests in flight, does not read its responses, or the memory budget is used up. Loop thread only;
nothing here blocks.

Requests start in the order of arrival, each once the earlier ones are answered or allow it (`Exchange.next_allowed`).
Starting requests, continuing a long one and sending large responses all happen in turns (`turns`).
"""

import asyncio
import logging
import socket
import sys
from typing import TYPE_CHECKING, Protocol, cast

# Import modules, not names: when compiled, their .pxd files bind the same names to C.
import engine.net.exchange as net_exchange
import engine.net.frames as net_frames
import engine.net.output as net_output
from engine.net.conditions import STALLED_CLIENT, CloseReason, invalid_frame
from engine.net.life_cycle import TRANSITIONS, Event, State
from engine.net.output import ITERATION_BYTES_MAX

if TYPE_CHECKING:
    from collections.abc import Callable

    from engine.net.limits import NetLimits
    from engine.net.output import Part
    from engine.net.shared import NetShared
    from engine.net.traffic import Usage

DIRECT_BYTES_MIN = 32 * 1024
"""If at least this much of a frame is missing, it is read directly into the frame's buffer. Less is cheaper to copy."""
TLS_RECORD_BYTES = 16 * 1024
CROWDED_SEND_BYTES = 256 * 1024
"""The most that a connection sends in a turn while many wait."""
TCP_USER_TIMEOUT_MS = 60_000
"""Unacknowledged data closes a dead peer's connection after this time (RFC 5482)."""

_SERVING, _DRAINING, _PEER_CLOSED, _CLOSING, _CLOSED = State  # looking a member up on its enum class is slow
_SEND_BYTES = ITERATION_BYTES_MAX  # a C number when compiled
_logger = logging.getLogger("engine.net")


class ConnectionOwner(Protocol):
    """The server that tracks a listener's connections."""

    def admit(self, connection: "FrameConnection") -> str | None:
        """Register the connection, or return the reason to refuse it."""
        ...

    def forget(self, connection: "FrameConnection") -> None:
        """Unregister a closed connection."""
        ...


class FrameConnection:
    """Base class of a server-side connection. Subclasses implement `frame_received` and may override `lost`.

    It has the methods of `asyncio.BufferedProtocol`, which a compiled class cannot inherit from; see
    `protocol_for`.
    """

    __slots__ = (
        "_awaits_turn",
        "_backlog",
        "_charged_bytes",
        "_dirty",
        "_in_callback",
        "_in_flight_max",
        "_incoming_bytes",
        "_limits",
        "_output",
        "_owner",
        "_paused",
        "_paused_until",
        "_queued_bytes_max",
        "_receiving_in_place",
        "_responses",
        "_resuming",
        "_serves_from",
        "_shared",
        "_splitter",
        "_stall_progress",
        "_stall_tick",
        "_step",
        "_transport",
        "_unparsed",
        "_waiting_for_memory",
        "close_reason",
        "encrypted",
        "last_tick",
        "listener",
        "peer_host",
        "peer_port",
        "state",
        "turns",
        "usage",
    )

    def __init__(self, listener: str, shared: "NetShared", owner: ConnectionOwner) -> None:
        self.listener = listener
        self.peer_host = ""
        self.peer_port = 0
        self.state = _SERVING
        self.close_reason = ""
        """Why the connection stopped serving."""
        self.encrypted = False
        """Whether the connection uses TLS."""
        self.turns = shared.turns
        self.usage: Usage | None = None
        """The row of the traffic table that is charged for turns: that of the latest request."""
        self.last_tick = shared.tick
        """The value of `NetShared.tick` (seconds) when data was last received."""
        self._shared = shared
        self._limits: NetLimits = shared.limits
        self._in_flight_max = shared.limits.in_flight_max  # C numbers when compiled
        self._queued_bytes_max = shared.limits.queued_bytes_max
        self._owner = owner
        self._transport: asyncio.Transport | None = None
        self._output = net_output.Output()
        self._splitter = net_frames.FrameSplitter(self._admit, shared.limits.request_bytes_max)
        self._responses = net_exchange.ResponseQueue()
        self._backlog: list[
            bytearray
        ] = []  # complete requests that have not started; limited by `in_flight_max`
        self._awaits_turn = False
        self._serves_from = 0.0
        self._step: Callable[[], None] | None = None  # the work of a started request that awaits the turn
        self._charged_bytes = 0  # charged to the budget for responses that the peer has not read
        self._incoming_bytes = 0  # size of the incomplete frame, if it counts as large
        self._unparsed: bytes | memoryview = b""
        self._receiving_in_place = False
        self._paused = False
        self._in_callback = False
        self._resuming = False
        self._dirty = False
        self._waiting_for_memory = False
        self._paused_until = 0.0
        self._stall_tick = shared.tick
        self._stall_progress = 0

    # Implemented by subclasses.

    def frame_received(self, frame: bytearray) -> None:
        """Handle a request, taking ownership of `frame`. Must call either `expect` once or `close_for`."""
        raise NotImplementedError

    def lost(self) -> None:
        """Cancel the operations that are pending for this connection, which has closed."""

    def peer_closed(self) -> None:
        """End the waits that only serve a response, because later requests must still start."""

    def describe(self) -> str:
        """Name the client, for messages."""
        return f"a client at {self.peer_host}"

    # Used by subclasses and exchanges.

    @property
    def peer(self) -> str:
        """The peer as ``host:port``."""
        return f"{self.peer_host}:{self.peer_port}"

    @property
    def closed(self) -> bool:
        """Whether the connection is closing or closed."""
        return self._is_closing()

    def _is_closing(self) -> bool:
        return self.state is _CLOSING or self.state is _CLOSED

    @property
    def memory_bytes(self) -> int:
        """The connection's share of the memory budget: its requests and unsent responses."""
        return self._responses.held_bytes + self._charged_bytes

    @property
    def in_flight(self) -> int:
        """The number of requests that have started and have no response yet."""
        return len(self._responses.waiting)

    def expect(self, exchange: net_exchange.Exchange) -> None:
        """Reserve the request's position in the response order."""
        self._responses.waiting.append(exchange)

    def resume_backlog(self) -> None:
        """Schedule the queued requests, because the last running request now allows them to start."""
        if self._backlog and not self._in_callback:
            self._request_turn()

    def run_in_turn(self, step: "Callable[[], None]") -> None:
        """Resume the only request in flight with `step`, now if the time budget allows. A close cancels it."""
        if self.turns.admits(self):
            self._run_step(step)
        else:
            self._step = step
            self._request_turn()

    def continue_in_next_turn(self, step: "Callable[[], None]") -> None:
        """Like `run_in_turn`, for a request that has used up its time slice."""
        self._step = step
        self._request_another_turn()

    def request_completed(self, exchange: net_exchange.Exchange) -> None:
        """Queue the response of `exchange` for sending once it is next in order, with any completed ones after it."""
        ready: list[Part] = []
        freed = self._responses.collect(exchange, ready)
        if not freed:
            return
        if ready and self._transport is not None:
            self._output.write(ready)
        if not self._in_callback and not self._dirty:
            self._dirty = True
            self._shared.flush_soon(self)
        self._shared.budget.release_bytes(freed)

    def limit_frames(
        self,
        bytes_max: int,
        preallocated_bytes_max: int = net_frames.PREALLOCATED_BYTES_MAX,
        admit: "Callable[[int], bool] | None" = None,
    ) -> None:
        """Limit later frames to `bytes_max`, and the memory allocated ahead of their data to `preallocated_bytes_max`.

        `admit` replaces `_admit`, and must call it.
        """
        if self.state is not _CLOSED:
            self._splitter.limit(bytes_max, preallocated_bytes_max, admit or self._admit)

    def pause_reading_for(self, seconds: float) -> None:
        """Stop reading for `seconds`; requests already read are served."""
        loop = self._shared.loop
        until = loop.time() + seconds
        if until > self._paused_until and not self._is_closing():
            self._paused_until = until
            self._pause()
            loop.call_at(until, self._resume_after_pause, until)

    def serve_after(self, seconds: float) -> None:
        """Delay a new connection's first requests by `seconds`. Pausing would have no effect, since reading
        has not started.
        """
        self._awaits_turn = True
        self._serves_from = self._shared.loop.time() + seconds
        self._shared.loop.call_later(seconds, lambda: self.turns.enqueue(self))

    def resume_reading_now(self) -> None:
        """Resume reading before the delay of `pause_reading_for` has elapsed."""
        self._resume_after_pause(self._paused_until)

    def _resume_after_pause(self, until: float) -> None:
        if self._paused_until == until:
            self._paused_until = 0.0
            self._resume_reading()

    @property
    def has_responded(self) -> bool:
        """Whether any response was sent, which distinguishes clients from load balancer probes."""
        return self._output.progress_bytes > 0

    def hold(self) -> None:
        """Suspend reading and sending until `release`, for fault injection (see `Server.hold`)."""
        if not isinstance(self._output, net_output.HeldOutput) and not self._is_closing():
            self._output = net_output.HeldOutput(self._output)
            self._pause()
            self._reset_stall_timer()

    def release(self) -> None:
        """Resume a connection that `hold` suspended."""
        if isinstance(self._output, net_output.HeldOutput):
            self._output = self._output.release()
            self._reset_stall_timer()
            self.flush()
            self._resume_reading()

    def close_for(self, reason: str) -> None:
        """Close the connection and log `reason`; complete responses are still sent if possible."""
        if not self._is_closing():
            self._shared.close_log.closed(self.listener, self.peer, reason)
            self._transition(Event.CLOSE, reason)
            self._pause()
            if not self._in_callback:
                self.flush()

    def drain(self, reason: str = "the listener is closing") -> None:
        """Stop reading; close once all requests in flight are answered."""
        self._transition(Event.DRAIN, reason)
        self._pause()
        self._close_if_finished()

    def abort(self, reason: str = "the listener has closed") -> None:
        """Close without sending anything more."""
        self._transition(Event.CLOSE, reason)
        if self._transport is None:
            self._close_if_finished()
        else:
            self._transport.abort()

    # Called by the event loop.

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        """Accept or refuse the peer, configure the socket, choose the output."""
        transport = cast("asyncio.Transport", transport)  # uvloop's are no subclass
        self._transport = transport
        self.encrypted = transport.get_extra_info("sslcontext") is not None
        address = transport.get_extra_info("peername")
        if isinstance(address, tuple):
            self.peer_host, self.peer_port = str(address[0]), int(address[1])
        refusal = self._owner.admit(self)
        if refusal is not None:
            self._log_and_abort(CloseReason(refusal, None))
            return
        sock = transport.get_extra_info("socket")
        _configure_socket(sock)
        if self.encrypted:
            # The TLS layer discards undelivered input at EOF. With this limit, it reads no further while it has any.
            transport.set_read_buffer_limits(high=1, low=0)  # type: ignore[attr-defined]
        if not self.encrypted and sock is not None:
            self._output = net_output.DirectOutput(self._shared.loop, sock.fileno(), self._unblocked)
        else:
            transport.set_write_buffer_limits(high=1 << 18)
            self._output = net_output.TransportOutput(transport, self._unblocked)
        if self._shared.held:
            self.hold()

    def get_buffer(self, sizehint: int) -> memoryview:
        """The buffer for the next bytes: the incomplete frame if it is large, else the shared buffer."""
        if self._splitter.frame is not None and self._splitter.missing >= DIRECT_BYTES_MIN:
            tail = self._splitter.tail()
            # The rest of a TLS record that does not fit would also be discarded at EOF.
            if not self.encrypted or len(tail) > sizehint + TLS_RECORD_BYTES:
                self._receiving_in_place = True
                return tail
        self._receiving_in_place = False
        rest = self._unparsed
        if not rest:
            return self._shared.receive_view
        view = self._shared.receive_view
        view[: len(rest)] = rest
        return view[len(rest) :]

    def buffer_updated(self, nbytes: int) -> None:
        """Process `nbytes` that were received into the buffer from `get_buffer`."""
        self.last_tick = self._shared.tick
        if self._is_closing():
            return
        if self._receiving_in_place:
            frames: list[bytearray] = []
            self._splitter.tail_filled(nbytes, frames)
            self._serve(frames)
        else:
            end = len(self._unparsed) + nbytes
            self._split_frames(self._shared.receive_view, end)

    def eof_received(self) -> bool:
        """Close the socket on EOF, as Kafka does."""
        self._serve_before_close()
        return False

    def pause_writing(self) -> None:
        """Stop sending while the transport's buffer is full (TLS only)."""
        self._output.blocked = True
        self._reset_stall_timer()

    def resume_writing(self) -> None:
        self._output.blocked = False
        self._unblocked()

    def connection_lost(self, exc: Exception | None) -> None:
        """Finish the received requests if the peer has closed, and then release the connection's memory."""
        if self.state is _CLOSED:
            return
        self._drop_transport()
        event = Event.DISCONNECT_WITH_REQUESTS if self._has_unstarted_requests() else Event.DISCONNECT
        self._transition(event, "closed by the peer" if exc is None else f"the connection failed: {exc}")
        if self.state is _PEER_CLOSED:
            self.last_tick = self._shared.tick
            self.peer_closed()
            self._request_turn()
        else:
            self._release_memory()

    def _drop_transport(self) -> None:
        """Drop the unsent responses, and the references to the transport, which refers back to this connection."""
        self._transport = None
        output, self._output = self._output, net_output.Output()
        self._output.progress_bytes = output.progress_bytes
        output.close()
        self._charge_output(0)

    def _release_memory(self) -> None:
        _logger.debug("the connection of %s:%d ended: %s", self.peer_host, self.peer_port, self.close_reason)
        self._owner.forget(self)
        budget = self._shared.budget
        if self._waiting_for_memory:
            self._waiting_for_memory = False
            budget.forget(self)
        self._splitter.close()
        self._unparsed, self._step = b"", None
        if self._incoming_bytes:
            self._frame_completed()
        self._backlog.clear()
        line = self._responses
        line.waiting.clear()
        reserved_bytes, line.held_bytes = line.held_bytes, 0
        budget.release_bytes(reserved_bytes)
        self.lost()

    # Reading.

    def _admit(self, size: int) -> bool:
        """Reserve memory for a frame of `size` bytes, or return False if a limit is reached."""
        if self._incoming_bytes:
            self._frame_completed()
        if (
            self._responses.admitted >= self._in_flight_max
            or self._output.queued_bytes > self._queued_bytes_max
        ):
            return False
        if not self._shared.budget.try_take(size):
            if not self._waiting_for_memory:
                self._waiting_for_memory = True
                self._shared.budget.wait(self)
            return False
        if self._shared.budget.is_large(size):
            self._incoming_bytes = size
        self._responses.admit(size)
        return True

    def _frame_completed(self) -> None:
        """Tell the memory budget that the large frame was fully received or aborted."""
        size, self._incoming_bytes = self._incoming_bytes, 0
        self._shared.budget.large_frame_done(size)

    def budget_freed(self) -> None:
        self._waiting_for_memory = False
        self._shared.loop.call_soon(self._resume_reading)

    def _split_frames(self, data: memoryview, end: int) -> None:
        """Split ``data[:end]`` into frames, serve them, keep the rest."""
        frames: list[bytearray] = []
        splitter = self._splitter
        unfinished = splitter.frame
        try:
            used = splitter.cut(data, end, frames)
        except net_frames.FrameError as error:
            self._serve(frames)
            self._serve_before_close()
            self.close_for(invalid_frame(error))
            return
        if used == end:
            self._unparsed = b""
        elif data is self._shared.receive_view:
            self._unparsed = bytes(data[used:end])
        else:
            self._unparsed = data[used:end]
        if splitter.frame is not None and splitter.frame is not unfinished:
            self._reset_stall_timer()
        if len(self._unparsed) >= 4:
            self._pause()
        self._serve(frames)

    def _serve(self, frames: list[bytearray]) -> None:
        """Start the received requests, or append them to the backlog."""
        if self._incoming_bytes and self._splitter.frame is None:
            self._frame_completed()
        if self._backlog or self._awaits_turn:
            self._backlog += frames
        elif frames:
            if (not self._paused and self.turns.is_batching()) or not self.turns.admits(self):
                self._backlog = frames
                self._request_turn()
            else:
                self._start_and_flush(frames)

    def _serve_before_close(self) -> None:
        """Start requests that wait only for a turn, while their responses can still be sent."""
        if self._backlog and self._shared.loop.time() >= self._serves_from:
            self._start_and_flush(self._take_backlog())

    def _take_backlog(self) -> list[bytearray]:
        frames, self._backlog = self._backlog, []
        return frames

    def _request_turn(self) -> None:
        if not self._awaits_turn:
            self._awaits_turn = True
            self.turns.enqueue(self)

    def _request_another_turn(self) -> None:
        if not self._awaits_turn:
            self._awaits_turn = True
            self.turns.enqueue_again(self)

    def take_turn(self) -> None:
        """Continue a request or start the next ones, and send responses."""
        self._awaits_turn = False
        try:
            step, self._step = self._step, None
            if step is not None:
                self._run_step(step)
            elif self._backlog:
                self._start(self._take_backlog())
            if self._output.is_large():
                self._send_in_turn()
            self._shared.flush_after_turn(self)
        except Exception as error:  # noqa: BLE001  # the other connections must still be served
            self._shared.report_error(self, error)

    def _run_step(self, step: "Callable[[], None]") -> None:
        began = self.turns.begin()
        step()
        self.turns.end(began, self.usage)

    def _start_and_flush(self, frames: list[bytearray]) -> None:
        self._start(frames)
        if self._output.has_parts() or self._paused or self.state is not _SERVING:
            self.flush()

    def _start(self, frames: list[bytearray]) -> None:
        """Start requests in order while allowed and within the time slice; the others become the backlog."""
        responses = self._responses
        count = len(frames)
        started = 0
        began = self.turns.begin()
        self._in_callback = True
        try:
            for frame in frames:
                if self._is_closing() or not responses.may_begin(frame):
                    break
                self.frame_received(frame)
                started += 1
                if started < count and self.turns.is_slice_over():
                    self._pause()
                    self._request_another_turn()
                    break
        finally:
            self._in_callback = False
        self.turns.end(began, self.usage)
        if started < count and not self._is_closing():
            self._backlog = frames[started:]
        if started and responses.ends_with_write():
            # A write to the page cache completes in a callback that is scheduled by now.
            self._shared.schedule_flush()

    def _pause(self) -> None:
        if not self._paused and self._transport is not None:
            self._paused = True
            self._transport.pause_reading()

    def _resume_reading(self) -> None:
        """Process data received earlier, then resume reading, unless a limit is still reached."""
        if not self._paused or self._resuming:
            return
        self._resuming = True
        try:
            if len(self._unparsed) >= 4 and self._may_read():
                rest = memoryview(self._unparsed)
                self._split_frames(rest, len(rest))
                if len(self._unparsed) >= 4 and self._may_read():
                    self._request_turn()
            if len(self._unparsed) < 4 and self._may_read() and self._transport is not None:
                self._paused = False
                self._transport.resume_reading()
                self._reset_stall_timer()
        finally:
            self._resuming = False
        if self.state is _PEER_CLOSED:
            self._close_if_finished()

    def _may_read(self) -> bool:
        """Whether reading may resume: well below the limits, to avoid frequent pauses."""
        return not (
            self._is_closing()
            or self.state is _DRAINING
            or self._awaits_turn
            or self._waiting_for_memory
            or self._paused_until > 0.0
            or self._shared.held
            or self._responses.admitted > self._in_flight_max // 2
            or self._output.queued_bytes > self._queued_bytes_max // 2
        )

    # Writing.

    def flush(self) -> None:
        """Send responses, and start the requests that waited for them. Costly work waits for a turn."""
        self._dirty = False
        if not self._output.is_large():
            self._send(_SEND_BYTES)
        elif self._output.is_waiting() or not self._claim_turn():
            self._charge_output(self._output.queued_bytes)
        else:
            self._send_in_turn()
        if (
            self._backlog
            and not self._is_closing()
            and self._responses.may_begin(self._backlog[0])
            and self._claim_turn()
        ):
            self._start_and_flush(self._take_backlog())
        if self._paused:
            self._resume_reading()
        if self.state is not _SERVING:
            self._close_if_finished()

    def _claim_turn(self) -> bool:
        """Return whether the connection may work now, and otherwise queue it."""
        if not self._awaits_turn and self.turns.admits(self):
            return True
        self._request_turn()
        return False

    def _send_in_turn(self) -> None:
        began = self.turns.begin()
        self._send(CROWDED_SEND_BYTES if self.turns.is_crowded() else _SEND_BYTES)
        self.turns.end(began, self.usage)

    def _send(self, bytes_max: int) -> None:
        output, transport = self._output, self._transport
        if not output.has_parts() or output.blocked or transport is None:
            return
        try:
            if output.flush(bytes_max):
                self._request_another_turn()
        except (ConnectionError, TimeoutError) as error:
            self.close_reason = self.close_reason or f"the connection failed: {error}"
            self._drop_transport()
            transport.abort()  # `connection_lost` decides about the received requests
            return
        except OSError as error:
            self._log_and_abort(f"cannot send a response: {error}")
            self._drop_transport()
            return
        if output.blocked:
            self._reset_stall_timer()
        if output.queued_bytes or self._charged_bytes:
            self._charge_output(output.queued_bytes)

    def _charge_output(self, unread: int) -> None:
        """Charge the `unread` bytes of responses to the shared memory budget, in place of the earlier charge."""
        growth, self._charged_bytes = unread - self._charged_bytes, unread
        if growth > 0:
            self._shared.budget.take(growth)
        else:
            self._shared.budget.release_bytes(-growth)

    def _unblocked(self) -> None:
        self._reset_stall_timer()
        self.flush()

    # Ending.

    def _transition(self, event: Event, reason: str) -> None:
        self.state = TRANSITIONS[self.state][event]
        self.close_reason = self.close_reason or reason

    def _has_unstarted_requests(self) -> bool:
        return bool(self._backlog) or len(self._unparsed) >= 4 or self._in_callback

    def _close_if_finished(self) -> None:
        """Close a connection that has stopped serving, once it has done what its state still requires."""
        if self.state is _PEER_CLOSED:
            is_finished = not self._has_unstarted_requests()
        elif self.state is _DRAINING:
            is_finished = not self._responses.waiting and not self._backlog
        else:
            is_finished = self.state is _CLOSING
        if is_finished and self._output.empty:
            self._transition(Event.CLOSE, self.close_reason)
            if self._transport is None:
                self._shared.loop.call_soon(self.connection_lost, None)
            else:
                self._transport.close()

    def _reset_stall_timer(self) -> None:
        self._stall_tick = self._shared.tick
        self._stall_progress = self._progress()

    def _progress(self) -> int:
        return self._output.progress_bytes + self._splitter.filled

    def check(self, tick: int) -> None:
        """Close the connection if it is idle or stalled (see `NetLimits`). Called once a second."""
        limits = self._limits
        stalled = self._output.blocked or (self._splitter.frame is not None and not self._paused)
        if self.state is _PEER_CLOSED:
            if (tick - self.last_tick) * 1000 >= limits.stall_ms:
                self._log_and_abort(
                    f"requests had not started {limits.stall_ms // 1000} s after the peer closed"
                )
        elif stalled and self._transport is not None:
            progress = self._progress() - self._stall_progress
            waited_ms = (tick - self._stall_tick) * 1000
            if progress and waited_ms >= limits.stall_ms:
                self._reset_stall_timer()
            elif waited_ms >= limits.stall_ms:
                self._log_and_abort(CloseReason(f"no progress for {waited_ms // 1000} s", STALLED_CLIENT))
            elif (
                self._shared.budget.needs_memory_of(self)
                and waited_ms >= limits.pressure_stall_ms
                and progress * 1000 < self._min_receive_rate(limits) * waited_ms
            ):
                self._log_and_abort(
                    CloseReason(
                        f"too slow: {progress} bytes in {waited_ms // 1000} s while other connections wait for memory",
                        STALLED_CLIENT,
                    )
                )
        elif not self._responses.waiting and (tick - self.last_tick) * 1000 >= limits.idle_ms:
            self.abort(f"idle for {limits.idle_ms // 1000} s")

    def _min_receive_rate(self, limits: "NetLimits") -> int:
        """Return the minimum receive rate, in bytes per second, of an incomplete frame under memory pressure."""
        splitter = self._splitter
        frame_bytes = 0 if splitter.frame is None else splitter.filled + splitter.missing
        return max(limits.pressure_bytes_per_second_min, frame_bytes * 1000 // limits.pressure_frame_ms)

    def _log_and_abort(self, reason: str) -> None:
        self._shared.close_log.closed(self.listener, self.peer, reason)
        self.abort(reason)


class _AsyncioAdapter(asyncio.BufferedProtocol):
    """An adapter for event loops that require a protocol to subclass `asyncio.BufferedProtocol`."""

    def __init__(self, connection: FrameConnection) -> None:
        self.connection_made = connection.connection_made  # type: ignore[method-assign]
        self.get_buffer = connection.get_buffer  # type: ignore[method-assign]
        self.buffer_updated = connection.buffer_updated  # type: ignore[method-assign]
        self.eof_received = connection.eof_received  # type: ignore[method-assign]
        self.pause_writing = connection.pause_writing  # type: ignore[method-assign]
        self.resume_writing = connection.resume_writing  # type: ignore[method-assign]
        self.connection_lost = connection.connection_lost  # type: ignore[method-assign]


def protocol_for(loop: asyncio.AbstractEventLoop, connection: FrameConnection) -> asyncio.BaseProtocol:
    """Return the protocol object for `connection`: an adapter for asyncio's own loop, otherwise the
    connection itself.
    """
    if isinstance(loop, asyncio.BaseEventLoop):
        return _AsyncioAdapter(connection)
    return cast("asyncio.BaseProtocol", connection)


def _configure_socket(sock: socket.socket | None) -> None:
    """Disable Nagle's algorithm; detect dead peers."""
    if sock is None or sock.family not in {socket.AF_INET, socket.AF_INET6}:
        return
    sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    sock.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
    if sys.platform == "linux":
        sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_USER_TIMEOUT, TCP_USER_TIMEOUT_MS)
