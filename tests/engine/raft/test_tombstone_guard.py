"""The check, used by compaction, that every replica of a group has the log up to an offset."""


def test_are_complete_is_false_while_a_replica_is_down(in_memory, waiting):
    async def scenario(world):
        leader, follower, other = await world.three()
        end = leader.append(b"a" * 100)
        await waiting(lambda: all(node.owners[1].high_watermark == end for node in world.nodes.values()))
        assert await leader.group().all_have_log_below(end)
        assert await follower.group().all_have_log_below(end)
        del world.nodes[other.node_id]
        await other.stop()
        end = leader.append(b"b" * 100)
        await waiting(lambda: all(node.owners[1].high_watermark == end for node in world.nodes.values()))
        assert not await follower.group().all_have_log_below(end)
        (again,) = await world.start(other.node_id)
        await again.open()
        await waiting(lambda: again.owners[1].high_watermark == end)
        assert await follower.group().all_have_log_below(end)

    in_memory(scenario)
