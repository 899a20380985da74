"""The object store client against a real server of each kind, with each source of credentials."""

import asyncio
import base64
import hashlib
import hmac
import json
import os
import ssl
import subprocess
import threading
import urllib.request
from dataclasses import replace
from datetime import UTC, datetime
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest

from engine.objectstore.bucket_check import BUCKET, KEYS, check_bucket
from engine.objectstore.errors import ObjectMissing, StoreError
from engine.objectstore.store import PART_BYTES, ObjectStore, StoreSettings
from tests.support.data.authority import SERVER, Authority
from tests.support.external.packages import node_modules
from tests.support.external.s3 import MISSING, WEED, S3Server
from tests.support.ports import free_ports
from tests.support.waiting import wait_until

pytestmark = pytest.mark.soak
AZURITE = "azurite@3.35.0"
ACCOUNT = "devstoreaccount1"
ACCOUNT_KEY = "Eby8vdM02xNOcqFlqUwJPLlmEtlCDXJ1OUzFT50uSRZ6IFsuFq2UVErCz4I6tq/K1SZFPTOtr/KBHBeksoGMGw=="
"""The Azure emulator's well-known account."""


def exercise_store(settings):
    """Exercise every store operation that the engine uses."""

    async def parts():
        for number in range(3):
            yield bytes([number]) * PART_BYTES

    async def run():
        store = ObjectStore(settings)
        await store.put("a/b", b"0123", timeout_s=60)
        assert not await store.create("a/b", b"other", timeout_s=60)
        assert await store.get("a/b", timeout_s=60) == b"0123"
        await store.put_parts("a/c", parts(), timeout_s=60)
        assert await store.size("a/c", timeout_s=60) == 3 * PART_BYTES
        assert await store.get("a/c", start=PART_BYTES - 1, end=PART_BYTES + 1, timeout_s=60) == b"\0\1"
        actual = [info.key async for page in store.list("a/", timeout_s=60) for info in page]
        assert sorted(actual) == ["a/b", "a/c"]
        await store.delete(["a/none", "a/b", "a/c"], timeout_s=60)
        with pytest.raises(ObjectMissing):
            await store.get("a/b", timeout_s=60)

    asyncio.run(run())


@pytest.fixture(scope="module")
def s3(tmp_path_factory):
    if WEED is None:
        pytest.skip(MISSING)
    with S3Server(tmp_path_factory.mktemp("s3")) as server:
        yield server


def settings_of(server, **changes):
    settings_by_name = {
        name.removeprefix("cloud_storage_"): value for name, value in server.properties.items()
    }
    del settings_by_name["enabled"]
    return StoreSettings(**{**settings_by_name, **changes})


def test_s3_works_with_configured_keys_and_rejects_bad_ones(s3):
    exercise_store(settings_of(s3))
    with pytest.raises(StoreError, match="cloud_storage_access_key"):
        exercise_store(settings_of(s3, access_key=None))
    with pytest.raises(StoreError, match="403"):
        exercise_store(settings_of(s3, secret_key="wrong"))


class FakeCredentialService(BaseHTTPRequestHandler):
    """A local mock of the AWS services that issue credentials to a host or pod."""

    def do_PUT(self):
        self._respond(b"token")

    def do_GET(self):
        keys = {
            "AccessKeyId": "key",
            "SecretAccessKey": "secret",
            "Token": "",
            "Expiration": "2099-01-01T00:00:00Z",
        }
        self._respond(
            b"role" if self.path.endswith("/") else json.dumps({**keys, "Code": "Success"}).encode()
        )

    def do_POST(self):
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self._respond(
            b"<AssumeRoleWithWebIdentityResponse><AssumeRoleWithWebIdentityResult><Credentials>"
            b"<SessionToken></SessionToken><SecretAccessKey>secret</SecretAccessKey>"
            b"<Expiration>2099-01-01T00:00:00Z</Expiration><AccessKeyId>key</AccessKeyId>"
            b"</Credentials></AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>"
        )

    def _respond(self, body):
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass


def _enable_tls(server, directory):
    authority = Authority()
    files = authority.issue(directory, "CN=localhost", "localhost", usages=(SERVER,))
    (directory / "ca").write_text(authority.certificate)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(*files)
    server.socket = context.wrap_socket(server.socket, server_side=True)


@pytest.mark.parametrize("source", ["aws_instance_metadata", "sts"])
def test_s3_works_with_host_credentials(s3, source, monkeypatch, tmp_path):
    server = ThreadingHTTPServer(("127.0.0.1", 0), FakeCredentialService)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    address = f"http://127.0.0.1:{server.server_port}"
    if source == "sts":
        _enable_tls(server, tmp_path)
        monkeypatch.setenv("SSL_CERT_FILE", str(tmp_path / "ca"))
        address = f"https://localhost:{server.server_port}"
        (tmp_path / "token").write_text("token")
        monkeypatch.setenv("AWS_WEB_IDENTITY_TOKEN_FILE", str(tmp_path / "token"))
        monkeypatch.setenv("AWS_ROLE_ARN", "arn:aws:iam::1:role/broker")
        monkeypatch.setenv("AWS_ENDPOINT_URL_STS", address)
    else:
        monkeypatch.setenv("AWS_METADATA_ENDPOINT", address)
    try:
        exercise_store(settings_of(s3, access_key=None, secret_key=None, credentials_source=source))
    finally:
        server.shutdown()
        server.server_close()


def _make_container(port, name):
    path = f"/{ACCOUNT}/{name}"
    heads = {
        "x-ms-date": datetime.now(UTC).strftime("%a, %d %b %Y %H:%M:%S GMT"),
        "x-ms-version": "2021-08-06",
    }
    signed = "PUT" + "\n" * 12 + "".join(f"{key}:{value}\n" for key, value in heads.items())
    signed += f"/{ACCOUNT}{path}\nrestype:container"
    digest = hmac.new(base64.b64decode(ACCOUNT_KEY), signed.encode(), hashlib.sha256).digest()
    heads["Authorization"] = f"SharedKey {ACCOUNT}:{base64.b64encode(digest).decode()}"
    request = urllib.request.Request(
        f"http://127.0.0.1:{port}{path}?restype=container",
        method="PUT",
        headers={**heads, "Content-Length": "0"},
    )
    try:
        with urllib.request.urlopen(request, timeout=10):
            return True
    except OSError:
        return False


@pytest.mark.timeout(600)
def test_azure_supports_all_store_operations(tmp_path):
    (port,) = free_ports(1)
    program = node_modules("azurite", AZURITE) / "node_modules/.bin/azurite-blob"
    argv = [program, "--blobPort", str(port), "--location", tmp_path, "--skipApiVersionCheck", "--silent"]
    process = subprocess.Popen([*argv, "--disableTelemetry"], env=os.environ, stdout=subprocess.DEVNULL)
    try:
        wait_until(lambda: _make_container(port, "records"), "the emulator responds")
        settings = StoreSettings(
            bucket="records",
            api_endpoint="127.0.0.1",
            api_endpoint_port=port,
            disable_tls=True,
            azure_storage_account=ACCOUNT,
            azure_shared_key=ACCOUNT_KEY,
        )
        exercise_store(settings)
        for changes, kind in (
            ({}, None),
            ({"azure_shared_key": "a2V5"}, KEYS),
            ({"bucket": "absent"}, BUCKET),
        ):
            fault = asyncio.run(check_bucket(replace(settings, **changes), "probe", b"1"))
            assert (fault and fault.kind) == kind
    finally:
        process.kill()
        process.wait()
