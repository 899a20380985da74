"""AlterReplicaLogDirs 1-2 (KIP-113). A broker has one data directory, so that is the only valid destination."""

from collections.abc import Mapping
from typing import TYPE_CHECKING

from engine.kafka.context import RequestContext
from engine.kafka.dispatch import ColdApi
from engine.wire.api_keys import ApiKey
from engine.wire.error_codes import ErrorCode

if TYPE_CHECKING:
    from engine.partition.manager import PartitionManager
    from engine.wire.request_types import AlterReplicaLogDirsRequest


async def handle(request: AlterReplicaLogDirsRequest, context: RequestContext) -> Mapping[str, object]:
    """Return one result per partition. If a partition is listed under several directories, the last one applies."""
    destinations: dict[str, dict[int, str]] = {}
    for directory in request.dirs:
        for topic in directory.topics:
            destinations.setdefault(topic.name, {}).update(dict.fromkeys(topic.partitions, directory.path))
    data_directory = str(context.services.node_config.data_directory)
    partitions = context.services.partitions
    return {
        "throttle_time_ms": 0,
        "results": [
            {
                "topic_name": name,
                "partitions": [
                    {
                        "partition_index": index,
                        "error_code": _replica_error(partitions, name, index)
                        if path == data_directory
                        else ErrorCode.LOG_DIR_NOT_FOUND,
                    }
                    for index, path in indexes.items()
                ],
            }
            for name, indexes in destinations.items()
        ],
    }


def _replica_error(partitions: PartitionManager, topic: str, index: int) -> ErrorCode:
    if partitions.replica(topic, index) is not None:
        return ErrorCode.NONE
    code = partitions.missing_error(topic, index)
    # Kafka still returns the older error code for this API.
    return ErrorCode.REPLICA_NOT_AVAILABLE if code is ErrorCode.NOT_LEADER_OR_FOLLOWER else code


API = ColdApi(key=ApiKey.ALTER_REPLICA_LOG_DIRS, versions=(1, 2), handle=handle, kips=(113,))
