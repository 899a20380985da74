"""The recent requests, bytes and event loop time of one shard's clients, by user, client ID and API.

The window consists of periods, each with a bounded number of rows. A period starts with its first request, so an idle
broker does no work. Event loop thread only. Compiled (`traffic.pxd`).
"""

from collections import defaultdict
from collections.abc import Callable

PERIOD_S = 15.0
PERIODS = 4
ROWS_MAX = 512
"""At this many client rows, the cheaper half is summed in overflow rows."""
USER_OVERFLOW_ROWS_MAX = 128
"""Further overflow rows keep only the API."""
NAME_CHARS_MAX = 128
READMISSION_S = 1.0
"""How long a connection counts in an overflow row before it gets its own again. Limits the rate of evictions."""
REPORTED_S_MIN = 0.005

Key = tuple[str, str, str | None, str | None]
"""The service, API, principal and client ID. An overflow row lacks the last, or the last two."""


class Usage:
    """The counters of one row. The README defines them."""

    __slots__ = (
        "connection_count",
        "empty_fetch_count",
        "expires_s",
        "fetch_bytes",
        "first_s",
        "host",
        "loop_seconds",
        "overflow",
        "produce_batch_count",
        "produce_bytes",
        "record_count",
        "refetch_bytes",
        "reported_s",
        "request_bytes",
        "request_count",
        "response_bytes",
        "rewind_count",
        "software",
    )

    def __init__(self, first_s: float, expires_s: float) -> None:
        self.first_s = first_s
        self.expires_s = expires_s
        """When a connection that has cached this row must look it up again."""
        self.overflow: Usage | None = None
        """The row that has replaced this one."""
        self.host = self.software = ""
        self.connection_count = self.request_count = self.request_bytes = self.response_bytes = 0
        self.produce_bytes = self.produce_batch_count = self.record_count = 0
        self.fetch_bytes = self.empty_fetch_count = self.refetch_bytes = self.rewind_count = 0
        self.loop_seconds = 0.0
        self.reported_s = 0.0
        """The part of `loop_seconds` that `TrafficTable.take_costliest` has seen."""

    def live(self) -> "Usage":
        """Return the row to count in, since this one may have been evicted."""
        return self if self.overflow is None else self.overflow

    def cost(self) -> float:
        """Estimate the CPU seconds, including the socket calls that `loop_seconds` omits."""
        return (
            self.loop_seconds + self.request_count * 2e-5 + (self.request_bytes + self.response_bytes) * 1e-9
        )

    def add(self, other: "Usage") -> None:
        self.first_s = min(self.first_s, other.first_s)
        self.connection_count = max(self.connection_count, other.connection_count)
        self.request_count += other.request_count
        self.request_bytes += other.request_bytes
        self.response_bytes += other.response_bytes
        self.produce_bytes += other.produce_bytes
        self.produce_batch_count += other.produce_batch_count
        self.record_count += other.record_count
        self.fetch_bytes += other.fetch_bytes
        self.empty_fetch_count += other.empty_fetch_count
        self.refetch_bytes += other.refetch_bytes
        self.rewind_count += other.rewind_count
        self.loop_seconds += other.loop_seconds
        self.reported_s += other.reported_s


class _Rows:
    """The rows of one period, or of the whole window."""

    __slots__ = ("clients", "ends_s", "overflow")

    def __init__(self, ends_s: float) -> None:
        self.ends_s = ends_s
        self.clients: dict[Key, Usage] = {}
        self.overflow: dict[Key, Usage] = {}

    def row(self, key: Key, now: float) -> Usage:
        rows = self.clients
        if key[3] is None:
            rows = self.overflow
            if key not in rows and len(rows) >= USER_OVERFLOW_ROWS_MAX:
                key = (key[0], key[1], None, None)
        usage = rows.get(key)
        if usage is None:
            usage = rows[key] = Usage(now, self.ends_s)
        return usage

    def keep_costliest(self, count: int, now: float) -> None:
        for key, usage in sorted(self.clients.items(), key=_cost, reverse=True)[count:]:
            del self.clients[key]
            usage.overflow = self.row((key[0], key[1], key[2], None), now)
            usage.overflow.add(usage)
            usage.expires_s = min(usage.expires_s, now + READMISSION_S)

    def items(self) -> list[tuple[Key, Usage]]:
        return [*self.clients.items(), *self.overflow.items()]


