"""Broker details from the Admin API for `rpk cluster info --detailed`."""

from typing import TYPE_CHECKING

from rpk.out.sizes import human_size
from rpk.out.tables import Column, Table

if TYPE_CHECKING:
    from rpk.client.admin import Json
    from rpk.config.run import Run

COLUMNS = (
    Column("CORES", "cores"),
    Column("MEMBERSHIP", "membership"),
    Column("IS-ALIVE", "is_alive"),
    Column("VERSION", "version"),
    Column("UUID", "uuid"),
)
DISK_COLUMNS = (
    Column("NODE-ID", "node_id"),
    Column("PATH", "path"),
    Column("FREE", "free"),
    Column("TOTAL", "total"),
    Column("USED%", "used"),
)


def with_broker_details(
    run: Run, brokers: list[dict[str, object]], *, decommissioned: bool
) -> list[dict[str, object]]:
    """Return `brokers` with their details, plus the members that Metadata omits because they are down."""
    from rpk.client import admin

    with admin.connect(run) as client:
        members = {each["node_id"]: each for each in client.brokers.all()}
        uuids = client.brokers.uuids()
    listed = {int(str(row["id"])): row for row in brokers}
    return [
        {
            **listed.get(node, {"id": node, "host": None, "port": None, "node_id": node, "rack": None}),
            **_details(members.get(node)),
            "uuid": uuids.get(node),
        }
        for node in sorted({*listed, *members, *(uuids if decommissioned else ())})
    ]


def _details(member: Json) -> dict[str, object]:
    if member is None:
        return {"cores": None, "membership": "removed", "is_alive": None, "version": None, "disk_space": []}
    return {
        "cores": member.get("num_cores"),
        "membership": member.get("membership_status"),
        "is_alive": member.get("is_alive"),
        "version": member.get("version"),
        "disk_space": [
            {**disk, "used_percent": 100 * (1 - disk["free"] / disk["total"]) if disk["total"] else 0.0}
            for disk in member.get("disk_space") or ()
        ],
    }


def disks_table(brokers: list[Json]) -> Table:
    """Return a table with a row for each disk of the brokers."""
    rows = [
        {
            "node_id": broker["id"],
            "path": disk["path"],
            "free": human_size(disk["free"]),
            "total": human_size(disk["total"]),
            "used": f"{disk['used_percent']:.1f}%",
        }
        for broker in brokers
        for disk in broker["disk_space"]
    ]
    return Table(DISK_COLUMNS, rows)
