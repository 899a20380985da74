"""Produces, consumes and runs storage commands against a real broker with tiered storage."""

import json
import subprocess
import sys
import time
import urllib.request
from pathlib import Path

from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition

from tests.support.file_sizes import total_size
from tests.support.waiting import wait_until


def value(number):
    return b"%08d" % number + bytes(92)


def produce(broker, topic, numbers):
    producer = Producer({"bootstrap.servers": broker.bootstrap, "batch.size": 4000})
    failed = []
    for number in numbers:
        producer.produce(
            topic, value(number), partition=0, on_delivery=lambda error, _: error and failed.append(error)
        )
    assert producer.flush(60) == 0
    assert not failed


def read_all(broker, topic, offset, end, **config):
    """Return (offset, value) of all records from `offset` on."""
    consumer = Consumer(
        {
            "bootstrap.servers": broker.bootstrap,
            "group.id": "none",
            "auto.offset.reset": "error",
            "enable.partition.eof": True,
            **config,
        }
    )
    try:
        consumer.assign([TopicPartition(topic, 0, offset)])
        actual = []
        while True:
            message = consumer.poll(60)
            assert message is not None, f"nothing came after {len(actual)} records"
            if message.error():
                assert message.error().name() == "_PARTITION_EOF", message.error()
                if message.offset() >= end:
                    return actual
                continue
            actual.append((message.offset(), message.value()))
    finally:
        consumer.close()


def list_offset(admin, topic, spec):
    for _ in range(100):
        futures = admin.list_offsets({TopicPartition(topic, 0): spec})
        try:
            return next(iter(futures.values())).result(30).offset
        except KafkaException as error:  # the broker was restarted
            assert error.args[0].name() in {"_NOENT", "NOT_LEADER_FOR_PARTITION"}, error
            time.sleep(0.1)
    raise AssertionError(f"{topic} has no leader")


def run_rpk(broker, *line):
    command = [
        Path(sys.executable).with_name("rpk"),
        *line,
        "-X",
        f"admin.hosts={broker.admin_url.removeprefix('http://')}",
        "-X",
        f"brokers={broker.bootstrap}",
    ]
    actual = subprocess.run(command, capture_output=True, text=True, timeout=120, check=False)
    assert actual.returncode == 0, actual.stderr
    return actual.stdout


def local_bytes(broker, topic):
    return total_size(broker.data_directory.glob(f"kafka/{topic}/0_*/*.log"))


def migration(broker, number):
    with urllib.request.urlopen(f"{broker.admin_url}/v1/migrations/{number}", timeout=60) as response:
        return json.load(response)


def state(broker, number):
    return migration(broker, number)["state"]


def start_migration(broker, *words):
    return json.loads(run_rpk(broker, "cluster", "storage", *words, "--format", "json"))["id"]


def finish_migration(broker, number, *, kills):
    """Wait for the operation to finish. With `kills`, kill the broker in each observed state."""
    seen = set()

    def is_finished():
        actual = state(broker, number)
        if kills and actual not in seen:
            seen.add(actual)
            broker.kill()
            broker.start()
        return state(broker, number) == "finished"

    wait_until(is_finished, "the migration finishes")


def rpk(broker, *line):
    hosts = (
        "-X",
        f"admin.hosts={broker.admin_url.removeprefix('http://')}",
        "-X",
        f"brokers={broker.bootstrap}",
    )
    command = [Path(sys.executable).with_name("rpk"), "cluster", *line, *hosts]
    done = subprocess.run(command, capture_output=True, text=True, timeout=300, check=False)
    return done.returncode, done.stdout, done.stderr


def restore(broker, *flags):
    return rpk(broker, "storage", "restore", "start", "--wait", "--polling-interval", "50ms", *flags)
