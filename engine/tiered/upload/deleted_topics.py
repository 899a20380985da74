"""Purges the objects of deleted topics, or returns them to their previous owner. Runs on the controller leader."""

import asyncio
import logging
from collections.abc import Callable
from uuid import UUID

from engine.base.errors import OperatingError
from engine.base.tasks import TaskSet
from engine.config.cluster_config import ClusterConfig
from engine.controller.decisions.commands import FinishPurge
from engine.controller.runtime import Controller
from engine.objectstore.errors import TakenOver, TieredError
from engine.objectstore.names import RemoteTopic
from engine.objectstore.store import ObjectStore
from engine.tiered.conditions import PURGE_FAILED
from engine.tiered.owners import Owner, begin_deletion, delete_ownership_records, return_deleted

logger = logging.getLogger(__name__)

POLL_S = 1.0
RETRY_S = 30.0
TIMEOUT_S = 60.0


class TopicPurger:
    """The background task that works through the controller's pending purges."""

    def __init__(
        self, controller: Controller, config: ClusterConfig, store: Callable[[], ObjectStore | None]
    ) -> None:
        self._controller = controller
        self._config = config
        self._store = store
        self._due_s: dict[UUID, float] = {}
        self._tasks = TaskSet()

    def start(self) -> None:
        self._tasks.spawn(self._run(), name="purging")

    async def close(self) -> None:
        """Cancel the task; the next leader resumes the purges."""
        await self._tasks.stop()

    async def _run(self) -> None:
        while True:
            await asyncio.sleep(POLL_S)
            waiting = self._controller.state.purges.by_id if self._controller.leading else {}
            now_s = asyncio.get_running_loop().time()
            # A partition leader that has not learned of the deletion may still be uploading.
            grace_s = self._config.integer("cloud_storage_topic_purge_grace_period_ms") / 1000
            self._due_s = {topic_id: self._due_s.get(topic_id, now_s + grace_s) for topic_id in waiting}
            store = self._store()
            for topic_id, due_s in tuple(self._due_s.items()):
                if store is not None and now_s >= due_s:
                    await self._purge(store, topic_id)

    async def _purge(self, store: ObjectStore, topic_id: UUID) -> None:
        pending = self._controller.state.purges.by_id.get(topic_id)
        if pending is None:
            return
        cluster, done = self._controller.cluster_uuid, ""
        try:
            if pending.origin is not None:
                await return_deleted(store, pending.origin.remote, Owner(cluster, topic_id, pending.name))
                done = "its objects were returned to their previous owner"
            else:
                topic = RemoteTopic(cluster, pending.name, topic_id)
                try:
                    count = await purge(store, topic, pending.partitions, timeout_s=TIMEOUT_S)
                    done = f"{count} objects were deleted"
                except TakenOver as error:
                    done = f"its objects were kept: {error}"
            await self._controller.execute(FinishPurge(topic_id=topic_id))
        except OperatingError as error:
            self._due_s[topic_id] = asyncio.get_running_loop().time() + RETRY_S
            if isinstance(error, TieredError):
                PURGE_FAILED.report(pending.name, f"{error}; retrying in {RETRY_S:.0f} s")
            else:  # an election causes this briefly
                logger.warning("cannot purge the objects of the deleted topic %s: %s", pending.name, error)
        else:
            PURGE_FAILED.clear(pending.name)
            logger.info("purged the deleted topic %s from object storage: %s", pending.name, done)


async def purge(store: ObjectStore, topic: RemoteTopic, partitions: int, *, timeout_s: float) -> int:
    """Delete the topic's objects and return their count. The topic manifest goes last, since it describes the
    rest.

    Raises `TakenOver` if another cluster now owns them, or `TieredError` if some remain; in that case, retry.
    """
    owners = await begin_deletion(store, topic)
    count = 0
    for partition in map(topic.partition, range(partitions)):
        for folder in (partition.manifests_folder, partition.segments_folder):
            keys = [info.key async for page in store.list(folder, timeout_s=timeout_s) for info in page]
            await store.delete(keys, timeout_s=timeout_s)
            count += len(keys)
    await store.delete([topic.manifest_key], timeout_s=timeout_s)
    await delete_ownership_records(store, topic, owners)
    return count
