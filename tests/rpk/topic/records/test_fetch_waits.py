"""A read of existing records uses a short fetch wait, and one that waits for new records a long one."""

import confluent_kafka
import pytest

from rpk.client.records.librdkafka import FETCH_WAIT_MS as LONG
from rpk.client.records.librdkafka import SHORT_FETCH_WAIT_MS as SHORT
from rpk.topic.consume import session
from rpk.topic.consume.session import Selection


@pytest.fixture
def fetch_wait(invoke, rpk, monkeypatch):
    """Return a function that runs consume, and returns the fetch wait of the last client that it opened."""
    waits, consumer = [], confluent_kafka.Consumer

    def recording(config):
        waits.append(config["fetch.wait.max.ms"])
        return consumer(config)

    def run(*arguments):
        done = invoke("topic", "consume", *arguments, "-X", f"brokers={rpk.brokers}")
        assert done.status in (0, 3), done.stderr
        return waits[-1]

    monkeypatch.setattr(confluent_kafka, "Consumer", recording)
    return run


@pytest.mark.smoke
@pytest.mark.parametrize(
    ("flags", "wait_ms"),
    [
        ("-o :end", SHORT),
        ("-n 10", SHORT),
        ("--num-per-partition 3", SHORT),
        ("-o +8 -n 2", SHORT),
        ("-n 11 --idle-timeout 1ms", LONG),
        ("-o end -n 1 --idle-timeout 1ms", LONG),
        ("-n 1 --grep v:3", LONG),
        ("-o 9:end --exec true", LONG),
        ("-o :end --fetch-max-wait 70ms", 70),
        ("-n 11 --idle-timeout 1ms -X globals.fetch_max_wait=80ms", 80),
    ],
)
def test_the_wait_follows_the_records_that_exist(fetch_wait, numbers, flags, wait_ms):
    assert fetch_wait(numbers, *flags.split()) == wait_ms


@pytest.mark.smoke
def test_a_group_waits_long_once_half_of_its_lag_is_below_the_limit(fetch_wait, numbers):
    line = (numbers, "-g", f"{numbers}-waits", "-n", "4")
    assert [fetch_wait(*line), fetch_wait(*line)] == [SHORT, LONG]


@pytest.mark.smoke
def test_a_read_that_waits_after_all_continues_with_the_long_wait(invoke, rpk, new_topic, monkeypatch):
    topic, consumer = new_topic(), confluent_kafka.Consumer
    rpk.produce(topic, b"a\n", "--transactional-id", topic)

    def producing(config):
        if config["fetch.wait.max.ms"] == LONG:
            rpk.produce(topic, b"b\n")
        return consumer(config)

    monkeypatch.setattr(confluent_kafka, "Consumer", producing)
    monkeypatch.setattr(session, "LONG_IDLE_S", 0.0)
    done = invoke(
        "topic",
        "consume",
        topic,
        "-n2",
        "-f",
        "%v",
        "--timeout",
        "30s",
        "-X",
        f"brokers={rpk.brokers}",
    )
    assert (done.status, done.stdout) == (0, "ab")


@pytest.mark.parametrize(
    ("records", "per_partition", "exceeds"),
    [(0, 0, True), (7, 0, False), (8, 0, True), (0, 2, False), (0, 3, True), (5, 3, False), (6, 3, True)],
)
def test_limits_are_compared_with_the_available_records(records, per_partition, exceeds):
    assert Selection(records=records, per_partition=per_partition).exceeds([2, 5]) == exceeds
