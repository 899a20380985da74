"""Client quota enforcement in one shard. Each broker measures only its own clients (KIP-13, KIP-219, KIP-599,
KIP-612).

`ClientQuotas` maps a request's user and client id to the meters of the quotas that apply. The result is
cached, so a request costs one dictionary lookup. Clients that share a quota share its meter.

Clients choose their own client id, so client id quotas guard only against mistakes. User quotas cannot be
evaded.
"""

from collections.abc import Callable, Iterator
from dataclasses import dataclass
from functools import partial

from engine.base.rates import WINDOW_S, WINDOWS, TokenBucket, WindowedRate
from engine.kafka.conditions.throttling import QUOTA_EXCEEDED, quota_exceeded
from engine.metrics.histogram import LatencyHistogram
from engine.metrics.sources import QuotaSample
from engine.model.client_quotas import (
    CONNECTION_CREATION_RATE,
    CONSUMER_BYTE_RATE,
    CONTROLLER_MUTATION_RATE,
    NAME_CHARS_MAX,
    PRODUCER_BYTE_RATE,
    REQUEST_PERCENTAGE,
    EffectiveQuota,
    QuotaIndex,
    Scope,
)

CLIENTS_MAX = 10_000
"""Maximum number of cached (user, client id) pairs. The cache is cleared when it is full."""
METERS_MAX = 10_000
"""Maximum number of meters per shard. Beyond it, the least recently used are dropped even if they are not idle."""
SWEEP_S = 60.0
"""Minimum interval between periodic sweeps of idle meters, which run when a new client arrives."""
REQUEST_DELAY_S_MAX = 1.0
"""Maximum throttle delay for the request quota: one window, as in Kafka."""

TYPES = {
    PRODUCER_BYTE_RATE: "produce_quota",
    CONSUMER_BYTE_RATE: "fetch_quota",
    CONTROLLER_MUTATION_RATE: "partition_mutation_quota",
    REQUEST_PERCENTAGE: "request_quota",
    CONNECTION_CREATION_RATE: "connection_quota",
}
"""The metric name of each quota type. The first three match Redpanda's."""


class Meter:
    """The usage of one quota by all clients that share it."""

    __slots__ = ("delays", "limit", "quota", "used_s")

    def __init__(self) -> None:
        self.limit = 1.0
        self.used_s = 0.0
        """Time of the last use."""
        self.delays: LatencyHistogram | None = None
        """Histogram of throttle delays, including zero delays."""
        self.quota: tuple[str, EffectiveQuota] | None = None
        """The name and definition of the quota, for reports of throttling."""

    def set_limit(self, limit: float, now: float) -> None:
        """Set the limit, keeping the recorded usage."""
        self.limit = limit
        self.used_s = now

    def is_idle(self, now: float) -> bool:
        """Return whether the meter has no recorded usage left, so that it can be dropped."""
        raise NotImplementedError

    def _record_delay(self, seconds: float, now: float) -> float:
        self.used_s = now
        if self.delays is not None:
            self.delays.observe(seconds)
        if seconds and self.quota is not None:
            quota_exceeded(*self.quota, seconds)
        return seconds


class RateMeter(Meter):
    """A meter for a rate, such as bytes or request processing nanoseconds per second."""

    __slots__ = ("_rate", "delay_s_max")

    def __init__(self) -> None:
        super().__init__()
        self._rate = WindowedRate()
        self.delay_s_max = float("inf")

    def charge(self, amount: int, now: float) -> float:
        """Record usage and return the throttle delay in seconds."""
        self._rate.add(amount, now)
        return self._record_delay(min(max(self._rate.excess_s(self.limit, now), 0.0), self.delay_s_max), now)

    def allowance(self, now: float) -> tuple[float, int]:
        """Return the throttle delay in seconds and, if that is 0, the amount that the client may still use."""
        excess_s = self._rate.excess_s(self.limit, now)
        if excess_s > 0:
            return self._record_delay(excess_s, now), 0
        return 0.0, max(int(-excess_s * self.limit), 1)

    def is_idle(self, now: float) -> bool:
        return self._rate.is_empty(now)


class MutationMeter(Meter):
    """A meter for partition creations and deletions: a token bucket that holds eleven seconds of quota."""

    __slots__ = ("_bucket",)

    def __init__(self) -> None:
        super().__init__()
        self._bucket: TokenBucket | None = None

    def set_limit(self, limit: float, now: float) -> None:
        if self._bucket is None or limit != self.limit:
            self._bucket = TokenBucket(limit, limit * WINDOWS * WINDOW_S, float("inf"), now)
        super().set_limit(limit, now)

    def charge(self, partitions: int, now: float) -> float:
        """Charge partition mutations, and return the throttle delay in seconds."""
        return 0.0 if self._bucket is None else self._record_delay(self._bucket.take(partitions, now), now)

    def refund(self, partitions: int, now: float) -> None:
        """Refund changes that were charged but did not happen."""
        if self._bucket is not None:
            self._bucket.take(-partitions, now)

    def excess_s(self, now: float) -> float:
        """Return the current throttle delay in seconds, or 0."""
        return 0.0 if self._bucket is None else self._bucket.take(0, now)

    def is_idle(self, now: float) -> bool:
        return self._bucket is None or self._bucket.is_full(now)


