"""A request or a decompressed batch above a limit is reported with that limit."""

import pytest

from tests.support.brokers.broker import BrokerProcess
from tests.support.waiting import wait_until

pytestmark = pytest.mark.integration

LARGE = ("--max-message-bytes", "30000000")


@pytest.fixture
def broker(invoke, tmp_path, monkeypatch):
    with BrokerProcess(tmp_path / "broker", cluster={"kafka_request_max_bytes": 50_000}) as broker:
        monkeypatch.setenv("RPK_BROKERS", broker.bootstrap)
        assert invoke("topic", "create", "t").status == 0
        yield broker


def unwrapped(result):
    return " ".join(result.stderr.split())


def test_record_above_the_request_limit(invoke, broker):
    result = invoke(
        "topic", "produce", "t", "-z", "none", "--delivery-timeout", "2s", stdin="x" * 60_000 + "\n"
    )
    assert result.status == 1
    assert "disconnects above 50000 (kafka_request_max_bytes" in unwrapped(result)
    assert "the limit is 50000 (kafka_request_max_bytes" in broker.log()


def test_batch_of_small_records_above_the_request_limit(invoke, broker, monkeypatch):
    monkeypatch.setenv("RPK_ADMIN_HOSTS", broker.admin_url)
    records = ("x" * 30_000 + "\n") * 30
    result = invoke("topic", "produce", "t", "-z", "none", "--delivery-timeout", "2s", stdin=records)
    assert result.status == 1
    assert "the limit is 50000 (kafka_request_max_bytes" in unwrapped(result)


def test_copy_above_the_request_limit(invoke, broker, monkeypatch):
    monkeypatch.setenv("RPK_ADMIN_HOSTS", broker.admin_url)
    assert invoke("cluster", "config", "set", "kafka_request_max_bytes", "90000").status == 0
    assert invoke("topic", "produce", "t", "-z", "none", stdin="x" * 60_000 + "\n").status == 0
    assert invoke("cluster", "config", "set", "kafka_request_max_bytes", "50000").status == 0
    result = invoke("topic", "copy", "t", "copied", "--timeout", "3s")
    assert result.status != 0
    assert "disconnects above 50000 (kafka_request_max_bytes" in unwrapped(result), result.stderr


def test_record_that_bypasses_librdkafka_above_the_request_limit(invoke, broker):
    flags = ("-z", "none", "-f", r"%d %v\n", "--delivery-timeout", "2s", "--timeout", "2s")
    assert invoke("topic", "alter-config", "t", "--set", "retention.ms=-1").status == 0
    result = invoke("topic", "produce", "t", *flags, stdin="0 " + "x" * 60_000 + "\n")
    assert result.status == 1
    assert "disconnects above 50000 (kafka_request_max_bytes" in unwrapped(result), result.stderr


def test_record_that_decompresses_too_far(invoke, broker):
    result = invoke("topic", "produce", "t", "-z", "zstd", *LARGE, stdin="x" * (17 << 20) + "\n")
    limit = (
        "more than 16777216 bytes, the broker's fixed limit for a batch (the larger of 16 MiB and 100 times"
    )
    assert result.status == 1
    assert limit in unwrapped(result)
    wait_until(lambda: limit in broker.log())


def test_record_above_the_topics_decompressed_size(invoke, broker):
    assert invoke("topic", "create", "small", "-c", "max.decompressed.message.bytes=2000").status == 0
    result = invoke("topic", "produce", "small", "-z", "zstd", stdin="x" * 3000 + "\n")
    assert result.status == 1
    assert "max.decompressed.message.bytes is 2000" in unwrapped(result)
