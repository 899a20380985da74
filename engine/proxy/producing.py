"""Produces the records of one request, to all their partitions concurrently."""

import asyncio
from collections.abc import Iterator, Mapping, Sequence

from engine.client.errors import ClientError
from engine.proxy.errors import NOT_ALLOWED, ProxyError
from engine.proxy.ports import Client, Cluster
from engine.security.acls import Operation
from engine.wire.error_codes import ErrorCode
from engine.wire.records import NewRecord

PRODUCE_MS = 30_000
PARTITIONS_AT_ONCE = 32
BATCH_BYTES_MAX = 1 << 20
HEADER_BYTES = 61
RECORD_BYTES = 25
"""Maximum overhead of a record in a batch, beyond its key and value."""


async def check_may_write(cluster: Cluster, client: Client, topic: str) -> None:
    """Raise `ProxyError` unless the client may produce to the topic."""
    await cluster.open_topic(client, Operation.WRITE, topic)
    fault = cluster.write_rejection(topic)
    if fault is not None:
        raise ProxyError(NOT_ALLOWED, f"the topic {topic} cannot be written to through HTTP: {fault}")


async def produce(
    cluster: Cluster, topic: str, by_partition: Mapping[int, Sequence[NewRecord]]
) -> list[dict[str, int | str]]:
    """Append the records, and return the first offset or the error for each partition."""
    concurrency = asyncio.Semaphore(PARTITIONS_AT_ONCE)
    batch_bytes_max = min(cluster.batch_bytes_max(topic), BATCH_BYTES_MAX)

    async def write(partition: int, records: Sequence[NewRecord]) -> dict[str, int | str]:
        first, written = -1, 0
        try:
            async with concurrency:
                for batch in split_batches(records, batch_bytes_max):
                    offset = await cluster.append(topic, partition, batch, timeout_ms=PRODUCE_MS)
                    first = offset if first < 0 else first
                    written += len(batch)
        except ClientError as error:
            code, message = error.code, str(error)
        except OverflowError:
            code, message = ErrorCode.INVALID_RECORD, "a record is too large"
        else:
            return {"partition": partition, "offset": first}
        if written:
            message += (
                f"; the first {written} of {len(records)} records were written, starting at offset {first}"
            )
        return {"partition": partition, "error_code": int(code), "error": message, "offset": -1}

    return list(await asyncio.gather(*(write(*each) for each in by_partition.items())))


def split_batches(records: Sequence[NewRecord], bytes_max: int) -> Iterator[Sequence[NewRecord]]:
    """Split records, in order, into batches of at most `bytes_max`; each batch has at least one record."""
    start, size = 0, HEADER_BYTES
    for at, record in enumerate(records):
        own = len(record.key or b"") + len(record.value or b"") + RECORD_BYTES
        if size + own > bytes_max and at > start:
            yield records[start:at]
            start, size = at, HEADER_BYTES
        size += own
    yield records[start:]
