"""Checks through the Admin API for operations that were started and not finished."""

import os
from typing import TYPE_CHECKING

from rpk.cluster.health.finding import WARNING, Finding
from rpk.doctor.survey import named_brokers, named_partitions
from rpk.out.wording import counted
from rpk.security.rollout import journal

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from rpk.client.admin import Json

AREA = "operations"


def broker_findings(brokers: Sequence[Json]) -> Iterator[Finding]:
    """Report maintenance mode, decommissions and mixed versions, from the Admin API's broker list."""
    for broker in brokers:
        node = broker["node_id"]
        if broker.get("membership_status") == "draining":
            yield Finding(
                AREA,
                WARNING,
                f"the decommission of broker {node} has not finished",
                "its replicas must move to other brokers first",
                f"rpk cluster brokers decommission-status {node} shows what is left; "
                f"rpk cluster brokers recommission {node} cancels it",
                shard_check=("decommission", node),
            )
        elif (broker.get("maintenance_status") or {}).get("draining"):
            yield Finding(
                AREA,
                WARNING,
                f"broker {node} is in maintenance mode",
                "the other brokers carry its load",
                f"when the work is done: rpk cluster maintenance disable {node}",
                shard_check=("maintenance", node),
            )
    versions: dict[str, list[int]] = {}
    for broker in brokers:
        if broker.get("version") and broker.get("is_alive", True):
            versions.setdefault(broker["version"], []).append(broker["node_id"])
    if len(versions) > 1:
        yield Finding(
            AREA,
            WARNING,
            "an upgrade has not finished: the brokers run different versions",
            "; ".join(f"{named_brokers(nodes)}: {version}" for version, nodes in sorted(versions.items())),
            "upgrade the remaining brokers, one at a time",
        )


def move_findings(moves: Sequence[Json]) -> Iterator[Finding]:
    """Report partition moves in progress."""
    if moves:
        left = sum(each.get("bytes_left_to_move", 0) for each in moves)
        yield Finding(
            AREA,
            WARNING,
            f"the move of {counted(len(moves), 'partition')} has not finished",
            f"{named_partitions((each['topic'], each['partition']) for each in moves)}; {left} bytes are left",
            "rpk cluster partitions move-status shows the progress; rpk cluster partitions move-cancel reverts the moves",
        )


def restart_findings(statuses: Sequence[Json]) -> Iterator[Finding]:
    """Report brokers that need a restart to apply cluster properties."""
    if nodes := [each["node_id"] for each in statuses if each.get("restart")]:
        yield Finding(
            "config",
            WARNING,
            "changed cluster properties have no effect until the brokers restart",
            f"rpk cluster config status marks {named_brokers(nodes)}",
            "restart them, one at a time",
        )


def rollout_steps(profile_path: str, cluster_id: str | None) -> Sequence[Json]:
    """Return the steps in this host's journal of `rpk security enable` for the cluster."""
    directory = os.path.join(os.path.dirname(os.path.abspath(profile_path)), "security")
    uuid = (cluster_id or "").rpartition(".")[2].replace("-", "")
    try:
        journals = journal.load_all(directory) if profile_path else []
    except OSError:  # the directory belongs to another user
        return ()
    return next((each.steps for each in journals if each.cluster.replace("-", "") == uuid), ())


def rollout_findings(steps: Sequence[Json], tls_status: Json) -> Iterator[Finding]:
    """Report an unfinished `rpk security enable` or `disable`, from its journal or from a broker's TLS status."""
    evidence = ""
    if steps:
        from rpk.security.rollout.plan import ORDER

        if not all(each["done"] for each in steps) or ORDER[-1].name not in {each["name"] for each in steps}:
            evidence = f"its journal ends at the step {steps[-1]['name']}"
    elif tls_status and tls_status["doors"]["kafka"] == "both":
        evidence = "the Kafka API accepts both TLS and plaintext connections"
    if evidence:
        yield Finding(
            "security",
            WARNING,
            "a security rollout has not finished, so the cluster is not fully protected",
            evidence,
            "on the host where it was started: rpk security enable resumes it, and rpk security disable reverts it",
        )
