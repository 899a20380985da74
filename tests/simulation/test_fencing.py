"""A broker that stays behind the controller is fenced and returns, and no other broker is (ADR 69)."""

import asyncio
from contextlib import asynccontextmanager

import pytest

from engine.controller.decisions.commands import CreateRole, DeleteRole, NewTopic
from engine.controller.errors import MetadataOutdated
from engine.controller.standing import TRANSITIONS, Event, Standing
from engine.partition.manager import CONTROLLER_LOG_ID
from engine.storage.errors import StorageFailed
from tests.simulation.cluster.model import Violation
from tests.simulation.cluster.script import Script, run_script, schedule

pytestmark = pytest.mark.integration


def controller(cluster, node):
    return cluster.world.shards[node].cluster.controller


def on(cluster, node, coroutine):
    return cluster.world.shards[node].process.run(cluster.world.loop.create_task, coroutine)


async def prepare(cluster, *, is_replicated=True):
    """Return the controller leader, the last shard of another host, which leads the partition, and a third host."""
    await asyncio.sleep(1)
    leader = controller(cluster, 0).controller_id
    host, third = (each for each in range(3) if each != cluster.world.shards[leader].host)
    node = cluster.world.on_host(host)[-1].node
    await cluster.create_topic((node, leader, third) if is_replicated else (node,))
    await on(cluster, leader, controller(cluster, leader).change_role(CreateRole(role="admins")))
    await cluster.produce()
    await cluster.settle()
    if await cluster.leader() != node:
        await cluster.transfer(node)
    return leader, node, third


async def revoke(cluster, leader):
    await on(cluster, leader, controller(cluster, leader).change_role(DeleteRole(role="admins")))


def hang_disk(cluster, node, _leader):
    cluster.stall(node)


def fail_log(cluster, node, _leader):
    shard = cluster.world.shards[node]
    shard.process.run(shard.storage.fail, shard.cluster.log.partition.log, StorageFailed("an I/O error"))


def break_link(cluster, *ends):
    world = cluster.world
    cluster.cut(*([each.node for each in world.on_host(world.shards[end].host)] for end in ends))


async def repair(cluster, node, fault):
    cluster.reconnect()
    cluster.heal_disks()
    if fault is fail_log:
        cluster.kill(node)
        await cluster.start(node)
    await cluster.until(lambda: not cluster.world.fences.fenced())


each_fault = pytest.mark.parametrize("fault", [hang_disk, fail_log, break_link])


@each_fault
@pytest.mark.parametrize("shards", [1, 2])
def test_a_broker_that_misses_a_revocation_hands_over_and_returns(fault, shards):
    async def body(cluster):
        leader, node, _ = await prepare(cluster)
        fault(cluster, node, leader)
        await revoke(cluster, leader)
        deadline = cluster.world.spawn(asyncio.sleep(5))
        await cluster.until(lambda: node in cluster.world.fences.fenced())
        assert node in cluster.world.shards[node].cluster.fitness.unfit
        await deadline
        assert not cluster.replica(node).leads
        await cluster.produce()
        await repair(cluster, node, fault)
        await cluster.settle()
        await asyncio.sleep(1)
        await cluster.transfer(node)
        assert len({cluster.world.shards[each].host for each in cluster.world.fences.ever_fenced}) == 1

    run_script(body, shards=(shards,) * 3)


@pytest.mark.parametrize("fault", [fail_log, break_link])
def test_a_partition_without_a_successor_stays_available(fault):
    async def body(cluster):
        leader, node, _ = await prepare(cluster, is_replicated=False)
        fault(cluster, node, leader)
        await revoke(cluster, leader)
        await asyncio.sleep(8)
        assert await on(cluster, node, controller(cluster, node).next_producer_id()) >= 0
        await cluster.produce()
        assert len(await cluster.consume()) == 2
        assert cluster.world.fences.fenced() == {node}
        await repair(cluster, node, fault)

    run_script(body)


@pytest.mark.parametrize("fault", [hang_disk, fail_log])
def test_a_fenced_broker_gets_producer_ids_from_a_new_controller_leader(fault):
    async def body(cluster):
        leader, node, third = await prepare(cluster, is_replicated=False)
        fault(cluster, node, leader)
        await revoke(cluster, leader)
        await cluster.until(cluster.world.fences.fenced)
        assert await cluster.admin.transfer(CONTROLLER_LOG_ID, leader, third)
        await asyncio.sleep(2)
        assert await on(cluster, node, controller(cluster, node).next_producer_id()) >= 0
        await repair(cluster, node, fault)

    run_script(body)


@schedule(seeds=[0])
async def test_a_fence_ends_when_the_controller_is_lost(cluster):
    leader, node, third = await prepare(cluster)
    break_link(cluster, node, leader)
    await revoke(cluster, leader)
    await cluster.until(cluster.world.fences.fenced)
    cluster.power_cut(leader, third)
    await cluster.until(lambda: not cluster.world.fences.fenced())


@asynccontextmanager
async def no_broker_is_fenced(cluster):
    """Change the metadata continuously during the enclosed steps."""
    acknowledged = 0

    async def change():
        nonlocal acknowledged
        while True:
            acknowledged += await cluster.admin.set_config("retention.ms", 10**9 + acknowledged)
            await asyncio.sleep(0.2)

    task = cluster.world.spawn(change())
    yield
    before = acknowledged
    await cluster.until(lambda: acknowledged > before + 3)
    task.cancel()
    assert cluster.world.fences.ever_fenced == set()


def slow_down(cluster, shards, delay_s):
    for shard in shards:
        cluster.slow_syncs(shard.node, delay_s)
        shard.process.run_job = lambda job: cluster.world.loop.call_later(delay_s, job)


