"""Producer state is counted and expired without visiting idle partitions."""

from engine.partition.producer_upkeep import ProducerUpkeep
from engine.wire.records import build_batch
from tests.engine.partition.conftest import committed

HOUR_MS = 3_600_000


def test_only_changed_and_due_partitions_are_visited(with_local_broker, monkeypatch):
    visited, lookup = set(), ProducerUpkeep._partition

    def recording(self, log_id):
        visited.add(log_id)
        return lookup(self, log_id)

    monkeypatch.setattr(ProducerUpkeep, "_partition", recording)

    async def scenario(broker):
        async def write(partition, producer_id):
            header = {"producer_id": producer_id, "producer_epoch": 0, "base_sequence": 0}
            batch = build_batch([(None, b"v")], timestamp_ms=broker.clock.wall_ms(), **header)
            await committed(partition, partition.append(batch).next_offset)

        def after(hours):
            """Return the expired and the remaining entries, and the visited logs."""
            broker.clock.advance(hours * 3600)
            visited.clear()
            return broker.manager.expire_producers(3 * HOUR_MS), broker.manager.producers.count(100), visited

        partitions = [await broker.partition(topic=f"t{log_id}", log_id=log_id) for log_id in range(1, 5)]
        await write(partitions[0], 1)
        assert after(0) == (0, 1, {1, 2, 3, 4})
        assert after(2) == (0, 1, set())
        await write(partitions[1], 2)
        await write(partitions[2], 2)
        assert after(0) == (0, 3, {2, 3})
        assert after(2) == (1, 2, {1})
        await broker.manager.delete("t3", 0, 3)
        assert after(0) == (0, 1, {3})
        await broker.reopen()
        await broker.partition(topic="t2", log_id=2)
        assert after(0)[:2] == (0, 1)
        assert after(4) == (1, 0, {2})

    with_local_broker(scenario)


def test_the_count_follows_an_eviction(with_local_broker):
    async def scenario(broker):
        partition = await broker.partition()
        for producer_id in range(3):
            header = {"producer_id": producer_id, "producer_epoch": 0, "base_sequence": 0}
            batch = build_batch([(None, b"v")], timestamp_ms=broker.clock.wall_ms(), **header)
            await committed(partition, partition.append(batch).next_offset)
        assert broker.manager.producers.count(2) == 3
        partition.producers.expire(broker.clock.wall_ms() + 1, 2)
        assert broker.manager.producers.count(2) == 1

    with_local_broker(scenario)


def test_the_count_lags_only_far_below_the_limit(with_local_broker, monkeypatch):
    monkeypatch.setattr("engine.storage.backlog.VISITS_MIN", 1)

    async def scenario(broker):
        header = {"producer_id": 1, "producer_epoch": 0, "base_sequence": 0}
        for log_id in range(1, 6):
            partition = await broker.partition(topic=f"t{log_id}", log_id=log_id)
            batch = build_batch([(None, b"v")], timestamp_ms=broker.clock.wall_ms(), **header)
            await committed(partition, partition.append(batch).next_offset)
        assert [broker.manager.producers.count(4) for _ in range(3)] == [1, 2, 5]

    with_local_broker(scenario)


def test_producers_expire_only_after_a_confirmation(with_local_broker):
    async def scenario(broker):
        async def confirm():
            broker.clock.advance(2 * 3600)
            return responses.pop(0)

        async def write(producer_id):
            header = {"producer_id": producer_id, "producer_epoch": 0, "base_sequence": 0}
            batch = build_batch([(None, b"v")], timestamp_ms=broker.clock.wall_ms(), **header)
            await committed(partition, partition.append(batch).next_offset)

        def expire():
            return broker.manager.producers.expire_confirmed(lambda: HOUR_MS, confirm)

        partition, responses = await broker.partition(), [False, True]
        await write(1)
        assert (await expire(), responses) == (0, [False, True])
        broker.clock.advance(2 * 3600)
        assert (await expire(), responses) == (0, [True])
        await write(2)  # expires only during the confirmation
        assert await expire() == 1

    with_local_broker(scenario)
