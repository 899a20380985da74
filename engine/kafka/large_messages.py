"""Messages with thousands of elements are decoded and encoded by the batch worker's thread, not on the loop.

That is pure work of some microseconds an element, and the interpreter changes threads every half millisecond
(`engine.node.host`): a client that asks for 25,000 partitions at once waits for itself, and the others hardly notice.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, Any

from engine.wire import cold

if TYPE_CHECKING:
    from engine.kafka.call import Call
    from engine.wire.cold import Message

REQUEST_BYTES_MAX = 8 * 1024
"""A longer request is decoded by the thread: its elements may be a few bytes each."""
ELEMENTS_MAX = 1_000
"""An answer with more array elements is encoded by the thread; on the loop that many take about two milliseconds."""
ITEMS_A_TURN = 200
"""Groups, transactions or partitions that a listing's handler looks at in one turn of the loop."""

_SCALARS = (int, str, bytes, type(None))
_MAPPINGS = (dict, Mapping)
"""Concrete types come first: a check against an abstract class runs Python code."""


class Rows:
    """An array of a response whose elements are made while it is encoded: `row` of each position in `columns`.

    Hundreds of thousands of mappings would hold the loop while they are made, garbage collected and freed. The thread may call
    `row`, so it must be pure, and the columns must not change. An element has no arrays of its own.
    """

    __slots__ = ("_columns", "_row")

    def __init__(self, row: Callable[..., Mapping[str, object]], *columns: Sequence[Any]) -> None:
        self._row = row
        self._columns = columns

    def __len__(self) -> int:
        return len(self._columns[0])

    def __iter__(self) -> Iterator[Mapping[str, object]]:
        return map(self._row, *self._columns)


async def decode_request(call: "Call") -> "Message":
    """As `cold.decode_request`; the call's connection must not have begun another request meanwhile."""
    key, version, frame, at = call.api_key, call.api_version, call.frame, call.body_at
    if len(frame) <= REQUEST_BYTES_MAX:
        return cold.decode_request(key, version, frame, at)
    worker = call.services.partitions.worker
    return await worker.run(call.connection, lambda _room: cold.decode_request(key, version, frame, at))


async def encode_response(call: "Call", body: Mapping[str, object]) -> bytes:
    """As `cold.encode_response`; `body` must not be modified any more."""
    key, version = call.api_key, call.api_version
    if not is_large(body):
        return cold.encode_response(key, version, body)
    worker = call.services.partitions.worker
    return await worker.run(call.connection, lambda _room: cold.encode_response(key, version, body))


def is_large(body: object) -> bool:
    """Whether `body` has more than `ELEMENTS_MAX` array elements, over all its arrays."""
    return _elements_left(body, ELEMENTS_MAX) < 0


def _elements_left(value: object, remaining: int) -> int:
    """`remaining` without the elements in `value`; below zero as soon as there are too many."""
    if isinstance(value, (list, tuple)):
        remaining -= len(value)
        if remaining >= 0 and value and isinstance(value[0], _MAPPINGS):
            for element in value:
                remaining = _elements_left(element, remaining)
                if remaining < 0:
                    break
    elif isinstance(value, _MAPPINGS):
        for field in value.values():
            if not isinstance(field, _SCALARS):
                remaining = _elements_left(field, remaining)
                if remaining < 0:
                    break
    elif isinstance(value, Rows):
        remaining -= len(value)
    return remaining
