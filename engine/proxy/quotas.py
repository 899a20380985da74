"""Client quotas and broker throughput limits for the HTTP Proxy. A user's HTTP and Kafka traffic share the same meters."""

import asyncio
from collections.abc import Awaitable, Callable

from engine.kafka.context import Services
from engine.kafka.quotas import ClientMeters
from engine.kafka.throttle import Throttle
from engine.net.turns import LoopTime
from engine.proxy.ports import Client
from engine.security.session import session_of
from engine.wire.api_keys import ApiKey

NO_LIMIT = 1 << 62


class ProxyQuotas:
    """The proxy's `Quotas` port. Loop thread only."""

    def __init__(self, services: Services, client_id: str) -> None:
        """`client_id` applies to all clients of the proxy."""
        self._services = services
        self._client_id = client_id

    def _meters(self, throttle: Throttle, client: Client) -> ClientMeters:
        return throttle.meters(session_of(client.user, client.host).principal.name, self._client_id)

    def _bounded(self, delay_s: float) -> float:
        return min(delay_s, self._services.limits.throttle_ms_max / 1000)

    def charge_write(self, client: Client, size: int) -> float:
        """Charge produced bytes and return the throttle time in seconds."""
        throttle, now = self._services.throttle, self._services.clock.monotonic()
        if throttle is None:
            return 0.0
        return self._bounded(throttle.received(ApiKey.PRODUCE, size, self._meters(throttle, client), now))

    def read_allowance(self, client: Client) -> tuple[float, int]:
        """Return the fetch throttle time in seconds and the bytes that the client may still fetch."""
        throttle, now = self._services.throttle, self._services.clock.monotonic()
        if throttle is None:
            return 0.0, NO_LIMIT
        meters = self._meters(throttle, client)
        delay_s = throttle.fetched(0, meters, now)
        own_s, left = (0.0, NO_LIMIT) if meters.fetch is None else meters.fetch.allowance(now)
        return self._bounded(max(delay_s, own_s)), left

    def charge_read(self, client: Client, size: int) -> None:
        """Charge fetched bytes."""
        throttle = self._services.throttle
        if throttle is not None:
            throttle.fetched(size, self._meters(throttle, client), self._services.clock.monotonic())

    async def timed[T](self, client: Client, work: Callable[[], Awaitable[T]]) -> T:
        """Run `work` after any throttle delay, and charge its loop time to the request quota."""
        throttle, clock = self._services.throttle, self._services.clock
        meter = None if throttle is None else self._meters(throttle, client).request
        if meter is None:
            return await work()
        delay_s, _ = meter.allowance(clock.monotonic())
        if delay_s > 0:
            await asyncio.sleep(min(delay_s, meter.delay_s_max))
        measured = LoopTime(work(), clock.monotonic)
        try:
            result: T = await measured
            return result
        finally:
            meter.charge(int(measured.seconds * 1e9), clock.monotonic())
