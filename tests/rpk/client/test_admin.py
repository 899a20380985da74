"""The Admin API client against a fake HTTP server: errors, retries, failover and redirects."""

import json
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import pytest

import rpk
from rpk.client.admin import AdminClient
from rpk.client.deadline import Deadline
from rpk.config.resolve import merge, parse_override
from rpk.config.settings import Settings
from rpk.out.errors import AuthError, ConfigError, NotFound, OperationFailed, RpkError, TransientError
from tests.support.fakes.admin import FakeAdmin
from tests.support.fakes.kafka import FakeBroker


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        self.server.seen.append((self.command, self.path, self.headers.get("Authorization")))
        length = int(self.headers.get("Content-Length") or 0)
        body = self.rfile.read(length)
        if self.server.fails_first:
            status = self.server.fails_first.pop(0)
            if status:
                self.send_response(status)
                self.send_header("X-Error-Reason", self.server.reason)
                self.end_headers()
            self.close_connection = True
            return
        status, response = self.server.responses.get(
            self.path.split("?")[0], (404, b'{"message": "no route", "code": 404}')
        )
        if location := self.server.redirects.get(self.path.split("?")[0]):
            self.send_response(307)
            self.send_header("Location", location)
            self.end_headers()
            return
        if response == b"echo":
            response = body
        self.send_response(status)
        self.send_header("Content-Length", str(len(response) + self.server.cut))
        self.end_headers()
        self.wfile.write(response)

    do_PUT = do_POST = do_DELETE = do_GET

    def log_message(self, *_):
        pass


@pytest.fixture
def server():
    server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
    server.seen, server.responses, server.fails_first, server.redirects, server.cut = [], {}, [], {}, 0
    server.reason = ""
    server.address = f"127.0.0.1:{server.server_port}"
    thread = threading.Thread(target=server.serve_forever, kwargs={"poll_interval": 0.01}, daemon=True)
    thread.start()
    yield server
    server.shutdown()
    thread.join(5)
    server.server_close()


def client(address, *overrides):
    layer = {}
    for text in (f"admin.hosts={address}", "globals.dial_timeout=500ms", *overrides):
        key, value = parse_override(text)
        layer[key.name] = value
    return AdminClient(Settings(merge([("-X", layer)])), Deadline(2))


def test_http_methods_send_and_decode_json(server):
    server.responses = {"/v1/x": (200, b'{"a": 1}'), "/v1/echo": (200, b"echo"), "/v1/none": (204, b"")}
    with client(server.address, "user=u", "pass=p") as admin:
        assert admin.get("/v1/x", q=1) == {"a": 1}
        assert admin.put("/v1/echo", {"b": [2]}) == {"b": [2]}
        assert admin.post("/v1/none") is None
        assert admin.delete("/v1/x") == {"a": 1}
    assert server.seen[0][:2] == ("GET", "/v1/x?q=1")
    assert server.seen[0][2].startswith("Basic ")


@pytest.mark.parametrize(
    ("status", "kind", "retryable"),
    [(400, OperationFailed, False), (401, AuthError, False), (403, AuthError, False), (404, NotFound, False),
     (500, OperationFailed, False), (503, TransientError, True)],
)  # fmt: skip
def test_http_errors_include_the_server_message(server, status, kind, retryable):
    server.responses = {"/v1/x": (status, json.dumps({"message": "because", "code": status}).encode())}
    with client(server.address) as admin, pytest.raises(RpkError) as caught:
        admin.post("/v1/x")
    assert type(caught.value) is kind
    assert caught.value.retryable is retryable
    assert caught.value.message == "because" or caught.value.cause.endswith("because")
    assert caught.value.code == status


@pytest.mark.parametrize(
    ("message", "command"),
    [
        ("broker with id 9 not found", "rpk redpanda admin brokers list"),
        ("object storage has no topic t that was unmounted", "rpk cluster storage list-mountable"),
        ("there is no mount 9", "rpk cluster storage list-mount"),
    ],
)
def test_not_found_error_suggests_a_list_command(server, message, command):
    server.responses = {"/v1/x": (404, b'{"message": "%s", "code": 404}' % message.encode())}
    with client(server.address) as admin, pytest.raises(NotFound) as caught:
        admin.get("/v1/x")
    assert caught.value.message == message
    assert caught.value.hint == f"list them with {command}"