@dataclass(frozen=True, slots=True, kw_only=True)
class ClientMeters:
    """The meters that apply to one client; None for each quota type that is unlimited."""

    produce: RateMeter | None = None
    fetch: RateMeter | None = None
    request: RateMeter | None = None
    """The request quota's meter, in nanoseconds of event loop time."""
    mutations: MutationMeter | None = None


class ClientQuotas:
    """The quotas of all clients of one shard. Loop thread only."""

    def __init__(self, quotas: Callable[[], QuotaIndex], clock: Callable[[], float]) -> None:
        """`clock`: monotonic time in seconds."""
        self._quotas = quotas
        self._clock = clock
        self._clients: dict[tuple[str, str | None], ClientMeters] = {}
        self._meters: dict[tuple[str, Scope], Meter] = {}
        self._sweep_s = clock() + SWEEP_S
        self._delays: dict[tuple[str, str], LatencyHistogram] = {}

    def __len__(self) -> int:
        return len(self._meters)

    @property
    def exist(self) -> bool:
        """Whether any client quota is configured."""
        return bool(self._quotas().limits)

    def changed(self) -> None:
        """Invalidate the cache, so that changed quotas apply from the next request."""
        self._clients.clear()
        QUOTA_EXCEEDED.clear()

    def of(self, user: str, client_id: str | None) -> ClientMeters:
        meters = self._clients.get((user, client_id))
        return self._find(user, client_id) if meters is None else meters

    def connected(self, address: str) -> float:
        """Count a new connection from `address`, and return the delay in seconds before it may be served."""
        now = self._clock()
        if now >= self._sweep_s or len(self._meters) >= METERS_MAX:
            self._sweep(now)
        quota = self._quotas().effective_for_address(address)
        meter = self._meter(CONNECTION_CREATION_RATE, RateMeter, quota, now)
        return 0.0 if meter is None else meter.charge(1, now)

    def delays(self) -> Iterator[QuotaSample]:
        """Yield the throttle delay histogram of each rule and quota type."""
        for (rule, kind), histogram in self._delays.items():
            yield QuotaSample(rule, kind, histogram)

    def _find(self, user: str, client_id: str | None) -> ClientMeters:
        if client_id is not None and len(client_id) > NAME_CHARS_MAX:
            return self.of(user, client_id[:NAME_CHARS_MAX])  # bound the size of the cache key
        now = self._clock()
        if now >= self._sweep_s or len(self._clients) >= CLIENTS_MAX or len(self._meters) >= METERS_MAX:
            self._sweep(now)
        find_quota = partial(self._quotas().effective_quota, user=user, client_id=client_id or "")
        request = self._meter(REQUEST_PERCENTAGE, RateMeter, find_quota(REQUEST_PERCENTAGE), now)
        if request is not None:
            request.limit *= 1e9 / 100
            request.delay_s_max = REQUEST_DELAY_S_MAX
        meters = self._clients[user, client_id] = ClientMeters(
            produce=self._meter(PRODUCER_BYTE_RATE, RateMeter, find_quota(PRODUCER_BYTE_RATE), now),
            fetch=self._meter(CONSUMER_BYTE_RATE, RateMeter, find_quota(CONSUMER_BYTE_RATE), now),
            request=request,
            mutations=self._meter(
                CONTROLLER_MUTATION_RATE, MutationMeter, find_quota(CONTROLLER_MUTATION_RATE), now
            ),
        )
        return meters

    def _meter[M: Meter](
        self, limit: str, kind: type[M], quota: EffectiveQuota | None, now: float
    ) -> M | None:
        if quota is None:
            return None
        meter = self._meters.get((limit, quota.scope))
        if not isinstance(meter, kind):
            meter = self._meters[limit, quota.scope] = kind()
        meter.set_limit(quota.limit, now)
        meter.quota = limit, quota
        meter.delays = self._delays.setdefault((quota.rule, TYPES[limit]), LatencyHistogram())
        return meter

    def _sweep(self, now: float) -> None:
        """Drop idle meters, and the least recently used ones if too many remain."""
        self._sweep_s = now + SWEEP_S
        self._clients.clear()  # they hold meters that may be dropped now
        active = {key: meter for key, meter in self._meters.items() if not meter.is_idle(now)}
        if len(active) > METERS_MAX // 2:
            by_use = sorted(active.items(), key=lambda item: item[1].used_s, reverse=True)
            active = dict(by_use[: METERS_MAX // 2])
        self._meters = active
