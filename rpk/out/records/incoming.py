"""The interface of record readers, and the record type that they pass to the producer."""

from typing import Protocol, TypedDict

from rpk.out.records.errors import InputError

RECORD_BYTES_MAX = 256 << 20
"""The maximum buffered size of an incomplete record. A larger one is an input error."""


class InputRecord(TypedDict, total=False):
    """One record to produce. An absent field was not in the input; None is an explicit null.

    The keys are those of confluent-kafka's `produce_batch`, so that plain records need no conversion.
    """

    value: bytes | None
    key: bytes | None
    partition: int
    timestamp: int
    topic: str
    headers: list[tuple[str, bytes | None]]
    line: int
    """Where a table's row begins in the input, for errors."""


class Reader(Protocol):
    """An incremental parser of records. `feed` and `finish` return the records completed so far.

    Invalid input sets `error` and stops the reader; the records before it are still returned. `fields` lists
    the keys that its records may have.
    """

    fields: frozenset[str]
    error: InputError | None

    def feed(self, data: bytes) -> list[InputRecord]:
        """Consume the next bytes of the stream, and return the records that they complete."""

    def finish(self) -> list[InputRecord]:
        """Signal the end of the stream, and return the remaining records."""

    def resume(self) -> list[InputRecord] | None:
        """Skip the record that caused `error`, and return the records after it. `error` is then the next one, if any.

        Return None, and keep `error`, if the start of the next record cannot be determined.
        """
