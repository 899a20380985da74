"""`rpk cluster health`."""

import time
from concurrent.futures import ThreadPoolExecutor
from typing import Annotated

from typer import Option

from rpk.client.admin import Json, connect_to
from rpk.client.hosts import NO_HOSTS, Hosts, id_ranges
from rpk.client.http.client import start_deadline
from rpk.client.storage_problems import describe_problem
from rpk.cluster.health.conditions import describe_condition, one_per_host, query_conditions
from rpk.cluster.health.hints import main_hint
from rpk.cluster.health.problems import for_shards, join_names
from rpk.cluster.health.reasons import describe_reasons
from rpk.cluster.health.requests import add_details, query_brokers
from rpk.cluster.health.views import combine, mark_unhealthy, most_reliable_view
from rpk.config.run import Run, current
from rpk.out.errors import TransientError, Unhealthy
from rpk.out.tables import Column, Pairs, Table, Text, View

EXAMPLES = (
    ("rpk cluster health", "exits 10 if the cluster is unhealthy"),
    (
        "rpk cluster health --exit-when-healthy --expect-brokers 3 --timeout 1m",
        "wait until three brokers are up and healthy",
    ),
)
OUTPUT = {
    "is_healthy": "boolean",
    "unhealthy_reasons": "list of strings",
    "controller_id": "integer",
    "all_nodes": "list of integers",
    "hosts": "list of {host, host_id, address, nodes}; only for hosts with several shards",
    "nodes_down": "list of integers",
    "isolated_nodes": "list of integers; nodes in nodes_down that are running and respond to rpk",
    "broken_links": "list of strings; brokers that cannot reach other live brokers",
    "partial_view": "string or null; set if only a minority of brokers responded, so the others may still be serving",
    "unreachable_nodes": "list of {node_id, address, from}; running brokers whose advertised_rpc_api is unreachable for other brokers",
    "refused_nodes": "list of strings; running brokers that the cluster rejects, with the reason",
    "nodes_in_recovery_mode": "list of integers",
    "leaderless_partitions": "list of strings",
    "leaderless_count": "integer",
    "under_replicated_partitions": "list of strings",
    "under_replicated_count": "integer",
    "unusable_partitions": "list of {reason, count, partitions}; reason is disabled, storage_failed, lost_majority, unverified, "
    "no_leader, damaged, disk_full or min_insync_replicas",
    "single_replica_topics": "list of strings; topics with one replica in a cluster of three or more hosts. Does not affect is_healthy",
    "single_replica_count": "integer",
    "damaged_partitions": "list of strings; replicas with corrupt data that is not yet repaired",
    "damaged_count": "integer",
    "refilling_replicas": "list of strings; replicas that lost their log and cannot vote until they have caught up",
    "refilling_count": "integer",
    "unverified_replicas": "list of strings; write-cached replicas that may have lost their latest records in a crash",
    "unverified_count": "integer",
    "stalled_replicas": "list of strings; followers that are up and behind but make no progress, with the cause",
    "stalled_count": "integer",
    "lost_records": "list of strings; single-replica partitions whose log was missing when the broker last started",
    "disk_failures": "list of strings; write failures and their causes",
    "slow_disks": "list of {node_id, sync_ms}; disks whose fsync takes 100 ms or more. Unhealthy at 4 s or more",
    "set_aside_logs": "list of strings; orphaned logs, which are kept for a few days",
    "set_aside_count": "integer",
    "certificate_problems": "list of strings; broker certificates that are rejected, have expired or expire within 30 days",
    "clock_jumps": "object: seconds by node ID; wall clock jumps within the last day",
    "object_storage_problems": "list of {kind, nodes, partitions, waiting_bytes, reason}; current object storage problems. "
    "Does not affect is_healthy",
    "entries": "list of {kind, node, partition, errno, detail}; the items of the list that kind names, as fields. "
    "Absent on Redpanda",
    "conditions": "list of {kind, area, severity, resource, subject, subject_node, summary, cause, fix, nodes, since_ms, age_s, idle_s, "
    "count, explains}; problems that the brokers report, with severity critical or warning. Does not affect is_healthy",
    "not_checked": "list of {check, reason}; conditions that could not be read",
}
POLL_S = 2.0
WAIT_POLL_S = 0.5
STALE_S = 1.0
"""A healthy overview is requested again if fetching its details took this long."""
HINT_TOPICS_MAX = 10
"""The maximum number of topics in a suggested command."""


