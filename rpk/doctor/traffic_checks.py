"""Advice on clients whose requests succeed, but cost much and deliver few new records. Does no I/O.

Each broker's row is judged alone, so that the size of a cluster does not turn routine requests into a flood.
No remedy is a quota, since doctor would then report that the client is throttled.
"""

from typing import TYPE_CHECKING

from rpk.client.traffic import by_client, costliest_api, per_second
from rpk.cluster.health.finding import Finding
from rpk.doctor.survey import capped, named, named_brokers
from rpk.out.escape import one_line
from rpk.out.sizes import human_size

if TYPE_CHECKING:
    from collections.abc import Collection, Sequence

    from rpk.client.traffic import Client, Usage

ADVICE = "advice"
"""The severity of an entry that is listed apart from the problems, and never affects the exit status."""
REQUESTS_PER_S_MIN = 20
LOOP_FRACTION_MIN = 0.1
"""Requests that take this much of a core are reported at any rate."""
SUSTAINED_S = 20
"""Shorter activity is averaged over this period, so that the burst of a starting client is not reported."""
POLLS_PER_S = 10
"""The routine rate of one connection's empty fetches or heartbeats. Older librdkafka versions wait 100 ms."""
OTHER_REQUESTS_PER_S = 0.2
REFETCH_FRACTION_MIN = 0.8
REFETCH_BYTES_MIN = 16 << 20
REWINDS_MIN = 20
METADATA_PER_OFFSET_QUERY_MAX = 3
"""Java's admin client looks up the leaders for each offset query, and Spark also describes the topics."""

_TRANSACTION_APIS = {"ADD_PARTITIONS_TO_TXN", "ADD_OFFSETS_TO_TXN", "TXN_OFFSET_COMMIT", "END_TXN"}
_RECORD_APIS = {"PRODUCE", "SHARE_FETCH", "SHARE_ACKNOWLEDGE", "OFFSET_COMMIT", *_TRANSACTION_APIS}
"""Requests that carry or commit records. The group checks report a commit after every record."""
_REMEDIES = {
    "FETCH": "let fetches wait: set fetch.max.wait.ms (librdkafka: fetch.wait.max.ms) to 500, "
    "and fetch.min.bytes to at least 1",
    "LIST_OFFSETS": "query offsets less often (in Spark, set a processingTime trigger), or use those that "
    "fetches return: currentLag() in Java, get_watermark_offsets(cached=True) in confluent-kafka",
    "METADATA": "request only the topics in use and cache the result; keep metadata.max.age.ms "
    "(librdkafka: topic.metadata.refresh.interval.ms) at 300000",
    "API_VERSIONS": "reuse one client instead of connecting for each operation",
    "schema_registry": "reuse one serializer and registry client, so that schemas and their IDs stay cached",
}
"""By API or service."""
_REFETCH_REMEDY = (
    "seek(), assign() and librdkafka's pause() discard prefetched records: call them less often, "
    "or lower max.partition.fetch.bytes"
)


def traffic_advice(rows: Sequence[Usage]) -> list[Finding]:
    """Name the wasteful clients in the brokers' tables, the costliest first."""
    advice = []
    for client, own in by_client(rows).items():
        if client.client_id is None:  # the sum of many light clients
            continue
        if floods := [row for row in own if _is_flood(row, own)]:
            advice.append(_flood_advice(client, floods, own, rows))
        if refetches := [row for row in own if _is_refetching(row)]:
            advice.append(_refetch_advice(client, refetches, rows))
    return list(capped(advice, "findings on wasteful clients"))


def _requests_without_records(row: Usage) -> int:
    if row.api in _RECORD_APIS or row.client.service == "http_proxy":  # the proxy's records are not counted
        return 0
    return row.empty_fetch_count if row.api == "FETCH" else row.request_count


