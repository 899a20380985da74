"""The finding and fix that `rpk doctor` reports for each real fault."""

import datetime
import json
import socket
import ssl
import subprocess
import time
from contextlib import suppress

import pytest
import yaml

from tests.support.brokers.broker import BrokerProcess
from tests.support.brokers.preallocation import wait_until_preallocated
from tests.support.data.authority import SERVER, Authority
from tests.support.fakes.kafka import FakeBroker

DAY = datetime.timedelta(days=1)
SHORT_TIMEOUTS = ("-X", "globals.dial_timeout=300ms", "--timeout", "5s")


@pytest.fixture
def doctor(invoke):
    """Return a function that runs `rpk doctor`, asserts its exit status and returns the findings by area."""

    def run(*words, status=10):
        result = invoke("doctor", "--format", "json", *words, *SHORT_TIMEOUTS)
        assert result.status == status, result
        return {each["area"]: each for each in reversed(json.loads(result.stdout)["findings"])}

    return run


@pytest.fixture
def broker(tmp_path):
    with BrokerProcess(tmp_path / "broker") as process:
        yield process


def address_flags(process, **other):
    """Return the -X flags that address the broker."""
    addresses = {
        "brokers": process.bootstrap,
        "admin.hosts": process.admin_url.removeprefix("http://"),
        **other,
    }
    return [word for name, text in addresses.items() for word in ("-X", f"{name}={text}")]


def secured(directory, valid_for, *names):
    """Return a fake TLS broker with a new certificate, and the flags that trust its CA."""
    authority = Authority()
    certificate, key = authority.issue(directory, "CN=broker", *names, usages=(SERVER,), valid_for=valid_for)
    (directory / "ca.pem").write_text(authority.certificate)
    broker = FakeBroker()
    broker.context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    broker.context.load_cert_chain(certificate, key)
    return broker, ("-X", "tls.enabled=true", "-X", f"tls.ca={directory / 'ca.pem'}")


def test_expired_and_expiring_certificates_are_reported(doctor, tmp_path):
    broker, tls = secured(tmp_path, -DAY, "localhost")
    with broker:
        finding = doctor("-X", f"brokers=localhost:{broker.port}", *tls)["tls"]
    assert "certificate has expired" in finding["evidence"]
    assert "rpk security rotate certificates" in finding["fix"]

    broker, tls = secured(tmp_path, 5 * DAY, "localhost")
    broker.advertised = ("localhost", broker.port)
    with broker:
        finding = doctor("-X", f"brokers=localhost:{broker.port}", *tls, status=0)["tls"]
        assert (finding["severity"], "expires in 4 days" in finding["finding"]) == ("warning", True)
        assert "rpk security rotate certificates" in finding["fix"]
        doctor("-X", f"brokers=localhost:{broker.port}", *tls, "--strict")


def test_hostname_mismatch_and_untrusted_ca_are_reported(doctor, tmp_path):
    broker, tls = secured(tmp_path, 90 * DAY, "elsewhere")
    with broker:
        finding = doctor("-X", f"brokers=localhost:{broker.port}", *tls)["tls"]
        assert "Hostname mismatch" in finding["evidence"]
        (tmp_path / "ca.pem").write_text(Authority("another").certificate)
        finding = doctor("-X", f"brokers=localhost:{broker.port}", *tls)["tls"]
    assert "tls.ca=FILE" in finding["fix"]


def test_wrong_password_is_reported(doctor, monkeypatch):
    monkeypatch.setenv("RPK_PASS", "wrong")
    with FakeBroker(mechanisms=("SCRAM-SHA-256",)) as broker:
        finding = doctor("-X", f"brokers={broker.address}", "-X", "user=alice")["login"]
    assert "refused user alice" in finding["finding"]
    assert "SASL_AUTHENTICATION_FAILED" in finding["evidence"]
    assert "rpk profile current --explain" in finding["fix"]


@pytest.mark.integration
def test_dropped_packets_are_reported_as_a_firewall(doctor, broker):
    """Linux drops the packets of new connections while a listener's queue is full, as a firewall does."""
    with socket.create_server(("127.0.0.1", 0), backlog=0) as silent:
        address = silent.getsockname()
        waiting = [socket.socket() for _ in range(3)]
        try:
            for each in waiting:
                each.setblocking(False)
                each.connect_ex(address)
            finding = doctor(*address_flags(broker, brokers=f"127.0.0.1:{address[1]}"))["network"]
        finally:
            for each in waiting:
                each.close()
    assert "a firewall drops connections" in finding["finding"]
    assert f"ufw allow {address[1]}/tcp" in finding["fix"]


