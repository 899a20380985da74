"""The rows of `rpk cluster connections list`: a broker's connections, joined with its traffic table."""

from collections import Counter
from typing import TYPE_CHECKING, Any

from rpk.client.connected import kafka_row, user_of
from rpk.client.traffic import Client, Usage, by_client, costliest_api, per_second, usage_rows

if TYPE_CHECKING:
    from rpk.client.admin import Json

Row = dict[str, Any]
STATISTICS = "request_statistics_1m"
RECENT = "recent_request_statistics"
"""Redpanda's name for STATISTICS in the Admin API and in --order-by."""
COUNTS = ("request_count", "produce_bytes", "fetch_bytes", "produce_batch_count")
CLIENT_ID_CHARS_MAX = 128
"""The traffic table truncates longer IDs."""


def connection_rows(node_id: int, report: Json) -> list[Row]:
    """Return a row for each group of Kafka connections, and for each other client with recent traffic."""
    groups = report["kafka"]
    unknown = dict.fromkeys((STATISTICS, "loop_percent", "top_api"))
    rows: list[Row] = [{**kafka_row(node_id, each), "service": "kafka", **unknown} for each in groups]
    if (table := usage_rows(node_id, report)) is None:
        return rows
    usage, minutes = by_client(table), report["traffic"]["window_seconds"] / 60
    requests: Counter[Client] = Counter()
    for group in groups:
        requests[_client(group)] += group[RECENT]["request_count"]
    for row, group in zip(rows, groups, strict=True):
        client, counts = _client(group), group[RECENT]
        row[STATISTICS] = {name: round(counts[name] / minutes) for name in COUNTS}
        if not counts["request_count"]:
            row["loop_percent"] = 0.0
        elif client in usage:
            # Time is measured per client, whose connections may span several rows.
            row.update(_cost(usage[client], counts["request_count"] / requests[client]))
    return rows + [_table_row(its) for client, its in usage.items() if not requests[client]]


def _client(group: Json) -> Client:
    return Client("kafka", user_of(group["principal"]), group["client_id"][:CLIENT_ID_CHARS_MAX])


def _cost(usage: list[Usage], share: float = 1.0) -> Row:
    return {
        "loop_percent": round(100 * share * per_second(usage, "loop_seconds"), 2),
        "top_api": costliest_api(usage),
    }


def _table_row(usage: list[Usage]) -> Row:
    first = usage[0]
    return {
        "node_id": first.node_id,
        "host": first.host,
        "user": first.client.user,
        "tls": None,
        "client_id": first.client.client_id,
        "software": first.software,
        "connections": None,
        "service": first.client.service,
        STATISTICS: {name: round(60 * per_second(usage, name)) for name in COUNTS},
        **_cost(usage),
    }
