"""The CLI's HTTP: TLS, proxies, redirects, gateways, keep-alive, limits and paged lists."""

import errno
import gzip
import json
import os
import socket
import ssl
from base64 import b64encode
from contextlib import ExitStack, nullcontext
from urllib.parse import parse_qs, urlsplit

import pytest

from rpk.client.admin import AdminClient
from rpk.client.deadline import Deadline
from rpk.client.http.download import download
from rpk.client.http.proxies import proxy_for
from rpk.client.net.dial import dial
from rpk.client.registry import RegistryClient, segment
from rpk.config.endpoints import Endpoint
from rpk.config.resolve import merge
from rpk.config.run import Run
from rpk.config.settings import Settings
from rpk.out.errors import AuthError, ConfigError, OperationFailed, RpkError, TransientError
from tests.support.data.authority import SERVER, Authority
from tests.support.fakes.web_server import WebServer

PAGE = b"\n<html><body>Service Unavailable</body></html>"
LOGIN = {"user": "u", "pass": "pé世"}
BASIC = "Basic " + b64encode("u:pé世".encode()).decode()
OTHER_HOST = "127.0.0.2"
PROXIED = "api.test:9644"


@pytest.fixture
def serve(home, monkeypatch):
    """Return a function that starts a server with a request handler. The default handler responds with ["a"]."""
    for name in list(os.environ):
        if name.lower().endswith("_proxy"):
            monkeypatch.delenv(name)
    with ExitStack() as stack:
        yield lambda function=ok, **options: stack.enter_context(WebServer(function, **options))


@pytest.fixture
def tls(tmp_path):
    """(server context, CA file) for localhost and api.test."""
    authority = Authority()
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(*authority.issue(tmp_path, "CN=api", "localhost", "api.test", usages=(SERVER,)))
    (tmp_path / "ca.pem").write_text(authority.certificate)
    return context, str(tmp_path / "ca.pem")


@pytest.fixture
def closed_address():
    with socket.socket() as reserved:
        reserved.bind(("127.0.0.1", 0))
        yield f"127.0.0.1:{reserved.getsockname()[1]}"


def ok(request):
    request.reply(200, ["a"])


def needs_login(request):
    request.reply(*((200, ["a"]) if request.headers["Authorization"] else (401, {"message": "no"})))


def admin(hosts, values=None, seconds=60):
    settings = Settings(merge([("-X", {"admin.hosts": hosts, **(values or {})})]))
    return AdminClient(settings, Deadline(seconds, 0))


def registry(hosts, values=None, seconds=60):
    settings = Settings(merge([("-X", {"registry.hosts": hosts, **(values or {})})]))
    return RegistryClient(settings, Deadline(seconds, 0))


def get(client, path="/x"):
    with client:
        return client.get(path)


def failure(client, kind=RpkError):
    with pytest.raises(kind) as caught:
        get(client)
    return caught.value


both = pytest.mark.parametrize("api", [admin, registry])


# ---- addresses, logins and trust


@both
def test_https_never_sends_plaintext(serve, api):
    server = serve()
    error = failure(api(f"https://{server.address}", LOGIN))
    assert (error.name, error.hint) == ("TLS_TO_PLAINTEXT", "remove https:// from the address")
    assert not any(each.login for each in server.seen)


@both
def test_https_with_a_path_prefix(serve, tls, api):
    server = serve(tls=tls[0])
    values = {f"{api.__name__}.tls.ca": tls[1], **LOGIN}
    assert get(api(f"https://localhost:{server.server_port}/a/b/", values)) == ["a"]
    assert server.seen[0][1:3] == ("/a/b/x", BASIC)


def test_trust_comes_from_the_system_or_the_settings(serve, tls, tmp_path, monkeypatch):
    address = f"https://localhost:{serve(tls=tls[0]).server_port}"
    (tmp_path / "other.pem").write_text(Authority("other").certificate)
    monkeypatch.setenv("REQUESTS_CA_BUNDLE", tls[1])
    monkeypatch.setenv("SSL_CERT_FILE", tls[1])
    other = {"admin.tls.ca": str(tmp_path / "other.pem")}
    assert failure(admin(address, other)).name == "CERTIFICATE_NOT_TRUSTED"
    monkeypatch.setenv("REQUESTS_CA_BUNDLE", other["admin.tls.ca"])
    assert get(admin(address)) == ["a"]
    assert get(admin(address, {**other, "admin.tls.insecure_skip_verify": "true"})) == ["a"]


def test_netrc_is_ignored(serve, home):
    (home / ".netrc").write_text("default login other password other\n")
    server = serve()
    get(admin(server.address))
    get(admin(server.address, LOGIN))
    assert [each.login for each in server.seen] == [None, BASIC]


