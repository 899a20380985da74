"""`rpk transform list`."""

from typing import Annotated, Any

from typer import Option

from rpk.client.admin import connect
from rpk.config.run import Run, current
from rpk.out.tables import Column, Table
from rpk.wasm.deployed import describe_error, list_transforms, partition_errors

EXAMPLES = (
    ("rpk transform list", "each transform with its running partitions and lag"),
    ("rpk transform list -d", "per partition, with errors"),
)
OUTPUT = {
    "name": "string",
    "input_topic": "string",
    "output_topics[]": "string",
    "status[]": "{node_id, partition, status, lag}, with error, offset and line where it failed",
    "environment[]": "{key, value}",
    "compression": "string",
    "language": "string: javascript, python or webassembly",
    "code_sha256": "string",
    "on_write": "boolean",
    "on_error": "string: stop, skip or dead-letter",
    "dead_letter_topic": "string",
    "allowed_hosts[]": "string",
    "is_paused": "boolean",
}
COLUMNS = (
    Column("NAME", "name"),
    Column("INPUT TOPIC", "input"),
    Column("OUTPUT TOPIC", "output"),
    Column("RUNNING", "running"),
    Column("LAG", "lag"),
)
DETAILS = (
    Column("NAME", "name"),
    Column("PARTITION", "partition"),
    Column("NODE", "node_id"),
    Column("STATUS", "status"),
    Column("LAG", "lag"),
    Column("ERROR", "problem"),
)


def command(
    detailed: Annotated[
        bool, Option("-d", "--detailed", help="A line for each partition of the input topic.")
    ] = False,
) -> None:
    """List data transforms.

    RUNNING shows on how many of the input topic's partitions the transform runs. LAG is the number of records not yet
    transformed.
    """
    run = current()
    with connect(run) as admin:
        transforms = list_transforms(admin)
    if detailed:
        rows = [
            {
                "node_id": "",
                "lag": "",
                **status,
                "name": each["name"],
                "problem": describe_error(each, status),
            }
            for each in transforms
            for status in each["status"]
        ]
        failed = any(row["problem"] for row in rows)
        columns = DETAILS if failed else DETAILS[:-1]
        run.out.emit(transforms, Table(columns, rows))
        return
    run.out.emit(transforms, Table(COLUMNS, [_row(each) for each in transforms]))
    if not run.out.structured:
        _report_stopped_and_paused(run, transforms)


def _report_stopped_and_paused(run: Run, transforms: list[dict[str, Any]]) -> None:
    stopped = False
    for each in transforms:
        name, errors = each["name"], partition_errors(each)
        if errors:
            more = f" (and {len(errors) - 1} more: rpk transform list -d)" if len(errors) > 1 else ""
            run.out.warning(f"{name} stopped at {errors[0]}{more}")
            stopped = True
        elif each.get("is_paused"):
            run.out.notice(f"{name} is paused: rpk transform resume {name}")
    if stopped:
        run.out.notice(
            "a transform that failed on a record retries automatically, and immediately after rpk transform deploy"
        )


def _row(transform: dict[str, Any]) -> dict[str, object]:
    states = transform["status"]
    running = sum(status.get("status") == "running" for status in states)
    return {
        "name": transform["name"],
        "input": transform["input_topic"],
        "output": "(on write)" if transform.get("on_write") else ", ".join(transform["output_topics"]),
        "running": f"{running} / {len(states)}",
        "lag": sum(status.get("lag", 0) for status in states),
    }
