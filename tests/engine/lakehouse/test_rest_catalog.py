"""Cluster properties control a REST catalog's TLS, authentication, namespace and Azure file access."""

import hmac
import ssl
from base64 import b64encode
from dataclasses import replace
from hashlib import sha256
from urllib.parse import parse_qs

import pytest

pytest.importorskip("pyiceberg")
pytest.importorskip("obstore")

from pyiceberg.exceptions import RESTError

from engine.config.cluster_config import ClusterConfig
from engine.lakehouse.errors import TableError
from engine.lakehouse.startup import tables_config
from engine.lakehouse.worker import drops
from engine.lakehouse.worker.catalogs import TableCatalog
from engine.objectstore.store import StoreSettings
from tests.support.data.authority import SERVER, Authority
from tests.support.data.tables import append_up_to, offsets_in, settings_for
from tests.support.fakes.loopback_store import loopback_store
from tests.support.fakes.rest_catalog import RestCatalogServer


@pytest.fixture
def connect(tmp_path):
    def connect(url, **properties):
        values = {
            f"iceberg_rest_catalog_{name}": each for name, each in {"endpoint": url, **properties}.items()
        }
        values |= {"cloud_storage_enabled": True, "cloud_storage_bucket": f"file://{tmp_path}"}
        values |= {"iceberg_enabled": True, "iceberg_catalog_type": "rest"}
        return TableCatalog(tables_config(ClusterConfig(values, 1)).tables)

    return connect


def assert_writable(catalog):
    append_up_to(catalog, 1)
    assert offsets_in(catalog) == [0]


def test_private_ca_is_trusted_only_when_configured(connect, tmp_path, monkeypatch):
    authority, context = Authority(), ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(*authority.issue(tmp_path, "CN=catalog", "localhost", usages=(SERVER,)))
    (tmp_path / "ca.pem").write_text(authority.certificate)
    with RestCatalogServer(context) as url:
        assert_writable(connect(url, trust_file=str(tmp_path / "ca.pem")))
        assert_writable(connect(url, trust=authority.certificate))
        with pytest.raises(TableError, match=r"not trusted .*iceberg_rest_catalog_trust_file"):
            connect(url)
        with pytest.raises(TableError, match="not trusted"):  # the certificate names another host
            connect(url.replace("localhost", "127.0.0.1"), trust=authority.certificate)
        with pytest.raises(TableError, match=r"trust_file \(.*missing\) cannot be read"):
            connect(url, trust_file=str(tmp_path / "missing"))
        monkeypatch.setenv("SSL_CERT_FILE", str(tmp_path / "ca.pem"))
        assert_writable(connect(url))


def test_tokens_come_from_a_separate_service_and_are_renewed(connect):
    server, service, valid = RestCatalogServer(), RestCatalogServer(), ["first"]
    service.intercept = lambda _: {"access_token": valid[0], "token_type": "Bearer"}
    server.intercept = lambda request: (
        None if request.headers["Authorization"] == f"Bearer {valid[0]}" else 401
    )
    with server as url, service as service_url:
        login = {"client_id": "id", "client_secret": "a:b", "oauth2_scope": "all-apis"}
        catalog = connect(url, oauth2_server_uri=f"{service_url}/token", **login)
        valid[0] = "second"
        assert_writable(catalog)
    form = {
        "grant_type": ["client_credentials"],
        "client_id": ["id"],
        "client_secret": ["a:b"],
        "scope": ["all-apis"],
    }
    for request in service.requests:
        assert (request.path, parse_qs(request.body.decode())) == ("/token", form)
        assert "Authorization" not in request.headers


@pytest.mark.parametrize(
    ("properties", "header"),
    [
        ({}, None),
        ({"token": "t"}, "Bearer t"),
        ({"token": "t", "authentication_mode": "none"}, None),
        ({"token": "t", "client_secret": "s", "authentication_mode": "bearer"}, "Bearer t"),
    ],
)
def test_authentication_mode_selects_the_authorization_header(connect, properties, header):
    server = RestCatalogServer()
    with server as url:
        connect(url, **properties)
    assert {request.headers["Authorization"] for request in server.requests} == {header}


@pytest.mark.parametrize(("mode", "name"), [("bearer", "token"), ("oauth2", "client_id")])
def test_missing_credentials_error_names_the_property(connect, mode, name):
    with RestCatalogServer() as url, pytest.raises(TableError, match=f"needs iceberg_rest_catalog_{name}"):
        connect(url, authentication_mode=mode)


