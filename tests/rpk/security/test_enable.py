"""Tests of `rpk security enable` on three real brokers, with connected clients and interrupted runs."""

import json
import os
import re
import signal
import subprocess
import threading
from pathlib import Path

import pytest
from confluent_kafka import Producer

from rpk.client.deadline import Deadline
from rpk.client.kafka.connection import Connection
from rpk.config.settings import Sasl, Tls
from rpk.out.errors import RpkError
from tests.rpk.security.sharded_cluster import ShardedCluster
from tests.support.brokers.local_cluster import RPK

pytestmark = [pytest.mark.integration, pytest.mark.timeout(600), pytest.mark.usefixtures("forked_commands")]


@pytest.fixture
def sharded(tmp_path):
    hosts = ShardedCluster(tmp_path)
    try:
        yield hosts.start(3)
    finally:
        hosts.purge()


def files(cluster):
    return sorted(Path(cluster.environment["HOME"], ".config", "rpk").rglob("*"))


def ca_file(cluster):
    (ca_path,) = [path for path in files(cluster) if path.name == "ca.pem"]
    return str(ca_path)


def client(address, *, tls=None, sasl=None):
    """Open a connection with the client ID `app`."""
    connection = Connection(
        address, tls=tls, sasl=sasl, client_id="app", dial_timeout_s=10, deadline=Deadline(600)
    )
    return connection.open()


class Writer:
    """A background producer with retries disabled that counts acknowledged and failed records."""

    def __init__(self, brokers, ca):
        self.acked = self.failed = 0
        self._stop = threading.Event()
        self._producer = Producer(
            {
                "bootstrap.servers": brokers,
                "security.protocol": "SASL_SSL",
                "ssl.ca.location": ca,
                "sasl.mechanism": "SCRAM-SHA-256",
                "sasl.username": "app",
                "sasl.password": "sesame-sesame",
                "enable.idempotence": False,
                "retries": 0,
                "log_level": 0,
            }
        )
        self._thread = threading.Thread(target=self._run, daemon=True)
        self._thread.start()

    def _run(self):
        while not self._stop.wait(0.01):
            self._producer.produce("written", b"x", on_delivery=self._done)
            self._producer.poll(0)
        self._producer.flush(30)

    def _done(self, error, _message):
        self.acked += error is None
        self.failed += error is not None

    def stop(self):
        self._stop.set()
        self._thread.join(60)
        self._producer = None  # dropping the reference closes the connections


def test_a_dry_run_writes_nothing(cluster):
    before = files(cluster), cluster.json("security", "user", "list")
    steps = cluster.json("security", "enable", "--dry-run")["steps"]
    assert {step["done"] for step in steps} == {False}
    assert [step["step"] for step in steps][-1] == "acls"
    assert (files(cluster), cluster.json("security", "user", "list")) == before


def test_enable_reports_plaintext_clients_and_keeps_secured_ones(sharded):
    cluster = sharded
    cluster.rpk("security", "user", "create", "app", "--password", "sesame-sesame")
    address = cluster.addresses(1)
    unauthenticated = client(address)
    stopped = cluster.rpk("security", "enable", "--wait", "1s", expected=1)
    assert "clients are connected without TLS and authentication" in stopped.stderr
    assert "app (rpk" in stopped.stderr
    assert "step 2 of 13: issue a certificate to broker 0 (and 5 more)" in stopped.stderr
    unauthenticated.metadata([])  # the connection is still open

    moved = client(address, tls=Tls(ca_file=ca_file(cluster)), sasl=Sasl("app", "sesame-sesame"))
    cluster.rpk("topic", "create", "written", "-r", "3", "-p", "3")
    writer = Writer(cluster.addresses(0, 1, 2), ca_file(cluster))
    cluster.wait(lambda: writer.acked, "nothing is written")
    refused = cluster.rpk("security", "enable", expected=1)
    assert "app (rpk" in refused.stderr
    enabled = cluster.json("security", "enable", "--force")
    assert (enabled["tls"], enabled["user"]) == (True, "admin")
    assert moved.metadata([]).brokers  # this connection survived the switch to required TLS and SASL
    written = writer.acked
    cluster.wait(lambda: writer.acked > written, "nothing is written any more")
    writer.stop()
    assert writer.failed == 0
    with pytest.raises(RpkError):
        unauthenticated.metadata([])
    with pytest.raises(RpkError):
        client(address)
    assert "nothing was changed" in cluster.json("security", "enable")["message"]
    state = cluster.json("security", "status")
    assert state["acls_in_force"]
    assert {broker["kafka_tls"] for broker in state["brokers"]} == {"required"}

    cluster.rpk("topic", "create", "orders")
    cluster.rpk("topic", "produce", "orders", stdin="x\n")
    assert cluster.rpk("topic", "consume", "orders", "-n", "1", "-f", "%v\n").stdout == "x\n"
    still = cluster.rpk("security", "disable", expected=1)
    assert "clients still use TLS" in still.stderr
    moved.metadata([])
    client(address).close()  # plaintext connections are accepted despite the failure
    moved.close()
    cluster.rpk("security", "disable")
    assert cluster.json("security", "user", "list") == ["app"]
    cluster.rpk("security", "user", "delete", "app")


def test_disable_works_from_the_original_profile(cluster):
    cluster.rpk("security", "enable", "--user", "boss", "--force")
    assert cluster.rpk("topic", "list", "--profile", "rpk-container", expected=None).returncode
    cluster.rpk("security", "disable", "--profile", "rpk-container", "--force")
    cluster.rpk("topic", "list")


@pytest.mark.parametrize(
    "step", [3, 10, *(pytest.param(step, marks=pytest.mark.soak) for step in (2, 4, 7, 8, 9, 11))]
)
def test_killed_enable_can_be_resumed_or_rolled_back(cluster, step):
    process = subprocess.Popen(
        [RPK, "security", "enable", "--force"],
        env=cluster.environment,
        stdout=subprocess.DEVNULL,
        stderr=subprocess.PIPE,
        text=True,
    )
    with process:
        for line in process.stderr:
            if re.match(rf"step {step} of", line):
                os.kill(process.pid, signal.SIGKILL)
                break
    assert process.returncode == -signal.SIGKILL
    cluster.rpk("topic", "list")
    cluster.rpk("security", "user", "list")
    if step % 2:
        cluster.rpk("security", "enable", "--force")
        cluster.rpk("topic", "list")
    cluster.rpk("security", "disable", "--force")
    state = json.loads(cluster.rpk("security", "status", "--format", "json").stdout)
    assert state["kafka_login"] in {"off", "optional"}
    assert state["superusers"] == []
    assert {broker["certificate"] for broker in state["brokers"]} == {None}
