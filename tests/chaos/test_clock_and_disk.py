"""Tests of a single broker under wall clock jumps of several days and under disk write failures."""

import errno
import json
import time
import urllib.request

import pytest
from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

from tests.chaos.shim import Shim, build, compiler
from tests.support.brokers.broker import BrokerProcess
from tests.support.waiting import WAIT_SECONDS_MAX

pytestmark = [
    pytest.mark.integration,
    pytest.mark.skipif(compiler() is None, reason="there is no C compiler"),
]

DAY_MS = 24 * 3_600_000


@pytest.fixture
def broker(tmp_path):
    shim = Shim(build(tmp_path), tmp_path / "control")
    cluster = {"log_compaction_interval_ms": 100, "group_offset_retention_check_ms": 100}
    with BrokerProcess(tmp_path, cluster=cluster, environment=shim.environment) as running:
        running.shim = shim
        yield running


def produce(broker, topic, value, **more):
    deliveries = []
    producer = Producer({"bootstrap.servers": broker.bootstrap, "message.timeout.ms": 20_000, **more})
    producer.produce(
        topic, value, callback=lambda error, message: deliveries.append((error, message.offset()))
    )
    producer.flush(30)
    return deliveries[0]


def health(broker):
    with urllib.request.urlopen(f"{broker.admin_url}/v1/cluster/health_overview", timeout=10) as response:
        return json.load(response)


def test_clock_jump_expires_no_data_and_rejects_no_writes(broker):
    admin = AdminClient({"bootstrap.servers": broker.bootstrap})
    admin.create_topics([NewTopic("t", 1, 1, config={"retention.ms": str(DAY_MS)})])["t"].result(30)
    assert produce(broker, "t", b"0") == (None, 0)
    group = Consumer({"bootstrap.servers": broker.bootstrap, "group.id": "g"})
    group.commit(offsets=[TopicPartition("t", 0, 1)], asynchronous=False)
    # Forward by more than any retention, then behind by more than message.timestamp.after.max.ms.
    for count, days in enumerate((9, -9), 1):
        broker.shim.set_clock(days * DAY_MS)
        deadline = time.monotonic() + WAIT_SECONDS_MAX
        while not (jumps := health(broker)["clock_jumps"]):
            assert time.monotonic() < deadline
            time.sleep(0.1)
        assert abs(jumps["0"] - days * 86_400) < 30
        time.sleep(1)  # ten rounds of housekeeping
        assert produce(broker, "t", b"more") == (None, count)
        assert group.get_watermark_offsets(TopicPartition("t", 0), 30) == (0, count + 1)
        assert group.committed([TopicPartition("t", 0)], 30)[0].offset == 1
    broker.shim.set_clock(0)
    group.close()


def test_disk_write_failure_is_reported_in_cluster_health(broker):
    assert produce(broker, "full", b"0") == (None, 0)
    assert not health(broker)["disk_failures"]
    broker.shim.fail_writes(errno.EROFS)
    try:
        error, _ = produce(broker, "full", b"1", **{"message.timeout.ms": 3_000})
        assert error is not None
        overview = health(broker)
        assert "disk_failures" in overview["unhealthy_reasons"]
        assert any("full/0" in each and "Read-only" in each for each in overview["disk_failures"]), overview
    finally:
        broker.shim.fail_writes(0)
    assert produce(broker, "full", b"2")[0] is None
    reader = Consumer({"bootstrap.servers": broker.bootstrap, "group.id": "r", "enable.auto.commit": False})
    reader.assign([TopicPartition("full", 0, 0)])
    assert reader.consume(1, 30)[0].value() == b"0"
    reader.close()
