"""`rpk topic produce --partitioner` sends a key to the partition that the real client chooses."""

import json
import subprocess
import sys

import pytest
from confluent_kafka import Producer

from tests.interop.scenario import PROGRAMS, go_files
from tests.support.external.apache_kafka import QUICK_JAVA

pytestmark = [pytest.mark.interop, pytest.mark.timeout(600)]
KEYS = [f"user-{number}{'é' * (number % 4)}" for number in range(60)]


@pytest.fixture
def rpk(bundled_bootstrap, topic):
    """A function that runs an `rpk topic` command on a new topic and returns the lines of its output."""

    def run(verb, *flags, stdin=""):
        command = [sys.executable, "-m", "rpk", "topic", verb, topic, "-X", f"brokers={bundled_bootstrap}"]
        return subprocess.check_output(
            [*command, *flags], input=stdin, encoding="utf-8", timeout=100
        ).splitlines()

    run("create", "-p", "7", "-c", "retention.ms=-1")
    return run


def assert_tombstones_follow(rpk, keys, *flags):
    written = sorted(rpk("consume", "-o", ":end", "-f", r"%k %p\n"))
    assert len(written) == len(keys)
    # Plain records, those with a timestamp and those with timestamp 0 take different paths.
    for layout, prefix in ((r"%k:%v\n", ""), (r"%d %k:%v\n", "5 "), (r"%d %k:%v\n", "0 ")):
        lines = "".join(f"{prefix}{key}:\n" for key in keys)
        assert sorted(rpk("produce", "-Z", "-f", layout, "-o", r"%k %p\n", *flags, stdin=lines)) == written


def test_java_is_the_default(rpk, bundled_bootstrap, topic, java_class_path):
    keys = ["", *KEYS]
    program = [*QUICK_JAVA, "-cp", java_class_path, PROGRAMS / "Keys.java", bundled_bootstrap, topic]
    subprocess.run([*program, *(key.encode().hex() for key in keys)], check=True, timeout=200)
    assert_tombstones_follow(rpk, keys)


def test_librdkafka(rpk, bundled_bootstrap, topic):
    producer = Producer({"bootstrap.servers": bundled_bootstrap})
    for key in KEYS:
        producer.produce(topic, "value", key)
    assert not producer.flush(60)
    assert_tombstones_follow(rpk, KEYS, "--partitioner", "librdkafka")


@pytest.mark.soak
def test_sarama(rpk, bundled_bootstrap, topic, go_module):
    keys = ["", *KEYS]
    program = ["go", "run", *go_files("sarama_keys.go"), bundled_bootstrap, topic]
    subprocess.run([*program, *keys], cwd=go_module, check=True, timeout=500)
    assert_tombstones_follow(rpk, keys, "--partitioner", "sarama")


@pytest.mark.parametrize("name", ["murmur2", "crc32", "fnv1a"])
def test_null_and_empty_keys_stay_distinct(rpk, name):
    records = [{"key": key, "timestamp": timestamp} for key in (None, "") for timestamp in (0, 5)]
    rpk("produce", "-f", "json", "--partitioner", name, stdin="".join(map(json.dumps, records)))
    keys = [json.loads(line).get("key") for line in rpk("consume", "-o", ":end", "-f", "ndjson")]
    assert (keys.count(None), keys.count("")) == (2, 2)
