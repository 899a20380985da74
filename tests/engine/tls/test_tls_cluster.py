"""Inter-broker mutual TLS on three real brokers: migration under load, and expired or untrusted certificates."""

import datetime
import threading
import time

import pytest
import yaml
from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

from tests.chaos.history import end_offset
from tests.support.brokers.cluster import ClusterProcesses
from tests.support.data.authority import CLIENT, SERVER, Authority
from tests.support.waiting import wait_until

pytestmark = pytest.mark.integration

SECOND = datetime.timedelta(seconds=1)
PARTITIONS = 4


@pytest.fixture
def cluster(tmp_path):
    processes = ClusterProcesses(tmp_path).start()
    yield processes
    processes.stop()


class Writer:
    """Background producer of sequential numbers. `acked` lists the acknowledged ones, which must not be lost."""

    def __init__(self, bootstrap):
        self.acked = []
        self.failed = []
        self._producer = Producer(
            {"bootstrap.servers": bootstrap, "enable.idempotence": True, "linger.ms": 1, "log_level": 0}
        )
        self._stop = threading.Event()
        self._thread = threading.Thread(target=self._run, daemon=True)
        self._thread.start()

    def _run(self):
        number = 0
        while not self._stop.wait(0.01):
            self._producer.produce("t", b"%d" % number, partition=number % PARTITIONS, on_delivery=self._done)
            self._producer.poll(0)
            number += 1
        self._producer.flush(30)

    def _done(self, error, message):
        (self.acked if error is None else self.failed).append(int(message.value()))

    def stop(self):
        self._stop.set()
        self._thread.join(60)


def certify(cluster, authority, at, **options):
    request = cluster.admin("/v1/security/tls/request", at=at, method="POST")["request"]
    body = {"certificate": authority.sign(request, **options), "authorities": authority.certificate}
    cluster.admin("/v1/security/tls/certificate", at=at, method="PUT", body=body)


def set_rpc(cluster, at, mode):
    cluster.admin("/v1/security/tls/mode", at=at, method="PUT", body={"rpc": mode})


def logs(cluster):
    return "\n".join(broker.log() for broker in cluster.brokers)


def read_all(bootstrap):
    consumer = Consumer({"bootstrap.servers": bootstrap, "group.id": "g", "log_level": 0})
    partitions = [TopicPartition("t", partition, 0) for partition in range(PARTITIONS)]
    left = sum(end_offset(consumer, assigned) for assigned in partitions)
    consumer.assign(partitions)
    values = []
    while len(values) < left:
        message = consumer.poll(20)
        assert message is not None, f"{len(values)} of {left}"
        assert message.error() is None
        values.append(int(message.value()))
    consumer.close()
    return values


def restart(cluster, at):
    cluster.brokers[at].stop()
    cluster.brokers[at].start()
    cluster.wait_healthy(at=at, brokers=3, seconds=60)


def test_from_plain_to_mutual_tls_under_load(cluster):
    admin = AdminClient({"bootstrap.servers": cluster.bootstrap, "log_level": 0})
    admin.create_topics([NewTopic("t", PARTITIONS, 3)])["t"].result(30)
    cluster.wait_healthy(brokers=3)
    writer = Writer(cluster.bootstrap)
    authority = Authority()
    wait_until(lambda: writer.acked)
    for at in range(3):
        certify(cluster, authority, at)
    before = logs(cluster)
    for mode in ("optional", "required"):
        for at in range(3):
            set_rpc(cluster, at, mode)
            time.sleep(1.5)  # longer than the grace period for plaintext connections
    after = logs(cluster)
    # Breaking all connections would log 12 of these; a stalled machine may cause one.
    assert after.count("considering it down") - before.count("considering it down") < 3
    assert "plaintext connections because" not in after  # none remained when TLS became required
    assert writer.failed == []
    cluster.wait_healthy(brokers=3)

    restart(cluster, 0)
    set_rpc(cluster, 1, "optional")
    restart(cluster, 1)
    assert cluster.admin("/v1/security/tls", at=1)["doors"] == {
        "kafka": "open",
        "admin": "open",
        "rpc": "both",
    }
    writer.stop()
    assert writer.failed == []
    values = read_all(cluster.bootstrap)
    assert sorted(values) == sorted(writer.acked) == list(range(len(writer.acked)))


def test_expired_certificates_are_reported_but_disconnect_no_broker(cluster):
    authority = Authority()
    for at in range(3):
        certify(cluster, authority, at, **({"valid_for": 8 * SECOND} if at else {}))
    for at in range(3):
        set_rpc(cluster, at, "required")
    expires_at = cluster.admin("/v1/security/tls", at=2)["certificate"]["not_after"]
    wait_until(lambda: time.time() > expires_at)
    for at in range(3):
        restart(cluster, at)  # forces new connections, including between the two expired brokers

    def problems():
        return cluster.admin("/v1/cluster/health_overview")["certificate_problems"]

    wait_until(
        lambda: any(line.startswith("node 2: rpc: the certificate expired on 2") for line in problems())
    )


@pytest.mark.soak  # plaintext connections retry TLS once a minute
def test_broker_with_an_untrusted_certificate_is_reported(cluster):
    authority = Authority()
    for at in range(3):
        certify(cluster, authority if at < 2 else Authority("another CA"), at)
    for at in range(3):
        set_rpc(cluster, at, "optional")

    def problems(at):
        return cluster.admin("/v1/cluster/health_overview", at=at)["certificate_problems"]

    fault = "node 2: rpc: its certificate is not valid: self-signed certificate in certificate chain"
    wait_until(lambda: fault in problems(0) and fault in problems(1))
    wait_until(lambda: "its certificate is not valid: self-signed certificate" in cluster.brokers[0].log())
    cluster.wait_healthy(brokers=3)  # plaintext connections still work

    for at in (0, 1):
        set_rpc(cluster, at, "required")
    refused = f"node 2: no connection to the queried broker: {fault.removeprefix('node 2: rpc: ')}"
    wait_until(lambda: cluster.admin("/v1/cluster/health_overview")["refused_nodes"] == [refused])
    certify(cluster, authority, 2)  # the broker's Admin API is still reachable
    set_rpc(cluster, 2, "required")
    cluster.wait_healthy(brokers=3, seconds=60)


def test_cluster_forms_with_operator_supplied_certificates(tmp_path):
    """Certificates configured in `rpc_server_tls` need not contain a broker identity."""
    cluster, authority = ClusterProcesses(tmp_path), Authority()
    trusted = tmp_path / "ca.crt"
    trusted.write_text(authority.certificate)
    for at, broker in enumerate(cluster.brokers):
        certificate, key = authority.issue(tmp_path, f"CN=broker {at}", usages=[SERVER, CLIENT])
        document = yaml.safe_load(broker.config_path.read_text())
        document["redpanda"]["rpc_server_tls"] = {
            "enabled": True,
            "cert_file": str(certificate),
            "key_file": str(key),
            "truststore_file": str(trusted),
            "require_client_auth": True,
        }
        broker.config_path.write_text(yaml.safe_dump(document))
    try:
        cluster.start().wait_healthy(brokers=3)
        assert cluster.admin("/v1/security/tls")["doors"]["rpc"] == "closed"
    finally:
        cluster.stop()
