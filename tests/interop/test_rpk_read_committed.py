"""Tests of `rpk topic consume` on a topic with open and aborted transactions."""

import subprocess
import sys
from pathlib import Path

import pytest
from confluent_kafka import Producer
from confluent_kafka.admin import AdminClient

from tests.interop.topics import create_visible_topic

pytestmark = [pytest.mark.interop, pytest.mark.timeout(240)]


def consume(bootstrap, topic, *flags, status=0):
    done = subprocess.run(
        [
            str(Path(sys.executable).with_name("rpk")),
            "topic",
            "consume",
            topic,
            "-o",
            ":end",
            "-f",
            "%v\n",
            "-X",
            f"brokers={bootstrap}",
            *flags,
        ],
        capture_output=True,
        text=True,
        timeout=100,
        check=False,
    )
    assert done.returncode == status, done.stderr
    return done.stderr if status else done.stdout.split()


def test_read_committed_skips_aborted_records_and_stops_at_open_ones(bootstrap, topic):
    admin = AdminClient({"bootstrap.servers": bootstrap})
    create_visible_topic(admin, topic, 1)
    producer = Producer({"bootstrap.servers": bootstrap, "transactional.id": topic, "log_level": 0})
    producer.init_transactions(60)
    for value, finish in (("kept", producer.commit_transaction), ("dropped", producer.abort_transaction)):
        producer.begin_transaction()
        producer.produce(topic, value)
        producer.flush(60)
        finish(60)
    producer.begin_transaction()
    producer.produce(topic, "open")
    assert producer.flush(60) == 0
    assert consume(bootstrap, topic, "--read-committed=false") == ["kept", "dropped", "open"]
    assert consume(bootstrap, topic) == ["kept"]
    assert consume(bootstrap, topic, "-f", "%v %a{transactional-bit}\n") == ["kept", "1"]
    producer.commit_transaction(60)
    # The last offset is that of the transaction's marker.
    assert consume(bootstrap, topic, "-o", "-1", "-n", "1") == ["open"]
    assert consume(bootstrap, topic, "--tail", "2", "-o", ":end") == ["kept", "open"]
    producer.begin_transaction()
    producer.produce(topic, "pending")
    assert producer.flush(60) == 0
    plain = Producer({"bootstrap.servers": bootstrap})
    plain.produce(topic, "hidden")
    assert plain.flush(60) == 0
    assert f"behind the transaction of {topic} " in consume(bootstrap, topic, "--timeout", "10s", status=3)
    producer.abort_transaction(60)
    assert consume(bootstrap, topic) == ["kept", "open", "hidden"]
