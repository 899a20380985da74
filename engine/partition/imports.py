"""Appends to a topic in import mode, in which every batch keeps the offset that it has in another cluster."""

from collections.abc import Callable

from engine.partition.append_checks import Batch, CheckedBatch
from engine.wire.batch_header import parse_header
from engine.wire.error_codes import ErrorCode
from engine.wire.errors import RecordCause, RecordError


class ImportedRun(CheckedBatch):
    """A validated run. As an ordinary batch it is rejected, which happens if the import ends while it waits."""

    __slots__ = ("batches",)

    def __init__(self, records: Batch, batches: list[bytearray]) -> None:
        super().__init__(records)
        self.batches = batches
        self.refusal = RecordError(
            ErrorCode.POLICY_VIOLATION, "the topic is no longer being imported", cause=RecordCause.IMPORTING
        )


def append_run(records: object, end_offset: int, append: Callable[[bytearray], int]) -> tuple[int, int]:
    """Append the batches that the log lacks, and return the run's offset range. Raises `RecordError`.

    Skipping the others makes retries and concurrent copies safe.
    """
    if not isinstance(records, ImportedRun):
        if isinstance(records, CheckedBatch) and records.refusal is not None:
            raise records.refusal
        raise RecordError(
            ErrorCode.POLICY_VIOLATION,
            "the topic is being imported, and becomes writable with rpk topic cutover",
            cause=RecordCause.IMPORTING,
        )
    for batch in records.batches:
        header = parse_header(batch)
        if header.base_offset == end_offset:
            end_offset = append(batch)
        elif header.next_offset > end_offset:
            raise RecordError(
                ErrorCode.OFFSET_OUT_OF_RANGE,
                f"a batch starts at offset {header.base_offset}, and the log ends at {end_offset}",
            )
    return parse_header(records.batches[0]).base_offset, header.next_offset
