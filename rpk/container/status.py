"""`rpk container status`."""

from rpk.config.run import current
from rpk.container import cluster as clusters
from rpk.container import console, selection, view
from rpk.container.cluster import DEFAULT_NAME

EXAMPLES = (
    ("rpk container status", "show each broker's state and addresses"),
    ("rpk container status --format json", "print JSON, including PIDs and log files"),
)
OUTPUT = view.OUTPUT


def command(name: selection.Name = DEFAULT_NAME) -> None:
    """Show the local cluster.

    Inspects the broker processes. A broker that exited unexpectedly is shown as failed, with the reason. The FAULTS
    column shows faults injected by partition and slow-disk.

    If no local cluster exists, prints a notice on stderr and an empty list, and exits 0.
    """
    run = current()
    cluster = clusters.load(clusters.home(run.environment, name))
    if cluster is None:
        error = selection.missing_cluster_error(run, name)
        run.out.notice(f"{error.message}; {error.hint}")
    rows = view.rows(cluster, run) if cluster is not None else []
    run.out.table(view.fitted_columns(run.out, rows), rows)
    if cluster is not None and (running := console.running(cluster.directory)) is not None:
        run.out.notice(f"console: {running.url}")
    if cluster is not None and (others := [each for each in clusters.names(run.environment) if each != name]):
        run.out.notice(f"this is cluster {name}; --name selects another: {', '.join(others)}")
