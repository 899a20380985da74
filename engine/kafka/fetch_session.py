"""Incremental fetch sessions (KIP-227), which cache a consumer's partitions so that requests need not repeat
them.

A request reads only the session's *active* partitions. A partition becomes *idle* once the consumer has
caught up and received its current offsets. It is then watched, and becomes active again when it changes or a
request lists it.

A session is identified only by its id and epoch, and has no owner. The cache limits the number of sessions
and partitions. A client that gets no session continues with full fetches, which the protocol always allows.
"""

import random
from collections.abc import Callable, Iterable
from itertools import count
from operator import attrgetter
from typing import TYPE_CHECKING
from uuid import UUID

from engine.kafka.conditions.records import SESSIONS_FULL
from engine.wire.error_codes import ErrorCode
from engine.wire.fetch import FetchedPartition, FetchPartition, FetchRequest

if TYPE_CHECKING:
    from engine.partition.delayed_fetch import DelayedFetch
    from engine.partition.partition import Partition

NO_SESSION = 0
INITIAL_EPOCH = 0
FINAL_EPOCH = -1
EPOCH_MAX = 2**31 - 1

SESSIONS_MAX = 1000
"""Kafka's ``max.incremental.fetch.session.cache.slots``."""
PARTITIONS_MAX = 500_000
"""Maximum total number of partitions in all sessions."""
EVICTABLE_AFTER_S = 120.0
"""Age at which a session can be evicted for a larger one, and idle time after which it can be evicted for any."""

_Key = tuple[str | int, int]
"""(topic, partition index). The topic is its name or its id as an integer, because hashing a `UUID` runs Python code."""


class SessionPartition:
    """One partition of a session: the last request and the last response. While idle, it is a `waiters.Reader` of
    the partition, and activates itself on the first change.
    """

    __slots__ = (
        "high_watermark",
        "idle",
        "last_stable_offset",
        "log_start_offset",
        "order",
        "requested",
        "topic",
    )

    def __init__(self, topic: str | UUID, requested: FetchPartition, order: int) -> None:
        self.topic = topic
        """The topic's name, or its id from Fetch version 13."""
        self.requested = requested
        self.order = order
        """Sort key for the order in which partitions are served."""
        self.idle: tuple[FetchSession, Partition] | None = None
        """The session and the watched partition, or None while the partition is active."""
        self.high_watermark = -1
        self.last_stable_offset = -1
        self.log_start_offset = -1

    def changed(self, response: FetchedPartition) -> bool:
        """Return whether the response differs from the previous one, and remember its offsets."""
        new = (
            response.records_bytes > 0
            or response.error_code != 0
            or response.high_watermark != self.high_watermark
            or response.last_stable_offset != self.last_stable_offset
            or response.log_start_offset != self.log_start_offset
            or response.diverging_epoch is not None
            or response.preferred_read_replica >= 0
        )
        if response.error_code:
            # Forces the offsets to be sent again once the error clears.
            self.high_watermark = self.last_stable_offset = self.log_start_offset = -1
        else:
            self.high_watermark = response.high_watermark
            self.last_stable_offset = response.last_stable_offset
            self.log_start_offset = response.log_start_offset
        return new

    def activate(self, _partition: Partition | None = None) -> None:
        """Mark the partition as active, so that requests read it again. Does nothing if it already is."""
        if self.idle is not None:
            session, partition = self.idle
            self.idle = None
            del partition.waiters.fetches[self]
            session.unordered_active[self] = None
            for also_wait_for in session.waiting.values():
                also_wait_for(partition, self.requested)

    partition_changed = activate

    def wake(self) -> None:
        """Activate the partition, and complete the session's waiting requests."""
        if self.idle is not None:
            session = self.idle[0]
            self.activate()
            for fetch in session.waiting:
                fetch.wake()


_SERVING_ORDER = attrgetter("order")


