"""Buffers audit events and writes them to the topic `_redpanda.audit_log`, at least once.

Equal events within one interval are aggregated. After each interval they are encoded and passed to a sender
task, which retries the append until the partition leader accepts it. Both buffers are bounded. When the event
queue is full, requests wait and are then rejected (`audit_failure_policy=reject`), or events are dropped and
counted (`permit`). Loop thread only.
"""

import asyncio
import logging
from collections import deque
from collections.abc import Awaitable, Callable, Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass, field

from engine.audit.events import LIFECYCLE, LOGIN, START, STOP, Event, Occurrences, encode
from engine.base.clock import Clock
from engine.base.conditions import RECENT_S, Kind
from engine.base.errors import OperatingError
from engine.base.tasks import TaskSet
from engine.wire.records import NewRecord

logger = logging.getLogger(__name__)

SPACE_TIMEOUT_S = 5.0
"""How long a request waits for space in a full queue before it is rejected."""
RETRY_BACKOFF_S = 1.0
SHUTDOWN_TIMEOUT_S = 2.0
"""Timeout for flushing the remaining events at shutdown."""
BATCH_BYTES = 256 * 1024
"""Approximate size of one append."""
QUEUE_FULL_MESSAGE = "the audit log queue is full (audit_failure_policy=reject)"

CANNOT_WRITE = Kind(
    name="audit_log_unwritable",
    area="audit",
    summary="the audit log cannot be written",
    fix="restore the topic _redpanda.audit_log (rpk cluster health), or change the setting that the cause names",
    logger=logger,
    after_s=15.0,
    expires_s=RECENT_S,
    explains=("audit_queue_rejects_requests", "audit_events_dropped"),
)
REJECTING = Kind(
    name="audit_queue_rejects_requests",
    area="audit",
    summary="requests are rejected because the audit log queue is full",
    fix="restore the topic _redpanda.audit_log, or raise audit_queue_max_buffer_size_per_shard; to serve requests "
    "without auditing them: rpk cluster config set audit_failure_policy permit",
    logger=logger,
    critical=True,
    expires_s=RECENT_S,
)
DROPPING = Kind(
    name="audit_events_dropped",
    area="audit",
    summary="audit events are dropped because the audit log queue is full",
    fix="restore the topic _redpanda.audit_log, or raise audit_queue_max_buffer_size_per_shard",
    logger=logger,
    expires_s=RECENT_S,
)

Append = Callable[[Sequence[NewRecord]], Awaitable[object]]
"""Writes records to the topic. Raises `OperatingError`."""


@dataclass(frozen=True, slots=True, kw_only=True)
class AuditRules:
    """The cluster's audit properties."""

    enabled: bool = False
    event_types: frozenset[str] = frozenset()
    excluded_principals: frozenset[str] = frozenset()
    """In ACL notation, such as `User:alice`."""
    excluded_topics: frozenset[str] = frozenset()
    rejects: bool = True
    """Whether to reject requests that cannot be audited."""
    interval_s: float = 0.5
    queue_bytes_max: int = 2**20
    """Limit for events that are not yet encoded."""
    client_bytes_max: int = 2**24
    """Limit for records that are not yet written."""

    def records(self, event_type: str, principal: str) -> bool:
        """Return whether events of this type and principal are audited."""
        return self.enabled and event_type in self.event_types and principal not in self.excluded_principals