class TrafficTable:
    """The traffic of the Kafka API and the HTTP APIs in the last `PERIODS` periods."""

    __slots__ = ("_periods", "_started_s", "_unreported_s", "now")

    def __init__(self, now: Callable[[], float]) -> None:
        self.now = now
        self._started_s = now()
        self._periods: list[_Rows] = []
        self._unreported_s = 0.0

    def period_end(self, now: float) -> float:
        return self._started_s + ((now - self._started_s) // PERIOD_S + 1) * PERIOD_S

    def is_recent(self, period_end_s: float, now: float) -> bool:
        """Return whether the period that ends at `period_end_s` is in the window."""
        return now < period_end_s + (PERIODS - 1) * PERIOD_S

    def window_seconds(self, now: float) -> float:
        return now - max(self.period_end(now) - PERIODS * PERIOD_S, self._started_s)

    def row(self, service: str, api: str, principal: str, client_id: str) -> Usage:
        """Return a client's row in the current period. `service` and `api` must come from a fixed set."""
        now = self.now()
        if not self._periods or now >= self._periods[-1].ends_s:
            self._periods = [*self._periods[1 - PERIODS :], _Rows(self.period_end(now))]
        period = self._periods[-1]
        if len(period.clients) >= ROWS_MAX:
            period.keep_costliest(ROWS_MAX // 2, now)
        return period.row((service, api, principal, client_id[:NAME_CHARS_MAX]), now)

    def charge(self, usage: Usage, seconds: float) -> None:
        """Add event loop time to a row."""
        usage = usage.live()
        usage.loop_seconds += seconds
        self._unreported_s += seconds

    def recent(self, now: float) -> list[tuple[Key, Usage]]:
        """Return the sums over the window, costliest first."""
        window = _Rows(now)
        for period in self._periods:
            if self.is_recent(period.ends_s, now):
                for key, usage in period.items():
                    total = window.row(key, now)
                    total.add(usage)
                    total.host, total.software = usage.host, usage.software
        window.keep_costliest(ROWS_MAX, now)
        return sorted(window.items(), key=_cost, reverse=True)

    def take_costliest(self) -> str:
        """Describe the API that took the most time since the last call, with its costliest client; empty if none."""
        if self._unreported_s < REPORTED_S_MIN:
            return ""
        self._unreported_s = 0.0
        spent: dict[Key, float] = {}
        hosts: dict[Key, str] = {}
        for period in self._periods:
            for key, usage in period.items():
                if usage.loop_seconds > usage.reported_s:
                    spent[key] = spent.get(key, 0.0) + usage.loop_seconds - usage.reported_s
                    hosts[key] = usage.host
                    usage.reported_s = usage.loop_seconds
        return _describe_costliest(spent, hosts) if spent else ""


def _cost(row: tuple[Key, Usage]) -> float:
    return row[1].cost()


def _describe_costliest(spent: dict[Key, float], hosts: dict[Key, str]) -> str:
    api_s: defaultdict[str, float] = defaultdict(float)
    for key, seconds in spent.items():
        api_s[key[1]] += seconds
    api = max(api_s, key=api_s.__getitem__)
    key = max([each for each in spent if each[1] == api], key=spent.__getitem__)
    _, _, principal, client_id = key
    if client_id is None:
        client = "many small clients"
    else:
        client = f"client {client_id!r} at {hosts[key]}" if client_id else f"a client at {hosts[key]}"
    if principal is not None and principal != "User:ANONYMOUS":
        client += f" ({principal})"
    return f"{api} requests took {round(api_s[api] * 1000)} ms, {round(spent[key] * 1000)} ms of them for {client}"
