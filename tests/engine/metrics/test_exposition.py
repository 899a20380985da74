import asyncio
import gc
import mmap

import pytest
from prometheus_client.parser import text_string_to_metric_families

from engine.metrics import exposition
from engine.metrics import family as family_module
from engine.metrics.exposition import render
from engine.metrics.histogram import LatencyHistogram
from engine.metrics.internal import internal_families
from engine.metrics.kafka import KafkaMetrics, PartitionCounters
from engine.metrics.public import public_families
from engine.metrics.scrapes import SharedScrape
from engine.metrics.sources import (
    ClusterSample,
    DiskSample,
    FlushSample,
    GroupSample,
    MetricsSources,
    PartitionSample,
    ProducersSample,
    QuotaSample,
    ReplicationSample,
    TopicSample,
)
from tests.support.prometheus import scraped_samples
from tests.support.turns import max_work_per_iteration


def sources(**changes):
    kafka = KafkaMetrics()
    kafka.record_request(0, 0.001)
    kafka.record_request(1, 0.5)
    kafka.fetch_latency.observe(0.25)
    delays = LatencyHistogram()
    delays.observe(1.5)
    counters = PartitionCounters()
    counters.produced_bytes, counters.produced_records = 100, 10
    values = {
        "kafka": kafka,
        "version": "v1.2.3",
        "partitions": lambda: [
            PartitionSample("kafka", "t", p, 42, 2, 100, 1, counters, p, 2 * p) for p in range(2)
        ],
        "groups": lambda: [
            GroupSample('g\n"x', 2, {("t", 0): 40, ("gone", 0): 3}, {("t", 0): 2, ("t", 1): 5})
        ],
        "topics": lambda: [TopicSample("kafka", "t", 2, 1)],
        "cluster": lambda: asyncio.sleep(0, ClusterSample(1, 1, 2, 0)),
        "producers": lambda: ProducersSample(9, 10, 4),
        "replication": lambda: ReplicationSample(1, 3, 7),
        "quotas": lambda: [QuotaSample("kafka_user", "produce_quota", delays)],
        "transactions": lambda: {"Ongoing": 2},
        "disk": lambda: DiskSample(1000, 500, 0),
        "flush": lambda: FlushSample(3, 300, delays, delays),
    }
    return MetricsSources(**{**values, **changes})


def public(metric_sources):
    return asyncio.run(render(asyncio.run(public_families(metric_sources)), prefix="redpanda"))


def internal(metric_sources, api_name):
    return asyncio.run(render(asyncio.run(internal_families(metric_sources, api_name)), prefix="vectorized"))


def parsed(text):
    return {
        (sample.name, tuple(sorted(sample.labels.items()))): sample.value
        for sample in scraped_samples(text.decode())
    }


def test_public_names_labels_and_values():
    scraped = parsed(public(sources()))
    labels = (("redpanda_namespace", "kafka"), ("redpanda_partition", "0"), ("redpanda_topic", "t"))
    assert scraped["redpanda_kafka_max_offset", labels] == 42
    assert scraped["redpanda_kafka_hanging_transactions", ()] == 2
    assert scraped["redpanda_kafka_records_produced_total", labels] == 10
    behind = tuple(sorted({**dict(labels), "redpanda_partition": "1"}.items()))
    assert scraped["redpanda_kafka_under_replicated_replicas", behind] == 1
    assert scraped["redpanda_storage_flush_seconds_sum", ()] == 1.5
    assert scraped["redpanda_storage_flush_wait_seconds_count", ()] == 1
    assert scraped["redpanda_loop_delay_seconds_count", (("shard", "0"),)] == 0
    produced = tuple(sorted((*labels, ("redpanda_request", "produce"))))
    assert scraped["redpanda_kafka_request_bytes_total", produced] == 100
    quota = (("redpanda_quota_rule", "kafka_user"), ("redpanda_quota_type", "produce_quota"))
    assert scraped["redpanda_kafka_quotas_client_quota_throttle_time_sum", quota] == 1.5
    group = (("redpanda_group", 'g\n"x'),)
    assert scraped["redpanda_kafka_consumer_group_lag_sum", group] == 7
    assert scraped["redpanda_kafka_consumer_group_lag_max", group] == 5
    assert scraped["redpanda_kafka_consumer_group_consumers", group] == 2
    assert scraped["redpanda_kafka_request_latency_seconds_count", (("redpanda_request", "produce"),)] == 1
    assert scraped["redpanda_kafka_producer_states_evicted_total", ()] == 4
    assert scraped["redpanda_raft_stalled_followers", ()] == 1
    assert scraped["redpanda_raft_follower_stalls_total", ()] == 3
    assert scraped["redpanda_raft_dropped_append_requests_total", ()] == 7
    assert scraped["redpanda_cluster_partitions", ()] == 2
    assert scraped["redpanda_storage_disk_free_bytes", ()] == 500
    assert ("redpanda_application_uptime_seconds_total", ()) in scraped
    assert all(name.startswith("redpanda_") for name, _ in scraped)