@pytest.mark.integration
def test_internal_rpc_port_used_as_kafka_port_is_reported(doctor, broker):
    finding = doctor(*address_flags(broker, brokers=f"127.0.0.1:{broker.rpc_port}"))["listeners"]
    assert "is the internal RPC listener" in finding["finding"]
    assert f"rpk profile set brokers={broker.bootstrap}" in finding["fix"]


@pytest.mark.integration
def test_clock_skew_is_reported(doctor, broker, monkeypatch):
    real_time = time.time
    monkeypatch.setattr(time, "time", lambda: real_time() - 90)
    finding = doctor(*address_flags(broker), status=0)["clock"]
    assert "s ahead of the clock of this host" in finding["finding"]
    assert "timedatectl set-ntp true" in finding["fix"]
    monkeypatch.setattr(time, "time", lambda: real_time() + 7200)
    finding = doctor(*address_flags(broker))["clock"]
    assert "s behind the clock of this host" in finding["finding"]
    assert "reject records" in finding["evidence"]


@pytest.mark.integration
def test_full_disk_is_reported(doctor, tmp_path):
    disk = tmp_path / "disk"
    disk.mkdir()
    mounted = subprocess.run(
        ["mount", "-t", "tmpfs", "-o", "size=160m", "tmpfs", disk],
        capture_output=True,
        text=True,
        check=False,
    )
    if mounted.returncode:
        pytest.skip(f"file systems cannot be mounted here: {mounted.stderr.strip()}")
    try:
        # On ENOSPC the broker can release its reserve, so the threshold must be above that.
        with BrokerProcess(disk, cluster={"storage_min_free_bytes": 64 << 20}) as process:
            wait_until_preallocated(process.data_directory)
            assert "disk" not in doctor(*address_flags(process), status=0)
            with suppress(OSError), (disk / "filler").open("wb", buffering=0) as filler:
                while True:
                    filler.write(bytes(1 << 20))
            finding = doctor(*address_flags(process))["disk"]
    finally:
        subprocess.run(["umount", "-l", disk], check=True)
    assert "the disk of broker 0 is full and rejects writes" in finding["effects"]
    assert str(disk) in finding["evidence"]
    assert any("rpk topic trim-prefix" in fix for fix in finding["other_fixes"])


@pytest.mark.integration
def test_missing_and_unauthorized_topics_get_working_fixes(doctor, invoke, monkeypatch, tmp_path):
    process = BrokerProcess(tmp_path / "broker", cluster={"superusers": ["admin"]})
    document = yaml.safe_load(process.config_path.read_text())
    document["redpanda"]["kafka_api"][0]["authentication_method"] = "sasl"
    process.config_path.write_text(yaml.safe_dump(document))
    monkeypatch.setenv("RPK_PASS", "secret")
    with process:
        at = address_flags(process)
        admin, alice = (*at, "-X", "user=admin"), (*at, "-X", "user=alice")
        for name, caller in (("admin", at), ("alice", admin)):
            assert invoke("security", "user", "create", name, "--new-password", "secret", *caller).status == 0
        assert invoke("cluster", "config", "set", "kafka_enable_authorization", "true", *admin).status == 0
        assert invoke("topic", "create", "orders", *admin).status == 0
        finding = doctor("--topic", "order", *admin)["topic"]
        assert "topic order does not exist" in finding["finding"]
        assert "did you mean orders?" in finding["fix"]

        refused = doctor("--topic", "orders", *alice)["login"]
        assert "User:alice may not describe topic orders" in refused["evidence"]
        assert invoke(*refused["fix"].split()[1:], *admin).status == 0
        refused = doctor("--topic", "orders", *alice)["permissions"]
        assert refused["finding"] == "User:alice may not read topic orders"
        assert invoke(*refused["fix"].split()[1:], *admin).status == 0
        assert doctor("--topic", "orders", *alice, status=0)["permissions"]["severity"] == "warning"