def _routine_rate(row: Usage) -> float:
    """Return the requests per second that the row's connections explain. Many clients may share an ID."""
    if row.api == "API_VERSIONS":  # sent once per connection, so it reveals a flood of connections
        return 0
    is_poll = row.api == "FETCH" or row.api.endswith("HEARTBEAT")
    return row.connection_count * (POLLS_PER_S if is_poll else OTHER_REQUESTS_PER_S)


def _count(rows: Sequence[Usage], apis: Collection[str]) -> int:
    return sum(row.request_count for row in rows if row.api in apis)


def _is_flood(row: Usage, client_rows: Sequence[Usage]) -> bool:
    """Return whether most requests are neither routine nor move records, and those are frequent or costly."""
    seconds = max(row.active_seconds, SUSTAINED_S)
    excess = _requests_without_records(row) - _routine_rate(row) * seconds
    if row.api == "FIND_COORDINATOR":  # kafkajs sends one, to any broker, before each transactional request
        excess -= _count(client_rows, _TRANSACTION_APIS)
    return excess > row.request_count / 2 and (
        excess / seconds >= REQUESTS_PER_S_MIN or row.loop_seconds / seconds >= LOOP_FRACTION_MIN
    )


def _is_refetching(row: Usage) -> bool:
    return row.rewind_count >= REWINDS_MIN and row.refetch_bytes >= max(
        REFETCH_BYTES_MIN, REFETCH_FRACTION_MIN * row.fetch_bytes
    )


def _remedy(client: Client, api: str, client_rows: Sequence[Usage]) -> str:
    queries = _count(client_rows, {"LIST_OFFSETS"})
    if api == "METADATA" and _count(client_rows, {api}) <= METADATA_PER_OFFSET_QUERY_MAX * queries:
        api = "LIST_OFFSETS"  # no metadata setting affects the lookups for offset queries
    return _REMEDIES.get(api) or _REMEDIES.get(client.service, "send the request less often")


def _flood_advice(
    client: Client, floods: Sequence[Usage], client_rows: Sequence[Usage], rows: Sequence[Usage]
) -> Finding:
    api = costliest_api(floods)
    own = [row for row in floods if row.api == api]
    rate = sum(_requests_without_records(row) / row.active_seconds for row in own)
    load = sum(row.loop_seconds / row.active_seconds for row in own)
    return Finding(
        "clients",
        ADVICE,
        f"{_name(client)} sends {rate:.0f} {api} requests per second that move no records",
        f"{_share(own, rows, 'request_count')} of the requests and {_share(own, rows, 'loop_seconds')} of the "
        f"request handling time ({load:.1%} of a core) {_origin(own)}",
        _remedy(client, api, client_rows),
    )


def _refetch_advice(client: Client, own: Sequence[Usage], rows: Sequence[Usage]) -> Finding:
    fetched, repeated = sum(row.fetch_bytes for row in own), sum(row.refetch_bytes for row in own)
    return Finding(
        "clients",
        ADVICE,
        f"{_name(client)} fetches the same records repeatedly",
        f"{human_size(fetched)} in {max(row.active_seconds for row in own):.0f} s, of which "
        f"{human_size(fetched - repeated)} were new; "
        f"{_share(own, rows, 'fetch_bytes')} of the bytes fetched {_origin(own)}",
        _REFETCH_REMEDY,
    )


def _share(own: Sequence[Usage], rows: Sequence[Usage], count: str) -> str:
    """Format the share of `own` in the total of the same brokers."""
    nodes = {row.node_id for row in own}
    total = per_second((row for row in rows if row.node_id in nodes), count)
    return f"{per_second(own, count) / total if total else 0:.0%}"


def _origin(own: Sequence[Usage]) -> str:
    return (
        f"on {named_brokers({row.node_id for row in own})}, from {named(sorted({row.host for row in own}))}"
    )


def _name(client: Client) -> str:
    kind = {"schema_registry": "Schema Registry client", "admin": "Admin API client"}.get(
        client.service, "client"
    )
    return one_line(f'{kind} "{client.client_id}"' + (f" of user {client.user}" if client.user else ""))
