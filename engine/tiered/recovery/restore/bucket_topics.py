"""Reads the bucket's metadata for the topics that a lost cluster may have had. Read-only."""

import asyncio
import re
from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from uuid import UUID

from engine.controller.tables.state import ClusterState
from engine.controller.tables.topics import READ_REPLICA
from engine.objectstore.errors import ManifestError, ObjectMissing
from engine.objectstore.names import NAMESPACE, ManifestName, RemoteTopic
from engine.objectstore.store import ObjectInfo, ObjectStore
from engine.tiered.find_topic import TIMEOUT_S, newest_manifest
from engine.tiered.gaps import Gap, gaps_of
from engine.tiered.manifest import TopicManifest
from engine.tiered.owners import Owners, read_ownership
from engine.tiered.recovery.mount_markers import mountable

CONCURRENT_READS = 16
"""Topics, and partitions of each, that are read concurrently."""
_TOPIC_OBJECT = re.compile(rf"meta/{NAMESPACE}/([^/]+)/([0-9a-f-]{{36}})/([0-9a-f]{{32}})/([^/]+)")


@dataclass(frozen=True, slots=True, kw_only=True)
class BucketTopic:
    """The state of one topic in the bucket. Times are from the object store's clock."""

    remote: RemoteTopic
    owners: Owners
    is_unmounted: bool = False
    manifest: TopicManifest | None = None
    manifest_ms: int = 0
    ranges: Mapping[int, tuple[int, int]]
    """Start and end offset of each partition that has a manifest."""
    gaps: Sequence[Gap] = ()
    """The sorted offset ranges that the manifests list but whose objects are missing."""
    uploaded_ms: int = 0
    """When the latest partition manifest was written."""
    manifest_error: str = ""
    """Why the topic's manifests cannot be read; empty if they can."""


async def map_concurrently[In, Out](work: Callable[[In], Awaitable[Out]], values: Iterable[In]) -> list[Out]:
    """Map `work` over `values`, `CONCURRENT_READS` at a time, and return the results in order. The first error cancels
    the rest.
    """
    waiting, results = enumerate(values), {}

    async def worker() -> None:
        for index, value in waiting:
            results[index] = await work(value)

    workers = [asyncio.ensure_future(worker()) for _ in range(CONCURRENT_READS)]
    try:
        await asyncio.gather(*workers)
    finally:
        for task in workers:
            task.cancel()
    return [results[index] for index in range(len(results))]


async def list_objects(store: ObjectStore, folder: str) -> list[ObjectInfo]:
    """List all objects under a prefix. Raises `StoreError`."""
    return [info async for page in store.list(folder, timeout_s=TIMEOUT_S) for info in page]


async def read_topics(store: ObjectStore, cluster: UUID, backup_state: ClusterState) -> list[BucketTopic]:
    """Read the topics that are in the metadata backup, or that `cluster` created or took over. Raises `StoreError`."""
    files: dict[RemoteTopic, dict[str, int]] = {}
    for info in await list_objects(store, f"meta/{NAMESPACE}/"):
        if (match := _TOPIC_OBJECT.fullmatch(info.key)) is not None:
            remote = RemoteTopic(UUID(match[2]), match[1], UUID(hex=match[3]))
            files.setdefault(remote, {})[match[4]] = info.modified_ms
    topics = [topic for topic in backup_state.topics.by_name.values() if READ_REPLICA not in topic.configs]
    named = {topic.remote(cluster) for topic in topics}
    for topic in topics:
        if any(partition.archive is not None for partition in topic.partitions):
            files.setdefault(topic.remote(cluster), {})  # the topic manifest may never have been written
    unmounted = set(await mountable(store))

    async def read(remote: RemoteTopic) -> BucketTopic | None:
        is_known = remote in named or remote.label == cluster
        state = BucketTopic(remote=remote, owners=Owners(), is_unmounted=remote in unmounted, ranges={})
        try:
            if "owner.1" in files[remote]:
                state = replace(state, owners=await read_ownership(store, remote))
            is_known = is_known or any(owner.cluster == cluster for _, owner in state.owners.takeovers)
            if not is_known:
                return None
            if (manifest_ms := files[remote].get("topic_manifest.json")) is not None:
                state = replace(state, manifest_ms=manifest_ms)
                data = await store.get(remote.manifest_key, timeout_s=TIMEOUT_S)
                state = replace(state, manifest=TopicManifest.decode(data, remote.manifest_key))
            return await _with_partitions(store, state)
        except (ManifestError, ObjectMissing) as error:
            return replace(state, manifest_error=str(error)) if is_known else None

    return [result for result in await map_concurrently(read, files) if result is not None]


async def _with_partitions(store: ObjectStore, topic: BucketTopic) -> BucketTopic:
    """Add the partitions' ranges and gaps. They are found by listing, since the topic manifest's count may be stale."""
    remote = topic.remote
    written: dict[int, int] = {}
    for info in await list_objects(store, f"{remote.label}/meta/{NAMESPACE}/{remote.name}/"):
        *_, folder, file = info.key.split("/")
        number, _, revision = folder.partition("_")
        if revision == remote.revision.hex and number.isdecimal() and ManifestName.parse(file) is not None:
            written[int(number)] = max(written.get(int(number), 0), info.modified_ms)

    gaps: list[Gap] = []

    async def offsets(index: int) -> tuple[int, int]:
        newest = await newest_manifest(store, remote.partition(index))
        if newest is None:
            return 0, 0
        gaps.extend(await gaps_of(store, newest[1]))
        return newest[1].start_offset, newest[1].end_offset

    ranges = dict(zip(written, await map_concurrently(offsets, written), strict=True))
    return replace(topic, ranges=ranges, gaps=sorted(gaps), uploaded_ms=max(written.values(), default=0))
