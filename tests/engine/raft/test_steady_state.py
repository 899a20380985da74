"""The cost of replicating one batch, in messages and Ready objects (ADR 60)."""

import asyncio

from engine.raft.messages import AppendRequest, AppendResponse, Heartbeat
from engine.raft.ready import Role
from tests.engine.raft.conftest import until
from tests.engine.raft.fault_setup import DRIVER
from tests.engine.raft.group import CONFIG, Group
from tests.engine.raft.test_virtual_time import VirtualNode
from tests.engine.storage.conftest import SimulatedDisk
from tests.support.fakes.memory_network import MemoryHub
from tests.support.virtual_time import run_virtually

GROUPS = range(1, 13)
BATCHES = 5 * CONFIG.election_ticks


def replicating_group():
    group = Group()
    group.elect(1)
    group.propose(1)
    group.deliver()
    group.delivered.clear()
    for node in group.nodes.values():
        node.readies.clear()
    return group


def propose_on_every_tick(group):
    for _ in range(BATCHES):
        for number in group.nodes:
            group.tick(number)
        group.propose(1)
        group.deliver()


def test_a_batch_costs_two_appends_and_two_acknowledgements():
    group = replicating_group()
    propose_on_every_tick(group)
    assert group[1].commit == group[1].log.end
    expected = [AppendRequest, AppendRequest, AppendResponse, AppendResponse]
    assert [type(message) for message in group.delivered] == expected * BATCHES


def test_the_second_acknowledgement_produces_no_ready():
    group = replicating_group()
    group.propose(1)
    group.deliver(limit=3)
    assert group[1].commit == group[1].log.end
    readies = len(group.nodes[1].readies)
    assert group.deliver() == 1
    assert len(group.nodes[1].readies) == readies


def test_followers_with_stalled_disks_get_heartbeats_and_keep_their_leader():
    group = replicating_group()
    term = group[1].term
    group.nodes[2].syncs = group.nodes[3].syncs = False
    propose_on_every_tick(group)
    assert {message.to for message in group.delivered if isinstance(message, Heartbeat)} == {2, 3}
    assert (group[1].role, group[1].term) == (Role.LEADER, term)


def test_heartbeats_resume_within_one_interval_of_the_last_append():
    group = replicating_group()
    propose_on_every_tick(group)
    group.tick(1, CONFIG.heartbeat_ticks)
    group.deliver()
    assert group[2].commit == group[3].commit == group[1].commit


def test_brokers_send_at_most_four_messages_for_a_batch():
    """Keyed traffic through the driver and storage, in virtual time: one batch at a time for each group."""

    async def main(loop):
        loop.io_delay_s = lambda: 0.0001  # a sync that ends in the next tick makes a heartbeat due
        hub = MemoryHub(loop)
        nodes = [VirtualNode(hub, loop, number, SimulatedDisk(number), number) for number in (1, 2, 3)]
        for node in nodes:
            await node.start()
            for group_id in GROUPS[1:]:
                await node.open(group_id)
        await until(lambda: all(any(node.group(each).leads for node in nodes) for each in GROUPS), "leaders")
        leaders = {each: node for each in GROUPS for node in nodes if node.group(each).leads}

        async def replicate(rounds):
            for _ in range(rounds):
                for group_id, leader in leaders.items():
                    leader.append(b"x", group_id=group_id)
                await asyncio.sleep(DRIVER.tick_ms / 1000)
            return sum(node.manager.outbox.messages for node in nodes)

        before = await replicate(5)
        sent = await replicate(BATCHES) - before
        assert all(node.group(each).high_watermark >= BATCHES for each, node in leaders.items())
        for node in nodes:
            await node.lose_power()
        return sent

    assert run_virtually(main, 0) <= 4 * BATCHES * len(GROUPS)
