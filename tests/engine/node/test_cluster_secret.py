"""Inter-broker authentication with the cluster secret: bootstrap, joins, lost files, upgrades and
unauthenticated peers.
"""

import json
import shutil
import signal
import socket
import stat

import pytest
import yaml
from confluent_kafka import Producer

from engine.controller.members.cluster_secret import FILE_NAME, MAGIC, VERSION
from engine.rpc.frame import Kind, encode_frame
from engine.rpc.hello import Hello, Identity, encode_hello
from engine.storage.checked_file import unseal
from tests.support.brokers.broker import BrokerFailed, BrokerProcess
from tests.support.brokers.cluster import ClusterProcesses
from tests.support.waiting import wait_until

pytestmark = pytest.mark.integration


def secret_of(broker):
    """Return (secret, whether it is required) from the broker's disk."""
    path = broker.data_directory / FILE_NAME
    if not path.exists():
        return None, False
    assert stat.S_IMODE(path.stat().st_mode) == 0o600
    body = json.loads(bytes(unseal(MAGIC, VERSION, path.read_bytes(), FILE_NAME)))
    return body["secret"], body["required"]


def rpc_response_to(broker, data):
    """Return everything that the RPC port sends to an unauthenticated peer that sends `data`."""
    with socket.create_connection((broker.address, broker.rpc_port), timeout=20) as peer:
        peer.sendall(data)
        received = b""
        try:
            while chunk := peer.recv(4096):
                received += chunk
        except ConnectionError:
            pass
        return received


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    processes = ClusterProcesses(tmp_path_factory.mktemp("cluster"))
    try:
        yield processes.start()
    finally:
        processes.stop()


def test_bootstrap_and_joining_brokers_share_one_secret(cluster):
    cluster.wait_healthy(brokers=3)
    cluster.add()
    cluster.wait_healthy(brokers=4)
    secret, required = secret_of(cluster.brokers[0])
    assert len(bytes.fromhex(secret)) == 32
    assert required
    assert {secret_of(broker) for broker in cluster.brokers} == {(secret, True)}


def test_broker_that_lost_the_secret_file_fetches_it_again(cluster):
    broker = cluster.brokers[1]
    secret = secret_of(broker)
    broker.stop()
    (broker.data_directory / FILE_NAME).unlink()
    broker.start()
    wait_until(lambda: secret_of(broker) == secret)
    cluster.wait_healthy()


def test_a_copy_of_a_running_brokers_data_directory_is_refused(cluster, tmp_path):
    cluster.wait_healthy(brokers=len(cluster.brokers))
    original = cluster.brokers[1]
    written = len(original.log_path.read_text())
    original.signal(signal.SIGSTOP)  # as in a disk snapshot, no file is renamed during the copy
    try:
        shutil.copytree(original.data_directory, tmp_path / "data")
    finally:
        original.signal(signal.SIGCONT)
    document = yaml.safe_load(original.config_path.read_text())
    copy = BrokerProcess(tmp_path, node={"node_id": 1, "seed_servers": document["redpanda"]["seed_servers"]})
    with pytest.raises(BrokerFailed, match="broker 1 is already running on"):
        copy.start()
    cluster.wait_healthy(brokers=len(cluster.brokers))
    assert "lost the connection" not in original.log_path.read_text()[written:]


@pytest.mark.parametrize("damage", ["missing", "cut short"])
def test_broker_keeps_its_identity_after_losing_small_files(cluster, damage):
    broker = cluster.brokers[2]
    secret = secret_of(broker)
    names = (FILE_NAME, "node_uuid", "cluster_members")
    files = [broker.data_directory / name for name in names]
    uuid = files[1].read_bytes()
    broker.kill()
    for path in files:
        if damage == "missing":
            path.unlink()
        else:
            path.write_bytes(path.read_bytes()[:15])
    broker.start()
    wait_until(lambda: secret_of(broker) == secret)
    assert files[1].read_bytes() == uuid
    cluster.wait_healthy()


def test_unauthenticated_peers_learn_nothing_about_the_cluster(cluster):
    broker = cluster.brokers[0]
    uuid = bytes.fromhex(cluster.admin("/v1/cluster/uuid")["cluster_uuid"].replace("-", ""))
    member = Identity(node_id=2)
    for payload in (
        encode_hello(Hello(identity=member, version_max=2)),
        encode_hello(Hello(identity=Identity())),
    ):
        received = rpc_response_to(broker, b"".join(encode_frame(Kind.HELLO, 0, 0, (payload,))))
        assert uuid not in received
        assert len(received) < 300
    assert rpc_response_to(broker, b"\x07\x00\x00\x00" + bytes(5000)) == b""


def produce_to_all(cluster):
    """Produce a record that all three brokers acknowledge."""
    producer = Producer({"bootstrap.servers": cluster.bootstrap, "acks": "all"})
    failed = []
    producer.produce("t", b"x", on_delivery=lambda error, _: failed.append(error))
    assert producer.flush(30) == 0
    assert failed == [None]


def set_node_config(broker, **keys):
    document = yaml.safe_load(broker.config_path.read_text())
    document["redpanda"].update(keys)
    broker.config_path.write_text(yaml.safe_dump(document))


def test_broker_without_the_join_secret_cannot_join(tmp_path):
    secret, other = tmp_path / "secret", tmp_path / "other"
    secret.write_text("correct horse battery staple\n")
    other.write_text("something else entirely\n")
    cluster = ClusterProcesses(tmp_path, 1)
    (seed,) = cluster.brokers
    try:
        set_node_config(seed, join_secret_file=str(secret))
        secret.chmod(0o644)
        seed.spawn()
        assert seed.process.wait(60) == 2
        assert f"chmod 600 {secret}" in seed.log_tail(1)
        secret.chmod(0o600)
        other.chmod(0o600)
        seed.start()
        joiner = cluster.make_joiner()
        for file in (None, str(other)):
            set_node_config(joiner, join_secret_file=file)
            joiner.spawn()
            assert joiner.process.wait(60) == 1
            assert "it does not have the join secret" in joiner.log_tail(1)
        assert len(cluster.admin("/v1/brokers")) == 1
        set_node_config(joiner, join_secret_file=str(secret))
        joiner.start()
        cluster.wait_healthy(brokers=2)
        assert secret_of(joiner) == secret_of(seed)
    finally:
        cluster.stop()


def test_a_cluster_that_was_stored_without_a_secret_gets_one(cluster):
    for broker in cluster.brokers:
        broker.stop()
    for broker in cluster.brokers:
        (broker.data_directory / FILE_NAME).unlink()
    cluster.start()
    wait_until(lambda: all(secret_of(each)[1] for each in cluster.brokers))
    assert len({secret_of(each) for each in cluster.brokers}) == 1
    cluster.wait_healthy(brokers=len(cluster.brokers))
    produce_to_all(cluster)
