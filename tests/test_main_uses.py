"""The main uses, with the real `rpk`, real brokers, a real client and a fake host tree."""

import os
import re
import subprocess
from contextlib import closing
from itertools import islice
from pathlib import Path

import pytest
from kafka import KafkaConsumer, KafkaProducer

from tests.support.brokers.local_cluster import RPK, LocalCluster
from tests.support.fakes.machines import MACHINES
from tests.support.waiting import WAIT_SECONDS_MAX

pytestmark = pytest.mark.smoke

README = Path(__file__).resolve().parents[1] / "README.md"
CLUSTER, TUNING = re.findall(r"```console\n(.*?)```", README.read_text(), re.S)


def assert_printed(shown, output):
    """Assert that every line shown is in the output, ignoring column widths."""
    printed = [line.split() for line in output.splitlines()]
    assert [line for line in shown if line.split() not in printed] == [], output


def test_the_readme_transcript_gives_the_output_shown(tmp_path):
    environment = {**LocalCluster(tmp_path).environment, "PATH": f"{Path(RPK).parent}:{os.environ['PATH']}"}

    def run(line):
        line = line.replace("container start", "container start --any-port")
        return subprocess.run(
            ["bash", "-o", "pipefail", "-c", line],
            env=environment,
            capture_output=True,
            text=True,
            timeout=90,
        )

    try:
        for step in CLUSTER.split("$ ")[1:]:
            command, *shown = step.splitlines()
            done = run(command)
            assert done.returncode == (10 if command == "rpk doctor" else 0), done.stdout + done.stderr
            assert_printed(shown, done.stdout + done.stderr)
    finally:
        run("rpk container purge --name demo")


def test_rpk_and_a_kafka_client_share_partitions_and_group_offsets(tmp_path):
    user = LocalCluster(tmp_path)
    keys = [f"key-{number}" for number in range(30)]
    try:
        address = user.start(3).addresses(0)
        user.rpk("topic", "create", "jobs", "-p", "3", "-r", "3")
        user.rpk(
            "topic",
            "produce",
            "jobs",
            "-z",
            "gzip",
            "-f",
            "%k %v\n",
            stdin="".join(f"{key} rpk\n" for key in keys),
        )
        settings = {"auto_offset_reset": "earliest", "consumer_timeout_ms": WAIT_SECONDS_MAX * 1000}
        with closing(KafkaConsumer("jobs", bootstrap_servers=address, group_id="g", **settings)) as consumer:
            partitions = {record.key.decode(): record.partition for record in islice(consumer, len(keys))}
            consumer.commit()
        with closing(KafkaProducer(bootstrap_servers=address, acks="all")) as producer:
            for key in keys:
                producer.send("jobs", b"client", key.encode()).get(WAIT_SECONDS_MAX)
        read = user.rpk("topic", "consume", "jobs", "-g", "g", "-n", str(len(keys)), "-f", "%k %p %v\n")
    finally:
        user.purge()
    assert sorted(read.stdout.splitlines()) == sorted(f"{key} {partitions[key]} client" for key in keys)


def test_the_readme_tuning_commands_print_the_plan_shown(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    user = LocalCluster(tmp_path)
    root = tmp_path / "host"
    root.mkdir()
    MACHINES["gcp_virtio"](root)

    for step in TUNING.split("$ rpk ")[1:]:
        command, *shown = step.splitlines()
        argv = command.split()
        done = user.rpk(*argv, *(["--root", str(root)] if "tune" in argv else []))
        assert_printed(shown, done.stdout)
