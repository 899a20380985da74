"""Produce requests that arrive while a trim mark is being synced."""

import asyncio
from functools import partial
from unittest.mock import patch

from engine.partition import produce_pause
from engine.wire.api_keys import ApiKey
from tests.engine.kafka.data_path import produce, produced, records
from tests.support.brokers.replicas import Cluster, Node
from tests.support.waiting import WAIT_SECONDS_MAX, until


class OnlyVoter(Node):
    async def open(self):
        return await super().open(voters=(self.node_id,))


async def produce_during_trim(node, client):
    await until(lambda: node.partition.leads, "a leader")
    request = produce([(0, records(b"value"))])
    assert produced(await client.request(ApiKey.PRODUCE, 9, request)) == [(0, 0, 0)]
    delayed, put = [], node.storage.key_value.put

    def delay(*arguments, **options):
        delayed.append(partial(put, *arguments, **options))

    with patch.object(type(node.storage.key_value), "put", staticmethod(delay)):
        trim = asyncio.create_task(node.manager.delete_records(node.partition, 1))
        await until(lambda: delayed, "the write of the trim mark")
        for _ in range(3):
            client.send(ApiKey.PRODUCE, 9, request)
        first = asyncio.create_task(client.receive())
        await until(lambda: first.done() or len(node.manager.pause.held or ()) == 3, "the requests")
    for write in delayed:
        write()
    responses = [await first, await client.receive(), await client.receive()]
    assert await trim == 1
    return [produced(body) for _, body in responses]


def test_requests_are_held_in_order_until_the_trim_mark_is_durable(with_engine, tmp_path, monkeypatch):
    async def scenario(engine, connect):
        node = OnlyVoter(Cluster(tmp_path), 1)
        await node.start()
        try:
            with patch.object(engine.services, "partitions", node.manager):
                responses = await produce_during_trim(node, await connect())
        finally:
            await node.stop()
        assert responses == [[(0, 0, offset)] for offset in (1, 2, 3)]

    monkeypatch.setattr(produce_pause, "PAUSE_S_MAX", WAIT_SECONDS_MAX)
    with_engine(scenario)
