"""Lag metrics of the consumer groups that this broker coordinates.

Partition leaders are queried only during a scrape. `rpk group describe` computes lag the same way (`rpk/group/lag.py`).
"""

import asyncio
from collections.abc import Iterator, Mapping, Sequence
from typing import TYPE_CHECKING

from engine.admin.services.fan_out import fan_out
from engine.base.pace import Pacer
from engine.metrics.sources import GroupSample

if TYPE_CHECKING:
    from engine.config.cluster_config import ClusterConfig
    from engine.controller.peers.requests import PeerRequests
    from engine.controller.runtime import Controller
    from engine.controller.tables.topics import PartitionMetadata
    from engine.coordinator.groups.coordinator import GroupCoordinator
    from engine.coordinator.groups.messages import GroupView
    from engine.partition.manager import PartitionManager

CACHE_TTL_S = 1.0
"""How long fetched offsets are reused, however often metrics are scraped."""
PARTITIONS_PER_YIELD = 2_000
GROUP_COST = 10
"""Visiting a group takes about as long as visiting this many of its partitions."""

PartitionKey = tuple[str, int]
OffsetRange = tuple[int, int]
"""A partition's log start offset, and the offset after the last record that consumers may read."""


def remaining_records(committed: int | None, offset_range: OffsetRange) -> int:
    """Count the retained records after a group's committed offset; all of them if there is no commit."""
    start, end = offset_range
    return max(0, end - max(start, start if committed is None else committed))


class GroupLag:
    """Computes lag from committed offsets and cached partition end offsets."""

    def __init__(
        self,
        controller: Controller,
        partitions: PartitionManager,
        requests: PeerRequests,
        cluster_config: ClusterConfig,
        coordinator: GroupCoordinator,
    ) -> None:
        self._controller = controller
        self._partitions = partitions
        self._requests = requests
        self._cluster_config = cluster_config
        self._coordinator = coordinator
        self._fetched_at = -CACHE_TTL_S
        self._fetch_lock = asyncio.Lock()
        self._remote_ranges: Mapping[int, OffsetRange] = {}
        """Cached offset ranges of the partitions that other brokers lead, by log id."""
        self._outdated_ranges: Mapping[int, OffsetRange] = {}
        """The last known ranges of the consumed partitions whose leader is missing or did not respond."""

    def shown(self) -> list[str]:
        """Return the enabled kinds of group metrics."""
        value = self._cluster_config.get("enable_consumer_group_metrics")
        return value if isinstance(value, list) else []

    async def refresh(self) -> None:
        """Fetch the end offsets of consumed partitions from their leaders, unless they are fresh."""
        if "consumer_lag" not in self.shown():
            return
        async with self._fetch_lock:
            now = asyncio.get_running_loop().time()
            if now - self._fetched_at < CACHE_TTL_S:
                return
            logs_by_leader = await self._remote_logs_by_leader()
            responses = await fan_out(
                [node for node in logs_by_leader if node >= 0],
                lambda node: self._requests.ends(node, sorted(logs_by_leader[node])),
            )
            known = {**self._outdated_ranges, **self._remote_ranges}
            self._remote_ranges = {
                log_id: offset_range for each in responses for log_id, offset_range in each.items()
            }
            self._outdated_ranges = {
                log_id: known[log_id]
                for logs in logs_by_leader.values()
                for log_id in logs.difference(self._remote_ranges)
                if log_id in known
            }
            self._fetched_at = now

    async def _remote_logs_by_leader(self) -> dict[int, set[int]]:
        """Return the log ids of the consumed partitions that this broker does not lead, by leader (-1: none)."""
        controller = self._controller
        logs_by_leader: dict[int, set[int]] = {}
        seen: set[int] = set()
        pacer = Pacer(PARTITIONS_PER_YIELD)
        for view in self._coordinator.group_views():
            await pacer.spend(GROUP_COST + len(view.offsets))
            for _, partitions in self._monitored_partitions(view):
                for partition in partitions:
                    if partition.log_id not in seen:
                        seen.add(partition.log_id)
                        leader = int(controller.leader_of(partition).node_id)
                        if leader != controller.node_id:
                            logs_by_leader.setdefault(leader, set()).add(partition.log_id)
                        await pacer.spend()
                await pacer.spend(len(partitions))
        return logs_by_leader

    def samples(self) -> Iterator[GroupSample]:
        """Yield every group as of the last `refresh`."""
        with_lag = "consumer_lag" in self.shown()
        for view in self._coordinator.group_views():
            offsets: dict[PartitionKey, int] = {key: item.offset for key, item in view.offsets.items()}
            lags, is_known = self._lags(view, offsets) if with_lag else ({}, False)
            yield GroupSample(
                group=view.group_id, members=view.members, offsets=offsets, lags=lags, is_lag_known=is_known
            )

    def _lags(
        self, view: GroupView, offsets: Mapping[PartitionKey, int]
    ) -> tuple[dict[PartitionKey, int], bool]:
        """Return the known lags, and whether they cover every enabled partition."""
        lags = {}
        is_complete = True
        for name, partitions in self._monitored_partitions(view):
            for partition in partitions:
                key = name, partition.index
                offset_range = self._offset_range(key, partition, offsets.get(key, 0))
                if offset_range is not None:
                    lags[key] = remaining_records(offsets.get(key), offset_range)
                elif not partition.disabled:
                    is_complete = False
        for key, done in view.done.items():
            if key in lags:
                lags[key] = max(0, lags[key] - done)
        return lags, is_complete

    def _monitored_partitions(self, view: GroupView) -> Iterator[tuple[str, Sequence[PartitionMetadata]]]:
        """Yield by topic the partitions with a commit, and all partitions of the topics that the group's members consume.

        For a group without members, all partitions of each topic with a commit count.
        """
        topics = self._controller.topics
        committed: dict[str, list[int]] = {}
        for name, index in view.offsets:
            committed.setdefault(name, []).append(index)
        consumed_topics = view.topics if view.members else committed.keys()
        for name in committed.keys() | consumed_topics:
            metadata = topics.get(name)
            if metadata is None:
                continue
            every = metadata.partitions
            if name in consumed_topics:
                yield name, every
            else:
                yield name, [every[index] for index in committed[name] if 0 <= index < len(every)]

    def _offset_range(
        self, key: PartitionKey, partition: PartitionMetadata, committed: int
    ) -> OffsetRange | None:
        replica = self._partitions.get(*key)
        if replica is not None:
            return replica.log_start_offset, replica.high_watermark
        outdated = self._outdated_ranges.get(partition.log_id)
        if outdated is not None and committed <= outdated[1]:
            return outdated
        return self._remote_ranges.get(partition.log_id)
