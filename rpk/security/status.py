"""`rpk security status`."""

from rpk.client import admin
from rpk.client.connected import Row
from rpk.client.members import name_broker
from rpk.config.run import current
from rpk.out.errors import OperationFailed
from rpk.out.tables import Column, Pairs, Table, Text
from rpk.security.certificate_ends import days_left, expiry_date
from rpk.security.state import OFF, OPTIONAL, REQUIRED, is_insecure, read_security_state, select

EXAMPLES = (
    ("rpk security status", "show the settings, and clients without TLS or authentication"),
    ("rpk security status --format json", "as JSON, including all clients"),
)
OUTPUT = {
    "schema_version": "integer",
    "kafka_login": "required, optional, or off (no users exist)",
    "admin_login": "same values as kafka_login",
    "mechanisms": "list of strings; the enabled SASL mechanisms",
    "users": "integer",
    "superusers": "list of strings",
    "acls_in_force": "boolean",
    "brokers": "list of {node_id, admin_address, kafka_tls, kafka_login, admin_tls, rpc_tls, certificate, reopens_at, error}; "
    "TLS and authentication are off, optional, required or mixed; null if the broker did not report them",
    "clients": "list of {node_id, api, host, user, tls, client_id, software, connections, seconds_ago, public}; user is null if "
    "unauthenticated; public: used only Admin API endpoints that never require authentication",
}
WARN_DAYS = 30
_STATE_LABELS = {
    REQUIRED: "required",
    OPTIONAL: "not required",
    OFF: "not required; no users exist",
}
_BROKER = (
    Column("BROKER", "node_id"),
    Column("ADMIN-ADDRESS", "admin_address"),
    Column("KAFKA-TLS", "kafka_tls"),
    Column("KAFKA-LOGIN", "kafka_login"),
    Column("ADMIN-TLS", "admin_tls"),
    Column("RPC-TLS", "rpc_tls"),
)
_ERROR = Column("ERROR", "error")
_CLIENT = (
    Column("BROKER", "node_id"),
    Column("API", "api"),
    Column("HOST", "host"),
    Column("USER", "user"),
    Column("TLS", "tls"),
    Column("CLIENT-ID", "client_id"),
    Column("SOFTWARE", "software"),
    Column("SECONDS-AGO", "seconds_ago"),
)


def command() -> None:
    """Show a cluster's TLS, authentication and ACL status.

    Queries each broker's Admin API. Text output lists clients that connected without TLS or authentication in the last hour,
    except those that have since used both and rpk on this host. JSON output lists all clients of the last hour.

    If a broker does not respond, its row shows the error and the command exits 1.
    """
    run = current()
    with admin.connect(run) as client:
        state, brokers, clients = read_security_state(client)
    run.out.document(
        {**state, "brokers": brokers, "clients": clients},
        _summary(state),
        _brokers(brokers),
        _insecure_clients(select(clients, is_insecure)),
    )
    for broker in brokers:
        left = days_left(broker["certificate"])
        if left is not None and left < WARN_DAYS:
            run.out.warning(
                f"the certificate of broker {broker['node_id']} expires in {left} days; renew it with rpk security rotate certificates"
            )
    silent = [broker for broker in brokers if broker["error"]]
    if silent:
        raise OperationFailed(
            f"{len(silent)} of {len(brokers)} brokers did not report their security settings",
            cause="; ".join(name_broker(broker["node_id"], str(broker["error"])) for broker in silent),
        )


def _summary(state: Row) -> Pairs:
    names = state["superusers"]
    mechanisms = state["mechanisms"]
    return Pairs(
        [
            ("Kafka login", _STATE_LABELS[str(state["kafka_login"])]),
            ("Admin API login", _STATE_LABELS[str(state["admin_login"])]),
            ("Mechanisms", ", ".join(mechanisms) if isinstance(mechanisms, list) else ""),
            ("Users", state["users"]),
            ("Superusers", ", ".join(names) if isinstance(names, list) else ""),
            (
                "ACLs",
                "in force" if state["acls_in_force"] else "not in force: all clients have full access",
            ),
        ],
        title="CLUSTER",
    )


def _brokers(brokers: list[Row]) -> Table:
    rows = [{**broker, "ends": expiry_date(broker["certificate"])} for broker in brokers]
    columns = [*_BROKER, Column("CERTIFICATE-EXPIRES", "ends")]
    if any(broker["error"] for broker in brokers):
        columns.append(_ERROR)
    return Table(columns, rows, title="BROKERS")


def _insecure_clients(clients: list[Row]) -> Table | Text:
    title = "CLIENTS WITHOUT TLS OR LOGIN"
    return Table(_CLIENT, clients, title=title) if clients else Text("none", title=title)
