"""A store is not trusted to honor a precondition until it has refused a write."""

import asyncio
from uuid import UUID

import pytest

from engine.objectstore import bucket_check
from engine.objectstore.errors import ConditionalWriteUnsupported
from engine.objectstore.names import RemoteTopic
from engine.objectstore.store import ObjectStore, StoreSettings
from engine.tiered.recovery.mount_markers import claim, mark_mountable
from tests.support.fakes.loopback_store import loopback_store

pytest.importorskip("obstore")


@pytest.fixture
def server():
    with loopback_store() as server:
        server.client = StoreSettings(bucket="b", access_key="k", secret_key="s", **server.settings)
        yield server


def test_a_store_that_honors_the_precondition_is_tried_once(server):
    async def scenario():
        store = ObjectStore(server.client)
        return [await store.create("k", data, timeout_s=30) for data in (b"first", b"second")]

    assert asyncio.run(scenario()) == [True, False]
    assert server.objects == {"/b/k": b"first"}
    assert sum(method == "PUT" for method, _, _ in server.requests) == 4


def test_a_store_that_ignores_the_precondition_overwrites_nothing(server):
    server.has_conditional_writes, server.objects["/b/k"] = False, b"theirs"
    with pytest.raises(ConditionalWriteUnsupported, match="the bucket b does not support conditional writes"):
        asyncio.run(ObjectStore(server.client).create("k", b"ours", timeout_s=30))
    assert server.objects == {"/b/k": b"theirs"}


def test_only_one_cluster_claims_a_mount_on_such_a_store(server):
    async def scenario():
        store, topic = ObjectStore(server.client), RemoteTopic(UUID(int=1), "t", UUID(int=2))
        await mark_mountable(store, topic)
        return [await claim(store, topic, UUID(int=cluster)) for cluster in (3, 4, 3)]

    server.has_conditional_writes = False
    assert asyncio.run(scenario()) == [None, f"the cluster {UUID(int=3)} is mounting it", None]
    assert all(key.startswith("/b/migration/") for key in server.objects)


@pytest.mark.parametrize(("refusals", "kind"), [([429], None), ([429, 429], "throttled")])
def test_a_rate_limit_is_not_an_unreachable_bucket(server, monkeypatch, refusals, kind):
    monkeypatch.setattr(bucket_check, "THROTTLED_WAIT_S", 0, raising=False)
    server.refusals += refusals
    fault = asyncio.run(bucket_check.check_bucket(server.client, "probe", b"1"))
    assert (fault and fault.kind) == kind
