"""Decoding and encoding of messages with thousands of elements on the batch worker's thread.

Each element takes a few microseconds of CPU, and the interpreter switches threads every 0.5 ms
(`engine.node.host`). A request for 25,000 partitions therefore delays its own client, but barely affects
others. Responses that grow with the cluster also wait for their turn in the `LargeResponseQueue`.
"""

from collections.abc import AsyncIterator, Callable, Iterable, Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, Any

from engine.base.pace import Pacer
from engine.base.tasks import enter_task
from engine.kafka.dispatch import CloseConnection
from engine.wire import cold
from engine.wire.api_keys import ApiKey

if TYPE_CHECKING:
    from engine.kafka.call import Call
    from engine.kafka.context import RequestContext
    from engine.wire.cold import Message

REQUEST_BYTES_MAX = 8 * 1024
"""Larger requests are decoded on the worker thread, since each element may be only a few bytes."""
ELEMENTS_MAX = 1_000
"""Responses with more array elements are encoded on the worker thread."""
ITEMS_PER_ITERATION = 200
"""Number of groups, transactions or partitions that a listing handler processes per event loop iteration."""
CHUNK_BYTES = 256 * 1024
"""A large response is queued in chunks, so that its memory is freed as the budget is."""

_LOCAL_LISTINGS = frozenset(
    {
        ApiKey.CONSUMER_GROUP_DESCRIBE,
        ApiKey.DESCRIBE_ACLS,
        ApiKey.DESCRIBE_CLIENT_QUOTAS,
        ApiKey.DESCRIBE_CONFIGS,
        ApiKey.DESCRIBE_GROUPS,
        ApiKey.DESCRIBE_PRODUCERS,
        ApiKey.DESCRIBE_TOPIC_PARTITIONS,
        ApiKey.DESCRIBE_TRANSACTIONS,
        ApiKey.DESCRIBE_USER_SCRAM_CREDENTIALS,
        ApiKey.LIST_CONFIG_RESOURCES,
        ApiKey.LIST_GROUPS,
        ApiKey.LIST_TRANSACTIONS,
        ApiKey.OFFSET_FETCH,
        ApiKey.SHARE_GROUP_DESCRIBE,
        ApiKey.STREAMS_GROUP_DESCRIBE,
    }
)
"""APIs whose handlers only read memory. A large request waits undecoded, in the size that the budget counts."""
_LISTINGS = _LOCAL_LISTINGS | {
    ApiKey.CREATE_TOPICS,
    ApiKey.DESCRIBE_LOG_DIRS,
    ApiKey.DESCRIBE_SHARE_GROUP_OFFSETS,
    ApiKey.LIST_PARTITION_REASSIGNMENTS,
}
"""APIs whose responses can be far larger than their requests."""


class Rows:
    """A lazy response array whose elements are built during encoding, by applying `row` to each position of
    `columns`.

    Creating, collecting and freeing hundreds of thousands of mappings would block the event loop. `row` may
    run twice and on the worker thread, so it must be pure and the columns must not change.
    """

    __slots__ = ("_columns", "_row")

    def __init__(self, row: Callable[..., object], *columns: Sequence[Any]) -> None:
        self._row = row
        self._columns = columns

    def __len__(self) -> int:
        return len(self._columns[0])

    def __iter__(self) -> Iterator[object]:
        return map(self._row, *self._columns, strict=False)


async def take_turn(context: RequestContext) -> None:
    """Wait until the request may build a large response. Its handler must not wait for a disk or a peer afterwards."""
    if context.connection is not None:
        await context.services.large_responses.enter(context.api_key, context.connection)
        if context.connection.closed and context.api_key in _LOCAL_LISTINGS:
            raise CloseConnection("the client disconnected while its request was queued")


async def expect_elements(context: RequestContext, count: int) -> None:
    """Take a turn if a response of `count` elements is large."""
    if count > ELEMENTS_MAX:
        await take_turn(context)


class ResponsePacer(Pacer):
    """A pacer that takes a turn once the response needs more than one event loop iteration."""

    __slots__ = ("_context",)

    def __init__(self, context: RequestContext, work_per_iteration: int = ITEMS_PER_ITERATION) -> None:
        super().__init__(work_per_iteration)
        self._context = context

    async def spend(self, cost: int = 1) -> None:
        if self._spent + cost >= self._work_per_iteration:
            await take_turn(self._context)
        await super().spend(cost)

    async def each[T](self, items: Iterable[T]) -> AsyncIterator[T]:
        """Iterate over `items`, which must not change, at a cost of one each."""
        for item in items:
            yield item
            await self.spend()


async def decode_request(call: Call, context: RequestContext) -> Message:
    """Decode the request on the worker thread. The connection must not start another request meanwhile."""
    if call.api_key in _LOCAL_LISTINGS:
        await take_turn(context)
    key, version, frame, at = call.api_key, call.api_version, call.frame, call.body_at
    worker = call.services.partitions.worker
    return await worker.run(call.connection, lambda _room: cold.decode_request(key, version, frame, at))


async def respond(call: Call, body: Mapping[str, object], context: RequestContext) -> None:
    """Encode the response on the worker thread, and queue it. The caller must not modify `body` meanwhile."""
    await enter_task()
    key, version = call.api_key, call.api_version
    if key in _LISTINGS:
        await take_turn(context)

    def encode(_room: object) -> list[bytes]:
        encoded = cold.encode_response(key, version, body)
        return [encoded[at : at + CHUNK_BYTES] for at in range(0, len(encoded), CHUNK_BYTES)]

    chunks = await call.services.partitions.worker.run(call.connection, encode)
    call.respond_chunks(chunks, sum(map(len, chunks)))
