"""`rpk cluster partitions balancer-status`."""

from collections import Counter

from rpk.client import admin
from rpk.cluster.partitions.blockers import describe_blockers
from rpk.config.run import current
from rpk.out.tables import Column, Pairs, Table

EXAMPLES = (
    ("rpk cluster partitions balancer-status", "check whether the balancer is active or stalled"),
    ("rpk cluster partitions balancer-status --format json", "JSON output for scripts"),
)
OUTPUT = {
    "status": "string",
    "seconds_since_last_tick": "integer",
    "current_reassignments_count": "integer",
    "violations": "{unavailable_nodes, over_disk_limit_nodes}",
    "partitions_pending_force_recovery_count": "integer",
    "partitions_pending_force_recovery_sample": "list of strings",
    "blockers": "list of {summary, cause, fix}, the problems that keep moves from finishing",
}


def command() -> None:
    """Show the status of the partition balancer.

    The status is off, ready, in_progress or stalled. Stalled means that a required move is not possible;
    a warning names the cause and the fix.
    """
    run = current()
    with admin.connect(run) as client:
        status = client.partitions.balancer_status()
        partitions = client.partitions.all() if run.out.compatible else []
    for blocker in describe_blockers(status):
        run.out.warning(blocker)
    pairs: list[tuple[str, object]] = [
        ("Status:", status["status"]),
        ("Seconds Since Last Tick:", status.get("seconds_since_last_tick", 0)),
        ("Current Reassignment Count:", status.get("current_reassignments_count", 0)),
    ]
    violations = status.get("violations") or {}
    for key, label in (
        ("unavailable_nodes", "Unavailable Nodes:"),
        ("over_disk_limit_nodes", "Over Disk Limit Nodes:"),
    ):
        if violations.get(key):
            pairs.append((label, violations[key]))
    pending = status.get("partitions_pending_force_recovery_count") or 0
    if pending:
        sample = status.get("partitions_pending_force_recovery_sample") or []
        pairs.append((f"Partitions Pending Recovery ({pending}):", sample))
    if not run.out.compatible:
        run.out.document(status, Pairs(pairs))
        return
    counts = Counter(replica["node_id"] for each in partitions for replica in each.get("replicas") or ())
    rows = [{"node_id": node, "count": count} for node, count in sorted(counts.items())]
    run.out.document(
        {
            **status,
            **{key: nodes for key, nodes in violations.items() if nodes},
            "broker_replica_distribution": rows,
        },
        Pairs(pairs, title="BALANCER STATUS"),
        Table(
            (Column("BROKER", "node_id"), Column("PARTITION-COUNT", "count")),
            rows,
            title="REPLICA DISTRIBUTION",
        ),
    )