def test_an_invalid_token_is_not_quoted(serve):
    values = {"sasl.mechanism": "OAUTHBEARER", "user": "u", "pass": "sec\nret"}
    error = failure(admin(serve().address, values), ConfigError)
    assert "sec" not in f"{error.message} {error.cause} {error.hint}"


@both
def test_a_token_is_called_expired_only_once_it_is_rejected(serve, api):
    values = {"sasl.mechanism": "OAUTHBEARER", "pass": "e30.eyJleHAiOjF9.x"}
    assert get(api(serve().address, values)) == ["a"]
    address = serve(lambda request: request.reply(401, {"message": "no"})).address
    assert failure(api(address, values), AuthError).cause == "the token expired at 1970-01-01T00:00:01Z"
    assert "expired" not in failure(api(address, values | {"pass": "opaque"}), AuthError).cause


@both
def test_a_rejected_token_gets_no_advice_about_passwords(serve, api):
    address = serve(lambda request: request.reply(401, {"message": "no"})).address
    error = failure(api(address, {"sasl.mechanism": "OAUTHBEARER", "pass": "opaque"}), AuthError)
    assert "token" in error.hint
    assert "password" not in f"{error.message} {error.hint}".lower()


@pytest.mark.parametrize("body", [{"status": "ok"}, ["a"], None])
def test_another_service_has_no_conditions(serve, body):
    with (
        admin(serve(lambda request: request.reply(200, body)).address) as client,
        pytest.raises(OperationFailed),
    ):
        client.cluster.conditions()


@both
def test_a_token_file_is_read_for_each_request(serve, api, tmp_path):
    server, path = serve(), tmp_path / "token"
    path.write_text("old")
    with api(server.address, {"sasl.mechanism": "OAUTHBEARER", "pass": f"file:{path}"}) as client:
        for text in ("", "new"):
            path.write_text(text)
            client.get("/x")
    assert [each.login for each in server.seen] == ["Bearer old", "Bearer new"]


def test_a_profile_keeps_the_url_and_the_registry_login(serve, invoke):
    server = serve()
    values = [
        f"registry.hosts=http://{server.address}/v7",
        "registry.user=u",
        f"registry.pass={LOGIN['pass']}",
    ]
    assert invoke("profile", "create", "p").status == 0
    assert invoke("profile", "set", "user=kafka", "pass=other", *values).status == 0
    listed = invoke("registry", "subject", "list")
    assert (listed.status, listed.stdout.split()[-1], listed.stderr) == (0, "a", "")
    assert server.seen[0][1:3] == ("/v7/subjects?deleted=false", BASIC)
    assert "password: '[REDACTED]'" in invoke("profile", "print").stdout.partition("schema_registry")[2]


@pytest.mark.parametrize("proxied", [False, True])
def test_names_in_paths_arrive_unchanged(serve, monkeypatch, proxied):
    server = serve(host=OTHER_HOST)
    if proxied:
        monkeypatch.setenv("HTTP_PROXY", server.address)
    names = {"a/b": "a%2Fb", "%41": "%2541", ".": "%2E", "..": "%2E%2E", "a.b": "a.b", "é?#": "%C3%A9%3F%23"}
    with registry(PROXIED if proxied else server.address) as client:
        for name in names:
            client.get(f"/subjects/{segment(name)}/versions")
    start = f"http://{PROXIED}" if proxied else ""
    assert [each.path for each in server.seen] == [
        f"{start}/subjects/{each}/versions" for each in names.values()
    ]


# ---- proxies


@both
def test_proxy_variables(serve, monkeypatch, api):
    proxy, server, local = serve(), serve(host=OTHER_HOST), serve()
    monkeypatch.setenv("HTTP_PROXY", f"http://{proxy.address}")
    get(api(PROXIED))
    assert [each.path for each in proxy.seen] == [f"http://{PROXIED}/x"]
    get(api(local.address))
    get(api(f"localhost:{local.server_port}"))
    get(api(server.address))
    assert (len(proxy.seen), len(server.seen), len(local.seen)) == (1, 1, 2)


@pytest.mark.parametrize(
    ("host", "proxy", "no_proxy", "is_proxied"),
    [
        ("127.0.0.2", "http://proxy.test:1", "", False),
        ("127.0.0.2", "socks5://127.0.0.1:1", "", False),
        ("127.0.0.2", "http://127.0.0.1:1", "", True),
        ("127.0.0.2", "http://127.0.0.1:1", "other.test,127.0.0.0/8", False),
        ("127.api.test", "http://proxy.test:1", "", True),
        ("api.test", "http://proxy.test:1", ".test", False),
    ],
)
@pytest.mark.usefixtures("serve")
def test_proxy_selection_for_addresses_without_a_listener(monkeypatch, host, proxy, no_proxy, is_proxied):
    monkeypatch.setenv("HTTP_PROXY", proxy)
    monkeypatch.setenv("NO_PROXY", no_proxy)
    with socket.socket() as reserved:
        reserved.bind((OTHER_HOST, 0))
        assert (proxy_for(Endpoint(f"{host}:{reserved.getsockname()[1]}")) is not None) == is_proxied


