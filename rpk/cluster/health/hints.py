"""The next step for each reason that makes a cluster unhealthy."""

from __future__ import annotations

from collections.abc import Sequence

from engine.model.health_entries import DAMAGED, DISK_FAILURE, REFILLING
from rpk.client.admin import Json
from rpk.client.hosts import Hosts
from rpk.client.storage_problems import describe_problem
from rpk.cluster.health.problems import describe_slow_disk, describe_unusable_partitions, disk_failure_fix
from rpk.cluster.health.views import entries

NETWORK_FIX = "check the network and firewalls between the brokers' rpc_server ports (local cluster: rpk container heal)"
FULL_DISK_FIX = (
    "rpk cluster logdirs describe --aggregate-into topic --sort-by-size shows usage by topic, and "
    "rpk topic trim-prefix deletes the oldest records"
)
RECOVERY_MODE_FIX = (
    "on the broker's host, run rpk redpanda config set redpanda.recovery_mode_enabled false, and restart it"
)
REPLACED = "replaced_broker_still_registered"
_CAUSES_FIRST = (
    "nodes_in_recovery_mode",
    "high_disk_usage_nodes",
    "disk_failures",
    "damaged_partitions",
    "stalled_disks",
    "no_elected_controller",
    "leaderless_partitions",
    "stalled_replicas",
    "under_replicated_partitions",
)
"""Unhealthy reasons of running brokers. Each can cause the later ones."""


def main_hint(overview: Json) -> str | None:
    """Return a hint for the problem that most likely causes the others."""
    for each in overview.get("unreachable_nodes") or ():
        return f"{describe_unreachable(each, overview)}: set its redpanda.advertised_rpc_api to a reachable address, or open the port"
    for condition in overview.get("conditions") or ():
        if condition["kind"] == REPLACED:  # its address refuses connections, and it cannot be restarted
            return f"{condition['summary']}: {condition['fix']}"
    for refused in overview.get("refused_nodes") or ():
        return f"the cluster rejects {refused}"
    return broker_hint(overview) or _condition_hint(overview) or _storage_hint(overview)


def describe_unreachable(item: Json, overview: Json) -> str:
    """Describe an item of `unreachable_nodes`."""
    others = _name(overview, item["from"])
    return f"broker {item['node_id']} is running, but {others} cannot connect to {item['address']}"


def broker_hint(overview: Json) -> str | None:
    """Return the hint for brokers that are down or cannot reach each other, if there are any."""
    isolated = overview.get("isolated_nodes") or ()
    nodes = _stopped(overview)
    down, if_lost = _name(overview, nodes), permanent_loss_hint(overview, nodes) if nodes else ""
    if partial := overview.get("partial_view"):
        return (
            f"this view is partial: {partial}, and may be cut off from a working majority. Query another broker "
            f"with -X admin.hosts=HOST:9644; if none responds, restart {down}. {if_lost}"
        )
    if down and any(each["reason"] == "unverified" for each in overview.get("unusable_partitions") or ()):
        return (
            f"restart {down} (local cluster: rpk container start): write-cached partitions wait for it, because "
            "their other replicas may have lost records in a crash. "
            f"{if_lost}"
        )
    if down:
        return (
            f"restart {down} (local cluster: rpk container start) and check its log for the cause; if "
            f"it is running, the other brokers cannot reach it. {if_lost}"
        )
    if isolated:
        return f"{_name(overview, isolated)} is running but isolated from the other brokers: {NETWORK_FIX}"
    if links := overview.get("broken_links"):
        return f"{'; '.join(links)}: {NETWORK_FIX}"
    return None


def permanent_loss_hint(overview: Json, down: Sequence[int]) -> str:
    """Return the next step if the brokers `down` will not return."""
    reasons = {each["reason"] for each in overview.get("unusable_partitions") or ()}
    if reasons & {"lost_majority", "unverified"}:
        return f"If the data is permanently lost, continue with the remaining replicas: {recovery_command(overview)}"
    host = Hosts.from_overview(overview).of(down[0])
    target = host.host_id if host and set(host.nodes) <= set(down) else down[0]
    return f"If it is permanently lost, start a new one, and run rpk cluster brokers decommission {target} --force --wait"


