"""Gets the offset ranges of partitions from their leaders, for handlers that run on a group coordinator."""

import asyncio
from collections.abc import Iterable, Mapping

from engine.kafka.context import RequestContext


async def fetch_log_ranges(
    indexes_by_topic: Mapping[str, Iterable[int]], context: RequestContext
) -> dict[int, tuple[int, int]]:
    """Return (log start offset, high watermark) by log id, omitting partitions whose leader does not respond."""
    services = context.services
    log_ranges: dict[int, tuple[int, int]] = {}
    logs_by_leader: dict[int, list[int]] = {}
    for name, partitions in indexes_by_topic.items():
        topic = services.controller.topics.get(name)
        for index in partitions:
            if topic is None or not 0 <= index < len(topic.partitions):
                continue
            local_partition = services.partitions.get(name, index)
            log_id = topic.partitions[index].log_id
            if local_partition is not None:
                log_ranges[log_id] = local_partition.log_start_offset, local_partition.high_watermark
            else:
                leader = services.controller.leader_of(topic.partitions[index]).node_id
                logs_by_leader.setdefault(leader, []).append(log_id)
    logs_by_leader.pop(-1, None)
    if services.fetch_log_ranges is not None and logs_by_leader:
        requests = [services.fetch_log_ranges(leader, log_ids) for leader, log_ids in logs_by_leader.items()]
        for response in await asyncio.gather(*requests):
            log_ranges.update(response)
    return log_ranges
