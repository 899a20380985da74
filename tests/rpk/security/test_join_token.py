"""Tests of adding real brokers to a secured cluster with `rpk security join-token`."""

import os
import socket
import ssl
import stat
import time
from pathlib import Path

import pytest

from engine.rpc.frame import Kind, encode_frame
from engine.rpc.hello import Field, Hello, Identity, encode_hello
from engine.security.authority import CertifiedKey, new_node
from engine.security.join_token import decode
from rpk.client.deadline import Deadline
from rpk.client.kafka.connection import Connection
from rpk.config.settings import Tls
from rpk.out.errors import RpkError
from tests.support.brokers.broker import BrokerFailed, BrokerProcess
from tests.support.brokers.local_cluster import LocalCluster
from tests.support.waiting import wait_until

pytestmark = [pytest.mark.integration, pytest.mark.timeout(600), pytest.mark.usefixtures("forked_commands")]


class SecuredCluster:
    """A one-broker cluster secured by `rpk security enable`, plus the brokers that a test adds."""

    def __init__(self, directory):
        self.directory = directory
        self.user = LocalCluster(directory / "user")
        (directory / "user").mkdir()
        self.first = BrokerProcess(directory / "first").start()
        self.started = [self.first]
        addresses = ("-s", f"brokers={self.first.bootstrap}", "-s", f"admin.hosts={self.first.admin_url}")
        self.user.rpk("profile", "create", "open", *addresses)
        self.user.rpk("security", "enable")

    @property
    def ca_file(self):
        (ca_path,) = Path(self.user.environment["HOME"], ".config").rglob("ca.pem")
        return str(ca_path)

    def token(self, *words):
        path = self.directory / "token"
        path.write_text(self.user.rpk("security", "join-token", *words).stdout)
        return path

    def new(self, name, token):
        """Create, without starting, a broker with an empty data directory and the join token file `token`."""
        broker = BrokerProcess(
            self.directory / name, node={"node_id": None}, arguments=("--join-token-file", str(token))
        )
        self.started.append(broker)
        return broker

    def refused(self, name, token):
        """Assert that a new broker fails to start with `token`, and return its error line."""
        broker = self.new(name, token)
        with pytest.raises(BrokerFailed):
            broker.start()
        assert not (broker.data_directory / "cluster_members").exists()
        return [line for line in broker.log().splitlines() if line.startswith("redpanda: ")][-1]

    def nodes(self):
        return [row["id"] for row in self.user.json("cluster", "info")["brokers"]]

    def stop(self):
        for broker in self.started:
            broker.kill()


@pytest.fixture
def secured(tmp_path):
    cluster = SecuredCluster(tmp_path)
    yield cluster
    cluster.stop()


def is_refused(broker, tls):
    """Assert that the broker's Kafka listener rejects an unauthenticated client, and return True."""
    connection = Connection(
        broker.bootstrap, tls=tls, sasl=None, client_id="x", dial_timeout_s=5, deadline=Deadline(10)
    )
    with pytest.raises(RpkError):
        connection.open().metadata([])
    return True


