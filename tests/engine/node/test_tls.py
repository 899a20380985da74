"""A real broker's managed certificate: requested, installed, applied to every port without a restart, and
rolled back.
"""

import datetime
import os
import re
import socket
import ssl
import stat
import struct
import time
import urllib.error
import urllib.request

import pytest
from confluent_kafka import KafkaException
from confluent_kafka.admin import AdminClient, NewTopic

from tests.engine.node.tls_client import TlsAdminClient
from tests.support.data.authority import CLIENT, DAY, SERVER, Authority
from tests.support.waiting import wait_until

pytestmark = pytest.mark.integration

SECOND = datetime.timedelta(seconds=1)
OPEN = {"kafka": "open", "admin": "open", "rpc": "open"}


@pytest.fixture
def secured(broker, tmp_path):
    return TlsAdminClient(broker.start(), tmp_path)


def test_switch_from_plaintext_to_tls_only_and_back(secured, tmp_path):
    broker, call = secured.broker, secured.call
    state = call("GET")
    assert state == {
        "node_id": broker.node_id,
        "certificate": None,
        "authorities": [],
        "doors": OPEN,
        "reopens_at": None,
        "signs": False,
    }
    assert "has no certificate" in secured.refused("PUT", "/mode", {"kafka": "optional"})
    call("PUT", "/certificate", secured.certify())
    state = call("GET")
    certificate = state["certificate"]
    assert {"localhost", "127.0.0.1", "::1"} < set(certificate["names"])
    assert any(
        re.fullmatch(r"spiffe://[0-9a-f-]{36}/node/[0-9a-f-]{36}", name) for name in certificate["names"]
    )
    assert (certificate["issuer"], certificate["managed"]) == ("CN=test CA", True)
    assert state["authorities"][0]["subject"] == "CN=test CA"
    tls_directory = tmp_path / "data" / "tls"
    assert {
        name: stat.S_IMODE(os.stat(tls_directory / name).st_mode) for name in os.listdir(tls_directory)
    } == {
        "state": 0o644,
        "state.copy": 0o644,
        "node-1.pem": 0o600,
        "authorities-1.pem": 0o644,
    }

    call("PUT", "/mode", {"kafka": "optional", "admin": "optional"})
    assert secured.topics(tls=True).topics == secured.topics(tls=False).topics == {}
    assert call("GET", tls=True) == call("GET", tls=False)

    plain = socket.create_connection(("127.0.0.1", broker.kafka_port), timeout=30)
    plain.sendall(struct.pack(">ihhih", 10, 18, 0, 1, -1))  # ApiVersions
    assert plain.recv(65_536)
    secured.tls = True
    call("PUT", "/mode", {"kafka": "required", "admin": "required"})
    assert secured.topics(tls=True).topics == {}
    with pytest.raises(KafkaException):
        secured.topics(tls=False)
    with pytest.raises(urllib.error.HTTPError, match="400"):
        call("GET", tls=False)
    assert plain.recv(1) == b""
    plain.close()
    wait_until(lambda: "kafka: closed 1 plaintext connections because TLS is now required" in broker.text())

    broker.stop()
    broker.start()  # the state is kept
    assert secured.topics(tls=True).topics == {}
    assert call("GET")["doors"] == {"kafka": "closed", "admin": "closed", "rpc": "open"}
    call("DELETE")
    secured.tls = False
    assert call("GET") == {**state, "certificate": None, "authorities": []}
    assert not tls_directory.exists()
    assert secured.topics(tls=False).topics == {}


def test_unconfirmed_change_is_rolled_back(secured):
    call = secured.call
    call("PUT", "/certificate", secured.certify())
    call("PUT", "/mode", {"kafka": "required", "revert_after_s": 60})
    reopens_at = call("GET")["reopens_at"]
    call("PUT", "/mode", {"kafka": "required"})
    assert reopens_at > 0
    assert call("GET")["reopens_at"] is None
    call("PUT", "/mode", {"kafka": "optional", "revert_after_s": 60})
    call("PUT", "/mode", {"kafka": "disabled", "revert_after_s": 1})
    wait_until(lambda: call("GET")["doors"]["kafka"] == "closed")  # the last confirmed state
    assert call("GET")["reopens_at"] is None


