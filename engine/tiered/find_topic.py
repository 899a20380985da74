"""Finds a topic in a bucket by name, for recovery or a read replica."""

import asyncio
from collections.abc import Collection, Mapping
from typing import TypeAlias
from uuid import UUID

from engine.objectstore.errors import ObjectMissing
from engine.objectstore.names import ManifestName, RemotePartition, RemoteTopic, topic_folder
from engine.objectstore.store import ObjectStore
from engine.tiered.manifest import PartitionManifest, TopicManifest

TIMEOUT_S = 20.0
CONCURRENT_PARTITIONS = 16


NewestManifest: TypeAlias = "tuple[ManifestName, PartitionManifest] | None"
"""A partition's newest manifest and its name, or None if nothing was uploaded."""


async def find_topic(
    store: ObjectStore, name: str, own_cluster: UUID | None = None, purged_revisions: Collection[UUID] = ()
) -> TopicManifest:
    """Return the most recently written topic manifest for `name`. Raises `TieredError`.

    Topics created by the cluster `own_cluster` take precedence, since other clusters may still be writing to theirs.
    `purged_revisions` lists the revisions to skip because their objects are being purged.
    """
    revisions, is_being_purged = {revision.hex for revision in purged_revisions}, False
    newest: tuple[bool, int, str] | None = None
    async for objects in store.list(topic_folder(name), timeout_s=TIMEOUT_S):
        for entry in objects:
            *_, revision, file = entry.key.split("/")
            if revision in revisions:
                is_being_purged = True
            elif file == "topic_manifest.json":
                is_own = entry.key.startswith(f"{topic_folder(name)}{own_cluster}/")
                newest = max(newest or (False, -1, ""), (is_own, entry.modified_ms, entry.key))
    if newest is None:
        exception_note = (
            ", except a deleted one whose objects are being purged (redpanda.remote.delete)"
            if is_being_purged
            else ""
        )
        raise ObjectMissing(f"the bucket {store.settings.bucket} has no topic {name}{exception_note}")
    data = await store.get(newest[2], timeout_s=TIMEOUT_S)
    return TopicManifest.decode(data, newest[2])


async def newest_manifests(
    store: ObjectStore, topic: RemoteTopic, partitions: int
) -> tuple[NewestManifest, ...]:
    """Return the newest manifest of each partition. Raises `TieredError`."""
    slots = asyncio.Semaphore(CONCURRENT_PARTITIONS)

    async def partition(index: int) -> NewestManifest:
        async with slots:
            return await newest_manifest(store, topic.partition(index))

    return tuple(await asyncio.gather(*(partition(index) for index in range(partitions))))


async def newest_manifest(
    store: ObjectStore, partition: RemotePartition, known: ManifestName | None = None
) -> NewestManifest:
    """Return the partition's newest manifest, or None if it has none newer than `known`. Raises `TieredError`."""
    names = await _names(store, partition)
    newest = max(names, default=None)
    if newest is None or (known is not None and newest.number < known.number):
        return None
    # Only the number orders manifests: `known` may be an attempt that one with a lower checksum replaced.
    names = [name for name in names if name.number == newest.number]
    if names == [known]:
        return None
    manifests = {}
    for name in names:
        data = await store.get(partition.manifest_key(name), timeout_s=TIMEOUT_S)
        manifests[name] = PartitionManifest.decode(data, name)
    # Among manifests with the same number, a retry lists its writer's earlier attempts as replaced.
    replaced = {name for manifest in manifests.values() for name in manifest.replaced}
    candidates = {name: manifest for name, manifest in manifests.items() if str(name) not in replaced}
    if candidates:
        newest = next(iter(candidates)) if len(candidates) == 1 else await _most_complete(store, candidates)
    return None if newest == known else (newest, manifests[newest])


async def _most_complete(
    store: ObjectStore, manifests: Mapping[ManifestName, PartitionManifest]
) -> ManifestName:
    """Choose the most complete of the manifests that competing leaders wrote; at most one was recorded.

    The objects that a competing manifest lists as replaced may already be deleted, or about to be.
    """
    folder = next(iter(manifests.values())).partition.segments_folder
    existing = {
        info.key.rpartition("/")[2] async for page in store.list(folder, timeout_s=TIMEOUT_S) for info in page
    }

    def rank(name: ManifestName) -> tuple[int, int, int, int, ManifestName]:
        listed = {str(segment.name) for segment in manifests[name].segments}
        maybe_deleted = {
            purged_revisions
            for other, manifest in manifests.items()
            if other != name
            for purged_revisions in manifest.replaced
        }
        start, end = manifests[name].start_offset, manifests[name].end_offset
        return -len(listed - existing), end, -len(listed & maybe_deleted), start, name

    return max(manifests, key=rank)


async def newest_name(store: ObjectStore, partition: RemotePartition) -> ManifestName | None:
    """Return the name of the partition's newest manifest, or None. Raises `StoreError`."""
    return max(await _names(store, partition), default=None)


async def _names(store: ObjectStore, partition: RemotePartition) -> list[ManifestName]:
    keys = [
        info.key
        async for page in store.list(partition.manifests_folder, timeout_s=TIMEOUT_S)
        for info in page
    ]
    return [name for key in keys if (name := ManifestName.parse(key.rpartition("/")[2])) is not None]
