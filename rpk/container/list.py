"""`rpk container list`."""

from collections.abc import Mapping
from contextlib import suppress

from rpk.config.run import Run, current
from rpk.container import cluster as clusters
from rpk.container import local_profile, view
from rpk.container.addresses import HOST
from rpk.container.brokers import PAUSED
from rpk.container.cluster import Cluster
from rpk.container.runtimes import runtime
from rpk.out.errors import RpkError
from rpk.out.tables import Column

EXAMPLES = (
    ("rpk container list", "show each local cluster's state, addresses and profile"),
    ("rpk container list --format json", "print JSON, including each cluster's directory"),
)
OUTPUT = {
    "name": "string",
    "status": "running, stopped, failed or paused; degraded if the brokers differ; unknown if the state cannot be read",
    "runtime": "string or null",
    "brokers": "list of strings; the Kafka addresses",
    "profile": "string or null",
    "directory": "string",
}
COLUMNS = (
    Column("NAME", "name"),
    Column("STATUS", "status"),
    Column("PROFILE", "profile"),
    Column("BROKERS", "brokers"),
    Column("RUNTIME", "runtime", wide=True),
    Column("DIRECTORY", "directory", wide=True),
)


def command() -> None:
    """List the local clusters.

    Shows the clusters in the state directory, running or not. The cluster that commands use without --name is called
    default. Use rpk profile use PROFILE to point other commands at a cluster.
    """
    run = current()
    rows = [_row(run, name) for name in clusters.names(run.environment)]
    if not rows:
        run.out.notice("no local cluster exists; create one with rpk container start")
    run.out.table(COLUMNS, rows)


def _row(run: Run, name: str) -> dict[str, object]:
    directory = clusters.home(run.environment, name)
    row: dict[str, object] = dict.fromkeys(OUTPUT)
    row |= {"name": name, "status": "unknown", "brokers": [], "directory": directory}
    try:
        if cluster := clusters.load(directory):
            row["runtime"] = cluster.runtime
            row["brokers"] = [f"{HOST}:{node.ports.kafka}" for node in cluster.nodes]
            row["profile"] = _profile(cluster, run.environment)
            row["status"] = _status(run, cluster)
    except RpkError as error:
        run.out.warning(error.message)
    return row


def _status(run: Run, cluster: Cluster) -> str:
    broker_runtime = runtime(cluster.runtime)
    states = [
        view.confirmed(run, cluster, node, broker_runtime.state(cluster, node)) for node in cluster.nodes
    ]
    statuses = {PAUSED if state.paused else state.status for state in states}
    return statuses.pop() if len(statuses) == 1 else "degraded"


def _profile(cluster: Cluster, environment: Mapping[str, str]) -> str | None:
    with suppress(RpkError):  # an unreadable rpk.yaml must not hide the clusters
        file = local_profile.load(environment)
        if local_profile.owned(cluster, file):
            return local_profile.secured(cluster, file) or cluster.profile
    return None
