"""Keeps retention and compaction from removing records that a transform has not processed (ADR 71)."""

import asyncio
import logging
from collections.abc import Iterator
from contextlib import suppress

from engine.base.errors import OperatingError
from engine.controller.runtime import Controller
from engine.controller.tables.transforms import Transform
from engine.partition.manager import PartitionManager
from engine.partition.partition import Partition
from engine.storage.log import Log
from engine.transforms.offsets import CommittedOffsets, OffsetKey

logger = logging.getLogger(__name__)

POLL_INTERVAL_S = 5.0


class InputHolds:
    """The positions of all deployed transforms, running or not, in this shard's replicas. Loop thread only."""

    def __init__(
        self, controller: Controller, partitions: PartitionManager, offsets: CommittedOffsets
    ) -> None:
        self._controller = controller
        self._partitions = partitions
        self._offsets = offsets
        self._wake = asyncio.Event()

    def on_leadership(self, partition: Partition) -> None:
        """Check a new leader's log at once, before new records hide that it is too short."""
        topic = partition.topic_partition.topic
        if partition.leads and any(each.input_topic == topic for each in self._readers()):
            self._wake.set()

    def needed_from(self, log: Log) -> int | None:
        """Return the lowest offset from which a transform would resume, or None. An unknown one counts as 0."""
        topic, index = log.partition
        return min(
            (
                self._offsets.stored(OffsetKey(transform.transform_id, index, output)) or 0
                for transform in self._readers()
                if transform.input_topic == topic
                for output in range(len(transform.output_topics))
            ),
            default=None,
        )

    async def follow_commits(self) -> None:
        """Keep reading the committed offsets, for as long as this shard has a replica of an input topic."""
        while True:
            with suppress(TimeoutError):
                async with asyncio.timeout(POLL_INTERVAL_S):
                    await self._wake.wait()
            self._wake.clear()
            if any(self._partitions.of_topic(transform.input_topic) for transform in self._readers()):
                try:
                    await self._offsets.load()
                    await self._rewind_after_losses()
                except OperatingError as error:
                    logger.debug("cannot read the offsets of transforms, so their input is kept: %s", error)

    async def _rewind_after_losses(self) -> None:
        """Check the offsets of paused transforms too, because a hold beyond a loss does not protect the new records."""
        for transform in list(self._readers()):
            for partition in list(self._partitions.served(transform.input_topic).values()):
                await self._offsets.rewind_after_loss(transform, partition)

    def _readers(self) -> Iterator[Transform]:
        return (each for each in self._controller.transforms.values() if not each.on_write)
