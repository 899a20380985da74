"""Topic ownership in a bucket, with concurrent takeovers and lost responses."""

import asyncio
import random
from uuid import UUID

import pytest

from engine.base.clock import ManualClock
from engine.objectstore.errors import ConditionalWriteUnsupported, ObjectMissing, TakenOver
from engine.tiered.owners import (
    Owner,
    begin_deletion,
    delete_ownership_records,
    read_ownership,
    return_ownership,
    take_over,
)
from tests.engine.tiered.simulation import TOPIC, FaultyStore, retry_until_success
from tests.support.properties import examples

CLUSTERS = [Owner(UUID(int=100 + number), UUID(int=200 + number), f"t{number}") for number in range(1, 5)]


def run(scenario):
    asyncio.run(scenario(FaultyStore(lambda: 1.0, ManualClock())))


def test_clusters_agree_on_the_owner_after_concurrent_changes():
    async def compete(seed):
        draw = random.Random(seed)
        store = FaultyStore(draw.random, ManualClock())
        store.faults = draw.choice([0.0, 0.3])
        last = {}

        async def live(owner):
            for _ in range(draw.randrange(1, 4)):
                last[owner] = draw.choice([take_over, return_ownership])
                await retry_until_success(lambda: last[owner](store, TOPIC, owner))

        await asyncio.gather(*map(live, CLUSTERS))
        store.faults = 0.0
        actual = await read_ownership(store, TOPIC)
        expected = {owner for owner, operation in last.items() if operation is take_over}
        assert {owner for _, owner in actual.takeovers} == expected
        may_write = [
            candidate for candidate in expected if actual.owner_other_than(candidate.topic_id) is None
        ]
        assert may_write == [owner for _, owner in actual.takeovers[-1:]]
        assert (actual.owner_other_than(TOPIC.revision) is None) == (not expected)
        assert len({number for number, _ in actual.takeovers}) == len(expected)

    for seed in range(examples(30)):
        asyncio.run(compete(seed))


def test_topic_being_purged_has_no_owner():
    async def scenario(store):
        ours = CLUSTERS[0]
        await take_over(store, TOPIC, ours)
        with pytest.raises(TakenOver, match=str(ours.cluster)):
            await begin_deletion(store, TOPIC)
        await return_ownership(store, TOPIC, ours)
        deletion = await begin_deletion(store, TOPIC)
        assert await begin_deletion(store, TOPIC) == deletion
        with pytest.raises(ObjectMissing, match="was deleted"):
            await take_over(store, TOPIC, ours)
        assert deletion.owner_other_than(TOPIC.revision) is not None
        await delete_ownership_records(store, TOPIC, deletion)
        assert not store.objects

    run(scenario)


def test_takeover_works_without_conditional_writes():
    async def scenario(store):
        async def create(key, _data, *, timeout_s):
            raise ConditionalWriteUnsupported(f"cannot create {key}: 501 Not Implemented")

        store.create = create
        await take_over(store, TOPIC, CLUSTERS[0])
        await take_over(store, TOPIC, CLUSTERS[1])
        assert [owner for _, owner in (await read_ownership(store, TOPIC)).takeovers] == CLUSTERS[:2]

    run(scenario)
