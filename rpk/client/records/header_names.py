"""Errors for header names that are not UTF-8, which librdkafka's Python client cannot handle."""

from collections.abc import Iterator
from contextlib import contextmanager

from rpk.out.errors import OperationFailed

CAUSE = "the Kafka protocol defines header names as text"


def check_header_name(name: str) -> None:
    """Raise `OperationFailed` for a name that cannot be encoded: the client would crash."""
    try:
        name.encode()
    except UnicodeEncodeError:
        raise OperationFailed(
            f"the header name {name!a} is not UTF-8",
            cause=CAUSE,
            hint="rename the header; rpk topic copy copies such records as they are",
        ) from None


@contextmanager
def text_header_names() -> Iterator[None]:
    """Raise `OperationFailed` if the block reads a header name that cannot be decoded."""
    try:
        yield
    except SystemError as error:  # how the client reports it
        if not isinstance(error.__cause__, UnicodeDecodeError):
            raise
        raise OperationFailed(
            f"a record has the header name {error.__cause__.object!r}, which is not UTF-8",
            cause=CAUSE,
            hint="rpk topic consume --print-control-records shows such records, and rpk topic copy copies them",
        ) from error
