"""Sizes fetches by how well a topic compresses, because librdkafka decompresses a whole response at once."""

from collections.abc import Mapping

from rpk.client.kafka.client import KafkaClient
from rpk.client.kafka.model import TopicPartition
from rpk.client.net.broken_connection import WireError
from rpk.client.records.batch_consumer import BatchConsumer
from rpk.client.records.compression import decompress
from rpk.client.records.librdkafka import ConsumerOptions
from rpk.config.run import Run
from rpk.console.call import POLL_S
from rpk.out.errors import RpkError

FETCH_BYTES_MAX = 2 << 20
"""Twice the fetch size of `rpk topic consume`, which makes up for the data fetched beyond the end of each window."""
DECOMPRESSED_BYTES = 4 << 20
"""The target size of a decompressed fetch response. A broker always returns one whole batch, whatever its size."""
_SAMPLE = ConsumerOptions(fetch_max_bytes=32 << 10, fetch_max_partition_bytes=8 << 10, fetch_max_wait_ms=1)


def fetch_bytes(run: Run, client: KafkaClient, starts: Mapping[TopicPartition, int]) -> int:
    """Return the fetch size for reading from these offsets, estimated from the first batches there."""
    stored = expanded = 0
    source = BatchConsumer(run, _SAMPLE, control_records=False, request_s=POLL_S, client=client)
    source.assign(starts)
    try:
        for batch in source.fetch_batches(0):
            stored += len(batch.body)
            expanded += len(decompress(batch.header.compression_type, batch.body))
            if expanded > DECOMPRESSED_BYTES:
                break
    except (RpkError, WireError) as error:  # the read that follows reports a persistent error
        run.debug(f"the compression ratio is unknown: {error}")
    if not expanded:
        return FETCH_BYTES_MAX
    return max(1, min(FETCH_BYTES_MAX, DECOMPRESSED_BYTES * stored // expanded))