def test_unusable_certificates_are_rejected_without_changes(secured):
    call, authority = secured.call, secured.authority
    call("PUT", "/certificate", secured.certify())
    kept = call("GET")
    request = call("POST", "/request")["request"]
    good = {"certificate": authority.sign(request), "authorities": authority.certificate}
    cases = [
        ({"certificate": "nothing"}, "no PEM certificate found"),
        ({"authorities": Authority("another").certificate}, "unable to get local issuer certificate"),
        ({"certificate": authority.sign(request, valid_for=-DAY)}, "certificate has expired"),
        ({"certificate": authority.sign(request, usages=[SERVER])}, "as a client certificate"),
        ({"certificate": authority.sign(request, usages=[CLIENT])}, "as a server certificate"),
        ({"certificate": authority.sign(request, names=False)}, "include all names from the signing request"),
    ]
    for change, message in cases:
        assert message in secured.refused("PUT", "/certificate", {**good, **change})
    call("POST", "/request")
    assert "does not match the key" in secured.refused("PUT", "/certificate", good)
    assert call("GET") == kept
    assert "kafka must be one of" in secured.refused("PUT", "/mode", {"kafka": "ajar"})
    call("PUT", "/certificate", secured.certify())
    assert call("GET")["certificate"]["sha256"] != kept["certificate"]["sha256"]


def test_changed_certificate_files_are_reloaded(broker, tmp_path):
    authority = Authority()
    certificate, key = authority.issue(tmp_path, "CN=one", "localhost", usages=[SERVER], valid_for=10 * DAY)
    files = {"enabled": True, "cert_file": str(certificate), "key_file": str(key)}
    broker.settings["kafka_api_tls"] = files
    broker.start()
    context = ssl.create_default_context(cadata=authority.certificate)

    def served():
        with (
            socket.create_connection(("127.0.0.1", broker.kafka_port)) as plain,
            context.wrap_socket(plain, server_hostname="localhost") as secure,
        ):
            return dict(pair for (pair,) in secure.getpeercert()["subject"])["commonName"]

    def metrics():
        lines = broker.admin("GET", "/public_metrics").splitlines()
        return dict(line.split(" ") for line in lines if line.startswith("redpanda_tls_"))

    valid = 'redpanda_tls_certificate_valid{area="kafka",detail=""}'
    wait_until(lambda: metrics().get(valid) == "1.0")
    ends = metrics()['redpanda_tls_certificate_expires_at_timestamp_seconds{area="kafka",detail=""}']
    assert 9 * 86_400 < float(ends) - time.time() < 10 * 86_400
    overview = broker.admin("GET", "/v1/cluster/health_overview")
    assert overview["is_healthy"]
    assert "node 0: kafka: the certificate expires on 2" in overview["certificate_problems"][0]
    assert broker.admin("GET", "/v1/security/tls")["certificate"]["managed"] is False

    fresh, fresh_key = authority.issue(tmp_path, "CN=two", "localhost", usages=[SERVER])
    fresh.replace(certificate)  # does not match the key
    wait_until(lambda: "cannot be loaded: the previous ones stay in use" in broker.text())
    assert served() == "one"
    fresh_key.replace(key)
    wait_until(lambda: served() == "two")
    assert broker.text().count("stay in use") == 1