class FetchSession:
    """A fetch session. Partitions are served round-robin: those that just returned data move to the end."""

    __slots__ = (
        "_dependencies",
        "_is_closed",
        "_next_order",
        "created_s",
        "epoch",
        "partitions",
        "session_id",
        "unordered_active",
        "used_s",
        "uses_topic_ids",
        "waiting",
    )

    def __init__(self, session_id: int, now_s: float, *, uses_topic_ids: bool) -> None:
        self.session_id = session_id
        self.epoch = 1
        """The epoch the next request must carry."""
        self.created_s = now_s
        self.used_s = now_s
        self.uses_topic_ids = uses_topic_ids
        self.partitions: dict[_Key, SessionPartition] = {}
        self.waiting: dict[DelayedFetch, Callable[[Partition, FetchPartition], None]] = {}
        """The session's requests that wait for data, each with its callback for a partition that becomes active."""
        self.unordered_active: dict[SessionPartition, None] = {}
        self._dependencies: object = None
        self._is_closed = False
        self._next_order = count()

    def update(self, request: FetchRequest) -> None:
        """Apply the request's added, changed and forgotten partitions."""
        partitions = self.partitions
        for name, topic_id, requested in request.topics:
            topic = _topic_key(name, topic_id)
            for item in requested:
                entry = partitions.get((topic, item.partition))
                if entry is None:
                    entry = SessionPartition(topic_id or name or "", item, next(self._next_order))
                    partitions[topic, item.partition] = entry
                    self.unordered_active[entry] = None
                else:
                    entry.requested = item
                    if entry.idle is not None:
                        entry.activate()
        for name, topic_id, indexes in request.forgotten:
            topic = _topic_key(name, topic_id)
            for index in indexes:
                entry = partitions.pop((topic, index), None)
                if entry is not None:
                    entry.activate()
                    del self.unordered_active[entry]

    def active(self) -> list[SessionPartition]:
        """Return the active partitions in serving order."""
        return sorted(self.unordered_active, key=_SERVING_ORDER)

    def responses(
        self, read: Iterable[tuple[SessionPartition, FetchedPartition]], *, incremental: bool
    ) -> dict[str | UUID, list[FetchedPartition]]:
        """Return the partitions to include in the response, grouped by topic, and remember what was sent."""
        topics: dict[str | UUID, list[FetchedPartition]] = {}
        topic = None
        for entry, response in read:
            if not entry.changed(response) and incremental:
                continue
            if response.records_bytes:
                entry.order = next(self._next_order)
            if entry.topic is not topic:
                topic = entry.topic
                included = topics.setdefault(topic, [])
            included.append(response)
        return topics

    def watch(self, caught_up: Iterable[tuple[SessionPartition, Partition]]) -> None:
        """Mark active partitions as idle until they change, because the client has caught up."""
        if not self._is_closed:
            for entry, partition in caught_up:
                del self.unordered_active[entry]
                entry.idle = self, partition
                partition.waiters.fetches[entry] = None

    def track_dependencies(self, conditions: object) -> None:
        """Record external state that responses depend on, such as ACLs. Any change activates all partitions."""
        if conditions != self._dependencies:
            self._dependencies = conditions
            self._activate_all()

    def close(self) -> None:
        """Stop watching partitions. A request that still waits is served in full."""
        self._is_closed = True
        self._activate_all()

    def _activate_all(self) -> None:
        for entry in self.partitions.values():
            entry.activate()


class FetchContext:
    """The session state of one request.

    Without a session, all requested partitions are read and returned. `session_id` is sent in the response.
    If `error_code` is not 0, the response contains only that error.
    """

    __slots__ = ("error_code", "incremental", "request", "session", "session_id")

    def __init__(
        self,
        request: FetchRequest,
        session: FetchSession | None = None,
        *,
        incremental: bool = False,
        error_code: int = 0,
    ) -> None:
        self.request = request
        self.error_code = error_code
        self.session_id = NO_SESSION if session is None else session.session_id
        self.session = session
        self.incremental = incremental
        """Whether the response omits unchanged partitions."""


