"""Every command reports the same diagnosis for an unreachable or misconfigured cluster."""

import json
import socket
import threading
from contextlib import contextmanager, suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest

from tests.support.fakes.kafka import FakeBroker

COMMANDS = [
    ("topic", "list"),
    ("topic", "describe", "t"),
    ("topic", "create", "t"),
    ("topic", "delete", "t"),
    ("topic", "alter-config", "t", "--set", "retention.ms=1"),
    ("topic", "add-partitions", "t", "-n", "1"),
    ("topic", "trim-prefix", "t", "-o", "end", "-y"),
    ("topic", "consume", "t", "-o", ":end"),
    ("topic", "produce", "t"),
    ("group", "list"),
    ("group", "describe", "g"),
    ("group", "delete", "g"),
    ("group", "seek", "g", "--to", "start"),
    ("group", "offset-delete", "g", "-t", "t"),
    ("cluster", "info"),
    ("cluster", "logdirs", "describe"),
]
SHORT_TIMEOUTS = ("-X", "globals.dial_timeout=300ms", "--timeout", "600ms")
"""Short timeouts for failures detected only by waiting. In other cases they could expire before the diagnosis
on a busy machine.
"""


@contextmanager
def http():
    """Yield the address of an HTTP server that is not an Admin API."""

    class Handler(BaseHTTPRequestHandler):
        def handle(self):
            with suppress(ConnectionError):  # a Kafka client leaves after the status line
                super().handle()

        def do_GET(self):
            self.send_response(404)
            self.end_headers()

        def log_message(self, *_):
            pass

    server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
    thread = threading.Thread(target=server.serve_forever, kwargs={"poll_interval": 0.01}, daemon=True)
    thread.start()
    yield f"127.0.0.1:{server.server_port}"
    server.shutdown()
    thread.join(5)
    server.server_close()


@contextmanager
def closed_address():
    """An address where nothing listens."""
    with socket.create_server(("127.0.0.1", 0)) as server:
        port = server.getsockname()[1]
    yield f"127.0.0.1:{port}"


@contextmanager
def fake(**options):
    """The address of a FakeBroker."""
    with FakeBroker(**options) as broker:
        yield broker.address


@contextmanager
def no_such_host():
    """An address without a host; `.invalid` never resolves (RFC 2606)."""
    yield "nowhere.invalid:9092"


CASES = {
    "refused": (closed_address, SHORT_TIMEOUTS, "CONNECTION_REFUSED", 3),
    "unknown host": (no_such_host, SHORT_TIMEOUTS, "DNS_FAILED", 3),
    "silent": (lambda: fake(silent=True), SHORT_TIMEOUTS, "NO_ANSWER", 3),
    "silent after its handshake": (lambda: fake(silent_after=1), SHORT_TIMEOUTS, "TIMED_OUT", 3),
    "TLS to plaintext": (fake, ("-X", "tls.enabled=true"), "TLS_TO_PLAINTEXT", 2),
    "plaintext to TLS": (lambda: fake(tls=True), (), "PLAINTEXT_TO_TLS", 2),
    "HTTP": (http, SHORT_TIMEOUTS, "HTTP_PEER", 2),
    "no user": (lambda: fake(mechanisms=("PLAIN",)), (), "SASL_REQUIRED", 4),
}


@pytest.fixture(autouse=True)
def no_dns_queries(monkeypatch):
    """Fail lookups of `.invalid` names locally, without a DNS query."""
    look_up = socket.getaddrinfo

    def without_servers(host, *arguments, **options):
        if str(host).endswith(".invalid"):
            raise socket.gaierror(socket.EAI_NONAME, "Name or service not known")
        return look_up(host, *arguments, **options)

    monkeypatch.setattr(socket, "getaddrinfo", without_servers)


@pytest.mark.parametrize("case", CASES)
@pytest.mark.parametrize("argv", COMMANDS, ids=" ".join)
def test_every_command_reports_the_same_connection_error(invoke, argv, case):
    server, options, name, status = CASES[case]
    with server() as address:
        formatted = () if argv[1] in ("consume", "produce") else ("--format", "json")
        result = invoke(*argv, *formatted, "-X", f"brokers={address}", *options)
    assert (result.status, result.stdout) == (status, ""), result
    host = address.rpartition(":")[0]
    if not formatted:
        first, *rest = result.stderr.splitlines()
        assert first.startswith("error: ")
        assert host in first
        assert any(line.startswith("hint: ") for line in rest)
    else:
        error = json.loads(result.stderr)
        assert error["name"] == name
        assert host in error["message"]
        assert error["hint"]
        assert error["retryable"] is (status == 3)


@pytest.mark.parametrize("case", CASES)
def test_doctor_reports_connection_failure_with_a_fix(invoke, case):
    server, options, name, _ = CASES[case]
    with server() as address:
        result = invoke("doctor", "--format", "json", "-X", f"brokers={address}", *options)
    assert result.status == 10, (name, result)
    first = json.loads(result.stdout)["findings"][0]
    assert first["severity"] == "fatal"
    assert address.rpartition(":")[0] in first["finding"]
    assert first["fix"]
