"""Shows the plan of a restore from object storage, for `rpk cluster storage restore`."""

import time
from collections.abc import Collection, Mapping
from typing import Any

from rpk.out.tables import ADDED, FAILED, UNCHANGED, Column, Table, Text

FIELDS = {
    "restore_id": "string",
    "source_cluster_uuid": "string",
    "metadata_as_of_ms": "integer",
    "counts": "object: items by state",
    "items": "list of {kind, name, state, as_of_ms, detail}",
}
COLUMNS = (
    Column("KIND", "kind"),
    Column("NAME", "name"),
    Column("STATE", "state"),
    Column("AS-OF", "as_of"),
    Column("DETAIL", "detail"),
)
Response = Mapping[str, Any]


def fields(response: Response) -> dict[str, Any]:
    """Return the plan's fields from a response. Redpanda sends none."""
    return {name: response[name] for name in FIELDS if name in response}


def counts(response: Response) -> str:
    """Format the item counts, as in "12 restored, 1 failed"."""
    return ", ".join(f"{count} {state}" for state, count in response.get("counts", {}).items())


def views(response: Response, hidden: Collection[str] = ()) -> list[Table | Text]:
    """Return a summary of the source, and a table of the items whose state is not `hidden`."""
    if "items" not in response:
        return []
    source = f"cluster {response['source_cluster_uuid']}, metadata as of {_format_time(response['metadata_as_of_ms'])}"
    rows = [
        {**item, "as_of": _format_time(item["as_of_ms"])}
        for item in response["items"]
        if item["state"] not in hidden
    ]
    summary = Text(f"Source: {source}", f"Items: {counts(response) or 'none'}")
    return [summary, Table(COLUMNS, rows, sign=_sign)] if rows else [summary]


def _sign(row: Mapping[str, object]) -> str:
    if row["state"] in ("failed", "conflict"):
        return FAILED
    return ADDED if row["state"] in ("pending", "restored") else UNCHANGED


def _format_time(ms: int) -> str:
    return time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(ms / 1000)) if ms else "-"
