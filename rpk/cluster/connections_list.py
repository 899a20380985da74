"""`rpk cluster connections list`."""

from collections.abc import Callable
from typing import Annotated

from typer import Option

from rpk.client import admin
from rpk.client.connected import client_report
from rpk.client.members import call_members, incomplete_error, members
from rpk.cluster.connection_order import parse_order, sort_rows
from rpk.cluster.connection_rates import STATISTICS, Row, connection_rows
from rpk.config.run import Run, current
from rpk.out.colour import is_terminal, terminal_width
from rpk.out.errors import UsageError
from rpk.out.sizes import human_size
from rpk.out.tables import Column, Table

EXAMPLES = (
    ("rpk cluster connections list", "the clients of each broker"),
    ("rpk cluster connections list --state ALL --order-by 'loop_percent desc'", "the busiest clients first"),
    ("rpk cluster connections list --user app --format json", "the connections of one user"),
)
OUTPUT = {
    "node_id": "integer",
    "host": "string, the client's address",
    "user": "string, or null if unauthenticated",
    "tls": "boolean, or null if unknown",
    "client_id": "string, the User-Agent for HTTP; null for the sum of clients not measured individually",
    "software": "string, the client library and its version",
    "connections": "integer, the number of connections that share these values; null if unknown",
    "service": "string: kafka, schema_registry, http_proxy or admin",
    STATISTICS: "object: request_count, produce_bytes, fetch_bytes and produce_batch_count per minute; "
    "null if unknown",
    "loop_percent": "number, the share of the broker's event loop time; null if unknown",
    "top_api": "string, the API that took most of that time, or null",
}
RATE_COLUMNS = (
    Column("PROD-TPUT/SEC", "produce_rate"),
    Column("FETCH-TPUT/SEC", "fetch_rate"),
    Column("REQS/MIN", "request_rate"),
)
COLUMNS = (
    Column("BROKER", "node_id"),
    Column("HOST", "host"),
    Column("USER", "user"),
    Column("TLS", "tls"),
    Column("CLIENT-ID", "client_id"),
    Column("SOFTWARE", "software"),
    Column("CONNECTIONS", "connections"),
    *RATE_COLUMNS,
    Column("LOOP-%", "loop_percent"),
    Column("SERVICE", "service", wide=True),
    Column("TOP-API", "top_api"),
)
REDPANDA_COLUMNS = (
    Column("UID", ""),
    Column("STATE", "state"),
    Column("USER", "user"),
    Column("CLIENT-ID", "client_id"),
    Column("IP:PORT", "host"),
    Column("NODE", "node_id"),
    *(Column(name, "") for name in ("SHARD", "OPEN-TIME", "IDLE")),
    *RATE_COLUMNS,
    Column("CONNECTIONS", "connections"),
)
"""The columns of Redpanda's rpk. Those without a key show a dash, so that the others keep their positions."""
BUSY_PERCENT = 1.0
BUSY_REQUESTS_PER_MINUTE = 600
DETAILS = ("software", "tls", "top_api", "connections", "loop_percent")
"""The columns that a narrow terminal leaves to --format wide, in this order, if the table then fits."""
SORT_FIELDS = "loop_percent, request_count, produce_bytes, fetch_bytes or produce_batch_count"


