"""`rpk redpanda admin brokers list`."""

from collections.abc import Mapping
from typing import Annotated

from typer import Option

from rpk.client import admin
from rpk.config.run import current
from rpk.out.tables import Column

EXAMPLES = (
    ("rpk redpanda admin brokers list", "membership and liveness"),
    ("rpk redpanda admin brokers list --format wide", "include RPC addresses, disks and UUIDs"),
)
OUTPUT = {
    "id": "integer",
    "host": "string",
    "port": "integer",
    "rack": "string or null",
    "cores": "integer",
    "membership": "string",
    "is_alive": "boolean",
    "version": "string",
    "uuid": "string or null",
    "shard": "string or null, host/number; only for hosts with several shards",
    "disk_free_bytes": "integer or null",
    "disk_total_bytes": "integer or null",
}


def command(
    include_decommissioned: Annotated[
        bool, Option("--include-decommissioned", "-d", help="Include the UUIDs of decommissioned brokers.")
    ] = False,
) -> None:
    """List the brokers.

    HOST and PORT are the RPC address. If a host runs several shards, each is a broker, and SHARD shows the
    host name and shard number. The shards of a host share a failure domain.
    """
    run = current()
    with admin.connect(run) as client:
        brokers = client.brokers.all()
        uuids = client.brokers.uuids()
    rows = [row(each, uuids.pop(each["node_id"], None)) for each in brokers]
    if include_decommissioned:
        rows += [{"id": node, "uuid": uuid, "membership": "removed"} for node, uuid in uuids.items()]
    shard = (Column("SHARD", "shard"),) if any("shard" in each for each in rows) else ()
    compatible = run.out.compatible
    run.out.table(
        (
            Column("ID", "id"),
            *(() if compatible else shard),
            Column("HOST", "host"),
            Column("PORT", "port"),
            Column("RACK", "rack"),
            Column("CORES", "cores"),
            Column("MEMBERSHIP", "membership"),
            Column("IS-ALIVE", "is_alive"),
            Column("VERSION", "version"),
            Column("UUID", "uuid", wide=not compatible),
            *(shard if compatible else ()),
        ),
        sorted(rows, key=sort_key),
    )


def row(broker: Mapping[str, object], uuid: str | None) -> dict[str, object]:
    """Return the output row for a broker."""
    disks = broker.get("disk_space")
    disk = disks[0] if isinstance(disks, list) and disks else {}
    shard = broker.get("shard")
    return {
        "id": broker["node_id"],
        "host": broker.get("internal_rpc_address"),
        "port": broker.get("internal_rpc_port"),
        "rack": broker.get("rack"),
        "cores": broker.get("num_cores"),
        "membership": broker.get("membership_status"),
        "is_alive": broker.get("is_alive"),
        "version": broker.get("version"),
        "uuid": uuid,
        "disk_free_bytes": disk.get("free"),
        "disk_total_bytes": disk.get("total"),
        **({"shard": f"{shard['host']}/{shard['index']}"} if isinstance(shard, dict) else {}),
    }


def sort_key(row: Mapping[str, object]) -> tuple[str, int]:
    """Return the sort key: brokers by ID, followed by shards grouped by host."""
    return str(row.get("shard", "")), int(str(row["id"]))
