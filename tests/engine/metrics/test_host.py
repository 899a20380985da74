import asyncio
import os
from contextlib import AsyncExitStack
from uuid import uuid4

import uvloop
from prometheus_client.parser import text_string_to_metric_families

from engine.metrics import host
from engine.metrics.family import shard_status, single
from engine.metrics.host import HostMetrics


async def healthy(_prefix):
    return [
        shard_status({0: True}),
        single("redpanda_kafka_partitions", "gauge", "Topics.", 4),
        single("redpanda_requests_total", "counter", "Requests.", 2),
    ]


async def hung(_prefix):
    await asyncio.Event().wait()


def scrape(*samplers, bytes_max=2**20):
    """Return (shard, value) pairs by family. A sampler of None is a dead shard."""

    async def run():
        name, indices = uuid4().hex, range(len(samplers))
        shards = [
            HostMetrics(sample, host=name, index=index, shards=indices, bytes_max=bytes_max)
            for index, sample in enumerate(samplers)
            if sample
        ]
        async with AsyncExitStack() as stack:
            for shard in shards:
                await shard.start()
                stack.push_async_callback(shard.close)
            return await shards[0].scrape("redpanda")

    return {
        family.name: [(each.labels.get("shard"), each.value) for each in family.samples]
        for family in text_string_to_metric_families(uvloop.run(run()).decode())
    }


def test_scrape_covers_live_shards_and_reports_dead_ones():
    assert scrape(healthy, healthy, None) == {
        "redpanda_kafka_partitions": [(None, 4)],
        "redpanda_requests": [("0", 2), ("1", 2)],
        "redpanda_shard_up": [("0", 1), ("1", 1), ("2", 0)],
    }


def test_hung_shard_does_not_fail_the_scrape(monkeypatch):
    monkeypatch.setattr(host, "RESPONSE_S", 0.05)
    assert scrape(healthy, hung)["redpanda_shard_up"] == [("0", 1), ("1", 0)]


def test_collected_text_is_bounded():
    assert scrape(healthy, healthy, bytes_max=10)["redpanda_requests"] == [("0", 2)]


def test_shards_of_another_user_are_not_read(monkeypatch):
    other = os.geteuid() + 1
    monkeypatch.setattr(os, "geteuid", lambda: other)
    assert scrape(healthy, healthy)["redpanda_requests"] == [("0", 2)]
