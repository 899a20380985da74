"""Streams a topic's records as server-sent events (WHATWG HTML, section 9.2).

Each event has one record, and its id lists the next offsets: ``0:15,1:7`` for two partitions. A browser that
reconnects sends the last id and resumes there. Reading pauses while the client is slow to receive.
"""

import asyncio
import json
from base64 import b64encode
from collections import Counter
from collections.abc import AsyncGenerator, Callable, Collection, Mapping
from functools import partial
from typing import NamedTuple

from engine.proxy import conditions
from engine.proxy.answers import Stream
from engine.proxy.budget import Budget, has_share
from engine.proxy.errors import BAD_PARAMETER, TOO_MANY_REQUESTS, ProxyError
from engine.proxy.ports import Client, Cluster, not_allowed
from engine.proxy.reading import EARLIEST, Reader, TopicPartition, offset_at
from engine.security.acls import Operation, Resource
from engine.wire.records import Record

STREAMS_MAX = 100
PARTITIONS_MAX = 100
"""Maximum partitions per stream."""
CHUNK_BYTES = 256 << 10
ON_LOOP_RECORDS_MAX = 100
"""Chunks with more records than this are encoded in a thread."""
HEARTBEAT_S = 15.0
POLL_TIMEOUT_MS = 1_000
SESSION_SECONDS_MAX = 600.0
"""An authenticated stream ends after this long, so that the client reconnects and authenticates again."""
RETRY_MS = 1_000
"""The reconnection delay that browsers are told to use."""
HEARTBEAT = b": still here\n\n"


class Tail(NamedTuple):
    """The topic, partitions and format of a stream."""

    topic: str
    partitions: Collection[int]
    all_partitions: bool
    """Whether the stream covers all partitions, including new ones."""
    binary: bool
    """Whether keys and values are base64 instead of text."""


class Streams:
    """The open streams of this broker."""

    def __init__(self, cluster: Cluster, budget: Budget, session_s: Callable[[], float]) -> None:
        """`session_s` returns the SASL reauthentication interval."""
        self._session_s = session_s
        self._cluster = cluster
        self._budget = budget
        self._by_client: Counter[str] = Counter()
        """`Client.fairness_key` → number of streams."""
        self._closing = asyncio.Event()

    async def close(self) -> None:
        """End all streams; browsers reconnect to another broker, or later."""
        self._closing.set()

    async def open(self, client: Client, tail: Tail, begin: int | Mapping[int, int]) -> Stream:
        """Open a stream at a timestamp, `EARLIEST`, `LATEST`, or offsets by partition. Raises `ProxyError`."""
        fairness_key, open_streams = client.fairness_key, self._by_client.total()
        if self._closing.is_set() or not has_share(self._by_client[fairness_key], open_streams, STREAMS_MAX):
            if not self._closing.is_set():
                conditions.STREAM_LIMIT.report(
                    fairness_key,
                    f"it has {self._by_client[fairness_key]} streams, and all clients {open_streams} of {STREAMS_MAX}",
                )
            raise ProxyError(
                TOO_MANY_REQUESTS, f"this broker has {open_streams} streams already, try another one"
            )
        self._by_client[fairness_key] += 1
        try:
            reader = Reader(self._cluster, client, EARLIEST)  # for records deleted before they are read
            for partition in sorted(tail.partitions):
                tp = tail.topic, partition
                offset = begin if isinstance(begin, int) else begin.get(partition, EARLIEST)
                if isinstance(begin, int) or partition not in begin:
                    offset = await offset_at(self._cluster, client, tp, offset)
                reader.positions[tp] = offset
            return Stream(self._events(client, tail, reader), partial(self._ended, fairness_key))
        except BaseException:
            self._ended(fairness_key)
            raise

    def _ended(self, fairness_key: str) -> None:
        self._by_client[fairness_key] -= 1
        if not self._by_client[fairness_key]:
            del self._by_client[fairness_key]

    async def _events(self, client: Client, tail: Tail, reader: Reader) -> AsyncGenerator[bytes]:
        """Yield chunks of events until the broker stops or the client loses access."""
        loop = asyncio.get_running_loop()
        started = last_sent_at = loop.time()
        yield f"retry: {RETRY_MS}\n: {tail.topic}\n\n".encode()
        closing = asyncio.ensure_future(self._closing.wait())
        try:
            while not closing.done():
                client.login.check()
                if not self._cluster.may(client, Operation.READ, Resource.TOPIC, tail.topic):
                    raise not_allowed(client, Operation.READ, tail.topic)
                if client.user is not None and loop.time() - started > min(
                    SESSION_SECONDS_MAX, self._session_s()
                ):
                    return
                if tail.all_partitions and self._cluster.partition_count(tail.topic) != len(tail.partitions):
                    return  # the client reconnects and reads the new partitions from their start
                with self._budget.request(client.fairness_key) as reservation:
                    reading = asyncio.ensure_future(
                        self._cluster.quotas.timed(
                            client,
                            partial(
                                reader.read,
                                client,
                                reservation,
                                max_bytes=CHUNK_BYTES,
                                min_bytes=1,
                                timeout_ms=POLL_TIMEOUT_MS,
                            ),
                        )
                    )
                    try:
                        await asyncio.wait((reading, closing), return_when=asyncio.FIRST_COMPLETED)
                        if not reading.done():
                            return
                        fetched, after = reading.result()
                    finally:
                        reading.cancel()
                    if fetched or loop.time() - last_sent_at > HEARTBEAT_S:
                        serialize = partial(_events, reader, fetched, tail)
                        if sum(len(records) for _, records in fetched) > ON_LOOP_RECORDS_MAX:
                            yield await loop.run_in_executor(None, serialize)
                        else:
                            yield serialize() or HEARTBEAT
                        last_sent_at = loop.time()
                reader.positions.update(after)
        except ProxyError as error:
            yield f"event: problem\ndata: {json.dumps({'error_code': error.code, 'message': error.message})}\n\n".encode()
        finally:
            closing.cancel()


def _events(reader: Reader, fetched: Collection[tuple[TopicPartition, list[Record]]], tail: Tail) -> bytes:
    events = []
    offsets = {tp[1]: offset for tp, offset in reader.positions.items() if offset is not None}
    for (topic, partition), records in fetched:
        for record in records:
            offsets[partition] = record.offset + 1
            event_id = ",".join(f"{each}:{offset}" for each, offset in sorted(offsets.items()))
            event = {
                "topic": topic,
                "partition": partition,
                "offset": record.offset,
                "timestamp": record.timestamp,
                "key": _to_text(record.key, tail),
                "value": _to_text(record.value, tail),
                "headers": [[name, _to_text(value, tail)] for name, value in record.headers],
            }
            events.append(f"id: {event_id}\ndata: {json.dumps(event, separators=(',', ':'))}\n\n")
    return "".join(events).encode()


def _to_text(stored: bytes | None, tail: Tail) -> str | None:
    if stored is None:
        return None
    return b64encode(stored).decode() if tail.binary else stored.decode("utf-8", "replace")


def offsets_of(event_id: str) -> dict[int, int]:
    """Parse the offsets in an event id. Raises `ProxyError`."""
    try:
        pairs = [part.split(":") for part in event_id.split(",")]
        offsets = {int(partition): int(offset) for partition, offset in pairs}
    except ValueError:
        offsets = {-1: -1}
    if min(offsets) < 0 or min(offsets.values()) < 0 or max(offsets.values()) >= 2**63:
        raise ProxyError(BAD_PARAMETER, "Last-Event-ID is not the id of an event of this stream")
    return offsets
