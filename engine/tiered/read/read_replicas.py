"""Fails read replicas over when brokers are down, and adds the source topic's new partitions.

Runs on the controller's leader. A partition of a read replica has nothing on any disk, so another broker can take it over at once.
"""

import asyncio
import logging
from collections import Counter
from collections.abc import Callable, Iterator
from typing import TYPE_CHECKING

from engine.base.tasks import TaskSet
from engine.controller.decisions.commands import NewPartitions, ReplicaMove
from engine.controller.errors import ControllerError
from engine.controller.tables.topics import READ_REPLICA, TopicMetadata
from engine.objectstore.errors import TieredError
from engine.tiered.manifest import TopicManifest

if TYPE_CHECKING:
    from engine.config.cluster_config import ClusterConfig
    from engine.controller.runtime import Controller
    from engine.objectstore.store import ObjectStore

logger = logging.getLogger(__name__)

POLL_S = 1.0
FAILOVER_DELAY_S = 3.0
"""Failover delay, so that a broker keeps its partitions across a quick restart."""
TIMEOUT_S = 20.0


class ReadReplicas:
    """The background task that maintains read replicas."""

    def __init__(
        self, controller: Controller, config: ClusterConfig, bucket: Callable[[str], ObjectStore]
    ) -> None:
        """`bucket` returns the store for a bucket name or raises `TieredError`."""
        self._controller = controller
        self._config = config
        self._bucket = bucket
        self._down_since_s: dict[int, float] = {}
        """The time since which each broker has been down."""
        self._synced_s = float("-inf")
        self._tasks = TaskSet()

    def start(self) -> None:
        self._tasks.spawn(self._run(), name="read replicas")

    async def close(self) -> None:
        await self._tasks.stop()

    def _topics(self) -> Iterator[TopicMetadata]:
        return (topic for topic in self._controller.topics.values() if READ_REPLICA in topic.configs)

    async def _run(self) -> None:
        while True:
            await asyncio.sleep(POLL_S)
            now_s = asyncio.get_running_loop().time()
            down = [node for node in self._controller.brokers if not self._controller.alive(node)]
            self._down_since_s = {node: self._down_since_s.get(node, now_s) for node in down}
            if not self._controller.leading:
                continue
            try:
                await self._fail_over(
                    {node for node in down if now_s >= self._down_since_s[node] + FAILOVER_DELAY_S}
                )
                interval_s = self._config.integer("cloud_storage_readreplica_manifest_sync_timeout_ms") / 1000
                if now_s >= self._synced_s + interval_s:
                    self._synced_s = now_s
                    for topic in list(self._topics()):
                        await self._add_new_partitions(topic)
            except ControllerError as error:
                logger.warning("cannot reassign or add partitions of read replicas: %s", error)

    async def _fail_over(self, down: set[int]) -> None:
        """Reassign the partitions of the brokers in `down`."""
        partition_counts = Counter(each.replicas[0] for topic in self._topics() for each in topic.partitions)
        eligible = [
            node
            for node, broker in self._controller.brokers.items()
            if self._may_serve(node, broker.draining)
        ]
        moves = []
        for topic in self._topics() if down and eligible else ():
            for each in topic.partitions:
                if each.replicas[0] in down and not each.disabled:
                    target = min(eligible, key=lambda node: (partition_counts[node], node))
                    partition_counts[target] += 1
                    moves.append(ReplicaMove(topic=topic.name, partition=each.index, replicas=(target,)))
        if moves:
            logger.info("reassigning %d read replica partitions from brokers that are down", len(moves))
            await self._controller.move_replicas(moves)

    def _may_serve(self, node: int, draining: bool) -> bool:  # noqa: FBT001 - a fact, not a switch
        return self._controller.alive(node) and not draining

    async def _add_new_partitions(self, topic: TopicMetadata) -> None:
        """Add the partitions that the source topic has gained."""
        remote = topic.remote(self._controller.cluster_uuid)
        try:
            store = self._bucket(topic.configs[READ_REPLICA])
            data = await store.get(remote.manifest_key, timeout_s=TIMEOUT_S)
            count = TopicManifest.decode(data, remote.manifest_key).partitions
        except TieredError as error:
            logger.debug("cannot read the partition count of the read replica %s: %s", topic.name, error)
            return
        if count > len(topic.partitions):
            request = NewPartitions(name=topic.name, count=count, follows=True)
            (outcome,) = await self._controller.create_partitions([request])
            if not outcome.ok:
                logger.warning(
                    "cannot add the source topic's new partitions to the read replica %s: %s",
                    topic.name,
                    outcome.message,
                )
