"""The cluster's health and identity."""

from collections.abc import Sequence

from engine.admin.errors import ApiError
from engine.admin.listings import Listings
from engine.admin.routing import Routes
from engine.admin.services.partition_health import PartitionHealth, Reason
from engine.admin.services.slow_disks import SlowDisks
from engine.admin.services.state import CONTROLLER_PARTITION, BrokerView, ClusterView
from engine.config.cluster_config import ClusterConfig
from engine.model.health_entries import (
    CERTIFICATE,
    DAMAGED,
    DISK_FAILURE,
    KINDS,
    REFILLING,
    REFUSED,
    UNVERIFIED,
    Entry,
)

LISTED_MAX = 128
"""Partitions listed in a health overview; the counts are not limited."""
UNUSABLE_MAX = 10_000
"""Unusable partitions listed for each reason."""
_OF_ANY_BROKER = (REFUSED, CERTIFICATE)
"""The kinds of entries that are listed in full, and also for brokers that are down."""

routes = Routes()


def _hosts(brokers: Sequence[BrokerView]) -> list[dict[str, object]]:
    """Group the brokers that are shards by their host, with which they fail together."""
    hosts: dict[tuple[str, str], list[int]] = {}
    for broker in brokers:
        if broker.shard is not None:
            hosts.setdefault((broker.shard.host, str(broker.shard.host_id)), []).append(broker.node_id)
    addresses = {broker.node_id: broker.rpc_host for broker in brokers}
    return [
        {"host": name, "host_id": uuid, "address": addresses[nodes[0]], "nodes": nodes}
        for (name, uuid), nodes in hosts.items()
    ]


def _entries(brokers: Sequence[BrokerView]) -> dict[str, list[Entry]]:
    by_kind: dict[str, list[Entry]] = {kind: [] for kind in KINDS}
    for broker in brokers:
        for each in broker.entries:
            if broker.alive or each.kind in _OF_ANY_BROKER:
                by_kind[each.kind].append(each)
    return by_kind


@routes.add("GET", "/v1/cluster/health_overview")
async def health_overview(state: ClusterView, config: ClusterConfig, listings: Listings) -> object:
    """Report whether the cluster is healthy, and the brokers and partitions that are not."""
    await state.refresh_disk_usage()
    brokers = state.brokers()
    down = [broker.node_id for broker in brokers if not broker.alive]
    recovering = [broker.node_id for broker in brokers if broker.recovery_mode]
    controller = state.controller_id
    disk = state.disk()
    min_free_bytes = config.integer("storage_min_free_bytes")
    full = {broker.node_id for broker in brokers if broker.alive and broker.high_disk_usage}
    if disk is not None and disk.free_bytes < min_free_bytes:
        full.add(state.node_id)
    health = PartitionHealth(brokers, full=full, min_insync=state.min_insync_replicas)
    await listings.visit(state.partitions(), health.add)
    leaderless, under_replicated, unusable = health.leaderless, health.under_replicated, health.unusable()
    if controller < 0:
        reason = Reason.LOST_MAJORITY if 2 * len(down) >= len(brokers) else Reason.NO_LEADER
        unusable.setdefault(reason, []).append("/".join(map(str, CONTROLLER_PARTITION)))
    single_replica_topics = state.single_replica_topics()
    alive = [broker for broker in brokers if broker.alive]
    entries = _entries(brokers)
    texts = {kind: [each.text for each in own] for kind, own in entries.items()}
    damaged, refilling, unverified, failed = (
        texts[each] for each in (DAMAGED, REFILLING, UNVERIFIED, DISK_FAILURE)
    )
    stalled = [each for broker in alive for each in broker.stalled]
    lost_records = [f"{each} on node {broker.node_id}" for broker in alive for each in broker.records_gone]
    set_aside = [f"{each} on node {broker.node_id}" for broker in alive for each in broker.set_aside]
    unreachable = [
        {
            "node_id": broker.node_id,
            "address": f"{broker.rpc_host}:{broker.rpc_port}",
            "from": list(broker.unreached_by),
        }
        for broker in brokers
        if broker.alive and broker.unreached_by
    ]
    checks = (
        ("no_elected_controller", controller < 0),
        ("nodes_down", bool(down)),
        ("nodes_starting", any(broker.starting for broker in alive)),
        ("unreachable_nodes", bool(unreachable)),
        ("nodes_in_recovery_mode", bool(recovering)),
        ("leaderless_partitions", bool(leaderless)),
        ("under_replicated_partitions", bool(under_replicated)),
        ("high_disk_usage_nodes", bool(full)),
        ("damaged_partitions", bool(damaged)),
        ("refilling_replicas", bool(refilling)),
        ("unverified_replicas", bool(unverified)),
        ("stalled_replicas", bool(stalled)),
        ("lost_records", bool(lost_records)),
        ("disk_failures", bool(failed)),
    )
    reasons = [reason for reason, is_failing in checks if is_failing]
    return {
        "is_healthy": not reasons,
        "unhealthy_reasons": reasons,
        "controller_id": controller,
        "all_nodes": [broker.node_id for broker in brokers],
        **({"hosts": _hosts(brokers)} if any(broker.shard for broker in brokers) else {}),
        "nodes_down": down,
        "unreachable_nodes": unreachable,
        "refused_nodes": texts[REFUSED],
        "nodes_in_recovery_mode": recovering,
        "high_disk_usage_nodes": sorted(full),
        "leaderless_partitions": leaderless[:LISTED_MAX],
        "leaderless_count": len(leaderless),
        "under_replicated_partitions": under_replicated[:LISTED_MAX],
        "under_replicated_count": len(under_replicated),
        "unusable_partitions": [
            {"reason": reason.value, "count": len(names), "partitions": names[:UNUSABLE_MAX]}
            for reason, names in unusable.items()
        ],
        "single_replica_topics": single_replica_topics[:LISTED_MAX],
        "single_replica_count": len(single_replica_topics),
        "damaged_partitions": damaged[:LISTED_MAX],
        "damaged_count": len(damaged),
        "refilling_replicas": refilling[:LISTED_MAX],
        "refilling_count": len(refilling),
        "unverified_replicas": unverified[:LISTED_MAX],
        "unverified_count": len(unverified),
        "stalled_replicas": stalled[:LISTED_MAX],
        "stalled_count": sum(broker.stalled_count for broker in alive),
        "lost_records": lost_records[:LISTED_MAX],
        "disk_failures": failed[:LISTED_MAX],
        "set_aside_logs": set_aside[:LISTED_MAX],
        "set_aside_count": len(set_aside),
        "certificate_problems": texts[CERTIFICATE],
        "clock_jumps": {str(broker.node_id): broker.clock_jump_s for broker in alive if broker.clock_jump_s},
        "bytes_in_cloud_storage": -1,
        "entries": [
            each._asdict()
            for kind, own in entries.items()
            for each in (own if kind in _OF_ANY_BROKER else own[:LISTED_MAX])
        ],
    }


@routes.add("GET", "/v1/cluster/slow_disks")
async def slow_disks(disks: SlowDisks) -> object:
    """Probe the disk of every live broker and list the slow ones."""
    return [{"node_id": node, "sync_ms": sync_ms} for node, sync_ms in (await disks.find()).items()]


@routes.add("GET", "/v1/cluster/uuid")
async def cluster_uuid(state: ClusterView) -> object:
    """Return the cluster's UUID."""
    uuid = state.cluster_uuid()
    if uuid is None:
        raise ApiError(503, "The cluster has no UUID yet")
    return {"cluster_uuid": str(uuid)}