def test_https_is_tunnelled(serve, tls, monkeypatch):
    server = serve(tls=tls[0])
    proxy = serve(
        lambda request: (
            request.tunnel(server) if request.headers["Proxy-Authorization"] == BASIC else request.reply(407)
        )
    )
    monkeypatch.setenv("HTTPS_PROXY", f"http://u:p%C3%A9%E4%B8%96@{proxy.address}")
    with admin("https://api.test", {"admin.tls.ca": tls[1], **LOGIN}) as client:
        assert client.get("/x") == client.get("/x") == ["a"]
    assert [each[:3] for each in proxy.seen] == [("CONNECT", "api.test:443", None)]
    assert server.seen[0].login == BASIC
    assert get(admin("https://api.test", {"admin.tls.insecure_skip_verify": "true"})) == ["a"]
    untrusted = failure(admin("https://api.test"))
    assert untrusted.name == "CERTIFICATE_NOT_TRUSTED"
    assert untrusted.cause.endswith(f"(through the proxy http://{proxy.address})")
    monkeypatch.setenv("HTTPS_PROXY", f"http://u:wrong@{proxy.address}")
    assert (
        failure(admin("https://api.test")).message
        == f"the proxy http://{proxy.address} requires valid credentials"
    )


def test_a_proxy_with_tls_is_verified_against_the_system_cas(serve, tls, monkeypatch):
    proxy = serve(tls=tls[0])
    monkeypatch.setenv("HTTP_PROXY", f"https://localhost:{proxy.server_port}")
    assert failure(admin(PROXIED)).name == "PROXY_FAILED"
    monkeypatch.setenv("SSL_CERT_FILE", tls[1])
    assert get(admin(PROXIED)) == ["a"]
    assert len(proxy.seen) == 1


@both
def test_errors_name_the_proxy_without_its_password(serve, monkeypatch, closed_address, api):
    proxies = {
        f"http://{closed_address}": "PROXY_FAILED",
        f"http://{serve(lambda request: request.reply(407)).address}": "PROXY_LOGIN_REFUSED",
        f"http://{serve(lambda request: request.reply(502, PAGE)).address}": "GATEWAY_UNAVAILABLE",
        f"socks5://{closed_address}": "PROXY_INVALID",
    }
    for proxy, name in proxies.items():
        monkeypatch.setenv("ALL_PROXY", proxy.replace("://", "://u:secret@"))
        error = failure(api(PROXIED))
        text = f"{error.message} {error.cause} {error.hint}"
        assert (error.name, proxy in text, "secret" in text) == (name, True, False)


# ---- gateways and redirects


@both
@pytest.mark.parametrize("status", [500, 502, 503, 504])
def test_failover_after_a_gateway_page(serve, api, status):
    down = serve(lambda request: request.reply(status, PAGE))
    with api(f"{down.address},{serve().address}") as client:
        assert client.get("/x") == client.get("/x") == ["a"]
    assert len(down.seen) == 1


@pytest.mark.parametrize(
    ("to_get", "to_post", "fails_over"),
    [(502, 502, True), (200, 503, True), (200, 502, False), (200, 504, False)],
)
def test_a_post_fails_over_only_if_it_was_not_forwarded(serve, to_get, to_post, fails_over):
    def gateway(request):
        status = to_get if request.command == "GET" else to_post
        request.reply(status, {} if status == 200 else PAGE)

    up = serve()
    outcome = nullcontext() if fails_over else pytest.raises(TransientError)
    with admin(f"{serve(gateway).address},{up.address}") as client, outcome:
        client.post("/x")
    assert [each.method for each in up.seen].count("POST") == int(fails_over)


@both
@pytest.mark.parametrize("code", [errno.ECONNRESET, errno.EPIPE], ids=errno.errorcode.get)
def test_failover_after_a_reset_while_connecting(serve, monkeypatch, closed_address, api, code):
    """connect() reports a reset if the server stops just after the TCP handshake."""

    def reset_or_dial(address, timeout_s):
        if address == closed_address:
            raise OSError(code, os.strerror(code))
        return dial(address, timeout_s)

    monkeypatch.setattr("rpk.client.http.session.dial", reset_or_dial)
    assert get(api(f"{closed_address},{serve().address}")) == ["a"]
    assert os.strerror(code) in failure(api(closed_address, seconds=1), TransientError).cause


@both
def test_a_gateway_that_requires_a_login(serve, api):
    assert failure(api(serve(lambda request: request.reply(401, PAGE)).address), AuthError).code == 401


