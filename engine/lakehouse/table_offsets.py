"""Keeps retention, compaction and unmounts from removing records that are not yet in their topic's Iceberg table.

The leader of a topic's partition 0 writes the table, and the other brokers poll it for the table's offsets.
Records count as unwritten until it reports otherwise. Runs on every broker once tables are enabled; loop
thread only.
"""

import asyncio
import logging
from collections.abc import Callable, Iterator, Mapping, Sequence
from uuid import UUID

from engine.base.tasks import TaskSet
from engine.controller.runtime import Controller
from engine.controller.tables.topics import TopicMetadata
from engine.lakehouse.mode import has_table
from engine.rpc.errors import RpcError
from engine.rpc.messages import TableOffsets
from engine.rpc.methods import Method
from engine.rpc.network import RpcNetwork

logger = logging.getLogger(__name__)

POLL_INTERVAL_S = 5.0
UNMOUNT_POLL_INTERVAL_S = 1.0
"""The interval while an unmount waits for a table."""
REQUEST_TIMEOUT_MS = 5_000


class TableOffsetsPoller:
    """Polls the table offsets and passes them to the local storage. Call `start` and `close` once each."""

    def __init__(
        self,
        controller: Controller,
        network: RpcNetwork,
        local_offsets: Callable[[UUID], Mapping[int, int] | None],
        set_retained_from: Callable[[Mapping[int, int]], None],
    ) -> None:
        """`local_offsets` returns the offsets that this broker has written for a topic, or None if it does not know
        them.

        `set_retained_from` receives, by log ID, the first offset that retention must keep.
        """
        self._controller = controller
        self._network = network
        self._local_offsets = local_offsets
        self._set_retained_from = set_retained_from
        self._progress: dict[int, int] = {}
        """The highest reported table offset, by log ID; 0 until there is one."""
        self._tasks = TaskSet()

    def start(self) -> None:
        """Start serving and polling table offsets."""
        Method.TABLE_OFFSETS.serve(self._network, self._handle_request)
        self._tasks.spawn(self._run(), name="table offsets")

    async def close(self) -> None:
        """Stop polling. The storage keeps the last reported offsets."""
        await self._tasks.stop()

    async def _handle_request(self, _sender: int, topic_ids: Sequence[str]) -> list[TableOffsets]:
        response = []
        for topic_id in topic_ids:
            offsets = self._local_offsets(UUID(hex=topic_id))
            if offsets is not None:
                response.append(TableOffsets(topic_id, list(offsets.items())))
        return response

    def _topics_with_tables(self) -> Iterator[TopicMetadata]:
        if self._controller.cluster_config.get("iceberg_enabled") is True:
            yield from (topic for topic in self._controller.topics.values() if has_table(topic.configs))

    async def _run(self) -> None:
        while True:
            await self._poll()
            for _ in range(round(POLL_INTERVAL_S / UNMOUNT_POLL_INTERVAL_S)):
                await asyncio.sleep(UNMOUNT_POLL_INTERVAL_S)
                if self._is_unmount_waiting():
                    break

    def _is_unmount_waiting(self) -> bool:
        mounts = self._controller.state.mounts
        return any(mounts.in_progress()) and any(
            mounts.is_leaving(topic.topic_id) for topic in self._topics_with_tables()
        )

    async def _poll(self) -> None:
        topics_by_leader: dict[int, list[str]] = {}
        topics = {topic.topic_id.hex: topic for topic in self._topics_with_tables()}
        for topic_id, topic in topics.items():
            leader = self._controller.leader_of(topic.partitions[0]).node_id
            if leader >= 0:
                topics_by_leader.setdefault(leader, []).append(topic_id)
        known: dict[int, int] = {}
        for response in await asyncio.gather(
            *(self._request_offsets(node, topic_ids) for node, topic_ids in topics_by_leader.items())
        ):
            for entry in response:
                offsets = dict(entry.offsets)
                for partition in topics[entry.topic_id].partitions:
                    reported = offsets.get(partition.index, partition.first_offset)
                    known[partition.log_id] = max(reported, self._progress.get(partition.log_id, 0))
        log_ids = {partition.log_id for topic in topics.values() for partition in topic.partitions}
        self._progress = {log_id: self._progress.get(log_id, 0) for log_id in log_ids} | known
        self._set_retained_from(self._progress)

    async def _request_offsets(self, node: int, topic_ids: list[str]) -> Sequence[TableOffsets]:
        if node == self._controller.node_id:
            return await self._handle_request(node, topic_ids)
        return await request_offsets(self._network, node, topic_ids)


async def request_offsets(network: RpcNetwork, node: int, topic_ids: list[str]) -> Sequence[TableOffsets]:
    """Return the offsets of those topics' tables that another broker works on; none if it does not respond."""
    try:
        return await Method.TABLE_OFFSETS.call(network, node, topic_ids, timeout_ms=REQUEST_TIMEOUT_MS)
    except RpcError as error:
        logger.debug("broker %d did not report its table offsets: %s", node, error)
        return ()