def test_joined_broker_requires_tls_and_sasl_like_the_others(secured):
    rpk, json_of = secured.user.rpk, secured.user.json
    second = secured.new("second", secured.token()).start()
    assert secured.nodes() == [0, 1]
    rpk("topic", "create", "t", "-r", "2")
    rpk("topic", "produce", "t", stdin="a record\n")
    assert rpk("topic", "consume", "t", "-n", "1", "-f", "%v\n").stdout == "a record\n"

    folder = second.data_directory / "tls"
    assert {stat.S_IMODE(os.stat(folder / name).st_mode) for name in ("signer.pem", "node-1.pem")} == {0o600}
    assert is_refused(second, None)
    assert is_refused(second, Tls(ca_file=secured.ca_file))
    # On separate hosts the brokers would share one port number and be discovered automatically.
    hosts = (
        f"admin.hosts={secured.first.address}:{secured.first.admin_port},{second.address}:{second.admin_port}"
    )
    rpk("profile", "set", hosts)
    ports = ("kafka_tls", "kafka_login", "admin_tls", "rpc_tls", "error")
    status = json_of("security", "status")
    first, joined = ([broker[name] for name in ports] for broker in status["brokers"])
    assert first == joined == ["required", "required", "required", "required", None]
    assert "" not in [client["software"] for client in status["clients"]], "who joins is no client"
    assert json_of("cluster", "health")["is_healthy"]

    second.stop()
    second.start()  # restarts although its join token has been used
    refusal = secured.refused("thief", secured.directory / "token")
    assert "the join token has been used: broker 1 joined with it; run rpk security join-token" in refusal
    wait_until(
        lambda: "a new broker on 127.0.0.1 may not join: the join token has been used" in secured.first.log()
    )

    assert [row["name"] for row in json_of("security", "rotate", "certificates")] == ["0", "1"]
    assert "nothing was changed" in json_of("security", "enable")["message"]
    rpk("security", "disable", "--force")
    for broker in json_of("security", "status", "-X", hosts)["brokers"]:
        assert [broker[name] for name in (*ports, "certificate")] == ["off", "off", "off", "off", None, None]


def test_join_rejects_bad_tokens_and_client_certificates(secured, tmp_path):
    token = secured.token("--for", "1s")
    ends_at = decode(token.read_text()).ends
    wait_until(lambda: time.time() > ends_at)
    assert "the join token expired at 2" in secured.refused("late", token)
    cut = tmp_path / "half"
    cut.write_text(token.read_text()[:-20])
    assert "cannot be used: it is corrupt or incomplete" in secured.refused("cut", cut)
    assert "cannot be read: No such file" in secured.refused("none", tmp_path / "nowhere")

    # A client certificate is rejected even if the cluster's CA signed it.
    ca = Path(secured.ca_file)
    client_pair = new_node(
        CertifiedKey(ca.read_text(), ca.with_name("ca-key.pem").read_text()), "client", ["localhost"]
    )
    (tmp_path / "client.pem").write_text(client_pair.key + client_pair.certificate)
    context = ssl.create_default_context(cafile=secured.ca_file)
    context.load_cert_chain(tmp_path / "client.pem")
    hello = encode_hello(Hello(identity=Identity(fields={Field.NONCE: bytes(32)})))
    with (
        socket.create_connection(("127.0.0.1", secured.first.rpc_port), timeout=10) as plain,
        context.wrap_socket(plain, server_hostname="localhost") as link,
    ):
        link.sendall(b"".join(encode_frame(Kind.HELLO, 0, 0, (hello,))))
        response = link.makefile("rb").read()
        assert b"its certificate does not match the broker identity that it claims" in response


def test_join_rejects_data_directory_of_another_cluster(secured):
    other = secured.new("other", secured.token())
    flags, other.arguments = other.arguments, ()
    other.start().stop()  # bootstraps a separate cluster
    before = (other.data_directory / "node_uuid").read_bytes()
    other.arguments = flags
    with pytest.raises(BrokerFailed, match="start with an empty data_directory"):
        other.start()
    assert (other.data_directory / "node_uuid").read_bytes() == before


def test_broker_killed_while_joining_resumes_without_its_token(secured):
    second = secured.new("second", "")
    second.arguments = ()
    second.environment["RPK_JOIN_TOKEN"] = secured.token().read_text()
    second.spawn()
    wait_until((second.data_directory / "tls" / "state").exists)
    second.kill()
    del second.environment["RPK_JOIN_TOKEN"]
    second.start()
    assert secured.nodes() == [0, 1]


def test_every_shard_of_a_host_gets_a_certificate(secured):
    host = secured.new("host", secured.token())
    host.arguments += ("--smp=2", "--overprovisioned", "--memory=1G")
    host.start()
    assert secured.nodes() == [0, 1, 2]
    wait_until(lambda: secured.user.json("cluster", "health", expected=None)["is_healthy"])
