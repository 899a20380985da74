"""The state in which a replica opens after a crash."""

from dataclasses import replace

from tests.engine.raft.conftest import until


def test_local_retention_that_no_checkpoint_recorded_hides_no_archived_records(with_world):
    async def scenario(world):
        await world.start(1)
        await world.nodes[1].open(voters=(1,))
        node = await world.leader()
        for value in (b"archived", b"local"):
            node.append(value)
        log = node.group().log
        await until(lambda: node.owners[1].high_watermark == log.durable_offset == 2)
        node.storage.checkpointer.request = lambda: None  # the crash comes before it
        await node.storage.checkpointer.settle()
        log.drop_before(1)
        await node.storage.flusher.run(lambda: None)
        await node.kill()
        await node.start()
        log = node.storage.logs[1]
        assert log.local_start_offset == 0
        log.set_config(replace(log.config, remote_read=True))
        log.set_archive(0, 1)
        await node.open(voters=(1,))
        assert (log.start_offset, log.local_start_offset) == (0, 1)

    with_world(scenario)
