"""SASL checks that rpk adds to those of kafka-python."""

import sys
import threading

import pytest

from rpk.client.deadline import Deadline
from rpk.client.kafka import sasl
from rpk.client.kafka.sasl import ExchangeFailed, log_in
from rpk.config.settings import GSSAPI, OAUTHBEARER, Sasl
from rpk.out.errors import ConfigError, TransientError

FIRST = b"r=NONCEserver,s=c2FsdA==,i=4096"
KERBEROS = Sasl("", "", GSSAPI, kerberos_service="kafka")


def failed_login(login, *replies):
    """Run a failing login against canned replies, and return the error text and the messages sent."""
    sent = []

    def send(message):
        sent.append(message)
        return replies[min(len(sent), len(replies)) - 1].replace(b"NONCE", sent[0].rpartition(b"r=")[2])

    with pytest.raises(ExchangeFailed) as caught:
        log_in(login, "broker", Deadline(60), send)
    return str(caught.value), sent


@pytest.mark.parametrize(
    ("final", "argv"),
    [
        (b"v=" + b"A" * 43 + b"=", "wrong signature"),
        (b"", "invalid SASL response"),
        (b"e=invalid-proof", "invalid-proof"),
    ],
)
def test_scram_rejects_an_invalid_server_final_message(final, argv):
    failure, sent = failed_login(Sasl("user", "pencil"), FIRST, final)
    assert argv in failure
    assert len(sent) == 2


@pytest.mark.parametrize(
    "first",
    [
        b"",
        b"e=other-error",
        b"r=somebody,s=c2FsdA==,i=4096",
        b"r=NONCEx,s=c2FsdA==,i=1",
        b"r=NONCEx,s=c2FsdA==,i=4096,i=+1",
        b"i=4096,r=NONCEx,s=c2FsdA==,i=1",
        b"r=NONCEx,s=c2FsdA==,i=999999999",
        b"r=NONCEx,i=4096",
        b"\xff\xfe,i=4096",
    ],
)
def test_no_proof_is_sent_for_a_bad_challenge(first):
    _, sent = failed_login(Sasl("user", "pencil", "SCRAM-SHA-512"), first)
    assert len(sent) == 1


def test_scram_names_are_escaped():
    _, sent = failed_login(Sasl("a=b,c", "pencil"), b"")
    assert sent[0].startswith(b"n,,n=a=3Db=2Cc,r=")


def test_endless_sasl_exchange_is_aborted():
    failure, sent = failed_login(Sasl("user", "token", OAUTHBEARER), b'{"status":"invalid_token"}')
    assert sent[:2] == [b"n,,\1auth=Bearer token\1\1", b"\1"]
    assert "did not complete" in failure


@pytest.mark.integration
def test_unresponsive_kdc_times_out(monkeypatch):
    pytest.importorskip("gssapi")
    released = threading.Event()
    monkeypatch.setattr(sasl, "get_sasl_mechanism", lambda _: lambda **_: released.wait(60))
    with pytest.raises(TransientError, match="no ticket for kafka/broker"):
        log_in(KERBEROS, "broker", Deadline(0.01), bytes)
    released.set()


def test_kerberos_without_its_package_says_how_to_install_it(monkeypatch):
    monkeypatch.setitem(sys.modules, "gssapi.raw.misc", None)
    with pytest.raises(ConfigError, match="needs the package gssapi") as caught:
        log_in(KERBEROS, "broker", Deadline(60), bytes)
    assert "kerberos" in caught.value.hint
