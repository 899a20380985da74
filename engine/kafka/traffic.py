"""Counts one connection's requests, for itself and in the shard's `TrafficTable`. Compiled (`traffic.pxd`)."""

from typing import TYPE_CHECKING

# Import the module, not its names: when compiled, its .pxd binds the same names to C.
import engine.net.traffic as net_traffic
from engine.wire.api_keys import ApiKey

if TYPE_CHECKING:
    from engine.security.session import Session

POSITIONS_MAX = 1_024
"""The most partitions of a connection in which refetches are detected."""
_PRODUCE = int(ApiKey.PRODUCE)
_API_NAMES = {int(key): key.name for key in ApiKey}


class Statistics:
    """A connection's requests in one period of the table."""

    __slots__ = ("ends_s", "fetch_bytes", "produce_batch_count", "produce_bytes", "request_count")

    def __init__(self, ends_s: float) -> None:
        self.ends_s = ends_s
        self.request_count = self.produce_bytes = self.produce_batch_count = self.fetch_bytes = 0


class _Position:
    """The offsets that a connection has fetched from one partition."""

    __slots__ = ("highest_offset", "next_offset", "seek_offset")

    def __init__(self, offset: int) -> None:
        self.seek_offset = offset
        """Where the consumer began, or last went back to."""
        self.next_offset = offset
        self.highest_offset = offset


class ConnectionTraffic:
    """Caches the connection's rows, so that counting a request needs no lookup."""

    __slots__ = (
        "_api_key",
        "_client_id",
        "_positions",
        "_rows",
        "_session",
        "_statistics",
        "_table",
        "_usage",
        "periods",
    )

    _session: "Session"
    _statistics: Statistics
    _usage: net_traffic.Usage

    def __init__(self, table: net_traffic.TrafficTable) -> None:
        self.periods: list[Statistics] = []
        self._table = table
        self._api_key = -1
        self._client_id: str | None = None
        self._rows: dict[int, net_traffic.Usage] = {}
        self._positions: dict[int, _Position] = {}

    def identify(self, session: "Session") -> None:
        """Attribute later requests to the user of `session`."""
        self._session = session
        self._api_key = -1
        self._rows.clear()

    def select(self, api_key: int, client_id: str | None, now: float) -> net_traffic.Usage:
        """Return the row of a request to a supported API, and count in it from now on."""
        if api_key != self._api_key or now >= self._usage.expires_s or client_id != self._client_id:
            self._look_up(api_key, client_id, now)
        return self._usage.live()

    def _look_up(self, api_key: int, client_id: str | None, now: float) -> None:
        if not self.periods or now >= self._statistics.ends_s:
            self._statistics = Statistics(self._table.period_end(now))
            self.periods = [*self.periods[1 - net_traffic.PERIODS :], self._statistics]
            self._rows.clear()
        elif client_id != self._client_id:
            self._rows.clear()
        usage = self._rows.get(api_key)
        if usage is None or now >= usage.expires_s:
            session = self._session
            usage = self._table.row("kafka", _API_NAMES[api_key], str(session.principal), client_id or "")
            usage.connection_count += 1
            usage.host = session.host
            usage.software = f"{session.software_name} {session.software_version}".strip()
            self._rows[api_key] = usage
        self._api_key, self._client_id, self._usage = api_key, client_id, usage

    def count_request(self, api_key: int, client_id: str | None, size: int, now: float) -> net_traffic.Usage:
        usage = self.select(api_key, client_id, now)
        usage.request_count += 1
        usage.request_bytes += size
        self._statistics.request_count += 1
        if api_key == _PRODUCE:
            usage.produce_bytes += size
            self._statistics.produce_bytes += size
        return usage

    def count_batch(self, usage: net_traffic.Usage, records: int) -> None:
        """Count an appended batch of the request whose row is `usage`."""
        usage = usage.live()
        usage.produce_batch_count += 1
        usage.record_count += records
        self._statistics.produce_batch_count += 1

    def count_read(self, partition_id: int, log_start: int, offset: int, next_offset: int, size: int) -> None:
        """Count the records of one partition in a fetch response, and those that were sent before."""
        usage = self._usage.live()
        usage.fetch_bytes += size
        usage.record_count += next_offset - offset
        self._statistics.fetch_bytes += size
        position = self._positions.get(partition_id)
        if position is None:
            if len(self._positions) >= POSITIONS_MAX:
                self._positions.popitem()  # the newest, or a consumer of more partitions would keep none
            position = self._positions[partition_id] = _Position(offset)
        if offset < position.next_offset:
            if offset <= log_start or offset < position.seek_offset:  # a replay
                position.highest_offset = offset
            else:
                usage.rewind_count += 1
            position.seek_offset = offset
        repeated = min(position.highest_offset, next_offset) - offset
        if repeated > 0:
            usage.refetch_bytes += int(size * (float(repeated) / (next_offset - offset)))
        position.next_offset = next_offset
        position.highest_offset = max(position.highest_offset, next_offset)
