"""Stores that differ from Amazon's: no bulk delete, and Azure's two endpoints."""

import asyncio

import pytest

from engine.config.cluster_config import ClusterConfig
from engine.objectstore.errors import StoreError
from engine.objectstore.settings import store_settings
from engine.objectstore.store import ObjectStore, StoreSettings
from tests.support.fakes.loopback_store import loopback_store

pytest.importorskip("obstore")


def delete(server, *batches):
    async def run():
        settings = StoreSettings(bucket="b", access_key="key", secret_key="secret", **server.settings)
        store = ObjectStore(settings, retries=0)
        for keys in batches:
            await store.delete(keys, timeout_s=60)

    asyncio.run(run())


@pytest.mark.parametrize(("status", "bulk_requests"), [(400, 1), (404, 2), (405, 1), (501, 1)])
def test_objects_are_deleted_singly_where_bulk_delete_is_refused(status, bulk_requests):
    with loopback_store(status) as server:
        server.objects |= {f"/b/{number}": b"" for number in range(62)}
        delete(server, ["missing", *map(str, range(60))], ["60"])
    assert list(server.objects) == ["/b/61"]
    assert [method for method, _, _ in server.requests].count("POST") == bulk_requests


@pytest.mark.parametrize("status", [403, 503])
def test_other_failures_of_a_bulk_delete_are_reported(status):
    with loopback_store(status) as server, pytest.raises(StoreError, match="cannot delete k"):
        delete(server, ["k"])


@pytest.mark.parametrize(
    ("api", "adls", "url"),
    [
        ((None, 443), (None, None), None),
        (("blobs.example", 8443), (None, None), "https://blobs.example:8443"),
        (("blobs.example", 8443), ("lake.example", 9443), "https://blobs.example:8443"),
        ((None, 443), ("a.dfs.core.windows.net", 9443), None),
        ((None, 443), ("a.dfs.core.chinacloudapi.cn", None), "https://a.blob.core.chinacloudapi.cn:443"),
        # As earlier releases were configured.
        ((None, 443), ("azurite", 10000), "https://azurite:10000"),
        ((None, 10000), ("azurite", None), "https://azurite:10000"),
        (("azurite", 443), ("azurite", 10000), "https://azurite:10000"),
        (("minio", 9000), ("a.blob.example", 443), "https://a.blob.example:443"),
    ],
)
def test_azure_blob_endpoint_is_derived_from_the_properties(api, adls, url):
    values = {"enabled": True, "azure_storage_account": "a", "azure_container": "c"}
    values |= zip(
        ("api_endpoint", "api_endpoint_port", "azure_adls_endpoint", "azure_adls_port"),
        api + adls,
        strict=True,
    )
    config = ClusterConfig({f"cloud_storage_{name}": value for name, value in values.items()}, 1)
    assert store_settings(config).endpoint_url == url


@pytest.mark.parametrize(
    ("host", "url_style", "is_in_path"),
    [
        ("azurite", "path", True),
        ("azurite.test.svc", "path", True),
        ("blobs.example", None, False),
        ("localhost", None, True),
        ("127.0.0.1", "virtual_host", True),
        ("devstoreaccount1.blob.test", "path", False),
        (None, "path", False),
    ],
)
def test_azure_account_is_in_the_path_only_for_an_emulator(host, url_style, is_in_path):
    settings = StoreSettings(
        bucket="c", azure_storage_account="devstoreaccount1", api_endpoint=host, url_style=url_style
    )
    assert settings.is_path_style == is_in_path


@pytest.mark.parametrize("host", ["blobs.example", "gateway", "a.privatelink.blob.core.windows.net"])
def test_real_azure_account_ignores_the_url_style(host):
    settings = StoreSettings(bucket="c", azure_storage_account="a", api_endpoint=host, url_style="path")
    assert not settings.is_path_style