@both
@pytest.mark.parametrize("host", ["127.0.0.1", "localhost"])
def test_a_configured_leader_gets_the_login_under_any_name(serve, api, host):
    leader = serve(needs_login)
    follower = serve(lambda request: request.reply(307, Location=f"http://{host}:{leader.server_port}/x"))
    assert get(api(f"{follower.address},{leader.address}", LOGIN)) == ["a"]
    assert [each.login for each in leader.seen] == [BASIC]


@both
def test_other_hosts_get_no_login(serve, api):
    other = serve(needs_login)
    first, second = (serve(lambda request: request.reply(307, Location=f"//{other.address}/x")) for _ in "ab")
    error = failure(api(f"{first.address},{second.address}", LOGIN), AuthError)
    assert error.hint.startswith(f"add {other.address} to {api.__name__}.hosts")
    assert [each.login for each in other.seen] == [None]


def test_a_redirect_never_drops_tls(serve, tls, monkeypatch):
    monkeypatch.setenv("SSL_CERT_FILE", tls[1])
    plain = serve()
    secure = serve(lambda request: request.reply(307, Location=f"http://{plain.address}/x"), tls=tls[0])
    assert (
        failure(admin(f"https://localhost:{secure.server_port},{plain.address}", LOGIN)).name == "REDIRECTED"
    )
    assert plain.seen == []


# ---- keep-alive and limits


def test_only_reads_reuse_connections_and_retry_on_stale_ones(serve):
    def drop_the_third_request(request):
        if sum(each.client_port == request.client_address[1] for each in server.seen) == 3:
            request.close_connection = True
        else:
            ok(request)

    server = serve(drop_the_third_request)
    with admin(server.address) as client:
        assert [client.get("/x"), client.get("/x"), client.post("/x"), client.get("/x")] == [["a"]] * 4
    kept = server.seen[0].client_port
    assert [(each.method, each.client_port == kept) for each in server.seen] == [
        ("GET", True), ("GET", True), ("POST", False), ("GET", True), ("GET", False),
    ]  # fmt: skip


@pytest.mark.parametrize(
    "start",
    [
        b"HTTP/1.1 200 OK\r\nSlow: ",
        b"HTTP/1.1 200 OK\r\nContent-Length: 99999\r\n\r\n",
        b"HTTP/1.0 200 OK\r\n\r\n",
    ],
    ids=["headers", "body", "body without a length"],
)
def test_the_deadline_ends_a_response_that_trickles(serve, start):
    server = serve(lambda request: request.trickle(start))
    assert failure(admin(server.address, seconds=0.3)).name in ("TIMED_OUT", "DIAL_TIMED_OUT")


@pytest.mark.parametrize("status", [200, 302])
def test_the_size_limit_applies_after_decompression(serve, status):
    body = gzip.compress(bytes(4 << 20))
    server = serve(lambda request: request.reply(status, body, Content_Encoding="gzip", Location="/x"))
    with pytest.raises(OperationFailed, match="too large"):
        download(Run(), f"http://{server.address}/x", 1 << 20)
    assert len(server.seen) == 1


def test_a_download_follows_redirects_without_the_cluster_login(serve, monkeypatch):
    monkeypatch.setenv("RPK_USER", "u")
    store = serve(lambda request: request.reply(200, gzip.compress(b"code"), Content_Encoding="gzip"))
    front = serve(lambda request: request.reply(302, Location=f"http://{store.address}/a?sig=%2F"))
    assert download(Run(), f"http://{front.address}", 100) == b"code"
    assert [each[1:3] for each in front.seen + store.seen] == [("/", None), ("/a?sig=%2F", None)]
    with pytest.raises(OperationFailed) as caught:
        download(Run(), f"http://{serve(lambda request: request.reply(404)).address}/x", 100)
    assert caught.value.cause == "HTTP 404"


# ---- paged lists


@pytest.mark.parametrize("count", [0, 1, 3, 6, 7])
def test_every_page_of_a_list_is_read(serve, invoke, count):
    names = [f"s{number}" for number in range(count)]

    def three_at_a_time(request):
        offset = int(parse_qs(urlsplit(request.path).query).get("offset", [0])[0])
        request.reply(200, names[offset : offset + 3])

    hosts = f"registry.hosts={serve(three_at_a_time).address}"
    listed = json.loads(invoke("registry", "subject", "list", "--format", "json", "-X", hosts).stdout)
    assert listed == names


def test_registry_without_paging_is_detected_once(serve):
    server = serve(lambda request: request.reply(200, [1, 2]))
    with registry(server.address) as client:
        assert [client.get_all(f"/subjects/{name}/versions") for name in "abc"] == [[1, 2]] * 3
    assert len(server.seen) == 4
