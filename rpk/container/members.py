"""Compares a local cluster's file with its running brokers: their membership and their release."""

from dataclasses import replace
from typing import TYPE_CHECKING

from rpk import __version__
from rpk.container.brokers import STOP_S, is_decommissioned
from rpk.system import process

if TYPE_CHECKING:
    from rpk.config.run import Run
    from rpk.container.cluster import Cluster


def without_decommissioned(run: Run, cluster: Cluster) -> Cluster:
    """Stop and forget the brokers that have left the cluster. Their files stay until it is purged."""
    removed = [node for node in cluster.nodes if is_decommissioned(cluster, node)]
    if not removed or run.options.dry_run:
        return cluster
    for node in removed:
        process.terminate(node.identity, grace_s=STOP_S)
        run.out.notice(f"broker {node.node_id} was decommissioned, and is no longer started")
    cluster = replace(cluster, nodes=tuple(node for node in cluster.nodes if node not in removed))
    cluster.save()
    return cluster


def warn_if_outdated(run: Run, cluster: Cluster) -> None:
    """Warn if an earlier release of rpk started any of the running processes."""
    if cluster.runtime == "process" and any(
        _numbers(node.release) < _numbers(__version__) for node in cluster.nodes
    ):
        run.out.warning(
            f"the running brokers are older than this rpk, {__version__}; to restart them with their data: "
            f"{cluster.command('stop')} && {cluster.command('start')}"
        )


def _numbers(version: str) -> list[int]:
    return [int(part) for part in version.split(".") if part.isdecimal()]