def test_html_response_is_reported_as_not_the_admin_api(server):
    server.responses = {"/v1/x": (404, b"<!DOCTYPE HTML>\n<title>Error response</title>")}
    with client(server.address) as admin, pytest.raises(ConfigError) as caught:
        admin.get("/v1/x")
    assert caught.value.message == f"{server.address} is a web server, not the Admin API"
    assert "DOCTYPE" not in caught.value.cause


def test_fails_over_when_the_first_address_is_down(server):
    server.responses = {"/v1/x": (200, b"1")}
    with client(f"127.0.0.1:1,{server.address}") as admin:
        assert admin.get("/v1/x") == 1
        assert admin.post("/v1/x") == 1
        each = admin.get_each("/v1/x")
    assert isinstance(each["127.0.0.1:1"], TransientError)
    assert each[server.address] == 1


def test_post_moves_on_from_a_fenced_broker(server):
    server.responses = {"/v1/x": (200, b"1")}
    server.fails_first, server.reason = [503], "BROKER_FENCED"
    with client(f"{server.address},{server.address}") as admin:
        assert admin.post("/v1/x") == 1
    assert len(server.seen) == 2


def test_post_is_not_retried(server):
    server.responses = {"/v1/x": (503, b"")}
    with client(f"{server.address},{server.address}") as admin, pytest.raises(TransientError):
        admin.post("/v1/x")
    assert len(server.seen) == 1


@pytest.mark.parametrize("method", ["get", "put", "delete"])
def test_idempotent_requests_are_retried_after_transient_errors(server, method):
    server.responses, server.fails_first = {"/v1/x": (200, b"1")}, [503, None, 504]
    with client(server.address) as admin:
        assert getattr(admin, method)("/v1/x") == 1
    assert len(server.seen) == 4


def test_error_after_lost_response_warns_of_possible_success(server):
    server.responses, server.fails_first = {"/v1/x": (400, b'{"message": "it is so"}')}, [503, None]
    with client(server.address) as admin, pytest.raises(OperationFailed) as caught:
        admin.put("/v1/x")
    assert caught.value.message == "it is so"
    assert "an earlier attempt may have succeeded, but its response was lost" in caught.value.cause


def test_redirect_to_unconfigured_host_drops_credentials(server):
    """Credentials go only to configured addresses, never to others named in a redirect."""
    server.responses = {"/v1/x": (200, b"1")}
    port = server.server_port
    server.redirects = {
        "/v1/leader": f"http://localhost:{port}/v1/x",
        "/v1/here": "/v1/x",
        "/v1/loop": "/v1/loop",
    }
    with client(server.address, "user=u", "pass=p") as admin:
        assert admin.get("/v1/leader", q=1) == 1
        assert admin.put("/v1/here", {"a": 1}) == 1
        with pytest.raises(OperationFailed) as caught:
            admin.get("/v1/loop")
        assert caught.value.code == 307
    (_, named, given), (_, followed, kept) = server.seen[:2]
    assert (named, followed) == ("/v1/leader?q=1", "/v1/x")
    assert given.startswith("Basic ")
    assert kept is None
    assert [method for method, _, _ in server.seen[2:4]] == ["PUT", "PUT"]


def test_non_ascii_paths_and_passwords_are_encoded(server):
    server.responses = {"/v1/a%20b%C3%A9": (200, b"1")}
    with client(server.address, "user=u", "pass=p\u00e9\u4e16") as admin:
        assert admin.get("/v1/a b\u00e9", name="x y&z") == 1
    assert server.seen[0][1] == "/v1/a%20b%C3%A9?name=x+y%26z"