def test_clients_are_authenticated_by_their_certificates(broker, tmp_path):
    authority = Authority()
    ca_file = tmp_path / "ca.crt"
    ca_file.write_text(authority.certificate)
    certificate, key = authority.issue(tmp_path, "CN=broker", "localhost", usages=[SERVER])
    broker.settings["kafka_api"] = {
        "address": "127.0.0.1",
        "port": 0,
        "authentication_method": "mtls_identity",
    }
    broker.settings["kafka_api_tls"] = {
        "enabled": True,
        "cert_file": str(certificate),
        "key_file": str(key),
        "truststore_file": str(ca_file),
        "require_client_auth": True,
    }
    broker.settings["kafka_mtls_principal_mapping_rules"] = ["RULE:CN=([^,]+),OU=apps/$1/L"]
    broker.settings["kafka_enable_authorization"] = True
    broker.settings["superusers"] = ["boss"]
    broker.start(env={"RP_BOOTSTRAP_USER": "boss:secret"})

    def client(subject):
        certificate, key = authority.issue(tmp_path, subject)
        return AdminClient(
            {
                "bootstrap.servers": broker.bootstrap,
                "security.protocol": "ssl",
                "ssl.ca.location": str(ca_file),
                "ssl.certificate.location": str(certificate),
                "ssl.key.location": str(key),
                "ssl.endpoint.identification.algorithm": "none",
                "log_level": 0,
            }
        )

    admin_certificate = client("CN=Boss,OU=apps")
    admin_certificate.create_topics([NewTopic("t", 1)])["t"].result(30)
    assert "t" in admin_certificate.list_topics(timeout=30).topics
    assert client("CN=app,OU=apps").list_topics(timeout=30).topics == {}
    with pytest.raises(KafkaException):
        client("CN=boss,OU=others").list_topics(timeout=3)
    wait_until(
        lambda: (
            "no rule of kafka_mtls_principal_mapping_rules maps 'CN=boss,OU=others' to a user"
            in broker.text()
        )
    )


@pytest.mark.soak
def test_broker_with_the_ca_key_renews_its_certificate(secured, tmp_path):
    call, authority = secured.call, secured.authority
    call(
        "PUT", "/certificate", secured.certify(valid_for=10 * DAY)
    )  # three quarters of its validity have passed
    call("PUT", "/mode", {"admin": "optional"})
    before = call("GET")["certificate"]
    signer = {"certificate": authority.certificate, "key": authority.key_text}
    assert "over TLS only" in secured.refused("PUT", "/signer", signer)
    secured.tls = True
    other = {**signer, "key": Authority().key_text}
    assert "the key does not match the CA certificate" in secured.refused("PUT", "/signer", other)
    assert "no PEM private key" in secured.refused("PUT", "/signer", {**signer, "key": "nonsense"})

    call("PUT", "/signer", signer)
    wait_until(lambda: call("GET")["certificate"]["sha256"] != before["sha256"])
    state = call("GET")
    assert state["signs"]
    assert state["certificate"]["not_after"] > time.time() + 360 * 86_400
    assert (state["certificate"]["names"], state["certificate"]["issuer"]) == (
        before["names"],
        before["issuer"],
    )

    # A broker that was down when renewal was due renews before contacting the others.
    call("PUT", "/certificate", secured.certify(valid_for=12 * SECOND))
    ended_at = call("GET")["certificate"]["not_after"]
    broker = secured.broker
    broker.stop()
    wait_until(lambda: time.time() > ended_at)
    (installed,) = (tmp_path / "data" / "tls").glob("node-*.pem")
    os.utime(installed, (0, 0))
    log_length = len(broker.text())
    log = broker.start().text()[log_length:]
    assert 0 < log.index("renewed this broker's certificate") < log.index("redpanda ready")
    assert call("GET")["certificate"]["not_after"] > time.time() + 360 * 86_400

    # So does a broker whose address changed, because clients would reject the old certificate there.
    call("PUT", "/mode", {"kafka": "optional"})
    broker.stop()
    broker.settings["advertised_kafka_api"] = {"address": "b7.example", "port": 9092}
    broker.start()
    wait_until(lambda: "b7.example" in call("GET")["certificate"]["names"])

    call("DELETE", "/signer")
    assert not call("GET")["signs"]
