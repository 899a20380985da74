"""Errors of encoding and decoding. Decoders raise no other errors, for any input.

OperatingError
├── DecodeError   the peer sent a malformed message: close the connection, or return INVALID_REQUEST
├── EncodeError   a body cannot be represented in the message's schema
└── RecordError   one partition's records are rejected, with a Kafka error code
"""

from collections.abc import Sequence
from enum import Enum, auto

from engine.base.errors import OperatingError
from engine.wire.error_codes import ErrorCode


class DecodeError(OperatingError):
    """Malformed input: truncated, too long, not UTF-8, or out of range."""


class EncodeError(OperatingError):
    """A body has an unknown field, or a value that its wire type cannot hold.

    This is usually a bug, but not an invariant violation, because clients can cause it: a 40,000-byte name
    received in compact form does not fit the legacy form.
    """


class RecordCause(Enum):
    """Distinguishes the causes that share an error code."""

    IMPORTING = auto()
    KEYLESS = auto()
    ON_WRITE = auto()
    SCHEMA_MISMATCH = auto()
    SCHEMAS_UNAVAILABLE = auto()
    TOO_FEW_REPLICAS = auto()
    FOLLOWERS_FULL = auto()
    RECORD_LIMIT = auto()
    DECOMPRESSION_LIMIT = auto()


class RecordError(OperatingError):
    """Records were rejected with `code`. `record_errors` lists individual records by index, for Produce
    version 8 and later.
    """

    def __init__(
        self,
        code: ErrorCode,
        message: str,
        record_errors: Sequence[tuple[int, str | None]] = (),
        *,
        cause: RecordCause | None = None,
    ) -> None:
        super().__init__(f"{code.name}: {message}")
        self.code = code
        self.message = message
        self.cause = cause
        self.record_errors: list[tuple[int, str | None]] = list(record_errors)
