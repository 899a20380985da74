"""Requests between brokers get around one broken link."""

import asyncio
from unittest.mock import patch

import pytest

from engine.controller.command_codec import encode_command
from engine.controller.remote import decode_response
from engine.controller.writer import READ_INDEX
from engine.rpc.messages import CommandRequest
from engine.rpc.methods import Method
from tests.simulation.cluster.script import run_script

pytestmark = pytest.mark.integration


def controller_leader(cluster):
    return next(shard for shard in cluster.world.shards if shard.cluster.controller.leading)


def nodes_of(cluster, host):
    return [shard.node for shard in cluster.world.on_host(host % 3)]


@pytest.mark.parametrize("link", ["hosts", "shards"])
def test_a_request_reaches_a_leader_behind_a_broken_link(link):
    async def body(cluster):
        host = controller_leader(cluster).host
        near, far = nodes_of(cluster, host + 1), nodes_of(cluster, host + 2)
        await cluster.create_topic((far[-1],))
        await cluster.produce(3)
        cluster.cut(*((near, far) if link == "hosts" else (near[-1:], far[-1:])))
        await asyncio.sleep(6)
        log_id, ends = cluster.history.log_id, {}

        async def request(shard):
            ends.update(await shard.cluster.peer_requests.ends(far[-1], [log_id]))

        assert await cluster.admin.request("offsets", request, [cluster.world.shards[near[-1]]])
        assert ends == {log_id: (0, 3)}

    run_script(body, shards=(2, 2, 2))


def test_a_follower_forwards_the_command_of_a_starting_broker_of_the_previous_release():
    async def body(cluster):
        await cluster.create_topic((0, 1, 2))
        leader = controller_leader(cluster)
        committed = leader.cluster.controller.replayed
        network = cluster.world.shards[(leader.node + 1) % 3].cluster.network
        request = CommandRequest(5_000, encode_command(READ_INDEX))
        response = await Method.FORWARD_COMMAND.call(
            network, (leader.node + 2) % 3, request, timeout_ms=5_000
        )
        assert decode_response(response).offset + 1 >= committed > 0

    run_script(body)


def test_a_command_reaches_the_controller_leader_behind_a_broken_link():
    async def body(cluster):
        await cluster.create_topic((0, 1, 2))
        leader = controller_leader(cluster).node
        origin = cluster.world.shards[(leader + 1) % 3]
        cluster.cut([origin.node], [leader])
        await asyncio.sleep(10)
        network = origin.cluster.network
        with patch.object(network, "call_direct", wraps=network.call_direct) as calls:
            assert await cluster.admin.request(
                "ids",
                lambda shard: shard.cluster.controller.allocate_producer_ids(timeout_ms=5_000),
                [origin],
            )
        assert Method.RELAY.number in {call.args[1] for call in calls.call_args_list}

    run_script(body)