@pytest.mark.parametrize(
    ("enabled", "names"),
    [
        (["group"], {"consumers", "topics"}),
        (["partition"], {"committed_offset"}),
        (["consumer_lag"], {"lag_max", "lag_sum"}),
        ([], set()),
    ],
)
def test_only_enabled_group_metrics_are_exported(enabled, names):
    scraped = parsed(public(sources(group_metrics=lambda: enabled)))
    prefix = "redpanda_kafka_consumer_group_"
    assert {name.removeprefix(prefix) for name, _ in scraped if name.startswith(prefix)} == names


def test_request_latency_by_handler_and_by_server():
    scraped = parsed(public(sources()))
    assert scraped["redpanda_kafka_handler_latency_seconds_sum", (("handler", "fetch"),)] == 0.5
    assert scraped["redpanda_kafka_request_latency_seconds_sum", (("redpanda_request", "consume"),)] == 0.25
    name, kafka = "redpanda_rpc_request_latency_seconds", ("redpanda_server", "kafka")
    assert scraped[f"{name}_sum", (kafka,)] == 0.501
    buckets = [
        scraped[f"{name}_bucket", (("le", bound), kafka)] for bound in ("0.000512", "0.001024", "0.524288")
    ]
    assert buckets == [0, 1, 2]


def test_the_low_water_mark_remembers_memory_that_was_freed():
    # Not malloc, which may reuse or keep resident memory.
    with mmap.mmap(-1, 64 << 20) as memory:
        for page in range(0, len(memory), mmap.PAGESIZE):
            memory[page] = 1
    scraped = parsed(public(sources(memory_limit_bytes=1 << 40)))
    allocated, available, lowest = (
        scraped[f"redpanda_memory_{name}", (("shard", "0"),)]
        for name in ("allocated_memory", "available_memory", "available_memory_low_water_mark")
    )
    assert allocated + available == 1 << 40
    assert 0 < lowest < available


def test_every_sample_has_a_type_and_help():
    text = (public(sources()) + internal(sources(), str)).decode()
    families = list(text_string_to_metric_families(text))
    assert [each.name for each in families if each.type == "unknown" or not each.documentation] == []
    assert "# TYPE redpanda_rpc_sent_bytes counter\nredpanda_rpc_sent_bytes{" in text


def test_help_and_type_lines():
    text = public(sources()).decode()
    assert "# TYPE redpanda_kafka_request_latency_seconds histogram" in text
    assert "# TYPE redpanda_kafka_records_produced_total counter" in text
    assert "# HELP redpanda_cluster_brokers" in text


def test_aggregation_drops_partition_labels():
    text = public(sources(aggregate=lambda: True))
    scraped = parsed(text)
    labels = (("redpanda_namespace", "kafka"), ("redpanda_topic", "t"))
    assert scraped["redpanda_kafka_records_produced_total", labels] == 20
    assert scraped["redpanda_kafka_under_replicated_replicas", labels] == 1
    assert b'redpanda_partition="1"' not in text