def command(
    user: Annotated[str | None, Option("--user", "-u", metavar="NAME", help="Only this user.")] = None,
    client_id: Annotated[str | None, Option("--client-id", metavar="ID", help="Only this client ID.")] = None,
    ip_address: Annotated[
        str | None, Option("--ip-address", metavar="IP", help="Only this client address.")
    ] = None,
    software: Annotated[
        str | None,
        Option(
            "--client-software-name", metavar="NAME", help="Only client libraries whose name has this prefix."
        ),
    ] = None,
    version: Annotated[
        str | None,
        Option("--client-software-version", metavar="VERSION", help="Only this client library version."),
    ] = None,
    group_id: Annotated[
        str | None,
        Option(
            "--group-id",
            "-g",
            metavar="GROUP",
            help="Only clients whose ID and address match a member of this group.",
        ),
    ] = None,
    state: Annotated[
        str,
        Option(
            "--state",
            "-s",
            metavar="STATE",
            help="OPEN, CLOSED for Kafka clients that disconnected within the last hour, or ALL for "
            "both and HTTP clients.",
        ),
    ] = "OPEN",
    order_by: Annotated[
        str,
        Option(
            "--order-by",
            help=f"Comma-separated sort fields, each optionally followed by desc: {SORT_FIELDS}, "
            "or an output field.",
        ),
    ] = "",
    idle_ms: Annotated[int, Option("--idle-ms", "-i", hidden=True)] = 0,
    filter_raw: Annotated[str, Option("--filter-raw", hidden=True)] = "",
    limit: Annotated[int, Option("--limit", min=0, help="Maximum number of rows; 0 for all.")] = 20,
) -> None:
    """List client connections and their traffic.

    Queries every broker. Connections with identical values are grouped into one row, sorted by descending
    count. Rates are averages over about the last minute; a dash means unknown.
    """
    run = current()
    keys, unsupported = parse_order(order_by)
    state = state.upper()
    if state not in ("OPEN", "CLOSED", "ALL"):
        raise UsageError(f"invalid --state {state}", hint="use OPEN, CLOSED or ALL")
    if idle_ms > 0 or filter_raw:  # ignoring a filter would list connections that do not match it
        raise UsageError(
            f"{'--filter-raw' if filter_raw else '--idle-ms'} is not supported",
            cause="brokers report groups of connections, without idle times",
            hint="filter with --user, --client-id, --ip-address, --group-id or --state",
            name="NOT_AVAILABLE",
        )
    if unsupported:
        run.out.no_effect(
            "part of --order-by" if keys else "--order-by",
            f"cannot sort by {', '.join(unsupported)}; use {SORT_FIELDS}, optionally followed by desc",
        )
    in_group = None if group_id is None else _group_members(run, group_id)
    filters = {"user": user, "client_id": client_id, "host": ip_address}
    with admin.connect(run) as client:
        reports, errors = call_members(members(client), lambda member: client_report(client, member))
    rows = [row for node, report in reports.items() for row in connection_rows(node, report)]
    in_any_state = [
        row
        for row in sort_rows(rows, keys)
        if (in_group is None or (row["client_id"], row["host"]) in in_group)
        and version in (None, str(row["software"]).partition(" ")[2])
        and all(value is None or row[key] == value for key, value in filters.items())
        and str(row["software"]).startswith(software or "")
    ]
    matches = [row for row in in_any_state if state in ("ALL", _state(row))]
    shown = matches[: limit or None]
    run.out.emit(shown, _table(run, shown))
    if state == "OPEN" and any(_is_busy(row) for row in in_any_state if _state(row) != state):
        run.out.notice("some busy clients use HTTP or have disconnected; --state ALL shows them")
    if len(shown) < len(matches):
        run.out.notice(f"{len(matches) - len(shown)} more rows; --limit 0 shows all")
    if errors:
        raise incomplete_error("the list is incomplete", errors)


def _state(row: Row) -> str | None:
    if row["connections"] is None:
        return None
    return "OPEN" if row["connections"] else "CLOSED"


def _is_busy(row: Row) -> bool:
    requests = (row[STATISTICS] or {}).get("request_count", 0)
    return bool(requests >= BUSY_REQUESTS_PER_MINUTE or (row["loop_percent"] or 0) >= BUSY_PERCENT)


def _table(run: Run, rows: list[Row]) -> Table:
    if run.out.compatible:
        cells = [{**_cells(row, _decimal_size), "user": row["user"] or "UNAUTHENTICATED"} for row in rows]
        return Table(REDPANDA_COLUMNS, cells)
    out = run.out
    table = Table(COLUMNS, [_cells(row, str if out.format == "csv" else human_size) for row in rows])
    if is_terminal(out.stdout):
        width = terminal_width(out.stdout, out.environment)
        for count in range(len(DETAILS) + 1):
            hidden = DETAILS[:count]
            columns = [
                Column(each.header, each.key, wide=each.wide or each.key in hidden) for each in COLUMNS
            ]
            narrowed = Table(columns, table.rows)
            if max(map(len, narrowed.lines())) <= width:
                return narrowed
    return table


def _cells(row: Row, size: Callable[[int], str]) -> Row:
    cells = {**row, "state": _state(row)}
    if row["client_id"] is None:
        cells["client_id"] = "(others)"
    if counts := row[STATISTICS]:
        cells["produce_rate"] = size(round(counts["produce_bytes"] / 60))
        cells["fetch_rate"] = size(round(counts["fetch_bytes"] / 60))
        cells["request_rate"] = counts["request_count"]
    return cells


def _decimal_size(size_bytes: int) -> str:
    """Format a byte count as Redpanda's rpk does, such as `1.536kB`."""
    units = ("B", "kB", "MB", "GB", "TB")
    power = min((len(str(size_bytes)) - 1) // 3, len(units) - 1)
    return f"{size_bytes / 1000**power:.4g}{units[power]}"


def _group_members(run: Run, group_id: str) -> set[tuple[str, str]]:
    """Return the client id and address of each group member."""
    from rpk.client.kafka.client import connect

    with connect(run) as client:
        (group,) = client.groups.describe([group_id])
    if group.error is not None:
        raise group.error
    return {(member.client_id, member.host.removeprefix("/")) for member in group.members}
