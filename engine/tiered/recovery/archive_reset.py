"""Resets partitions whose objects are permanently lost, so that their local records are uploaded again.

Loaded when object storage is on.
"""

from collections.abc import Callable, Collection, Sequence
from typing import TYPE_CHECKING

from engine.base.errors import ChangeRefused
from engine.controller.decisions.commands import ArchiveChange, ArchivePartitions
from engine.controller.errors import ControllerError
from engine.controller.tables.topics import READ_REPLICA, Archive
from engine.objectstore.bucket_check import FAULTS
from engine.tiered.status import LostArchive

if TYPE_CHECKING:
    from engine.objectstore.store import ObjectStore
    from engine.tiered.broker import BrokerServices
    from engine.tiered.health import StorageHealth


class LostArchives:
    """Lists and resets partitions whose manifest is missing."""

    def __init__(
        self, broker: BrokerServices, health: StorageHealth, open_store: Callable[[], ObjectStore]
    ) -> None:
        """`open_store` raises `ChangeRefused` if the bucket is unavailable."""
        self._controller = broker.controller
        self._partitions = broker.partitions
        self._health = health
        self._open_store = open_store

    async def list_lost(self) -> Sequence[LostArchive]:
        """Return the partitions whose manifest is missing from the bucket. Raises `ChangeRefused`."""
        return [lost for lost, _ in await self._find_lost()]

    async def reset_archives(self, names: Collection[str]) -> None:
        """Reset the archives of these TOPIC/PARTITION names, so their leaders upload the local logs. Raises
        `ChangeRefused`.
        """
        changes = {f"{lost.topic}/{lost.partition}": change for lost, change in await self._find_lost()}
        for name in names:
            if name not in changes:
                raise ChangeRefused(
                    400, f"{name[:300]} needs no reset: its manifest is in the bucket, or it never had one"
                )
        try:
            await self._controller.execute(
                ArchivePartitions(changes=tuple(changes[name] for name in dict.fromkeys(names)))
            )
        except ControllerError as error:
            raise ChangeRefused(503, str(error)) from error

    async def _find_lost(self) -> list[tuple[LostArchive, ArchiveChange]]:
        self._open_store()
        missing: set[str] = set()
        for problem in await self._health.problems():
            if problem["kind"] in FAULTS and self._controller.node_id in problem["nodes"]:  # type: ignore[operator]  # a list of brokers
                raise ChangeRefused(
                    400, f"cannot check the bucket for missing manifests: {problem['reason']}"
                )
            if problem["kind"] == "missing_manifest":
                missing.update(problem["partitions"])  # type: ignore[arg-type]  # a list of names
        resets = []
        for topic in self._controller.topics.values() if missing else ():
            for metadata in topic.partitions:
                before = metadata.archive
                if (
                    before is None
                    or READ_REPLICA in topic.configs
                    or f"{topic.name}/{metadata.index}" not in missing
                ):
                    continue
                replica = self._partitions.replica(topic.name, metadata.index)
                local_start = before.end_offset if replica is None else replica.log.local_start_offset
                start = before.start_offset
                change = ArchiveChange(
                    topic_id=topic.topic_id,
                    partition=metadata.index,
                    log_id=metadata.log_id,
                    replaces=before.manifest,
                    archive=Archive(manifest="", start_offset=start, end_offset=start),
                )
                resets.append(
                    (
                        LostArchive(topic.name, metadata.index, start, max(local_start, start)),
                        change,
                    )
                )
        return resets