@pytest.mark.parametrize("delay_s", [0.3, 1, 3])
def test_equally_slow_disks_fence_no_broker(delay_s):
    async def body(cluster):
        await prepare(cluster)
        async with no_broker_is_fenced(cluster):
            slow_down(cluster, cluster.world.shards, delay_s)
            for _ in range(3):
                await cluster.admin.add_partition()
                await asyncio.sleep(3)
            slow_down(cluster, cluster.world.shards, 0)

    run_script(body, shards=(2, 1, 1))


@schedule(seeds=[0], shards=(2, 1, 1))
async def test_a_rolling_restart_fences_no_broker(cluster):
    await prepare(cluster)
    async with no_broker_is_fenced(cluster):
        for host in range(3):
            nodes = [shard.node for shard in cluster.world.on_host(host)]
            await cluster.stop(*nodes)
            await asyncio.sleep(4)
            await cluster.start(*nodes)
            await cluster.settle()


@schedule(seeds=[0])
async def test_a_paused_process_fences_no_broker(cluster):
    leader, node, _ = await prepare(cluster)
    async with no_broker_is_fenced(cluster):
        for paused in (node, leader):
            await cluster.world.loop.pause(cluster.world.shards[paused].process, 6)
            await asyncio.sleep(3)


@schedule(seeds=[0])
async def test_opening_many_replicas_fences_no_broker(cluster):
    leader, node, _ = await prepare(cluster)
    topic = NewTopic(name="wide", assignments=tuple((index, (node,)) for index in range(100)))
    partitions = controller(cluster, node)._applier._effects._backend
    open_partition = partitions.open_partition
    one_at_a_time = asyncio.Lock()

    async def open_slowly(*arguments):
        async with one_at_a_time:
            await asyncio.sleep(0.08)
        await open_partition(*arguments)

    partitions.open_partition = open_slowly
    async with no_broker_is_fenced(cluster):
        on(cluster, leader, controller(cluster, leader).create_topics([topic]))
        await asyncio.sleep(6)
        assert controller(cluster, node).standing == "behind"
        await cluster.until(lambda: controller(cluster, node).standing == "current")


async def create_role(broker, once_authorized=lambda: None):
    async with broker.freshness.authorizing():
        once_authorized()
        await broker.change_role(CreateRole(role="new"))


@schedule(seeds=[0])
async def test_a_command_that_was_authorized_before_a_missed_revocation_is_refused(cluster):
    leader, node, _ = await prepare(cluster)
    cluster.cut([node])
    await revoke(cluster, leader)
    with pytest.raises(MetadataOutdated):
        await on(cluster, node, create_role(controller(cluster, node), cluster.reconnect))
    assert "new" not in controller(cluster, leader).state.roles.members


@schedule(seeds=[0])
async def test_a_command_that_outlives_its_request_is_refused_too(cluster):
    leader, node, _ = await prepare(cluster)
    cluster.cut([node])
    await revoke(cluster, leader)

    async def request(broker):
        async with broker.freshness.authorizing():
            command = asyncio.create_task(broker.change_role(CreateRole(role="new")))
            await asyncio.sleep(0.1)
        cluster.reconnect()
        await command

    with pytest.raises(MetadataOutdated):
        await on(cluster, node, request(controller(cluster, node)))


@each_fault
def test_a_broker_that_cannot_catch_up_refuses_a_command_instead_of_timing_out(fault):
    async def body(cluster):
        leader, node, _ = await prepare(cluster)
        fault(cluster, node, leader)
        await revoke(cluster, leader)
        with pytest.raises(MetadataOutdated):
            await on(cluster, node, create_role(controller(cluster, node)))
        await repair(cluster, node, fault)

    run_script(body)


@each_fault
def test_authorization_waits_for_the_fence_if_a_record_is_known_to_be_missing(fault):
    """Deleting records sends no controller command, so only the fence stops it."""

    async def is_fenced_when_authorizing(freshness):
        async with freshness.authorizing():
            return freshness.is_fenced

    async def body(cluster):
        leader, node, _ = await prepare(cluster)
        fault(cluster, node, leader)
        await revoke(cluster, leader)
        await cluster.until(lambda: controller(cluster, node).standing == "behind")
        assert await on(cluster, node, is_fenced_when_authorizing(controller(cluster, node).freshness))
        await repair(cluster, node, fault)

    run_script(body)


@schedule(seeds=[0])
async def test_a_command_that_was_authorized_during_an_election_succeeds(cluster):
    leader, node, _ = await prepare(cluster)
    await asyncio.sleep(1)
    cluster.kill(leader)
    await on(cluster, node, create_role(controller(cluster, node)))
    assert "new" in controller(cluster, node).state.roles.members


@pytest.mark.parametrize(
    ("transition", "afterwards", "failure"),
    [
        ((Standing.BEHIND, Event.GRACE_EXPIRED), lambda *_: None, "behind but not fenced"),
        (
            (Standing.FENCED, Event.CAUGHT_UP),
            lambda cluster, *_: cluster.reconnect(),
            "with current metadata",
        ),
        ((Standing.FENCED, Event.LEADER_LOST), Script.power_cut, "without a controller"),
    ],
)
def test_the_simulator_detects_a_missing_transition(monkeypatch, transition, afterwards, failure):
    async def body(cluster):
        leader, node, third = await prepare(cluster)
        break_link(cluster, node, leader)
        await revoke(cluster, leader)
        await asyncio.sleep(5)
        afterwards(cluster, leader, third)
        await asyncio.sleep(10)

    monkeypatch.delitem(TRANSITIONS, transition)
    with pytest.raises(Violation, match=failure):
        run_script(body)
