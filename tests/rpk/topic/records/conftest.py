"""Fixtures that run `rpk topic` as a subprocess against a shared real broker."""

import json
import os
import subprocess
import sys
import uuid

import pytest

from tests.support.brokers.broker import BrokerProcess
from tests.support.brokers.forked_rpk import forked_rpk_program


class Rpk:
    """Runs `rpk topic …` in a home without settings."""

    def __init__(self, brokers, home, forked_program):
        self.environment = {
            name: value
            for name, value in os.environ.items()
            if not name.startswith(("RPK_", "REDPANDA_", "XDG_"))
        } | {"RPK_BROKERS": brokers, "HOME": str(home), "PYTHONUNBUFFERED": ""}
        self.environment["RPK_ADMIN_HOSTS"] = "127.0.0.1:1"  # a stalled producer queries the Admin API
        self.brokers = brokers
        self.forked_program = forked_program

    def start(self, *arguments, **options):
        """Start the command in a new interpreter, which the test can signal and measure."""
        return subprocess.Popen(
            [sys.executable, "-m", "rpk.cli.main", "topic", *arguments],
            env=self.environment,
            **{"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": subprocess.PIPE, **options},
        )

    def __call__(self, *arguments, stdin=b"", status=0):
        """Run the command in the fork server, assert that it exits with `status`, and return (stdout, stderr)."""
        run = subprocess.run(
            [self.forked_program, "topic", *arguments],
            env=self.environment,
            input=stdin,
            capture_output=True,
            timeout=60,
            check=False,
        )
        assert run.returncode == status, (run.returncode, run.stdout[-2000:], run.stderr.decode())
        return run.stdout, run.stderr.decode()

    def produce(self, topic, data, *arguments, **options):
        return self("produce", topic, *arguments, stdin=data, **options)

    def consume(self, topic, *arguments, **options):
        """Consume `topic` up to its current end and return stdout."""
        return self("consume", topic, "-o", ":end", *arguments, **options)[0]

    def items(self, topic, *arguments):
        """Consume `topic` up to its current end and return the records as dicts."""
        return [json.loads(line) for line in self.consume(topic, "-f", "ndjson", *arguments).splitlines()]


@pytest.fixture(scope="session")
def records_broker(tmp_path_factory):
    """A broker shared by all record tests, with topic auto-creation disabled."""
    directory = tmp_path_factory.mktemp("records-broker")
    broker = BrokerProcess(directory, cluster={"auto_create_topics_enabled": False}).start()
    yield broker
    broker.kill()


@pytest.fixture(scope="session")
def rpk(records_broker, tmp_path_factory):
    """An `Rpk` runner for the shared broker."""
    with forked_rpk_program() as program:
        yield Rpk(records_broker.bootstrap, tmp_path_factory.mktemp("home"), program)


@pytest.fixture(scope="session")
def new_topic(rpk):
    """A function that creates a uniquely named topic and returns its name."""

    def create(partitions=1):
        name = f"t{uuid.uuid4().hex[:12]}"
        rpk("create", name, "-p", str(partitions), "-c", "retention.ms=-1")
        return name

    return create


@pytest.fixture(scope="session")
def numbers(rpk, new_topic):
    """A read-only, single-partition topic with the values 0 to 9 at offsets 0 to 9, one millisecond apart."""
    topic = new_topic()
    data = "".join(f"{1_000_000_000_000 + number} k{number} {number}\n" for number in range(10))
    rpk.produce(topic, data.encode(), "-f", r"%d %k %v\n", "-o", "")
    return topic
