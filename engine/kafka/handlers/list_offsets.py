"""ListOffsets 1-11: looks up an offset by timestamp. Negative timestamps select special offsets, such as the
latest.

Implements KIP-79, KIP-98 (isolation), KIP-207, KIP-320, KIP-405 (-4), KIP-734 (-3), KIP-1005 (-5) and
KIP-1023 (-6).
"""

from collections.abc import Mapping
from typing import TYPE_CHECKING

from engine.base.tasks import enter_task
from engine.kafka.conditions import wrong_broker
from engine.kafka.dispatch import ColdApi
from engine.partition.errors import PartitionError
from engine.partition.read_replica_log import ReadReplicaLog
from engine.partition.timestamps import (
    LATEST,
    LATEST_TIERED,
    ListedOffset,
    boundary_offset,
    is_local_boundary,
)
from engine.wire.api_keys import ApiKey
from engine.wire.error_codes import ErrorCode

if TYPE_CHECKING:
    from engine.kafka.context import RequestContext
    from engine.partition.partition import Partition
    from engine.wire.request_types import ListOffsetsRequest

_FIRST_VERSION = {-3: 7, -4: 8, -5: 9, -6: 11}
"""The first version that supports each special timestamp."""


async def handle(request: ListOffsetsRequest, context: RequestContext) -> Mapping[str, object]:
    """Return an offset or an error for each requested partition."""
    partitions, isolation = context.services.partitions, request.isolation_level
    duplicates = _duplicates(request)
    topics = []
    for topic in request.topics:
        name, results = topic.name, []
        for requested in topic.partitions:
            index, timestamp = requested.partition_index, requested.timestamp
            if timestamp != LATEST:
                await enter_task()  # a search waits for the worker thread or object storage
            if duplicates and (name, index) in duplicates:
                result = _error(index, ErrorCode.INVALID_REQUEST)
            elif context.api_version < _FIRST_VERSION.get(timestamp, 0):
                result = _error(index, ErrorCode.UNSUPPORTED_VERSION)
            elif (partition := partitions.get(name, index)) is None:
                code = partitions.missing_error(name, index)
                # Without an epoch, it may be a probe that is sent to every broker.
                is_meant_for_leader = requested.current_leader_epoch >= 0
                if (
                    code is ErrorCode.NOT_LEADER_OR_FOLLOWER
                    and is_meant_for_leader
                    and context.connection is not None
                ):
                    wrong_broker.not_leader(context.connection, context.client_id, name, index)
                result = _error(index, code)
            elif (fenced := partition.check_leader_epoch(requested.current_leader_epoch)) is not None:
                result = _error(index, fenced)
            elif is_local_boundary(partition, timestamp):
                result = _result(index, boundary_offset(partition, timestamp, isolation))
            else:
                result = await _search(partition, index, timestamp, isolation, context)
            results.append(result)
        topics.append({"name": name, "partitions": results})
    return {"topics": topics}


def _duplicates(request: ListOffsetsRequest) -> set[tuple[str, int]]:
    """Return the (topic, partition) pairs that the request lists more than once."""
    seen: set[tuple[str, int]] = set()
    duplicates = set()
    for topic in request.topics:
        for requested in topic.partitions:
            key = topic.name, requested.partition_index
            if key in seen:
                duplicates.add(key)
            seen.add(key)
    return duplicates


async def _search(
    partition: Partition, index: int, timestamp: int, isolation: int, context: RequestContext
) -> dict[str, object]:
    """Look up an offset in the partition's records or in object storage."""
    partitions, log = context.services.partitions, partition.log
    if timestamp == LATEST_TIERED and isinstance(log, ReadReplicaLog) and log.stale_code is not None:
        return _error(index, log.stale_code)
    try:
        listed = await partitions.list_offset(
            partition,
            timestamp,
            isolation,
            # Queued per client host, so that one host cannot delay all others.
            run=lambda lookup: partitions.worker.run(context.session.host, lambda _: lookup()),
        )
    except PartitionError as error:
        return _error(index, error.code)
    return _result(index, listed)


def _result(index: int, listed: ListedOffset) -> dict[str, object]:
    offset, timestamp, leader_epoch = listed
    return {
        "partition_index": index,
        "error_code": 0,
        "timestamp": timestamp,
        "offset": offset,
        "leader_epoch": leader_epoch,
    }


def _error(index: int, code: ErrorCode) -> dict[str, object]:
    return {
        "partition_index": index,
        "error_code": int(code),
        "timestamp": -1,
        "offset": -1,
        "leader_epoch": -1,
    }


API = ColdApi(
    key=ApiKey.LIST_OFFSETS,
    versions=(1, 11),
    handle=handle,
    kips=(79, 98, 207, 320, 405, 734, 1005, 1023),
    deviations=(
        "a stale read replica returns an error for the latest tiered offset (-5)",
        "replica_id is ignored: every request is treated as a consumer's",
        "timeout_ms is ignored: it does not limit a lookup in object storage",
    ),
    starts_inline=True,
)
