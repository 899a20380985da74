"""`rpk container stop`."""

from rpk.config.run import current
from rpk.container import cluster as clusters
from rpk.container import console, selection
from rpk.container.brokers import RUNNING, require_visible
from rpk.container.cluster import DEFAULT_NAME
from rpk.container.refill import save_identities
from rpk.container.runtimes import runtime
from rpk.out.errors import OperationFailed
from rpk.out.output import ItemResult

EXAMPLES = (
    ("rpk container stop", "stop the brokers and keep their data"),
    ("rpk container stop --format json", "print each broker's result as JSON"),
)
OUTPUT = selection.OUTPUT
DRY_RUN = True


def command(name: selection.Name = DEFAULT_NAME) -> None:
    """Stop the local cluster.

    Sends SIGTERM so that each broker drains and closes its log. A broker still running after 20 s is killed; no
    acknowledged record is lost. Exits 0 if nothing is running.
    """
    run = current()
    home = clusters.home(run.environment, name)
    with clusters.locked(home):
        cluster = clusters.load(home)
        if cluster is None:
            error = selection.missing_cluster_error(run, name)
            others = clusters.names(run.environment)
            run.out.notice(f"{error.message}; use --name {' or '.join(others)}" if others else error.message)
            run.out.results("broker", [])
            return
        broker_runtime = runtime(cluster.runtime)
        require_visible(cluster)
        if run.options.dry_run:
            running = [
                node for node in cluster.nodes if broker_runtime.state(cluster, node).status == RUNNING
            ]
            run.out.results("broker", [ItemResult(str(node.node_id)) for node in running])
            return
        with run.waiting("the local cluster to stop"):
            console.stop(home)
            save_identities(run, cluster)
            _, ended = broker_runtime.stop(cluster)
    if not ended:
        run.out.notice("the local cluster was not running")
    results = [
        ItemResult(
            str(node.node_id), None if graceful else OperationFailed("killed: did not exit after SIGTERM")
        )
        for node, graceful in ended
    ]
    run.out.results("broker", results)
    summary = f"Stopped {{brokers}} and kept the data; restart with {cluster.command('start')}."
    selection.summarize(run, summary, [node.node_id for node, _ in ended])