def recovery_command(overview: Json) -> str:
    """Return the command that gives up every broker that is down, and the lost logs that partitions wait for."""
    nodes = sorted({*_stopped(overview), *_with_lost_logs(overview)})
    return f"rpk cluster partitions unsafe-recover --from-nodes {','.join(map(str, nodes))}"


def _stopped(overview: Json) -> list[int]:
    isolated = overview.get("isolated_nodes") or ()
    return [node for node in overview.get("nodes_down") or () if node not in isolated]


def _name(overview: Json, nodes: Sequence[int]) -> str:
    return Hosts.from_overview(overview).name(nodes, plural="broker")


def _condition_hint(overview: Json) -> str | None:
    """Return the fix of a condition that explains the most basic unhealthy reason."""
    reason = next((each for each in _CAUSES_FIRST if each in overview["unhealthy_reasons"]), None)
    for condition in overview.get("conditions") or ():
        if reason in condition["explains"] and not lost_logs_hint(overview):
            return f"{condition['summary']}: {condition['fix']}"
    return None


def lost_logs_hint(overview: Json) -> str | None:
    """Return the hint for partitions that have no leader because replicas lost their logs, if there are any."""
    if nodes := _with_lost_logs(overview):
        return (
            f"broker {', '.join(map(str, nodes))} lost logs, and the remaining replicas are not a majority: restore the "
            f"files and restart, or continue with the remaining data: {recovery_command(overview)}"
        )
    return None


def _with_lost_logs(overview: Json) -> list[int]:
    """Return the brokers whose lost logs keep partitions from electing a leader."""
    leaderless = set(overview.get("leaderless_partitions") or ())
    for group in overview.get("unusable_partitions") or ():
        if group["reason"] == "no_leader":  # enough replicas are left, as when one of two is being refilled
            leaderless -= set(group["partitions"])
    return sorted({each.node for each in entries(overview, REFILLING) if each.partition in leaderless})


def stalled_uploads_hint(overview: Json) -> str | None:
    """Return the hint for disks that are full while uploads to the bucket are stalled, if they are."""
    for problem in map(describe_problem, overview.get("object_storage_problems") or ()):
        return f"stalled uploads prevent freeing disk space: {problem.finding}; {problem.fix}"
    return None


def damage_hint(overview: Json) -> str | None:
    """Return the hint for a damaged replica that is the only damaged one of its partition, if there is one."""
    replicas = [(each.partition, each.node) for each in entries(overview, DAMAGED)]
    names = [name for name, _ in replicas]
    for name, node in replicas:
        if names.count(name) == 1:
            return (
                f"brokers repair damaged replicas automatically; if {name} stays damaged and has other replicas, "
                f"stop broker {node}, move {name}_* out of its data directory, and restart it to replicate the "
                "partition again"
            )
    return None


def stall_hint(stalled: str) -> str:
    """Return the hint for an item of `stalled_replicas`."""
    return (
        f"check the logs of the follower's broker and of its leader for {stalled}. If the stall persists, "
        "restart the follower's broker"
    )


def _storage_hint(overview: Json) -> str | None:
    if hint := lost_logs_hint(overview):
        return hint
    if full := overview.get("high_disk_usage_nodes"):
        return (
            stalled_uploads_hint(overview) or f"free disk space on {_name(overview, full)}: {FULL_DISK_FIX}"
        )
    if failures := entries(overview, DISK_FAILURE):
        return disk_failure_fix(failures)
    if hint := damage_hint(overview):
        return hint
    if "stalled_disks" in overview["unhealthy_reasons"]:
        worst = describe_slow_disk(max(overview["slow_disks"], key=lambda each: each["sync_ms"]))
        return f"{worst.finding}: {worst.fix}"
    for problem in map(describe_unusable_partitions, overview.get("unusable_partitions") or ()):
        if problem.is_fatal:
            return problem.fix
    for stalled in overview.get("stalled_replicas") or ():
        return stall_hint(stalled)
    if overview.get("nodes_in_recovery_mode"):
        return f"to leave recovery mode: {RECOVERY_MODE_FIX}"
    if overview.get("leaderless_partitions") or overview.get("under_replicated_partitions"):
        return "rpk cluster partitions list --all shows leaders and replicas"
    return None
