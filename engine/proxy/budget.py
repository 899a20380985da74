"""Limits the memory that the proxy holds for clients: request bodies, fetched records and unsent responses.

The budget is shared fairly, so that one client cannot exhaust it; see `has_share`.
"""

from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager

from engine.proxy import conditions
from engine.proxy.errors import TOO_MANY_REQUESTS, ProxyError

BYTES_MIN, BYTES_MAX = 16 << 20, 64 << 20
MEMORY_DIVISOR = 32
"""The budget is the broker's memory divided by this; temporary copies take about four times the counted bytes."""


def budget_bytes(memory_bytes: int) -> int:
    """Return the budget for a broker with this memory limit."""
    return max(BYTES_MIN, min(memory_bytes // MEMORY_DIVISOR, BYTES_MAX))


def has_share(own: int, taken: int, total: int) -> bool:
    """Return whether a client that holds `own` may take more, when all clients hold `taken` of `total`.

    A single client gets three quarters. Competing clients get equal shares, and some is always left for a new
    one.
    """
    return own < 3 * (total - taken)


class Reservation:
    """The bytes charged to one request."""

    __slots__ = ("_budget", "_fairness_key", "size")

    def __init__(self, budget: Budget, fairness_key: str) -> None:
        self._budget = budget
        self._fairness_key = fairness_key
        self.size = 0

    def add(self, size: int) -> None:
        """Charge `size` bytes. Raises `ProxyError` if the client has already used up its share."""
        if size and not self.has_capacity:
            budget, client = self._budget, self._fairness_key
            conditions.MEMORY_LIMIT.report(
                client,
                f"it holds {budget.by_client[client]} bytes, and all clients {budget.held_bytes} of {budget.bytes_max}",
            )
            raise ProxyError(TOO_MANY_REQUESTS, "the HTTP Proxy is busy with other requests, try again")
        self.keep(size)

    @property
    def has_capacity(self) -> bool:
        """Whether the client is within its share, so that `add` would succeed."""
        budget = self._budget
        return has_share(budget.by_client[self._fairness_key], budget.held_bytes, budget.bytes_max)

    @contextmanager
    def reserved(self, size: int) -> Iterator[None]:
        """Charge `size` bytes for the duration of a read in flight."""
        self.keep(size)
        try:
            yield
        finally:
            self.keep(-size)

    def keep(self, size: int) -> None:
        """Charge bytes that are already in memory, without checking the limit."""
        self._budget.held_bytes += size
        self._budget.by_client[self._fairness_key] += size
        self.size += size


class Budget:
    """The proxy's memory budget, accounted per user or client address. Loop thread only."""

    def __init__(self, bytes_max: int) -> None:
        self.bytes_max = bytes_max
        self.held_bytes = 0
        self.by_client: Counter[str] = Counter()
        """`Client.fairness_key` → bytes."""

    @contextmanager
    def request(self, fairness_key: str) -> Iterator[Reservation]:
        """Account for one request, and release its bytes on exit."""
        reservation = Reservation(self, fairness_key)
        try:
            yield reservation
        finally:
            reservation.keep(-reservation.size)
            if not self.by_client[fairness_key]:
                del self.by_client[fairness_key]
