"""Doctor finds nothing on a secure cluster that serves Java and librdkafka applications with default settings."""

import itertools
import json
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing
from pathlib import Path

import pytest
from confluent_kafka import Consumer, Producer

from tests.support.brokers.local_cluster import LocalCluster
from tests.support.external import apache_kafka
from tests.support.external.java_process import java, running

pytestmark = [pytest.mark.soak, pytest.mark.timeout(600)]

OBSERVED_S = 70
"""Longer than the age from which doctor suspects pending records."""
RUNS_MIN = 4
"""More than the occurrences from which brokers report a recurring failure."""


def run_librdkafka(settings, topic, stopping):
    """Run a producer, transactions, a group and short jobs. Return the values that the group received."""
    plain, transactional = Producer(settings), Producer({**settings, "transactional.id": topic})
    transactional.init_transactions(60)
    values = set()
    with closing(Consumer({**settings, "group.id": topic})) as consumer:
        consumer.subscribe([topic])
        for turn in itertools.takewhile(lambda _: not stopping.wait(0.3), itertools.count()):
            for index in range(50):
                plain.produce(topic, "plain", f"{turn}-{index % 10}")
            assert plain.flush(60) == 0
            if turn % 10 == 0:
                transactional.begin_transaction()
                transactional.produce(topic, "transactional")
                transactional.commit_transaction(60)
                job = Producer(settings)
                job.produce(topic, "job")
                assert job.flush(60) == 0
                del job
            values.update(each.value() for each in consumer.consume(1000, 0))
    return values


def test_repeated_runs_find_nothing(tmp_path):
    if reason := apache_kafka.missing():
        pytest.skip(reason)
    program = Path(__file__).with_name("Applications.java")
    class_path = apache_kafka.compiled(program, f"{apache_kafka.libraries()}/*", tmp_path)
    local, stopping = LocalCluster(tmp_path), threading.Event()
    with ExitStack() as stack:
        stack.callback(local.purge)
        started = local.json("container", "start", "--secure", "-n", "3", "--any-port", "--user", "app")
        (password,) = (each["password"] for each in started["created"] if each["kind"] == "user")
        local.rpk("topic", "create", "java", "librdkafka", "-p", "90", "-r", "3")
        common = {
            "bootstrap.servers": local.addresses(0, 1, 2),
            "security.protocol": "SASL_SSL",
            "sasl.mechanism": "SCRAM-SHA-256",
        }
        properties = common | {
            "ssl.truststore.type": "PEM",
            "ssl.truststore.location": started["ca_file"],
            "sasl.jaas.config": "org.apache.kafka.common.security.scram.ScramLoginModule required "
            f'username="app" password="{password}";',
        }
        path = tmp_path / "client.properties"
        path.write_text("".join(f"{key}={value}\n" for key, value in properties.items()))
        jvm = stack.enter_context(
            running(java(class_path, program.stem, path, "java"), tmp_path / "java.log")
        )
        settings = common | {
            "ssl.ca.location": started["ca_file"],
            "sasl.username": "app",
            "sasl.password": password,
        }
        values = stack.enter_context(ThreadPoolExecutor(1)).submit(
            run_librdkafka, settings, "librdkafka", stopping
        )
        stack.callback(stopping.set)
        jvm.wait_until(lambda: "committed" in jvm.log(), "the first commit")

        findings, runs, until_s = [], 0, time.monotonic() + OBSERVED_S
        while runs < RUNS_MIN or time.monotonic() < until_s:
            # The checks that an ordinary user may not make must not become findings either.
            for login in ({"RPK_USER": "app", "RPK_PASS": password}, {}):
                report = local.rpk("doctor", "--format", "json", expected=None, **login)
                document = json.loads(report.stdout)
                findings += document["findings"] + document["advice"]
            runs += 1
        assert jvm.process.poll() is None, jvm.log()
    assert not findings, "\n".join(
        f"{each['area']}: {each['finding']}: {each['evidence']}" for each in findings
    )
    assert values.result() == {b"plain", b"transactional", b"job"}
