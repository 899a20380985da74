"""WriteTxnMarkers 1-2: lets administrators end hanging transactions in partitions led by this broker
(KIP-664).

The transaction coordinator uses internal RPCs instead (`engine.coordinator.markers`).
"""

from collections.abc import Mapping
from typing import TYPE_CHECKING

from engine.kafka.context import RequestContext
from engine.kafka.dispatch import ColdApi
from engine.rpc.messages import Marker
from engine.wire.api_keys import ApiKey
from engine.wire.error_codes import ErrorCode

if TYPE_CHECKING:
    from engine.partition.partition import Partition
    from engine.wire.request_types import WriteTxnMarkersRequest

TRANSACTION_VERSION_FROM = 2
NO_COORDINATOR = -1


async def handle(request: WriteTxnMarkersRequest, context: RequestContext) -> Mapping[str, object]:
    """Write the markers and respond once all are committed."""
    partitions = context.services.partitions
    codes: dict[tuple[int, str, int], ErrorCode] = {}
    keys: list[tuple[int, str, int]] = []
    markers: list[Marker] = []
    for at, requested in enumerate(request.markers):
        version = requested.transaction_version if context.api_version >= TRANSACTION_VERSION_FROM else 0
        for topic in requested.topics:
            for index in topic.partition_indexes:
                partition = partitions.get(topic.name, index)
                if partition is None:
                    codes[at, topic.name, index] = partitions.missing_error(topic.name, index)
                    continue
                if requested.producer_id < 0:
                    codes[at, topic.name, index] = ErrorCode.INVALID_REQUEST
                    continue
                keys.append((at, topic.name, index))
                markers.append(
                    Marker(
                        log_id=partition.log.log_id,
                        producer_id=requested.producer_id,
                        producer_epoch=requested.producer_epoch,
                        committed=requested.transaction_result,
                        coordinator_epoch=_coordinator_epoch(
                            partition, requested.producer_id, requested.coordinator_epoch
                        ),
                        transaction_version=max(version, 0),
                    )
                )
    results = await context.services.markers.write(markers)
    codes.update({key: result.code for key, result in zip(keys, results, strict=True)})
    return {
        "markers": [
            {
                "producer_id": requested.producer_id,
                "topics": [
                    {
                        "name": topic.name,
                        "partitions": [
                            {"partition_index": index, "error_code": codes[at, topic.name, index]}
                            for index in topic.partition_indexes
                        ],
                    }
                    for topic in requested.topics
                ],
            }
            for at, requested in enumerate(request.markers)
        ]
    }


def _coordinator_epoch(partition: Partition, producer_id: int, requested: int) -> int:
    """Return the requested coordinator epoch, capped at that of the producer's last marker.

    An older epoch is kept, so that it is rejected. A newer one is only the administrator's guess: it would
    fence the real coordinator, and the producer's next transaction could never end.
    """
    producer = partition.producers.get(producer_id)
    return min(requested, NO_COORDINATOR if producer is None else producer.coordinator_epoch)


API = ColdApi(
    key=ApiKey.WRITE_TXN_MARKERS,
    versions=(1, 2),
    handle=handle,
    kips=(98, 664, 890),
)
