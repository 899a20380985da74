"""Finding a topic and its newest manifest in a bucket that several clusters share."""

import asyncio
import os
from dataclasses import replace
from uuid import UUID

import pytest

from engine.objectstore.errors import ObjectMissing
from engine.objectstore.names import RemoteTopic, SegmentName
from engine.objectstore.store import ObjectStore, StoreSettings
from engine.tiered.find_topic import find_topic, newest_manifest
from engine.tiered.manifest import PartitionManifest, Segment, TopicManifest

pytest.importorskip("obstore")


def test_own_clusters_topic_takes_precedence(tmp_path):
    """Other clusters' topics may be newer because they are live; taking them over could delete their data."""
    own, other = UUID(int=1), UUID(int=2)

    async def run():
        store = ObjectStore(StoreSettings(bucket=str(tmp_path)))
        for at, (cluster, topic_id) in enumerate([(own, 3), (own, 4), (other, 5)]):
            topic = RemoteTopic(cluster, "t", UUID(int=topic_id))
            manifest = TopicManifest(topic=topic, partitions=1, replication_factor=1, configs={})
            await store.put(topic.manifest_key, manifest.encode(), timeout_s=60)
            os.utime(tmp_path / topic.manifest_key, (1000 + at, 1000 + at))
        assert (await find_topic(store, "t", own)).topic.revision == UUID(int=4)
        assert (await find_topic(store, "t", own, [UUID(int=4)])).topic.revision == UUID(int=3)
        with pytest.raises(
            ObjectMissing, match="has no topic t, except a deleted one whose objects are being purged"
        ):
            await find_topic(store, "t", own, [UUID(int=3), UUID(int=4), UUID(int=5)])
        for cluster in (None, UUID(int=9)):
            assert (await find_topic(store, "t", cluster)).topic.revision == UUID(int=5)

    asyncio.run(run())


def test_complete_manifest_wins_among_those_with_the_same_number(tmp_path):
    """Either a leader's retry lists its first attempt as replaced, or another leader left an unrecorded manifest."""
    partition = RemoteTopic(UUID(int=1), "t", UUID(int=2)).partition(0)
    names = [SegmentName(0, 9, 5, 1, 1), SegmentName(10, 19, 5, 1, 1), SegmentName(0, 19, 10, 1, 2)]
    first, second, both = (Segment(name, 0, 0) for name in names)
    parts = PartitionManifest.empty(partition, 0).add(first, ()).add(second, ())

    async def run():
        store = ObjectStore(StoreSettings(bucket=str(tmp_path)))
        for term, manifest in ((3, parts), (2, parts.merge(both))):
            name, data = manifest.encode(term=term, number=4)
            await store.put(partition.manifest_key(name), data, timeout_s=60)
        await store.put(partition.segment_key(both.name), b"", timeout_s=60)
        assert (await newest_manifest(store, partition))[1].segments == (both,)
        repeated = replace(parts, replaced=tuple(path.name for path in tmp_path.glob("**/manifest.json.*")))
        name, data = repeated.encode(term=1, number=4)
        await store.put(partition.manifest_key(name), data, timeout_s=60)
        assert (await newest_manifest(store, partition))[0] == name

    asyncio.run(run())


@pytest.mark.parametrize("is_listed", [True, False])
def test_reader_advances_to_a_retry_whose_name_sorts_lower(tmp_path, is_listed):
    """The first attempt got no response, and the retry has a trim. After a restart, it does not list the attempt."""
    partition = RemoteTopic(UUID(int=1), "t", UUID(int=2)).partition(0)
    manifest = PartitionManifest.empty(partition, 0).add(Segment(SegmentName(0, 9, 5, 1, 1), 0, 0), ())
    attempt = manifest.encode(term=2, number=4)
    retry = replace(manifest.start_at(3), replaced=(str(attempt[0]),) * is_listed).encode(term=1, number=4)

    async def run():
        store = ObjectStore(StoreSettings(bucket=str(tmp_path)))
        for name, data in (attempt, retry):
            await store.put(partition.manifest_key(name), data, timeout_s=60)
        assert (await newest_manifest(store, partition, attempt[0]))[0] == retry[0]
        assert await newest_manifest(store, partition, retry[0]) is None

    asyncio.run(run())
