"""The broker table that `rpk container start` and `status` print."""

from collections.abc import Mapping

from rpk.client.cluster_ids import reports_id, with_addresses
from rpk.config.address_sources import KAFKA
from rpk.config.run import Run
from rpk.container import secure
from rpk.container.addresses import HOST
from rpk.container.brokers import FAILED, PAUSED, RUNNING, State
from rpk.container.cluster import Cluster, Node
from rpk.container.faults import describe_faults
from rpk.container.runtimes import runtime
from rpk.out.colour import is_terminal, terminal_width
from rpk.out.output import Output
from rpk.out.tables import Column, Table
from rpk.system.ports import is_listening
from rpk.system.process import may_be_invisible

OUTPUT = {
    "node_id": "integer",
    "status": "string",
    "kafka_address": "string",
    "admin_address": "string",
    "proxy_address": "string or null",
    "schema_registry_address": "string or null",
    "reason": "string",
    "faults": "list of strings",
    "pid": "integer or null",
    "data_directory": "string",
    "log": "string",
}

COLUMNS = (
    Column("NODE-ID", "node_id"),
    Column("STATUS", "status"),
    Column("KAFKA-ADDRESS", "kafka_address"),
    Column("ADMIN-ADDRESS", "admin_address"),
)
OPTIONAL_COLUMNS = (
    Column("PROXY-ADDRESS", "proxy_address"),
    Column("SCHEMA-REGISTRY-ADDRESS", "schema_registry_address"),
    Column("REASON", "reason"),
    Column("FAULTS", "faults"),
)
WIDE_COLUMNS = (Column("PID", "pid", wide=True), Column("LOG", "log", wide=True))


class _PortColumn(Column):
    """Shows only the port of an address."""

    __slots__ = ()

    def text(self, row: Mapping[str, object]) -> str:
        return super().text(row).rpartition(":")[2]


PORT_COLUMNS = (
    _PortColumn("PROXY-PORT", "proxy_address"),
    _PortColumn("REGISTRY-PORT", "schema_registry_address"),
)


def rows(cluster: Cluster, run: Run | None = None) -> list[dict[str, object]]:
    """Return one status row per broker. With `run`, also query each running broker for its injected faults."""
    broker_runtime = runtime(cluster.runtime)
    result: list[dict[str, object]] = []
    for node in cluster.nodes:
        state = broker_runtime.state(cluster, node)
        pid = node.pid if state.status == RUNNING else 0
        if run is not None:
            state = confirmed(run, cluster, node, state)
        is_reachable = run is not None and state.status == RUNNING and not state.paused
        result.append(
            {
                "node_id": node.node_id,
                "status": PAUSED if state.paused else state.status,
                "kafka_address": f"{HOST}:{node.ports.kafka}",
                "admin_address": f"{HOST}:{node.ports.admin}",
                "proxy_address": f"{HOST}:{node.ports.proxy}",
                "schema_registry_address": f"{HOST}:{node.ports.schema_registry}",
                "reason": state.reason,
                "faults": describe_faults(run, cluster, node) if is_reachable and run is not None else [],
                "pid": pid or None,
                "data_directory": f"{cluster.node_directory(node)}/data",
                "log": cluster.log_path(node),
            }
        )
    return result


def confirmed(run: Run, cluster: Cluster, node: Node, state: State) -> State:
    """Return `state`, unless the broker only seems to have failed because its process is not visible."""
    return State(status=RUNNING) if state.status == FAILED and _responds(run, cluster, node) else state


def _responds(run: Run, cluster: Cluster, node: Node) -> bool:
    """Return whether the broker's port reports the cluster's ID, as when it runs in another PID namespace."""
    if not (
        cluster.cluster_id and may_be_invisible(node.pid_namespace) and is_listening(HOST, node.ports.kafka)
    ):
        return False
    settings = with_addresses(secure.settings(run, cluster), KAFKA, f"{HOST}:{node.ports.kafka}")
    return reports_id(settings, KAFKA, cluster.cluster_id)


def columns(shown: list[dict[str, object]]) -> tuple[Column, ...]:
    """Return the columns for these rows, omitting optional columns that are empty."""
    present = (column for column in OPTIONAL_COLUMNS if any(row[column.key] for row in shown))
    return (*COLUMNS, *present, *WIDE_COLUMNS)


def fitted_columns(out: Output, shown: list[dict[str, object]]) -> tuple[Column, ...]:
    """Return `columns`, with `PORT_COLUMNS` on a terminal that is too narrow. All addresses have the same host."""
    full = columns(shown)
    if out.format != "text" or not is_terminal(out.stdout):
        return full
    if max(map(len, Table(full, shown).lines())) <= terminal_width(out.stdout, out.environment):
        return full
    ports: dict[str, Column] = {column.key: column for column in PORT_COLUMNS}
    return tuple(ports.get(column.key, column) for column in full)