def command(
    watch: Annotated[bool, Option("--watch", "-w", help="Keep running and print every change.")] = False,
    exit_when_healthy: Annotated[
        bool, Option("--exit-when-healthy", "-e", help="Wait until the cluster is healthy.")
    ] = False,
    expect_brokers: Annotated[
        int, Option("--expect-brokers", min=0, help="Minimum number of live brokers for a healthy cluster.")
    ] = 0,
    shards: Annotated[bool, Option("--shards", help="Show each shard instead of each host.")] = False,
) -> None:
    """Check cluster health.

    Queries the Admin API of every broker in admin.hosts and shows the majority's view. Exits 0 if the cluster
    is healthy and 10 if not. With --exit-when-healthy, waits until --timeout expires, or indefinitely if no
    timeout is set.

    Also lists the problems that the brokers report themselves, such as a limit that rejects requests. These
    conditions do not change the exit status.
    """
    run = current()
    if not watch and not exit_when_healthy:
        overview = fetch_overview(run, expect_brokers)
        show(run, overview, shards=shards)
        if not overview["is_healthy"]:
            raise Unhealthy(
                "the cluster is not healthy",
                cause=describe_reasons(overview),
                hint=main_hint(overview),
            )
        return
    follow(run, expect_brokers, until_healthy=exit_when_healthy, shards=shards)


def follow(run: Run, expect_brokers: int, *, until_healthy: bool, shards: bool = False) -> None:
    """Print the overview whenever it changes, until --timeout expires or, with `until_healthy`, the cluster
    is healthy.
    """
    deadline = None if run.options.timeout is None else time.monotonic() + run.timeout_s()
    before: Json = None
    while True:
        try:
            overview = fetch_overview(run, expect_brokers)
        except TransientError as error:
            if deadline is not None and time.monotonic() >= deadline:
                raise
            run.debug(f"no response: {error.message}")
        else:
            state = _without_measurements(overview)
            if state != before:
                show(run, overview, shards=shards)
                run.out.flush()
                before = state
            if until_healthy and overview["is_healthy"]:
                return
        if deadline is not None and time.monotonic() >= deadline:
            reasons = describe_reasons(before) if before else None
            raise Unhealthy("the cluster is still not healthy", cause=reasons)
        time.sleep(WAIT_POLL_S if until_healthy else POLL_S)


def _without_measurements(overview: Json) -> Json:
    """Return the overview without the times and counts that differ on every request."""
    return {
        **overview,
        "slow_disks": [each["node_id"] for each in overview["slow_disks"]],
        "conditions": sorted(
            (each["kind"], each["subject"], each["nodes"]) for each in overview["conditions"]
        ),
    }


def fetch_overview(run: Run, expect_brokers: int) -> Json:
    """Fetch the health overview. It is marked unhealthy if fewer than `expect_brokers` are up."""
    deadline = start_deadline(run.timeout_s(), run.settings.retry_timeout_s)
    views, refused = query_brokers(run, deadline)
    overview = combine(views, refused)
    fetched_s = time.monotonic()
    with ThreadPoolExecutor(1) as pool:
        conditions = pool.submit(
            query_conditions, lambda address: connect_to(run, [address], deadline, quiet=True), views
        )
        add_details(connect_to(run, [most_reliable_view(views).address], deadline), overview)
        overview["conditions"], overview["not_checked"] = conditions.result()
    if overview["is_healthy"] and time.monotonic() - fetched_s >= STALE_S and not deadline.is_expired:
        # The details wait for every broker, also for one that has just frozen and was still counted as up.
        overview = {**overview, **combine(*query_brokers(run, deadline))}
    up = len(overview["all_nodes"]) - len(overview["nodes_down"])
    if up < expect_brokers:
        mark_unhealthy(overview, f"{up} of {expect_brokers} brokers are up")
    return overview