def signature(request, secret, scope, names):
    """Compute a request's SigV4 signature as AWS would."""
    path, _, query = request.path.partition("?")
    headers = "".join(f"{name}:{request.headers[name]}\n" for name in names.split(";"))
    parts = (
        request.method,
        path.replace("%", "%25"),
        query,
        headers,
        names,
        sha256(request.body).hexdigest(),
    )
    key, digest = f"AWS4{secret}".encode(), sha256("\n".join(parts).encode()).hexdigest()
    for part in (*scope.split("/"), f"AWS4-HMAC-SHA256\n{request.headers['X-Amz-Date']}\n{scope}\n{digest}"):
        key = hmac.digest(key, part.encode(), "sha256")
    return key.hex()


def test_sigv4_requests_have_a_valid_signature(connect, tmp_path):
    pytest.importorskip("botocore")
    server = RestCatalogServer()
    keys = {"aws_region": "eu-north-1", "aws_access_key": "key", "aws_secret_key": "secret"}
    with server as url:
        catalog = connect(
            url,
            authentication_mode="aws_sigv4",
            warehouse="1:a/b c",
            base_location=f"file://{tmp_path}/lake/",
            **keys,
        )
        assert_writable(catalog)
    assert server.tables["t"].location == f"file://{tmp_path}/lake/redpanda/t"
    assert server.requests[0].path == "/v1/config?warehouse=1%3Aa%2Fb%20c"
    for request in server.requests:
        credential, names, signed = (
            each.partition("=")[2] for each in request.headers["Authorization"].split(", ")
        )
        scope = f"{request.headers['X-Amz-Date'][:8]}/eu-north-1/glue/aws4_request"
        assert (credential, signed) == (f"key/{scope}", signature(request, "secret", scope, names))


def with_namespace_statuses(lookup, create):
    server = RestCatalogServer()
    statuses = {"/v1/namespaces/redpanda": lookup, "/v1/namespaces": create}
    server.intercept = lambda request: statuses.get(request.path)
    return server


@pytest.mark.parametrize(
    ("lookup", "create", "attempts"), [(None, 403, 0), (403, 403, 1), (404, None, 1), (404, 409, 1)]
)
def test_the_namespace_is_created_only_if_it_may_be_missing(connect, lookup, create, attempts):
    server = with_namespace_statuses(lookup, create)
    with server as url:
        assert_writable(connect(url))
    assert [request.path for request in server.requests].count("/v1/namespaces") == attempts


def test_missing_namespace_that_cannot_be_created_is_reported(connect):
    with with_namespace_statuses(404, 403) as url, pytest.raises(TableError, match="redpanda does not exist"):
        connect(url)


def test_a_table_is_dropped_where_the_catalog_refuses_to_purge(connect, caplog):
    server = RestCatalogServer()
    with server as url:
        catalog = connect(url)
        append_up_to(catalog, 1)
        catalog.drop("t")
    assert server.tables == {}
    assert "its files remain" in caplog.text


@pytest.mark.parametrize(
    ("method", "status", "is_final"),
    [*(("DELETE", each, True) for each in (400, 403, 405, 501)), ("DELETE", 500, False), ("GET", 403, False)],
)
def test_only_the_denied_deletion_of_a_readable_table_is_final(connect, method, status, is_final):
    server = RestCatalogServer()
    with server as url:
        catalog = connect(url)
        append_up_to(catalog, 1)
        server.intercept = lambda request: status if request.method == method else None
        with pytest.raises(drops.DropDenied if is_final else RESTError):
            drops.drop_table(catalog, "t", "id")


@pytest.mark.parametrize("status", [400, 403])
def test_a_rejected_dead_letter_name_does_not_fail_a_drop(connect, status):
    server = RestCatalogServer()
    server.intercept = lambda request: status if "dlq" in request.path else None
    with server as url:
        drops.drop_table(connect(url), "t~dlq", "id")


@pytest.mark.parametrize("has_token", [False, True])
def test_azure_files_use_the_issued_sas_token_or_the_shared_key(tmp_path, has_token):
    server = RestCatalogServer()
    if has_token:
        server.table_config = {"adls.sas-token.account.dfs.core.windows.net": "sv=1&sig=issued"}
    with server as url, loopback_store() as azure:
        key = b64encode(b"secret").decode()
        store = StoreSettings(
            bucket="c", azure_storage_account="account", azure_shared_key=key, **azure.settings
        )
        settings = settings_for(tmp_path, url, base_location="abfss://lake@account.dfs.core.windows.net/x")
        assert_writable(TableCatalog(replace(settings, store=store)))
    for _, path, headers in azure.requests:
        assert path.startswith("/account/lake/x/redpanda/t/")
        assert ("sig=issued" in path, "SharedKey" in headers.get("Authorization", "")) == (
            has_token,
            not has_token,
        )
