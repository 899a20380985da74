"""The copies of a selection of records, and the commands that make the same copies."""

from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

from rpk.client.records.producer import OutgoingRecord, record_bytes
from rpk.client.records.source import Record
from rpk.console.call import Call
from rpk.console.records.fields import exact_headers
from rpk.console.records.reader import Reader, offset_runs
from rpk.out.errors import OperationFailed

RESEND_BYTES_MAX = 16 << 20
COMMANDS_MAX = 20


class Route(NamedTuple):
    """Where a copy goes. Without a partition, the key selects it."""

    topic: str
    partition: int | None


def copy_of(record: Record, partition: int | None = None) -> OutgoingRecord:
    """Return a record's key, value and headers as an outgoing record."""
    copy: OutgoingRecord = {
        "key": record.key(),
        "value": record.value(),
        "headers": list(exact_headers(record)),
    }
    return copy if partition is None else {**copy, "partition": partition}


def read_selection(reader: Reader, positions: Sequence[tuple[int, int]]) -> Iterator[Record]:
    """Yield the records at these partitions and offsets. Raises RpkError if one is gone or they are too large."""
    size = 0
    for record in reader.read_positions(positions):
        if record is None:
            continue
        size += record_bytes(copy_of(record))
        if size > RESEND_BYTES_MAX:
            raise OperationFailed(
                f"the selected records exceed {RESEND_BYTES_MAX >> 20} MiB", hint="resend them in parts"
            )
        yield record


def resend_commands(
    call: Call, topic: str, routes: Mapping[tuple[int, int], Route], *, uncommitted: bool
) -> str:
    """Return a pipeline for each run of consecutive records with the same route."""
    positions: dict[Route, list[tuple[int, int]]] = {}
    for position, route in routes.items():
        positions.setdefault(route, []).append(position)
    lines = []
    isolation = ["--no-read-committed"] if uncommitted else []
    for route, selected in positions.items():
        flags = [] if route.partition is None else ["-p", str(route.partition)]
        produce = call.command("topic produce", [route.topic], "-f", "json", *flags)
        for partition, run in offset_runs(selected, 1):
            consume = call.command(
                "topic consume", [topic], "-p", str(partition), "-o", f"{run[0]}:{run[-1] + 1}", *isolation
            )
            lines.append(f"{consume} | jq -c 'del(.timestamp)' | {produce}")
    more = [f"# and {len(lines) - COMMANDS_MAX} more ranges"] if len(lines) > COMMANDS_MAX else []
    return "\n".join([*lines[:COMMANDS_MAX], *more])