def show(run: Run, overview: Json, *, shards: bool = False) -> None:
    """Print the overview, followed by hints for storage problems and single-replica topics."""
    hosts = NO_HOSTS if shards or run.out.structured else Hosts.from_overview(overview)
    pairs: list[tuple[str, object]] = [
        ("Healthy:", overview["is_healthy"]),
        ("Unhealthy reasons:", overview["unhealthy_reasons"]),
        ("Controller ID:", overview.get("controller_id", -1)),
        ("All nodes:", overview["all_nodes"]),
        *((f"Shards of {each['host']}:", each["nodes"]) for each in overview.get("hosts") or () if not hosts),
        ("Nodes down:", overview["nodes_down"]),
        ("Nodes in recovery mode:", overview["nodes_in_recovery_mode"]),
    ]
    for key, label in (
        ("partial_view", "Partial view:"),
        ("isolated_nodes", "Isolated nodes:"),
        ("broken_links", "Broken links:"),
    ):
        if overview.get(key):
            pairs.append((label, overview[key]))
    if unreachable := overview.get("unreachable_nodes"):
        pairs.append(
            (
                "Unreachable nodes:",
                _per_host(
                    {each["node_id"]: f"{each['node_id']} at {each['address']}" for each in unreachable},
                    hosts,
                ),
            )
        )
    if refused := overview.get("refused_nodes"):
        pairs.append(("Refused nodes:", refused))
    for key, label in (("leaderless", "Leaderless"), ("under_replicated", "Under-replicated")):
        partitions = overview.get(f"{key}_partitions") or []
        count = overview.get(f"{key}_count", len(partitions))
        pairs.append((f"{label} partitions ({count}):", partitions))
    pairs += _storage_pairs(overview, hosts)
    if certificates := overview.get("certificate_problems"):
        pairs.append(("Certificates:", certificates))
    if jumps := overview.get("clock_jumps"):
        pairs.append(
            (
                "Clocks that were set:",
                _per_host({int(node): f"node {node} by {s:+d} s" for node, s in jumps.items()}, hosts),
            )
        )
    storage = [describe_problem(each) for each in overview["object_storage_problems"]]
    if storage:
        pairs.append(("Object storage:", [str(each) for each in storage]))
    run.out.document(
        overview,
        Pairs(pairs, title="CLUSTER HEALTH OVERVIEW"),
        *_host_views(overview, hosts),
        *_condition_views(run, overview, hosts),
    )
    for each in storage:
        run.out.notice(f"{each.finding}: {each.fix}")
    if single := overview.get("single_replica_topics"):
        run.out.notice(
            f"losing their broker loses their records; add replicas with rpk topic alter-config {' '.join(single[:HINT_TOPICS_MAX])} --set replication.factor=3"
        )


def _per_host(texts: dict[int, str], hosts: Hosts) -> list[str]:
    return [for_shards(texts[own[0]], own, hosts) for own in hosts.group(texts, int)]


def _host_views(overview: Json, hosts: Hosts) -> list[View]:
    """Return a table of the hosts, if any has several shards."""
    if not hosts:
        return []
    rows = []
    for own in hosts.group(overview["all_nodes"], int):
        up = len(set(own).difference(overview["nodes_down"]))
        rows.append(
            {
                "host": hosts.names.get(own[0]),
                "state": "up" if up == len(own) else "degraded" if up else "down",
                "shards-up": f"{up}/{len(own)}",
                "nodes": id_ranges(own),
            }
        )
    return [Table([Column(key.upper(), key) for key in rows[0]], rows, title="HOSTS")]


def _condition_views(run: Run, overview: Json, hosts: Hosts) -> list[View]:
    """Return the section about the brokers' conditions, if they report any."""
    lines = []
    for condition in one_per_host(overview["conditions"], hosts):
        problem = describe_condition(condition, hosts)
        lines += [
            f"{condition['severity']}: {problem.finding}",
            f"  {problem.evidence}",
            f"  fix: {run.for_cluster(str(problem.fix))}",
        ]
    if not lines:
        return []
    lines += [f"not checked: {each['check']} ({each['reason']})" for each in overview["not_checked"]]
    return [Text(*lines, title="CONDITIONS")]


def _storage_pairs(overview: Json, hosts: Hosts) -> list[tuple[str, object]]:
    """Return the overview's lines about partition and disk problems, omitting empty ones."""
    pairs: list[tuple[str, object]] = []
    for group in overview.get("unusable_partitions") or ():
        pairs.append(
            (
                f"Unusable, {group['reason']} ({group['count']}):",
                join_names(group["partitions"], group["count"]),
            )
        )
    if single := overview.get("single_replica_topics"):
        pairs.append((f"Topics with one replica ({overview['single_replica_count']}):", single))
    if damaged := overview.get("damaged_partitions"):
        pairs.append((f"Damaged partitions ({overview['damaged_count']}):", damaged))
    if refilling := overview.get("refilling_replicas"):
        pairs.append((f"Replicas being refilled ({overview['refilling_count']}):", refilling))
    if unverified := overview.get("unverified_replicas"):
        pairs.append((f"Unverified replicas ({overview['unverified_count']}):", unverified))
    if stalled := overview.get("stalled_replicas"):
        pairs.append((f"Stalled replicas ({overview['stalled_count']}):", stalled))
    if lost_records := overview.get("lost_records"):
        pairs.append(("Lost records:", lost_records))
    if failures := overview.get("disk_failures"):
        pairs.append(("Disk failures:", failures))
    if slow := overview.get("slow_disks"):
        texts = {each["node_id"]: f"node {each['node_id']}: {each['sync_ms']} ms a sync" for each in slow}
        pairs.append(("Slow disks:", _per_host(texts, hosts)))
    if set_aside := overview.get("set_aside_logs"):
        pairs.append((f"Logs set aside ({overview['set_aside_count']}):", set_aside))
    return pairs
