"""Plain-language descriptions of the identifiers in a health overview's `unhealthy_reasons`."""

from rpk.client.admin import Json
from rpk.client.hosts import Hosts

_CONDITIONS = {
    "no_elected_controller": "no controller is elected",
    "nodes_starting": "a broker is starting and serves no clients yet",
    "unreachable_nodes": "a running broker is unreachable at its advertised RPC address",
    "damaged_partitions": "replicas have corrupt data",
    "refilling_replicas": "replicas are catching up after losing their logs",
    "unverified_replicas": "write-cached replicas are unverified after a crash",
    "stalled_replicas": "followers make no progress",
    "lost_records": "records were lost",
    "disk_failures": "disk writes failed",
    "stalled_disks": "a disk is stalled",
    "broken_links": "some brokers cannot reach each other",
    "partial_view": "only a minority of the brokers responded",
}
_BROKER_STATES = {
    "nodes_down": "down",
    "nodes_in_recovery_mode": "in recovery mode",
    "high_disk_usage_nodes": "low on disk space",
}
_PARTITION_STATES = {"leaderless_partitions": "leaderless", "under_replicated_partitions": "under-replicated"}


def describe_reasons(overview: Json) -> str | None:
    """Return why the cluster is unhealthy, or None if the overview gives no reason."""
    return "; ".join(_describe(reason, overview) for reason in overview["unhealthy_reasons"]) or None


def _describe(reason: str, overview: Json) -> str:
    items = overview.get(reason) or ()
    if reason in _BROKER_STATES and items:
        return f"{Hosts.from_overview(overview).subject(items)} {_BROKER_STATES[reason]}"
    if reason in _PARTITION_STATES and items:
        count = overview.get(reason.replace("_partitions", "_count")) or len(items)
        return f"{count} {'partition is' if count == 1 else 'partitions are'} {_PARTITION_STATES[reason]}"
    return _CONDITIONS.get(reason, reason.replace("_", " "))
