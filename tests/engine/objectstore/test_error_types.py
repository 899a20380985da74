"""The store's response decides an error's type, whatever the bucket's name or the message."""

import asyncio
import threading
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest

from engine.objectstore.bucket_check import check_bucket
from engine.objectstore.errors import ConditionalWriteUnsupported, StoreError
from engine.objectstore.store import ObjectStore, StoreSettings


@contextmanager
def failing_store(bucket, status, code):
    class Handler(BaseHTTPRequestHandler):
        def do_PUT(self):
            self.rfile.read(int(self.headers["Content-Length"]))
            self.send_response(status)
            self.end_headers()
            self.wfile.write(f"<Error><Code>{code}</Code><Message>not supported</Message></Error>".encode())

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        yield StoreSettings(
            bucket=bucket,
            region="r",
            access_key="a",
            secret_key="s",
            api_endpoint="127.0.0.1",
            api_endpoint_port=server.server_port,
            disable_tls=True,
        )
        server.shutdown()


@pytest.mark.parametrize("bucket", ["redirect-logs", "credential-events"])
@pytest.mark.parametrize(
    ("status", "code", "kind"),
    [
        (503, "SlowDown", "throttled"),
        (500, "InternalError", "unreachable"),
        (403, "SignatureDoesNotMatch", "keys"),
        (403, "RequestTimeTooSkewed", "clock"),
        (301, "PermanentRedirect", "region"),
    ],
)
def test_the_diagnosis_follows_the_response(bucket, status, code, kind, monkeypatch):
    monkeypatch.setattr("engine.objectstore.bucket_check.THROTTLED_WAIT_S", 0)
    with failing_store(bucket, status, code) as settings:
        assert asyncio.run(check_bucket(settings, "probe", b"x")).kind == kind


@pytest.mark.parametrize(
    ("status", "code", "expected"),
    [(501, "NotImplemented", ConditionalWriteUnsupported), (400, "InvalidRequest", StoreError)],
)
def test_only_an_unimplemented_condition_counts_as_unsupported(status, code, expected):
    with failing_store("orders", status, code) as settings, pytest.raises(StoreError) as raised:
        asyncio.run(ObjectStore(settings, retries=0).create("owner.1", b"x", timeout_s=10))
    assert type(raised.value) is expected
