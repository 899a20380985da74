"""DescribeLogDirs 1-5: the one data directory, the size of each partition (KIP-113), disk space (KIP-827).

Buckets are directories too, named ``remote://BUCKET``, with the partitions that this broker leads. No
directory is ever cordoned (version 5).
"""

import asyncio
import shutil
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import TYPE_CHECKING

from engine.base.pace import paced
from engine.kafka.context import RequestContext
from engine.kafka.dispatch import ColdApi
from engine.kafka.large_messages import ITEMS_PER_ITERATION, ResponsePacer, Rows
from engine.partition.errors import PartitionError
from engine.wire.api_keys import ApiKey

if TYPE_CHECKING:
    from engine.partition.manager import PartitionManager
    from engine.partition.partition import Partition
    from engine.wire.request_types import DescribeLogDirsRequest


async def handle(request: DescribeLogDirsRequest, context: RequestContext) -> Mapping[str, object]:
    """Describe the data directory and the buckets. Partitions without a replica on this broker are omitted."""
    partitions = context.services.partitions
    directory: Path = context.services.node_config.data_directory
    total_bytes, usable_bytes = await asyncio.to_thread(_disk_space, directory)
    buckets = await _buckets(request.topics, context)  # waits for object storage, so it precedes the turn
    return {
        "throttle_time_ms": 0,
        "error_code": 0,
        "results": [
            {
                "error_code": 0,
                "log_dir": str(directory),
                "topics": await _topics(
                    context,
                    (
                        (partition, partition.log.size_bytes)
                        for partition in _requested_partitions(request.topics, partitions)
                    ),
                ),
                "total_bytes": total_bytes,
                "usable_bytes": usable_bytes,
            },
            *buckets,
        ],
    }


def _requested_partitions(
    request_topics: tuple[DescribeLogDirsRequest.Topics, ...] | None, partitions: PartitionManager
) -> list[Partition]:
    if request_topics is None:
        return list(partitions)
    requested = {(topic.topic, index) for topic in request_topics for index in topic.partitions}
    return [partition for partition in partitions if partition.topic_partition in requested]


async def _topics(
    context: RequestContext, sizes: Iterable[tuple[Partition, int]]
) -> list[Mapping[str, object]]:
    grouped: dict[str, list[tuple[int, int]]] = {}
    async for partition, size in ResponsePacer(context).each(sizes):
        name, index = partition.topic_partition
        grouped.setdefault(name, []).append((index, size))
    return [{"name": name, "partitions": Rows(_partition, entries)} for name, entries in grouped.items()]


def _partition(entry: tuple[int, int]) -> Mapping[str, object]:
    index, size = entry
    return {"partition_index": index, "partition_size": size, "offset_lag": 0, "is_future_key": False}


async def _buckets(
    request_topics: tuple[DescribeLogDirsRequest.Topics, ...] | None, context: RequestContext
) -> list[Mapping[str, object]]:
    """Return one log directory per bucket. Partitions whose archived size is unavailable are omitted."""
    partitions = context.services.partitions
    reads = partitions.archived
    if reads is None:
        return []
    leader_partitions = [
        partition for partition in _requested_partitions(request_topics, partitions) if partition.leads
    ]
    tasks = []
    try:
        async for partition in paced(leader_partitions, ITEMS_PER_ITERATION):
            tasks.append(asyncio.ensure_future(reads.extent(partition)))
        extents = await asyncio.gather(*tasks, return_exceptions=True)
    finally:
        for task in tasks:
            task.cancel()
    buckets: dict[str, list[tuple[Partition, int]]] = {}
    for partition, extent in zip(leader_partitions, extents, strict=True):
        if isinstance(extent, tuple):
            buckets.setdefault(extent.bucket, []).append((partition, extent.size_bytes))
        elif isinstance(extent, BaseException) and not isinstance(extent, PartitionError):
            raise extent
    return [
        {
            "error_code": 0,
            "log_dir": f"remote://{name.removeprefix('file://')}",
            "topics": await _topics(context, grouped),
            "total_bytes": -1,
            "usable_bytes": -1,
        }
        for name, grouped in buckets.items()
    ]


def _disk_space(directory: Path) -> tuple[int, int]:
    """Return the file system's (total, usable) bytes, or -1 for both if unavailable."""
    try:
        usage = shutil.disk_usage(directory)
    except OSError:
        return -1, -1
    return usage.total, usage.free


API = ColdApi(key=ApiKey.DESCRIBE_LOG_DIRS, versions=(1, 5), handle=handle, kips=(113, 827))