@dataclass(slots=True)
class AuditLog:
    """The audit event queue and writer of one shard."""

    append: Append
    clock: Clock
    node_id: int
    version: str
    rules: AuditRules = field(default_factory=AuditRules)
    dropped_events: int = 0
    """Number of dropped events."""
    _events: dict[Event, Occurrences] = field(default_factory=dict)
    _bytes: int = 0
    _has_events: asyncio.Event = field(default_factory=asyncio.Event)
    _unsent: deque[tuple[int, NewRecord]] = field(default_factory=deque)
    """The encoded records that are not written yet, each with its size."""
    _unsent_bytes: int = 0
    _encoded: asyncio.Event = field(default_factory=asyncio.Event)
    _drained: asyncio.Event = field(default_factory=asyncio.Event)
    """Set whenever space may have become available."""
    _tasks: TaskSet = field(default_factory=TaskSet)

    def start(self) -> None:
        """Start the encoder and sender tasks."""
        self._tasks.spawn(self._encode_each_interval(), name="audit log")
        self._tasks.spawn(self._send_all(), name="audit log sender")

    def apply(self, rules: AuditRules) -> None:
        """Apply new rules. Enabling or disabling auditing is itself an event."""
        before, self.rules = self.rules, rules
        if before.enabled != rules.enabled:
            self.note(Event(LIFECYCLE, START if rules.enabled else STOP, "kafka"))
        if not (rules.enabled and rules.rejects):
            REJECTING.clear()
        self._drained.set()

    @property
    def full(self) -> bool:
        """Whether the event queue has reached its limit."""
        return self._bytes >= self.rules.queue_bytes_max

    async def wait_for_space(self) -> bool:
        """Wait up to `SPACE_TIMEOUT_S` for queue space; return False if the request must be rejected."""
        with suppress(TimeoutError):
            async with asyncio.timeout(SPACE_TIMEOUT_S):
                while self.full and self.rules.rejects:
                    self._drained.clear()
                    await self._drained.wait()
        if self.full and self.rules.rejects:
            REJECTING.report("", f"the queue holds {self._bytes} bytes, and audit_failure_policy is reject")
            return False
        REJECTING.clear()
        return True

    def note_effects(self, events: Iterable[Event]) -> None:
        """Queue the events of single resources, except those of excluded topics."""
        for event in events:
            kind, name = event.resources[0]
            if kind != "topic" or name not in self.rules.excluded_topics:
                self.note(event)

    def note(self, event: Event) -> None:
        """Queue an event.

        Under the reject policy, events of admitted requests are always kept. Failed authentications, which
        any client can cause, may use only half of the queue.
        """
        now_ms = self.clock.wall_ms()
        occurrences = self._events.get(event)
        if occurrences is not None:
            self._events[event] = Occurrences(occurrences.times + 1, occurrences.first_ms, now_ms)
            return
        is_failed_login = event.class_uid == LOGIN and event.error
        if self._bytes >= self.rules.queue_bytes_max // (2 if is_failed_login else 1) and (
            is_failed_login or not self.rules.rejects
        ):
            self._count_dropped(1)
            return
        self._events[event] = Occurrences(1, now_ms, now_ms)
        self._bytes += event.size
        self._has_events.set()

    async def close(self) -> None:
        """Flush the queued events for at most `SHUTDOWN_TIMEOUT_S`, then stop the tasks."""
        if self.rules.enabled:
            self.note(Event(LIFECYCLE, STOP, "kafka"))
        self._encode()
        with suppress(TimeoutError):
            async with asyncio.timeout(SHUTDOWN_TIMEOUT_S):
                while self._unsent and self._tasks:
                    self._drained.clear()
                    await self._drained.wait()
        unwritten = len(self._unsent) + len(self._events)
        await self._tasks.stop()
        if unwritten:
            logger.warning(
                "the last %d events are missing from the audit log: no partition leader accepted them in time",
                unwritten,
            )

    # ---- encoding

    async def _encode_each_interval(self) -> None:
        while True:
            await self._has_events.wait()
            await asyncio.sleep(self.rules.interval_s)
            self._encode()

    def _encode(self) -> None:
        """Encode queued events until the send buffer is full."""
        self._has_events.clear()
        while self._events and self._unsent_bytes < self.rules.client_bytes_max:
            event = next(iter(self._events))
            occurrences = self._events.pop(event)
            self._bytes -= event.size
            value = encode(event, occurrences, self.node_id, self.version)
            self._unsent.append((len(value), NewRecord(None, value, (), occurrences.first_ms)))
            self._unsent_bytes += len(value)
        if self._events:
            self._has_events.set()
        self._encoded.set()
        self._drained.set()

    # ---- sending

    async def _send_all(self) -> None:
        while True:
            await self._encoded.wait()
            self._encoded.clear()
            while self._unsent:
                count, size = 0, 0
                for record_size, _ in self._unsent:
                    count, size = count + 1, size + record_size
                    if size >= BATCH_BYTES:
                        break
                try:
                    await self.append([self._unsent[at][1] for at in range(count)])
                except OperatingError as error:
                    CANNOT_WRITE.report("", str(error))
                    await asyncio.sleep(RETRY_BACKOFF_S)
                    continue
                CANNOT_WRITE.clear()
                if not self.full:
                    REJECTING.clear()
                for _ in range(count):
                    self._unsent.popleft()
                self._unsent_bytes -= size
                self._drained.set()

    def _count_dropped(self, count: int) -> None:
        self.dropped_events += count
        DROPPING.report("", f"{self.dropped_events} events were dropped so far")
