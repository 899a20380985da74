"""Parsing and formatting of topic mounts and unmounts (migrations) for `rpk cluster storage`."""

from typing import TYPE_CHECKING

from rpk.cluster.partitions.names import parse_topic
from rpk.out.errors import RpkError, UsageError
from rpk.out.tables import Column

if TYPE_CHECKING:
    from collections.abc import Sequence

    from rpk.client.admin import AdminClient
    from rpk.client.admin_api.responses import Migration

STATES = (
    "planned",
    "preparing",
    "prepared",
    "executing",
    "executed",
    "cut_over",
    "finished",
    "canceling",
    "cancelled",
)
"""Redpanda's migration states. The bundled broker uses those from "executing" on, except "executed"."""
FINAL_STATES = ("finished", "cancelled")
OUTPUT = {
    "id": "integer",
    "state": "string; executing, cut_over, finished, canceling or cancelled",
    "type": "string; inbound (mount) or outbound (unmount)",
    "topics": "string",
    "reason": "string; the pending step, or the reason for cancellation",
}


def reference(text: str) -> dict[str, str]:
    """Convert `[ns/]topic` to an Admin API topic reference."""
    namespace, topic = parse_topic(text)
    return {"ns": namespace, "topic": topic}


def read(client: AdminClient, mount: int | None = None) -> list[dict[str, object]]:
    """Return the table rows of all migrations, or of the one with id `mount`."""
    rows = [_row(each) for each in client.storage.migrations(mount)]
    waiting = {each["id"]: each for each in rows if each["state"] not in FINAL_STATES and not each["reason"]}
    if waiting and len(client.addresses) > 1:
        # Only the controller leader knows what a migration is waiting for.
        for listed in client.call_each(lambda address: client.storage.migrations(mount, address)).values():
            for each in () if isinstance(listed, RpkError) else listed:
                if each["id"] in waiting and each.get("reason"):
                    waiting[each["id"]]["reason"] = each["reason"]
    return rows


def columns(rows: Sequence[dict[str, object]]) -> tuple[Column, ...]:
    """Return the table's columns. REASON is shown by default only if a row has one."""
    return (
        Column("ID", "id"),
        Column("STATE", "state"),
        Column("MIGRATION", "type"),
        Column("TOPICS", "topics"),
        Column("REASON", "reason", wide=not any(row["reason"] for row in rows)),
    )


def _row(entry: Migration) -> dict[str, object]:
    migration = entry["migration"]
    names = [
        each["topic"]
        if "topic" in each
        else " as ".join(
            dict.fromkeys(
                (each["source_topic_reference"]["topic"], (each.get("alias") or {}).get("topic", ""))
            )
        ).removesuffix(" as ")
        for each in migration["topics"]
    ]
    return {
        "id": entry["id"],
        "state": entry["state"],
        "type": migration["migration_type"],
        "topics": ", ".join(names),
        "reason": entry.get("reason", ""),
    }


def mount_id(text: str) -> int:
    """Parse a migration id. Raises UsageError."""
    if not text.isascii() or not text.isdigit():
        raise UsageError(
            f"{text!r} is not a migration ID", hint="list the IDs with rpk cluster storage list-mount"
        )
    return int(text)
