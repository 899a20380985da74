"""Consumer lag metrics: which partitions are included and how their lag is computed."""

import asyncio
from types import SimpleNamespace

import pytest

from engine.admin.services.group_lag import GroupLag, remaining_records
from engine.model.ids import TopicPartition

ENDS = {("orders", 0): (0, 10), ("orders", 1): (5, 20), ("other", 0): (0, 99)}
"""Log start offset and high watermark per partition. Broker 0 leads `orders` and broker 1 leads `other`."""


@pytest.mark.parametrize(
    ("committed", "left"), [(None, 15), (2, 15), (5, 15), (19, 1), (20, 0), (25, 0)], ids=str
)
def test_records_left_is_clamped_to_the_log_range(committed, left):
    assert remaining_records(committed, (5, 20)) == left


def lag_of(members, consumed, committed, shown=("consumer_lag",), responses=2):
    """Return one group's lag per partition (None if unknown) and the requests, of which `responses` succeed."""
    logs = {key: number for number, key in enumerate(ENDS)}
    topics = {
        name: SimpleNamespace(
            partitions=[
                SimpleNamespace(index=key[1], log_id=logs[key], leader=int(name == "other"), disabled=False)
                for key in ENDS
                if key[0] == name
            ]
        )
        for name in ("orders", "other")
    }
    offsets = {
        TopicPartition(topic, partition): SimpleNamespace(offset=offset)
        for (topic, partition), offset in committed.items()
    }
    view = SimpleNamespace(
        group_id="g", members=members, topics=frozenset(consumed), offsets=offsets, done={}
    )
    requests = []

    async def ends(node, log_ids):
        requests.append((node, log_ids))
        return {logs[key]: ENDS[key] for key in ENDS if logs[key] in log_ids and len(requests) <= responses}

    def here(topic, partition):
        start, end = ENDS[topic, partition]
        return SimpleNamespace(log_start_offset=start, high_watermark=end) if topic == "orders" else None

    controller = SimpleNamespace(
        node_id=0, topics=topics, leader_of=lambda each: SimpleNamespace(node_id=each.leader)
    )

    async def scrape():
        lag = GroupLag(
            controller,
            SimpleNamespace(get=here),
            SimpleNamespace(ends=ends),
            SimpleNamespace(get=lambda _: list(shown)),
            SimpleNamespace(group_views=lambda: [view]),
        )
        await lag.refresh()
        await lag.refresh()
        (sample,) = lag.samples()
        return sample.lags if sample.is_lag_known else None

    return asyncio.run(scrape()), requests


def test_an_empty_group_lags_behind_every_partition_of_its_topics():
    assert lag_of(0, (), {("orders", 0): 4}) == ({("orders", 0): 6, ("orders", 1): 15}, [])


def test_lag_covers_subscribed_topics_and_queries_each_leader_once():
    lags, requests = lag_of(1, ("other",), {("orders", 0): 4})
    assert lags == {("orders", 0): 6, ("other", 0): 99}
    assert requests == [(1, [2])]


def test_no_broker_is_queried_when_lag_metrics_are_disabled():
    assert lag_of(1, ("other",), {}, shown=("group",)) == (None, [])


def test_commits_to_partitions_that_do_not_exist_have_no_lag():
    committed = {("orders", 1): 18, ("orders", 2): 1, ("orders", -1): 1, ("gone", 0): 1}
    assert lag_of(1, (), committed) == ({("orders", 1): 2}, [])


@pytest.mark.parametrize(
    ("responses", "committed", "lags"), [(1, 9, {("other", 0): 90}), (1, 100, None), (0, 9, None)]
)
def test_an_unresponsive_leader_does_not_reduce_the_lag(monkeypatch, responses, committed, lags):
    monkeypatch.setattr("engine.admin.services.group_lag.CACHE_TTL_S", 0)
    assert lag_of(0, (), {("other", 0): committed}, responses=responses)[0] == lags
