import json
import time

import pytest
from confluent_kafka import Producer

from rpk.testing import KafkaBroker
from tests.support.waiting import wait_until

pytestmark = pytest.mark.integration


@pytest.fixture(scope="module")
def broker():
    with KafkaBroker(topics=["orders:2", "users", "empty"]) as broker:
        producer = Producer({"bootstrap.servers": broker.bootstrap_servers, "linger.ms": 0})
        for number in range(5):  # five batches of one record, then one batch of many
            producer.produce("orders", b"x" * 1000, partition=0)
            assert producer.flush(60) == 0, number
        # Only a full batch is sent. flush() would cancel the linger time and could split the batch.
        batching = Producer(
            {"bootstrap.servers": broker.bootstrap_servers, "linger.ms": 120_000, "batch.num.messages": 100}
        )
        errors = []
        for _ in range(100):
            batching.produce("users", b"y" * 1000, on_delivery=lambda error, _record: errors.append(error))
        wait_until(lambda: batching.poll(0) or errors, "the batch is acknowledged")
        assert batching.flush(60) == 0
        assert errors == [None] * 100
        yield broker


def analyze(invoke, broker, *words):
    return invoke("topic", "analyze", *words, "-X", f"brokers={broker.bootstrap_servers}")


def test_batches_are_counted_and_measured(invoke, broker):
    report = json.loads(analyze(invoke, broker, ".*", "-r", "-t", "-1h:end", "--format", "json").stdout)
    assert report["seconds"] == 3600
    assert (report["summary"]["topics"], report["summary"]["partitions"]) == (3, 4)
    rows = {row["topic"]: row for row in report["topics"]}
    assert rows["orders"]["batches_per_second"] == round(5 / 3600, 3)
    assert 1000 < rows["orders"]["average_bytes_per_batch"] < 1200
    assert 100_000 <= rows["users"]["average_bytes_per_batch"] < 110_000
    assert rows["empty"]["average_bytes_per_batch"] == 0


def test_section_flags_and_invalid_arguments(invoke, broker):
    usual = analyze(invoke, broker, "orders").stdout
    assert "SUMMARY" in usual
    assert "TOPICS\n" in usual
    assert "PARTITION BATCH" not in usual
    everything = analyze(invoke, broker, "orders", "-a").stdout
    assert everything.count("PARTITION BATCH") == 2
    assert analyze(invoke, broker, "nosuch").status == 5
    for wrong in ("end", "-1h", "x:y", "end:-1h"):
        assert analyze(invoke, broker, "orders", "-t", wrong).status == 2, wrong


@pytest.mark.parametrize(("start_s", "end_s", "count"), [(10, 20, 1), (0, 5, 1), (-10, 0, 0), (31, 40, 0)])
def test_batch_counts_if_its_timestamps_overlap_the_range(invoke, start_s, end_s, count):
    first_s = int(time.time()) - 100
    with KafkaBroker(topics=["spread"]) as broker:
        producer = Producer(
            {"bootstrap.servers": broker.bootstrap_servers, "linger.ms": 120_000, "batch.num.messages": 3}
        )
        errors = []
        for later_s in (0, 15, 30):
            producer.produce(
                "spread",
                b"x",
                partition=0,
                timestamp=(first_s + later_s) * 1000,
                on_delivery=lambda error, _record: errors.append(error),
            )
        wait_until(lambda: producer.poll(0) or errors, "the batch is acknowledged")
        assert producer.flush(60) == 0
        times = f"{first_s + start_s}:{first_s + end_s}"
        report = json.loads(analyze(invoke, broker, "spread", "-t", times, "--format", "json").stdout)
    assert round(report["summary"]["batches_per_second"] * report["seconds"]) == count
