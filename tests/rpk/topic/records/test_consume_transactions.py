"""A read with an end covers all that was committed at its start, whichever transactions are open."""

from contextlib import contextmanager

import pytest
from confluent_kafka import Producer

from rpk.topic.consume import monitor
from tests.support.data.sample_records import produce
from tests.support.waiting import WAIT_SECONDS_MAX

pytestmark = pytest.mark.integration

READS = [
    "-o :end",
    "-o :end -f %v%a{control-bit}",
    "-o :end -g {}",
    "--idle-timeout 1ms",
    "-o :end --tail 9",
]


@contextmanager
def open_transaction(rpk, topic, name="pending"):
    producer = Producer({"bootstrap.servers": rpk.brokers, "transactional.id": f"{name}-{topic}"})
    producer.init_transactions(WAIT_SECONDS_MAX)
    producer.begin_transaction()
    producer.produce(topic, "o", partition=0)
    assert producer.flush(WAIT_SECONDS_MAX) == 0
    yield producer
    producer.purge()


def arguments(topic, flags):
    return "consume", topic, "-f", "%v", *flags.replace("{}", topic).split()


def letters(stdout):
    return stdout.replace(b"0", b"")


@pytest.fixture
def topic(rpk, new_topic):
    name = new_topic()
    rpk.produce(name, b"a\n")
    return name


@pytest.mark.parametrize("flags", READS)
def test_only_open_and_aborted_records_at_the_end_cause_no_wait(rpk, topic, flags):
    with open_transaction(rpk, topic):
        produce(rpk.brokers, topic, [b"x"], transaction="abort")
        stdout, stderr = rpk(*arguments(topic, flags))
    assert (letters(stdout), stderr) == (b"a", "")


@pytest.mark.parametrize("transaction", [None, "commit"])
@pytest.mark.parametrize("flags", READS)
def test_hidden_records_fail_the_read_with_the_name_of_the_transaction(
    invoke, rpk, topic, monkeypatch, flags, transaction
):
    monkeypatch.setattr(monitor, "TRANSACTION_S", 0.5)
    monkeypatch.setattr(monitor, "INTERVAL_S", 0.1)
    with open_transaction(rpk, topic):
        produce(rpk.brokers, topic, [b"b"], transaction=transaction)
        done = invoke("topic", *arguments(topic, flags), "-X", f"brokers={rpk.brokers}")
    assert done.status == 3
    assert (
        f"behind the transaction of pending-{topic} that is open in {topic}/0 since offset 1" in done.stderr
    )


def test_query_and_timeout_name_the_transaction_too(rpk, topic):
    with open_transaction(rpk, topic):
        rpk.produce(topic, b"b\n")
        for command in (("query", f"select count(*) from {topic}"), ("consume", topic, "-o", "2:end")):
            stdout, stderr = rpk(*command, "--timeout", "5s", status=3)
            assert (stdout, f"pending-{topic}" in stderr) == (b"", True)


@pytest.mark.parametrize(("outcome", "expected"), [("commit", b"aob"), ("abort", b"ab")])
def test_the_read_waits_for_a_transaction_that_ends(rpk, topic, outcome, expected):
    with open_transaction(rpk, topic) as producer:
        rpk.produce(topic, b"b\n")
        with rpk.start(*arguments(topic, "-o :end")) as reader:
            assert f"for the transaction of pending-{topic}" in reader.stderr.readline().decode()
            getattr(producer, f"{outcome}_transaction")(WAIT_SECONDS_MAX)
            assert reader.communicate(timeout=WAIT_SECONDS_MAX)[0] == expected
    assert reader.returncode == 0


def test_a_drain_does_not_wait_for_the_open_records_of_another_member(rpk, topic):
    with open_transaction(rpk, topic), rpk.start(*arguments(topic, "-g {}")) as owner:
        try:
            assert owner.stdout.read(1) == b"a"
            assert rpk(*arguments(topic, "-g {} -o :end")) == (b"", "")
        finally:
            owner.kill()


def test_markers_and_aborted_records_do_not_bound_a_time_range(rpk, new_topic):
    topic, base = new_topic(), 10**12
    for value, time_ms, outcome in (
        (b"x", 9, "abort"),
        (b"a", 1, "commit"),
        (b"b", 5, "commit"),
        (b"c", 2, "commit"),
    ):
        produce(rpk.brokers, topic, [{"value": value, "timestamp": base + time_ms}], transaction=outcome)
    assert rpk("consume", topic, "-o", f"@{base + 5}:end", "-f", "%v")[0] == b"bc"
    assert rpk("consume", topic, "-o", f"@{base}:{base + 5}", "-f", "%v", "--full-scan=false")[0] == b"a"


@pytest.mark.parametrize("count", [1, 2, 1001, 1004, 5000])
def test_a_tail_counts_committed_records(rpk, new_topic, count):
    topic, values = new_topic(), [b"%d" % number for number in range(1003)]
    produce(rpk.brokers, topic, values[:1001])
    for value in values[1001:]:
        produce(rpk.brokers, topic, [value], transaction="commit")
        produce(rpk.brokers, topic, [b"aborted"] * 7, transaction="abort")
    assert rpk.consume(topic, "--tail", str(count), "-f", "value").split() == values[-count:]
    assert int(rpk("query", f"select count(*) from {topic}", "-o", f"-{count}", "--no-headers")[0]) == min(
        count, 1003
    )
