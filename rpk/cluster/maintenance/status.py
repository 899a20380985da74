"""`rpk cluster maintenance status`."""

from typing import Annotated

from typer import Option

from rpk.client import admin
from rpk.client.admin import Json
from rpk.client.hosts import Hosts
from rpk.cluster.maintenance.drain import host_status
from rpk.config.run import current
from rpk.out.tables import Column

EXAMPLES = (
    (
        "rpk cluster maintenance status",
        "which brokers are in maintenance mode, and how many partitions they still lead",
    ),
    ("rpk cluster maintenance status --format json", "JSON output for scripts"),
)
OUTPUT = {
    "node_id": "integer",
    "enabled": "boolean",
    "draining": "boolean",
    "finished": "boolean or null",
    "errors": "boolean or null",
    "partitions": "integer or null",
    "eligible": "integer or null",
    "transferring": "integer or null",
    "failed": "integer or null",
}


def command(
    shards: Annotated[bool, Option("--shards", help="Show each shard instead of each host.")] = False,
) -> None:
    """Show which brokers are in maintenance mode.

    Progress columns show `-` for brokers that are not in maintenance mode. A host with several shards has one
    row, with its lowest broker ID; JSON, YAML and CSV list every shard.
    """
    run = current()
    with admin.connect(run) as client:
        brokers = sorted(client.brokers.all(), key=lambda each: each["node_id"])
    hosts = Hosts.from_brokers(() if shards or run.out.structured else brokers)
    rows = [_row(own, with_host=bool(hosts)) for own in hosts.group(brokers, lambda each: each["node_id"])]
    run.out.table(
        (
            Column("NODE-ID", "node_id"),
            Column("ENABLED", "enabled"),
            Column("FINISHED", "finished"),
            Column("ERRORS", "errors"),
            Column("PARTITIONS", "partitions"),
            Column("ELIGIBLE", "eligible"),
            Column("TRANSFERRING", "transferring"),
            Column("FAILED", "failed"),
            *((Column("HOST", "host"), Column("SHARDS", "shards")) if hosts else ()),
        ),
        rows,
    )


def _row(shards: list[Json], *, with_host: bool) -> dict[str, object]:
    first, status = shards[0], host_status(shards)
    row = {**dict.fromkeys(OUTPUT), "node_id": first["node_id"], **status, "enabled": status["draining"]}
    return {**row, "host": first["internal_rpc_address"], "shards": len(shards)} if with_host else row
