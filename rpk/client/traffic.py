"""The recent traffic of clients, from the table that each broker keeps."""

from collections import defaultdict
from typing import TYPE_CHECKING, NamedTuple

from rpk.client.connected import client_report, user_of
from rpk.client.members import call_members

if TYPE_CHECKING:
    from collections.abc import Iterable

    from rpk.client.admin import AdminClient, Json
    from rpk.client.members import Member
    from rpk.out.errors import RpkError


class Client(NamedTuple):
    """A client's identity. `client_id` is untrusted text: the User-Agent for HTTP, and None in an overflow row."""

    service: str
    user: str | None
    client_id: str | None


class Usage(NamedTuple):
    """One client's use of one API on one broker. Counts are sums over `window_seconds`."""

    node_id: int
    window_seconds: float
    client: Client
    api: str
    host: str = ""
    software: str = ""
    active_seconds: float = 1.0
    connection_count: int = 0
    request_count: int = 0
    request_bytes: int = 0
    response_bytes: int = 0
    loop_seconds: float = 0.0
    produce_bytes: int = 0
    produce_batch_count: int = 0
    fetch_bytes: int = 0
    record_count: int = 0
    empty_fetch_count: int = 0
    refetch_bytes: int = 0
    rewind_count: int = 0


class ClusterTraffic(NamedTuple):
    """The rows of all tables, the brokers that keep none, and the brokers that failed."""

    rows: list[Usage]
    unsupported: list[int]
    errors: dict[int, RpkError]


def fetch_traffic(client: AdminClient, brokers: Iterable[Member]) -> ClusterTraffic:
    """Fetch the brokers' tables concurrently."""
    tables, errors = call_members(brokers, lambda each: usage_rows(each.node_id, client_report(client, each)))
    return ClusterTraffic(
        [row for table in tables.values() for row in table or ()],
        [node for node, table in tables.items() if table is None],
        errors,
    )


def usage_rows(node_id: int, report: Json) -> list[Usage] | None:
    """Return the table in a `client_report`, or None if the broker keeps none."""
    if (table := report.get("traffic")) is None:
        return None
    return [
        Usage(
            node_id,
            table["window_seconds"],
            Client(row["service"], user_of(row["principal"]), row["client_id"]),
            **{name: row[name] for name in Usage._fields if name in row},
        )
        for row in table["rows"]
    ]


def by_client(rows: Iterable[Usage]) -> dict[Client, list[Usage]]:
    """Group rows across brokers and APIs. The client that takes the most event loop time is first."""
    groups: dict[Client, list[Usage]] = defaultdict(list)
    for row in rows:
        groups[row.client].append(row)
    return dict(sorted(groups.items(), key=lambda group: -per_second(group[1], "loop_seconds")))


def per_second(rows: Iterable[Usage], count: str) -> float:
    """Return the combined rate of the field named `count`. Each broker has its own window."""
    return float(sum(getattr(row, count) / row.window_seconds for row in rows))


def costliest_api(rows: Iterable[Usage]) -> str:
    """Return the API that takes the most event loop time. `rows` must not be empty."""
    load: dict[str, float] = defaultdict(float)
    for row in rows:
        load[row.api] += row.loop_seconds / row.window_seconds
    return max(load, key=load.__getitem__)
