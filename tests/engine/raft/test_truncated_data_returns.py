"""Truncated data that reappears after a lost checkpoint is truncated again without affecting other replicas."""

from engine.raft.entries import Position
from engine.raft.ready import ReadRequest
from engine.wire.batch_header import parse_header
from engine.wire.records import build_batch


async def with_old_end(world, waiting, *, away_records=3):
    """Return the leader, a node with stale first-term records, and the leader's end offset."""
    leader, successor, offline = await world.three()
    leader.append(b"common")
    await waiting(lambda: all(node.owners[1].high_watermark == 1 for node in world.nodes.values()))
    first_term = leader.group().term
    leader.group().transfer_leadership(successor.node_id)
    await waiting(lambda: successor.group().leads, "the new leader")
    await waiting(lambda: offline.group().core.log.durable == successor.group().core.log.end, "its mark")
    await offline.stop()
    end = successor.append(*(b"%d" % number for number in range(5)))
    await waiting(lambda: leader.owners[1].high_watermark == end)
    successor.group().recent.clear()
    await offline.start()
    log = offline.storage.logs[1]
    batch = build_batch([(None, b"old")] * away_records, base_offset=1, leader_epoch=first_term)
    log.append(batch, parse_header(batch))
    await waiting(lambda: log.durable_offset == 1 + away_records)
    return successor, offline, end


def test_reappearing_stale_tail_is_truncated_again(in_memory, waiting, caplog):
    async def scenario(world):
        leader, offline, _ = await with_old_end(world, waiting)
        offline.storage.lost.mark_suspect([1])
        assert (await offline.open()).log.end_offset == 1
        assert leader.manager.damaged_reads == 0
        assert leader.group().log.damage == ()

    in_memory(scenario)
    assert any(
        "truncating offsets 1-4: they had been truncated before" in record.message
        for record in caplog.records
    )


def test_a_read_from_within_a_batch_is_no_damage(in_memory, waiting):
    """The leader's data is intact, whatever offset the follower reports."""

    async def scenario(world):
        leader, _, end = await with_old_end(world, waiting)
        group = leader.group()
        request = ReadRequest(peer=3, offset=3, upto=Position(end, 0).offset, bytes_max=1 << 20)
        await leader.manager.recovery._read(group, request)
        assert group.log.damage == ()
        assert group.leads

    in_memory(scenario)