class FetchSessionCache:
    """All sessions of a shard."""

    def __init__(
        self,
        clock: Callable[[], float],
        *,
        sessions_max: int = SESSIONS_MAX,
        partitions_max: int = PARTITIONS_MAX,
    ) -> None:
        self._clock = clock
        self._sessions_max = sessions_max
        self._partitions_max = partitions_max
        self._sessions: dict[int, FetchSession] = {}
        self._random = random.Random()  # ids need not be secret
        self.partitions = 0
        """Total number of partitions in all sessions."""
        self.evicted_total = 0

    def __len__(self) -> int:
        return len(self._sessions)

    def open(self, request: FetchRequest, *, version: int) -> FetchContext:
        """Return the request's context: sessionless, a new session, or an incremental fetch in an existing one."""
        uses_topic_ids = version >= 13
        session_id, epoch = request.session_id, request.session_epoch
        if epoch == FINAL_EPOCH or version < 7:
            if session_id != NO_SESSION and version >= 7:
                self._remove(session_id)
            return FetchContext(request)
        if epoch == INITIAL_EPOCH:
            if session_id != NO_SESSION:
                self._remove(session_id)
            return FetchContext(request, self._create(request, uses_topic_ids=uses_topic_ids))
        session = self._sessions.get(session_id)
        if session is None:
            return FetchContext(request, error_code=ErrorCode.FETCH_SESSION_ID_NOT_FOUND)
        if session.uses_topic_ids != uses_topic_ids:
            return FetchContext(request, error_code=ErrorCode.FETCH_SESSION_TOPIC_ID_ERROR)
        if epoch != session.epoch:
            return FetchContext(request, error_code=ErrorCode.INVALID_FETCH_SESSION_EPOCH)
        return self._advance(session, request)

    def throttled(self, context: FetchContext) -> int:
        """Return the session id for an empty, throttled response. A new session is discarded, since nothing
        was read for it.
        """
        if context.request.session_epoch == INITIAL_EPOCH:
            self._remove(context.session_id)
            return NO_SESSION
        return context.session_id

    def _advance(self, session: FetchSession, request: FetchRequest) -> FetchContext:
        session.epoch = 1 if session.epoch == EPOCH_MAX else session.epoch + 1
        session.used_s = self._clock()
        # The least recently used comes first.
        self._sessions[session.session_id] = self._sessions.pop(session.session_id)
        previous_count = len(session.partitions)
        session.update(request)
        self.partitions += len(session.partitions) - previous_count
        if self.partitions > self._partitions_max:
            # The cache exceeds its limit: serve this request as a full fetch and close the session.
            context = FetchContext(_as_full_request(request, session))
            self._remove(session.session_id)
            return context
        if not session.partitions:
            self._remove(session.session_id)
            return FetchContext(request)
        return FetchContext(request, session, incremental=True)

    def topics_of(self, session_id: int) -> list[str | UUID]:
        """Return the distinct topics of a session, by name or id. The list is empty for an unknown session."""
        session = self._sessions.get(session_id)
        return (
            []
            if session is None
            else list({key[0]: entry.topic for key, entry in session.partitions.items()}.values())
        )

    def _create(self, request: FetchRequest, *, uses_topic_ids: bool) -> FetchSession | None:
        size = sum(len(partitions) for _, _, partitions in request.topics)
        if not size or not self._evict_until_fits(size):
            return None
        now_s = self._clock()
        session_id = self._random.randint(1, 2**31 - 1)
        while session_id in self._sessions:
            session_id = self._random.randint(1, 2**31 - 1)
        session = FetchSession(session_id, now_s, uses_topic_ids=uses_topic_ids)
        session.update(request)
        self._sessions[session_id] = session
        self.partitions += len(session.partitions)
        return session

    def _evict_until_fits(self, size: int) -> bool:
        """Evict sessions until a new one with `size` partitions fits. Return False if that is impossible."""
        if size > self._partitions_max:
            return False
        now_s = self._clock()
        while len(self._sessions) >= self._sessions_max or self.partitions + size > self._partitions_max:
            victim = self._eviction_candidate(size, now_s)
            if victim is None or now_s - self._sessions[victim].used_s <= EVICTABLE_AFTER_S:
                SESSIONS_FULL.report(
                    "",
                    f"{len(self._sessions)} of {self._sessions_max} sessions hold {self.partitions} of "
                    f"{self._partitions_max} partitions; {self.evicted_total} sessions were evicted",
                )
            if victim is None:
                return False
            self.evicted_total += 1
            self._remove(victim)
        return True

    def _eviction_candidate(self, size: int, now_s: float) -> int | None:
        """Choose a session to evict: a long-idle one, or else the smallest old one if it is smaller than `size`."""
        oldest = next(iter(self._sessions.values()), None)
        if oldest is None:
            return None
        if now_s - oldest.used_s > EVICTABLE_AFTER_S:
            return oldest.session_id
        old = [
            session for session in self._sessions.values() if now_s - session.created_s > EVICTABLE_AFTER_S
        ]
        smallest = min(old, key=lambda session: len(session.partitions), default=None)
        if smallest is None or len(smallest.partitions) >= size:
            return None
        return smallest.session_id

    def _remove(self, session_id: int) -> None:
        session = self._sessions.pop(session_id, None)
        if session is not None:
            self.partitions -= len(session.partitions)
            session.close()


def _topic_key(name: str | None, topic_id: UUID | None) -> str | int:
    """Return the topic's id as an integer if the request version has topic ids, otherwise its name."""
    if topic_id is not None:
        return topic_id.int
    return name or ""


def _as_full_request(request: FetchRequest, session: FetchSession) -> FetchRequest:
    """Expand `request` in place to list all partitions of its session, and return it."""
    topics: dict[str | UUID, list[FetchPartition]] = {}
    for partition in sorted(session.partitions.values(), key=_SERVING_ORDER):
        topics.setdefault(partition.topic, []).append(partition.requested)
    request.topics = [
        (None, topic, requested) if isinstance(topic, UUID) else (topic, None, requested)
        for topic, requested in topics.items()
    ]
    return request
