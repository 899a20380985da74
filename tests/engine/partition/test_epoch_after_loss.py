"""An unreplicated log that may have lost its end continues in a higher leader epoch."""

import asyncio
import shutil
from dataclasses import replace

import pytest

from engine.base.clock import ManualClock
from engine.model.topic_config import TopicConfig
from engine.partition.manager import PartitionManager
from engine.wire.records import build_batch
from tests.engine.partition.conftest import TOPIC_ID, committed
from tests.engine.storage.helpers import open_simulated, read_values
from tests.engine.storage.test_write_caching import CONFIG, RangeSyncingDisk, caching
from tests.support.brokers.standalone import NO_METADATA
from tests.support.quiet_logs import quiet_logs  # noqa: F401  # an autouse fixture
from tests.support.waiting import until

CACHED = caching()
SYNCED = replace(CACHED, write_caching=False)


class Machine:
    """A broker with one partition, on a disk that can lose its page cache."""

    def __init__(self, config, assigned):
        self.disk, self.config, self.assigned = RangeSyncingDisk(), config, assigned

    async def start(self, *, opens=True):
        self.storage = await open_simulated(self.disk, CONFIG)
        self.manager = PartitionManager(self.storage, ManualClock(), NO_METADATA)
        if opens:
            self.partition = await self.manager.open(
                "t", 0, topic_id=TOPIC_ID, log_id=1, leader_epoch=self.assigned, config=self.config
            )

    async def stop(self):
        self.manager.close()
        await self.storage.close()

    async def crash(self, *, kill_only=False):
        survivor = self.disk.crash(kill_only=kill_only, lose_all=True)
        await self.stop()
        self.disk = survivor

    async def cut_power(self):
        await self.crash()
        await self.start()
        return self.partition.leader_epoch

    async def write(self, *values):
        for value in values:
            await committed(self.partition, self.partition.append(build_batch([(None, value)])).next_offset)


def run(scenario, config=CACHED, assigned=0):
    async def main():
        machine = Machine(config, assigned)
        await machine.start()
        try:
            await machine.write(b"synced", b"second", b"third")  # a segment's first record is synced
            await scenario(machine)
        finally:
            await machine.stop()

    asyncio.run(main())


@pytest.mark.parametrize("assigned", [0, 7])
def test_reader_of_lost_records_learns_where_their_epoch_ends(assigned):
    async def scenario(machine):
        assert await machine.cut_power() == assigned + 1
        assert machine.partition.epoch_end_offset(assigned) == (assigned, 1)
        await machine.write(b"a", b"b", b"c")
        assert machine.partition.epoch_end_offset(assigned) == (assigned, 1)
        assert read_values(machine.partition.log) == [b"synced", b"a", b"b", b"c"]

    run(scenario, assigned=assigned)


@pytest.mark.parametrize("between", ["nothing", "write", "checkpoint", "restart"])
def test_every_power_cut_raises_the_epoch(between):
    async def scenario(machine):
        for epoch in (1, 2, 3):
            assert await machine.cut_power() == epoch
            if between == "write":
                await machine.write(b"lost")
            elif between == "checkpoint":
                await machine.storage.checkpointer.run()
            elif between == "restart":
                await machine.stop()
                await machine.start()
                assert machine.partition.leader_epoch == epoch

    run(scenario)


def test_start_that_does_not_open_the_partition_keeps_the_doubt():
    async def scenario(machine):
        await machine.crash()
        await machine.start(opens=False)
        await machine.stop()
        await machine.start()
        assert machine.partition.leader_epoch == 1

    run(scenario)


def test_clean_restart_keeps_the_epoch():
    async def scenario(machine):
        await machine.stop()
        await machine.start()
        assert (machine.partition.leader_epoch, machine.partition.end_offset) == (0, 3)

    run(scenario)


@pytest.mark.parametrize("kill_only", [False, True])
def test_crash_without_write_caching_keeps_the_epoch(kill_only):
    async def scenario(machine):
        await machine.crash(kill_only=kill_only)
        await machine.start()
        assert (machine.partition.leader_epoch, machine.partition.end_offset) == (0, 3)

    run(scenario, SYNCED)


def test_write_caching_counts_although_it_is_off_at_the_next_start():
    async def scenario(machine):
        number = machine.storage.checkpointer.number
        machine.manager.configure("t", CACHED)
        await until(lambda: machine.storage.checkpointer.number > number, "saved")
        await machine.write(b"lost")
        assert await machine.cut_power() == 1
        assert machine.partition.end_offset == 3
        await machine.storage.checkpointer.run()
        assert await machine.cut_power() == 1

    run(scenario, SYNCED)


def test_cut_tail_raises_the_epoch_without_write_caching():
    async def scenario(machine):
        await machine.storage.checkpointer.run()
        path = machine.partition.log.active.path
        await machine.crash()
        for data in (machine.disk.tree[path].data, machine.disk.tree[path].synced):
            data.extend(b"\x01" * 100)
        await machine.start()
        assert (machine.partition.leader_epoch, machine.partition.end_offset) == (1, 3)

    run(scenario, SYNCED)


def test_epoch_that_other_brokers_demanded_survives_a_crash():
    async def scenario(machine):
        number = machine.storage.checkpointer.number
        machine.manager.lead_after({1: 4})
        await until(lambda: machine.storage.checkpointer.number > number, "saved")
        assert await machine.cut_power() == 6

    run(scenario)


def test_release_that_reads_only_the_epoch_cache_keeps_the_raised_epoch():
    async def scenario(machine):
        await machine.cut_power()
        await machine.stop()
        await machine.start(opens=False)
        assert machine.storage.logs[1].epochs.latest == 1

    run(scenario)


def test_deleted_log_leaves_nothing_in_the_checkpoint():
    async def scenario(machine):
        await machine.cut_power()
        assert machine.storage.epoch_floors.added_to({})
        await machine.manager.delete("t", 0, 1)
        assert not machine.storage.epoch_floors.added_to({})

    run(scenario)


def test_lost_directory_continues_above_its_last_epoch(with_local_broker):
    async def scenario(broker):
        partition = await broker.partition(TopicConfig(), leader_epoch=3)
        await committed(partition, partition.append(build_batch([(None, b"v")])).next_offset)
        await broker.close()
        shutil.rmtree(partition.log.directory)
        await broker.open()
        partition = await broker.partition()
        assert partition.leader_epoch == 4
        assert partition.epoch_end_offset(3) == (3, 1)

    with_local_broker(scenario)
