"""The API for Python transforms. Import it for type annotations, to create records, or to make HTTP requests.

from rpk_transform import Record

def transform(record: Record) -> Record | None:
    return record if record.value and b"error" in record.value else None
"""

import json
from collections.abc import Generator, Mapping, Sequence
from typing import Any

__all__ = ["Call", "FetchError", "Record", "Response", "fetch"]

Headers = list[tuple[str, bytes | None]]


class Record:
    """A Kafka record. A transform can modify and return its input record, or return new ones."""

    __slots__ = ("headers", "key", "offset", "timestamp", "topic", "value")

    def __init__(
        self,
        value: bytes | None,
        key: bytes | None = None,
        headers: Sequence[tuple[str, bytes | None]] = (),
        *,
        topic: str | None = None,
        timestamp: int = 0,
        offset: int = -1,
    ) -> None:
        """Create a record. `value=None` writes a tombstone, and `topic=None` selects the first output topic."""
        self.key = key
        self.value = value
        self.headers: Headers = list(headers)
        """Pairs of name and value, in order; names may repeat."""
        self.topic = topic
        """The output topic to write to, or None for the first one."""
        self.timestamp = timestamp
        """The input record's timestamp, in ms since the epoch. Output records get the time at which they are
        written.
        """
        self.offset = offset
        """The input record's offset in its partition."""

    def __repr__(self) -> str:
        return (
            f"Record(value={self.value!r}, key={self.key!r}, headers={self.headers!r}, topic={self.topic!r})"
        )

    def __eq__(self, other: object) -> bool:
        """Compare key, value, headers and topic; the input timestamp and offset are ignored."""
        if not isinstance(other, Record):
            return NotImplemented
        return (self.key, self.value, self.headers, self.topic) == (
            other.key,
            other.value,
            other.headers,
            other.topic,
        )

    __hash__ = None  # type: ignore[assignment]  # it can change


class FetchError(OSError):
    """An HTTP request got no response: the host is not allowed or unreachable, or the request timed out."""


class Response:
    """An HTTP response."""

    __slots__ = ("body", "headers", "status")

    def __init__(self, status: int, headers: Mapping[str, str], body: bytes) -> None:
        self.status = status
        self.headers = headers
        """Header values by lowercase name."""
        self.body = body

    def json(self) -> Any:  # noqa: ANN401 - whatever it is
        """Parse the body as JSON. Raises `ValueError`."""
        return json.loads(self.body)


class Call:
    """An awaitable HTTP request, returned by `fetch`."""

    __slots__ = ("body", "headers", "method", "timeout_s", "url")

    def __init__(
        self, url: str, method: str, headers: Mapping[str, str], body: bytes, timeout_s: float | None
    ) -> None:
        self.url = url
        self.method = method
        self.headers = headers
        self.body = body
        self.timeout_s = timeout_s

    def __await__(self) -> Generator[Call, Response, Response]:
        """Yield the request to the worker, which resumes the coroutine with the response."""
        return (yield self)


def fetch(
    url: str,
    *,
    method: str = "GET",
    headers: Mapping[str, str] | None = None,
    body: bytes = b"",
    timeout_s: float | None = None,
) -> Call:
    """Make an HTTP request. Await the result in an `async def transform(record)`:

        response = await fetch("http://127.0.0.1:8000/score", method="POST", body=b"")

    Only hosts allowed with --allow-host can be called. The default timeout is 10 seconds. Raises `FetchError`
    if there is no response; a response with an error status is returned normally.
    """
    if not isinstance(body, bytes):
        raise TypeError(f"fetch: body is of type {type(body).__name__}: it must be bytes")
    return Call(url, method, headers or {}, body, timeout_s)
