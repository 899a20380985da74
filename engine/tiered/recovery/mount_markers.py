"""Marker objects for unmounted topics.

    migration/LABEL/kafka/TOPIC/REVISION             the topic can be mounted; names the topic ID that was unmounted
    migration/LABEL/kafka/TOPIC/REVISION.claim       the cluster that created this object is mounting it

`engine.objectstore.names` defines LABEL and REVISION.
"""

import asyncio
import json
import re
from uuid import UUID

from engine.objectstore.errors import ManifestError, ObjectMissing
from engine.objectstore.exclusive import create_exclusively
from engine.objectstore.names import NAMESPACE, RemoteTopic
from engine.objectstore.store import ObjectStore
from engine.tiered.owners import read_ownership

FOLDER = "migration/"
TIMEOUT_S = 20.0
_MARKER = re.compile(rf"{FOLDER}([0-9a-f-]{{36}})/{NAMESPACE}/([^/]+)/([0-9a-f]{{32}})")


def marker_key(topic: RemoteTopic) -> str:
    """Return the key of the marker that makes a topic mountable."""
    return f"{FOLDER}{topic.label}/{NAMESPACE}/{topic.name}/{topic.revision.hex}"


def _claim_key(topic: RemoteTopic) -> str:
    return f"{marker_key(topic)}.claim"


async def mountable(store: ObjectStore) -> list[RemoteTopic]:
    """Return the marked topics that no cluster has taken over since their unmount, by name. Raises `StoreError`."""
    topics = await marked(store)
    outdated = await asyncio.gather(*(_is_outdated(store, topic) for topic in topics))
    return [topic for topic, is_outdated in zip(topics, outdated, strict=True) if not is_outdated]


async def _is_outdated(store: ObjectStore, topic: RemoteTopic) -> bool:
    """Return whether the topic has another owner. A delayed or repeated write can recreate a marker after the mount."""
    try:
        unmounted = await _unmounted_id(store, topic)
        if unmounted is None:
            return False
        return (await read_ownership(store, topic)).owner_other_than(unmounted) is not None
    except ObjectMissing:
        return True
    except ManifestError:
        return False


async def _unmounted_id(store: ObjectStore, topic: RemoteTopic) -> UUID | None:
    data = await store.get(marker_key(topic), timeout_s=TIMEOUT_S)
    try:
        return UUID(hex=json.loads(data)["topic_id"])
    except AttributeError, KeyError, TypeError, ValueError:
        return None  # markers of earlier releases are empty


async def record_mount(store: ObjectStore, topic: RemoteTopic, topic_id: UUID) -> None:
    """Record that `topic_id` continues the unmounted topic, and so owns its table. Raises `TieredError`."""
    if (unmounted := await _unmounted_id(store, topic)) is not None:
        await store.put(f"{topic.mounts_prefix}{topic_id}", str(unmounted).encode(), timeout_s=TIMEOUT_S)


async def marked(store: ObjectStore) -> list[RemoteTopic]:
    """Return the topics that have a marker and no claim, by name. Raises `StoreError`."""
    keys = [info.key async for page in store.list(FOLDER, timeout_s=TIMEOUT_S) for info in page]
    claimed = {key.removesuffix(".claim") for key in keys if key.endswith(".claim")}
    matches = [_MARKER.fullmatch(key) for key in keys if key not in claimed]
    topics = [
        RemoteTopic(UUID(match[1]), match[2], UUID(hex=match[3])) for match in matches if match is not None
    ]
    return sorted(topics, key=lambda topic: (topic.name, topic.label, topic.revision))


async def mark_mountable(store: ObjectStore, topic: RemoteTopic, topic_id: UUID | None = None) -> None:
    """Let any cluster mount the topic, which had `topic_id` when it was unmounted. Raises `StoreError`."""
    await store.delete([_claim_key(topic)], timeout_s=TIMEOUT_S)
    body = {} if topic_id is None else {"topic_id": topic_id.hex}
    await store.put(marker_key(topic), json.dumps(body).encode(), timeout_s=TIMEOUT_S)


async def claim(store: ObjectStore, topic: RemoteTopic, cluster: UUID) -> str | None:
    """Reserve the topic for this cluster; return why it cannot be mounted, or None. Idempotent. Raises `StoreError`."""
    if not await create_exclusively(store, _claim_key(topic), str(cluster).encode(), timeout_s=TIMEOUT_S):
        other = (await store.get(_claim_key(topic), timeout_s=TIMEOUT_S)).decode(errors="replace")
        if other != str(cluster):
            return f"the cluster {other} is mounting it"
    try:
        await store.size(marker_key(topic), timeout_s=TIMEOUT_S)
    except ObjectMissing:
        await release(store, topic)
        return "the topic is not in object storage, or another cluster has mounted it"
    return None


async def release(store: ObjectStore, topic: RemoteTopic) -> None:
    """Release the claim of a mount that did not happen. Raises `StoreError`."""
    await store.delete([_claim_key(topic)], timeout_s=TIMEOUT_S)


async def remove_markers(store: ObjectStore, topic: RemoteTopic) -> None:
    """Remove the markers of a topic that has been mounted. Raises `StoreError`."""
    await store.delete([marker_key(topic)], timeout_s=TIMEOUT_S)
    await release(store, topic)
