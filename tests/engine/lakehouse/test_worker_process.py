"""The table writer process: independent sessions, and which environment variables it inherits."""

import asyncio
from dataclasses import replace

import pytest

pytest.importorskip("pyiceberg")
pytest.importorskip("obstore")

from engine.lakehouse.errors import TableError
from engine.lakehouse.worker_process import WorkerProcess, environment
from engine.objectstore.store import StoreSettings
from engine.wire.records import NewRecord, build_batch
from tests.support.data.tables import settings_for
from tests.support.fakes.rest_catalog import RestCatalogServer
from tests.support.waiting import until

BATCH = bytes(build_batch([NewRecord(None, b"x")], timestamp_ms=5))


async def begin(session, topic):
    open_request = {"topic": topic, "topic_id": "id", "origin": "id", "first_offsets": {}, "misfits": None}
    await session.send_request("open", **open_request, mode="key_value", schema=None, spec="()")
    await session.send_request("add", BATCH, partition=0, start=0)


async def write(worker, topic):
    async with worker.session() as session:
        await begin(session, topic)
        return (await session.send_request("commit", offsets={0: 1}))["rows"]


@pytest.mark.integration
def test_sessions_are_independent(tmp_path):
    server = RestCatalogServer()
    server.silent.add("stuck")

    async def run(worker):
        try:
            assert await write(worker, "first") == 1
            stuck = asyncio.create_task(write(worker, "stuck"))
            await until(lambda: server.unanswered, "the request has arrived")
            assert await write(worker, "other") == 1
            assert not stuck.done()
            async with worker.session() as session:
                await begin(session, "lost")
                await worker.close()
                with pytest.raises(TableError, match="worker process exited"):
                    await stuck
                # A new process must not commit the offsets of rows that it does not have.
                with pytest.raises(TableError, match="was restarted"):
                    await session.send_request("commit", offsets={0: 1})
        finally:
            await worker.close()

    with server as url:
        asyncio.run(run(WorkerProcess(settings_for(tmp_path, url))))


@pytest.mark.parametrize(
    ("store", "passed"),
    [
        ({}, set()),
        ({"credentials_source": "sts"}, {"AWS_ENDPOINT_URL_S3", "AWS_SESSION_TOKEN"}),
        ({"credentials_source": "sts", "api_endpoint": "127.0.0.1"}, {"AWS_SESSION_TOKEN"}),
    ],
)
def test_variables_that_settings_override_are_withheld(tmp_path, monkeypatch, store, passed):
    names = {"AWS_ENDPOINT_URL_S3", "AWS_SESSION_TOKEN"}
    for name in names:
        monkeypatch.setenv(name, "foreign")
    settings = replace(settings_for(tmp_path), store=StoreSettings(bucket="b", **store))
    assert environment(settings).keys() & names == passed


@pytest.mark.integration
def test_the_worker_uses_the_brokers_proxy(tmp_path, monkeypatch):
    async def run(worker):
        try:
            return await write(worker, "t")
        finally:
            await worker.close()

    catalog, proxy = RestCatalogServer(), RestCatalogServer()
    proxy.intercept = lambda _: 502
    with catalog as url, proxy as proxy_url:
        for name in ("no_proxy", "NO_PROXY"):
            monkeypatch.delenv(name, raising=False)
        monkeypatch.setenv("http_proxy", proxy_url)
        with pytest.raises(TableError, match="Bad Gateway"):
            asyncio.run(run(WorkerProcess(settings_for(tmp_path, url))))
    assert ([each.path for each in proxy.requests], catalog.requests) == ([f"{url}/v1/config"], [])


def test_the_worker_gets_the_hosts_trust_settings(tmp_path, monkeypatch):
    trust = {"SSL_CERT_FILE": "/host.pem", "SSL_CERT_DIR": "/certs", "REQUESTS_CA_BUNDLE": "/bundle.pem"}
    for name, value in trust.items():
        monkeypatch.setenv(name, value)
    settings = replace(settings_for(tmp_path), store=StoreSettings(bucket="b", trust_file="/store.pem"))
    assert environment(settings).items() >= trust.items()
