"""A producer that is denied its producer ID before its first record still reports the missing ACL."""

import subprocess
import time
import traceback

import pytest

from rpk.client.records.load_clients import LoadClients
from rpk.config.settings import Settings, Value
from rpk.out.errors import AuthError
from tests.rpk.security.sasl_broker import broker

pytestmark = pytest.mark.integration

__all__ = ["broker"]

DENIED_WITHIN_S = 1.5
"""librdkafka requests the producer ID about 0.5 s after it starts. Polling for the response would hide the bug."""


@pytest.fixture(autouse=True)
def _may_only_describe(invoke, broker, monkeypatch):
    with monkeypatch.context() as patch:
        patch.setenv("RPK_USER", "admin")
        for line in (
            "security user create app --password secret",
            "topic create orders",
            "security acl create --allow-principal app --operation describe --topic orders",
        ):
            assert invoke(*line.split()).status == 0


@pytest.mark.parametrize("flags", [(), ("--header", "origin:test")], ids=["batch", "single"])
def test_produce_reports_missing_acl_when_input_follows_the_denial(flags):
    with subprocess.Popen(
        ["rpk", "topic", "produce", "orders", *flags],
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
    ) as process:
        time.sleep(2 * DENIED_WITHIN_S)  # the process has to start first
        _, stderr = process.communicate("one\ntwo\n", timeout=60)
    assert process.returncode == AuthError.exit_code, stderr
    assert "User:app may not" in stderr
    assert (
        "hint: rpk security acl create --allow-principal User:app --operation write --topic orders" in stderr
    )
    assert "FATAL" not in stderr


def test_benchmark_reports_missing_acl_when_sending_after_the_denial(broker):
    values = {"brokers": broker.bootstrap, "user": "app", "pass": "secret", "sasl.mechanism": "SCRAM-SHA-256"}
    settings = Settings({name: Value(text, "test") for name, text in values.items()})
    clients = LoadClients(settings, "orders", producers=1, acks=-1, linger_ms=0, record_bytes=1)
    failures = []

    def send_and_poll():
        clients.send(0, 0, b"v", lambda error, _: failures.append(clients.failure(error)))
        while not failures:  # bounded by the delivery timeout
            clients.poll()
        raise failures[0]

    try:
        time.sleep(DENIED_WITHIN_S)
        with pytest.raises(AuthError) as denied:
            send_and_poll()
    finally:
        clients.close()
    traceback.clear_frames(denied.tb)  # the library leaks its fatal error, whose frames refer to the producer
    assert "--operation write --topic orders" in denied.value.hint


def test_a_denied_transaction_reports_the_missing_acl():
    command = ["rpk", "topic", "produce", "orders", "--transactional-id", "nightly"]
    result = subprocess.run(command, input="one\n", capture_output=True, text=True, timeout=60, check=False)
    assert result.returncode == AuthError.exit_code, result.stderr
    assert "--allow-principal User:app --operation write --transactional-id nightly" in result.stderr


def test_dry_run_reports_the_missing_write_permission():
    command = ["rpk", "topic", "produce", "orders", "--dry-run"]
    result = subprocess.run(command, input="one\n", capture_output=True, text=True, timeout=60, check=False)
    assert result.returncode == AuthError.exit_code, result.stderr
    assert "--operation write --topic orders" in result.stderr


def test_old_records_need_no_permission_to_describe_configs(invoke, monkeypatch):
    with monkeypatch.context() as patch:
        patch.setenv("RPK_USER", "admin")
        line = "security acl create --allow-principal app --operation write --topic orders"
        assert invoke(*line.split()).status == 0
    command = ["rpk", "topic", "produce", "orders", "-f", r"%d %v\n"]
    result = subprocess.run(command, input="1000 a\n", capture_output=True, text=True, timeout=60, check=True)
    assert "older than the default retention" in result.stderr