def test_truncated_response_is_a_transient_error(server):
    server.responses, server.cut = {"/v1/x": (200, b"12345")}, 3
    with client(server.address) as admin, pytest.raises(TransientError) as caught:
        admin.get("/v1/x")
    assert caught.value.cause == "the server closed the connection"


def test_unexpected_response_format_is_an_error(server):
    server.responses = {"/v1/x": (200, b"<html>")}
    with client(server.address) as admin, pytest.raises(OperationFailed) as caught:
        admin.get("/v1/x")
    assert caught.value.name == "NOT_ADMIN_API"
    for body in (b"[]", b"{}", b"[1]", b'{"node_id": 1}', b"null"):
        server.responses = {"/v1/brokers": (200, body)}
        with (
            client(server.address) as admin,
            pytest.raises(OperationFailed, match="not in the expected format"),
        ):
            admin.get("/v1/brokers")
    with FakeBroker() as broker, client(broker.address) as admin, pytest.raises(RpkError):
        admin.get("/v1/x")


def test_disallowed_host_error_suggests_http_allowed_hosts(server):
    server.fails_first, server.reason = [403], "HOST_NOT_ALLOWED"
    with client(server.address) as admin, pytest.raises(ConfigError) as caught:
        admin.get("/v1/x")
    assert caught.value.name == "HOST_NOT_ALLOWED"
    assert "rpk cluster config set http_allowed_hosts 127.0.0.1" in caught.value.hint


def test_tls_to_plaintext(server):
    with client(server.address, "admin.tls.enabled=true") as admin, pytest.raises(ConfigError) as caught:
        admin.get("/v1/x")
    assert caught.value.name == "TLS_TO_PLAINTEXT"


def test_plaintext_to_tls():
    with (
        FakeBroker(tls=True) as broker,
        client(broker.address) as admin,
        pytest.raises(TransientError) as caught,
    ):
        admin.get("/v1/x")
    assert "admin.tls.enabled" in (caught.value.hint or "")


def test_unresponsive_server_times_out():
    with FakeBroker(silent=True) as broker, client(broker.address) as admin, pytest.raises(TransientError):
        admin.get("/v1/x")


def test_only_the_client_package_contains_admin_urls():
    root = Path(rpk.__file__).parent
    spelling = [path.relative_to(root) for path in root.rglob("*.py") if "/v1/" in path.read_text()]
    assert {path.parts[0] for path in spelling} == {"client"}, spelling


def test_names_in_paths_are_percent_encoded():
    paths = []
    admin = FakeAdmin(lambda path, *_: paths.append(path))
    admin.security.delete_user("a/b?c")
    admin.security.delete_role("RedpandaRole:100% ops")
    admin.partitions.move(("kafka", "a#b", 0), [1])
    assert paths == [
        "/v1/security/users/a%2Fb%3Fc",
        "/v1/security/roles/100%25%20ops",
        "/v1/partitions/kafka/a%23b/0/replicas",
    ]


@pytest.mark.parametrize(
    ("method", "first", "reason", "is_unknown"),
    [
        ("put", 503, "OUTCOME_UNKNOWN", True),
        ("post", 503, "OUTCOME_UNKNOWN", True),
        ("delete", 504, "", True),
        ("put", None, "", True),
        ("put", 503, "", False),
        ("put", 429, "", False),
        ("put", 503, "BROKER_FENCED", False),
        ("get", 504, "", False),
    ],
)
def test_a_change_is_unknown_once_any_attempt_may_apply(server, method, first, reason, is_unknown):
    server.responses = {"/v1/cluster_config": (503, b'{"message": "no leader"}')}
    server.fails_first, server.reason = [first], reason
    with client(server.address) as admin, pytest.raises(TransientError) as caught:
        admin.deadline = Deadline(30, retry_s=0.5)  # an attempt that the deadline interrupts is unknown too
        getattr(admin, method)("/v1/cluster_config")
    assert caught.value.message.endswith("the outcome is unknown") == is_unknown
    assert ("rpk cluster config get" in (caught.value.hint or "")) == is_unknown
    assert not (is_unknown and "refused" in f"{caught.value.message} {caught.value.cause}")