def test_an_unknown_lag_is_omitted():
    group = GroupSample("g", 1, {}, {("t", 0): 2}, is_lag_known=False)
    names = {name for name, _ in parsed(public(sources(groups=lambda: [group])))}
    assert "redpanda_kafka_consumer_group_consumers" in names
    assert not any("group_lag" in name for name in names)


def test_internal_names():
    scraped = parsed(internal(sources(), lambda key: f"api_{key}"))
    assert scraped["vectorized_transactions", (("state", "Ongoing"),)] == 2
    assert scraped["vectorized_kafka_handler_requests_total", (("handler", "api_1"),)] == 1
    assert scraped["vectorized_storage_flushes_total", ()] == 3
    assert all(name.startswith("vectorized_") for name, _ in scraped)


def test_series_are_bounded(monkeypatch):
    monkeypatch.setattr(family_module, "SERIES_MAX", 1)
    scraped = parsed(public(sources()))
    assert scraped["redpanda_metrics_left_out", ()] > 0


def test_scrape_works_without_optional_sources():
    empty = MetricsSources(kafka=KafkaMetrics(), version="v0")
    assert parsed(public(empty))
    assert parsed(internal(empty, str))


def large_sources(visited):
    """Return sources with 1,000 partitions and 200 groups of 50; each sample is recorded in `visited` when taken."""

    def partitions():
        for index in range(1_000):
            visited.append(index)
            yield PartitionSample("kafka", "t", index, 42, 2, 100, 1, PartitionCounters())

    def groups():
        for index in range(200):
            visited.append(index)
            yield GroupSample(f"g{index}", 0, {("t", p): p for p in range(50)}, {})

    return sources(partitions=partitions, groups=groups)


@pytest.mark.parametrize(
    "families", [public_families, lambda metric_sources: internal_families(metric_sources, str)]
)
def test_sampling_yields_to_the_loop_and_keeps_no_object_per_series(families):
    visited = []
    gc.disable()
    try:
        before = gc.get_count()[0]
        scraped, max_per_iteration = asyncio.run(
            max_work_per_iteration(families(large_sources(visited)), visited)
        )
        kept = gc.get_count()[0] - before
    finally:
        gc.enable()
    assert sum(1 for family in scraped for _ in family.samples()) > 5_000
    assert max_per_iteration <= 150
    assert kept < 1_000


def test_incremental_rendering_equals_rendering_at_once(monkeypatch):
    families = asyncio.run(internal_families(large_sources([]), str))
    rendered, text = [], exposition._text
    monkeypatch.setattr(
        exposition, "_text", lambda family, samples: rendered.extend(samples) or text(family, samples)
    )
    scraped, max_per_iteration = asyncio.run(
        max_work_per_iteration(render(families, prefix="vectorized"), rendered)
    )
    assert scraped == b"".join(text(family, family.samples()) for family in families)
    assert max_per_iteration < 2 * exposition.SAMPLES_PER_SLICE


def test_every_omitted_series_is_counted(monkeypatch):
    monkeypatch.setattr(family_module, "SERIES_MAX", 75)
    families = asyncio.run(public_families(large_sources([])))
    (committed,) = (each for each in families if each.name.endswith("committed_offset"))
    assert (len(list(committed.samples())), committed.omitted_series) == (75, 200 * 50 - 75)


@pytest.mark.parametrize(("cancelled", "texts"), [(None, [b"1", b"2", b"2"]), (0, [b"2", b"2"])])
async def test_requests_that_arrive_during_a_scrape_share_the_next(cancelled, texts):
    shared, release, started = SharedScrape(), asyncio.Event(), []

    async def scrape():
        started.append(None)
        text = b"%d" % len(started)
        await release.wait()
        return text

    requests = [asyncio.create_task(shared.run(scrape)) for _ in range(3)]
    await asyncio.sleep(0)
    assert len(started) == 1
    if cancelled is not None:
        requests.pop(cancelled).cancel()
    release.set()
    assert await asyncio.gather(*requests) == texts
    assert await shared.run(scrape) == b"3"
