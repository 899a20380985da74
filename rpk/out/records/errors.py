"""Errors for an invalid record format, and for input that does not match its format."""

from rpk.out.errors import OperationFailed, UsageError


class LayoutError(UsageError):
    """The format string is invalid. It is detected before connecting to a broker. Exit 2."""

    default_name = "INVALID_FORMAT"

    def __init__(self, message: str) -> None:
        super().__init__(f"invalid record format: {message}")


class InputError(OperationFailed):
    """The input does not match its format. Exit 1.

    `record` is the 1-based number of the invalid record, or 0 if it is not known yet. The message names
    `line` instead, if that is given.
    """

    default_name = "INVALID_INPUT"

    def __init__(self, reason: str, record: int = 0, *, line: int = 0, hint: str | None = None) -> None:
        place = f"line {line}" if line else f"record {record}"
        super().__init__(f"{place} of the input: {reason}" if line or record else reason, hint=hint)
        self.reason = reason
        self.record = record


class UnexpectedEnd(InputError):
    """The input ended inside a record."""
