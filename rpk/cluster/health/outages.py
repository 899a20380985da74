"""Findings and next steps for brokers that are down or have lost their logs. Pure."""

from collections.abc import Iterator, Sequence

from engine.model.health_entries import REFILLING, REFUSED
from rpk.client.admin import Json
from rpk.client.hosts import Hosts
from rpk.cluster.health.causes import CUT_OFF, OUTAGE_EFFECTS, UNRESPONSIVE
from rpk.cluster.health.finding import FATAL, Finding
from rpk.cluster.health.views import entries
from rpk.out.fix import setting_fix

NETWORK_FIX = "check the network and firewalls between the brokers' rpc_server ports (local cluster: rpk container heal)"


def down_state(overview: Json, node: int) -> str | None:
    """Return why the overview lists a broker as down, if it tells: refused, isolated or unseen."""
    if any(each.node == node for each in entries(overview, REFUSED)):
        return "refused"
    if node in overview.get("isolated_nodes", ()):
        return "isolated"
    return "unseen" if overview.get("partial_view") else None


def down_findings(overview: Json) -> Iterator[Finding]:
    """Report the brokers that are down, without probing them as `rpk doctor` does."""
    by_state: dict[str | None, list[int]] = {}
    for node in overview["nodes_down"]:
        by_state.setdefault(down_state(overview, node), []).append(node)
    return (down_finding(overview, state, nodes) for state, nodes in by_state.items())


def down_finding(overview: Json, state: str | None, nodes: Sequence[int], evidence: str = "") -> Finding:
    """Report brokers that are down and have the same `down_state`."""
    hosts = Hosts.from_overview(overview)
    subject, name, if_lost = hosts.subject(nodes), hosts.name(nodes), permanent_loss_hint(overview, nodes)
    finding = Finding(
        "broker",
        FATAL,
        f"{subject} down",
        evidence or "the other brokers have lost contact",
        f"restart {name} (local cluster: rpk container start) and check its log for the cause; if "
        f"it is running, the other brokers cannot reach it. {if_lost}",
        kinds=("nodes_down",),
        explains=(*OUTAGE_EFFECTS, UNRESPONSIVE, CUT_OFF),
        nodes=tuple(nodes),
    )
    if state == "refused":
        refusals = "; ".join(each.text for each in entries(overview, REFUSED) if each.node in nodes)
        return finding._replace(
            finding=f"{subject} running, but rejected by the cluster",
            evidence=refusals,
            fix=f"correct this on {name} and restart it",
            as_effect=f"the cluster rejects {refusals}",
        )
    if state == "isolated":
        text = f"{subject} running but isolated from the other brokers"
        return finding._replace(area="network", finding=text, fix=NETWORK_FIX)
    if state == "unseen":
        fix = setting_fix(
            "this view is partial, and its broker may be cut off from a working majority. Query another broker "
            f"with {{}}; if none responds, restart {name}. {if_lost}",
            "admin.hosts=HOST:9644",
        )
        text = f"the cluster is not healthy, in a partial view: {overview['partial_view']}"
        return finding._replace(area="cluster", finding=text, fix=fix, as_effect=overview["partial_view"])
    return finding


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
    stopped = set(overview.get("nodes_down") or ()).difference(overview.get("isolated_nodes") or ())
    nodes = sorted(stopped.union(_with_lost_logs(overview)))
    return f"rpk cluster partitions unsafe-recover --from-nodes {','.join(map(str, nodes))}"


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
