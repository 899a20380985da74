"""The lock that replaces conditional writes, under seeded interleavings."""

import asyncio
import random

import pytest

from engine.objectstore.errors import ConditionalWriteUnsupported, ObjectMissing, StoreError
from engine.objectstore.exclusive import EXPIRY_MS, create_exclusively
from engine.objectstore.store import ObjectInfo
from tests.support.properties import examples


class PlainStore:
    """A consistent store without conditional writes, whose requests take a random number of loop iterations."""

    def __init__(self, seed=0):
        self.draw, self.objects, self.now_ms, self.failing = random.Random(seed), {}, 0, None

    async def delay(self):
        for _ in range(self.draw.choice((0, 1, 5, 20))):
            await asyncio.sleep(0)

    async def create(self, *_, **__):
        raise ConditionalWriteUnsupported

    async def put(self, key, data, **_):
        await self.delay()
        if key == self.failing:
            raise StoreError("timed out")
        self.objects[key] = data, self.now_ms

    async def size(self, key, **_):
        await self.delay()
        if key not in self.objects:
            raise ObjectMissing

    async def list(self, folder, **_):
        await self.delay()
        yield [
            ObjectInfo(key, 0, at_ms) for key, (_, at_ms) in self.objects.items() if key.startswith(folder)
        ]

    async def delete(self, keys, **_):
        await self.delay()
        for key in keys:
            self.objects.pop(key, None)


def test_exactly_one_competitor_creates_the_object():
    async def compete(store, data):
        for _ in range(1000):
            try:
                return await create_exclusively(store, "k", data, timeout_s=30)
            except StoreError:
                for _ in range(5):
                    await store.delay()
        raise AssertionError("the competitors block each other for ever")

    async def scenario():
        for seed in range(examples(200)):
            store = PlainStore(seed)
            won = await asyncio.gather(*(compete(store, bytes([each])) for each in range(3)))
            assert won.count(True) == 1, seed
            assert store.objects == {"k": (bytes([won.index(True)]), 0)}, seed

    asyncio.run(scenario())


def test_a_write_with_an_unknown_outcome_keeps_its_lock_until_it_expires():
    async def scenario():
        store = PlainStore()
        store.failing = "k"
        with pytest.raises(StoreError, match="timed out"):
            await create_exclusively(store, "k", b"1", timeout_s=30)
        store.failing = None
        with pytest.raises(StoreError, match="another writer holds"):
            await create_exclusively(store, "k", b"2", timeout_s=30)
        store.now_ms = EXPIRY_MS
        assert await create_exclusively(store, "k", b"2", timeout_s=30)
        assert list(store.objects) == ["k"]

    asyncio.run(scenario())
