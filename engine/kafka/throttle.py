"""Throttling of clients that exceed the broker's throughput limits or their own quotas (KIP-219).

A throttled client gets its response immediately, with the delay in `throttle_time_ms`, and the broker stops
reading from it for that time. Delays are capped at `throttle_ms_max`, so that one huge request does not block
a client for minutes.

Without limits or quotas, `Services.throttle` is None and throttling adds no overhead.
"""

from engine.base.rates import TokenBucket
from engine.kafka.conditions.throttling import THROUGHPUT_LIMITED, throughput_limited
from engine.kafka.limits import KafkaLimits
from engine.kafka.quotas import ClientMeters, ClientQuotas
from engine.wire.api_keys import ApiKey

_THROTTLED_APIS = frozenset({ApiKey.PRODUCE, ApiKey.FETCH})
"""The APIs that throughput limits delay. Delaying a heartbeat would remove the member from its group."""
NO_METERS = ClientMeters()
"""The meters of a client without quotas."""


class NodeThrottle:
    """The throughput limits of one shard: a token bucket per direction, each holding one second of bytes."""

    __slots__ = ("_in", "_limits", "_out")

    def __init__(self, limits: KafkaLimits, now: float) -> None:
        self._limits = limits
        self._in = _bucket(limits.bytes_in_per_second, limits, now)
        self._out = _bucket(limits.bytes_out_per_second, limits, now)

    def received(self, size: int, now: float) -> float:
        """Charge a request of `size` bytes; returns the delay in seconds."""
        delay_s = 0.0 if self._in is None else self._in.take(size, now)
        if delay_s:
            throughput_limited(
                "kafka_throughput_limit_node_in_bps", self._limits.bytes_in_per_second, delay_s
            )
        return delay_s

    def sent(self, size: int, now: float) -> float:
        """Charge a response of `size` bytes; returns the delay in seconds."""
        delay_s = 0.0 if self._out is None else self._out.take(size, now)
        if delay_s:
            throughput_limited(
                "kafka_throughput_limit_node_out_bps", self._limits.bytes_out_per_second, delay_s
            )
        return delay_s


def _bucket(bytes_per_second: int | None, limits: KafkaLimits, now: float) -> TokenBucket | None:
    if bytes_per_second is None:
        return None
    rate = max(bytes_per_second, 1)
    return TokenBucket(rate, rate, rate * limits.throttle_ms_max / 1000, now)


class Throttle:
    """The throughput limits and client quotas of one shard. Event loop thread only; `now` is monotonic,
    delays are in seconds.
    """

    __slots__ = ("_node", "_quotas")

    def __init__(self, node: NodeThrottle | None, quotas: ClientQuotas | None) -> None:
        self._node = node
        self._quotas = quotas

    def meters(self, user: str, client_id: str | None) -> ClientMeters:
        return NO_METERS if self._quotas is None else self._quotas.of(user, client_id)

    def connected(self, address: str) -> float:
        """Count a new connection from `address`; returns the delay before it is served."""
        return 0.0 if self._quotas is None else self._quotas.connected(address)

    def received(self, api_key: int, size: int, meters: ClientMeters, now: float) -> float:
        """Charge a request of `size` bytes; returns the delay."""
        delay_s = 0.0 if self._node is None else self._node.received(size, now)
        if api_key not in _THROTTLED_APIS:
            return 0.0
        if api_key == ApiKey.PRODUCE and meters.produce is not None:
            delay_s = max(delay_s, meters.produce.charge(size, now))
        return delay_s

    def fetched(self, size: int, meters: ClientMeters, now: float) -> float:
        """Charge records of `size` bytes that are sent to a client; returns the delay."""
        delay_s = 0.0 if self._node is None else self._node.sent(size, now)
        if size and meters.fetch is not None:
            delay_s = max(delay_s, meters.fetch.charge(size, now))
        return delay_s


def node_throttle(limits: KafkaLimits, now: float) -> NodeThrottle | None:
    """Return the throttle for these limits, or None if throughput is unlimited."""
    THROUGHPUT_LIMITED.clear()
    if limits.bytes_in_per_second is None and limits.bytes_out_per_second is None:
        return None
    return NodeThrottle(limits, now)


def make_throttle(node: NodeThrottle | None, quotas: ClientQuotas | None = None) -> Throttle | None:
    """Combine throughput limits and client quotas. Return None if there are neither."""
    quotas = quotas if quotas is not None and quotas.exist else None
    return None if node is None and quotas is None else Throttle(node, quotas)
