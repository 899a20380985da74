"""Health names a partition with one replica whenever its broker does not serve it."""

from contextlib import asynccontextmanager
from types import SimpleNamespace

from engine.admin.services.partition_health import PartitionHealth
from engine.admin.services.state import ClusterView
from engine.controller.balancer import announcer
from engine.controller.leaders import NO_LEADER
from engine.partition import manager
from tests.engine.kafka.handlers.world import HandlerBroker


@asynccontextmanager
async def healthy_broker(tmp_path):
    broker = await HandlerBroker(tmp_path).start()
    await broker.create("other", "t")
    broker.partition = broker.partitions.get("t", 0)
    broker.log_id = broker.partition.log.log_id
    assert unusable(broker) == {}
    try:
        yield broker
    finally:
        await broker.stop()


def unusable(broker):
    health = PartitionHealth([], full=(), min_insync=lambda _topic: 1)
    view = SimpleNamespace(controller=broker.controller)
    for topic in broker.controller.topics.values():
        health.add(ClusterView._partition(view, topic, topic.partitions[0]))
    assert bool(health.leaderless or health.under_replicated) == bool(health.unusable())
    return health.unusable()


async def test_sole_replica_that_never_led_is_not_assumed_to(tmp_path):
    async with healthy_broker(tmp_path) as broker:
        leaders = broker.controller.leaders
        leaders.forget(broker.log_id)
        assert unusable(broker) == {"no_leader": ["kafka/t/0"]}
        broker.announcer.scan(0)
        assert leaders.get(broker.log_id) is NO_LEADER, "Metadata still names the preferred leader"
        broker.announcer.scan(announcer.EXPECTED_LEADER_S)
        assert leaders.get(broker.log_id) is not NO_LEADER
        broker.announcer.announce(broker.partition)
        assert unusable(broker) == {}


async def test_replica_that_was_closed_without_stepping_down(tmp_path, monkeypatch):
    async with healthy_broker(tmp_path) as broker:
        monkeypatch.setattr(announcer, "SCANNED_MAX", 1)
        await broker.partitions.suspend("t", 0, broker.log_id)
        broker.announcer.scan(0)
        broker.announcer.scan(1)
        assert unusable(broker) == {"no_leader": ["kafka/t/0"]}


async def test_failed_replica_that_no_disk_report_names(tmp_path):
    async with healthy_broker(tmp_path) as broker:
        broker.partition.failed = True
        broker.announcer.scan(0)
        assert unusable(broker) == {"storage_failed": ["kafka/t/0"]}


async def test_replica_that_is_not_restored_yet(tmp_path, monkeypatch):
    async with healthy_broker(tmp_path) as broker:
        with monkeypatch.context() as patch:
            patch.setattr(manager, "_lacks_records", lambda *_: True)
            patch.setattr("engine.controller.client.LEADERS_WAIT_S_MAX", 0)
            await broker.create("restored")
        assert unusable(broker) == {"no_leader": ["kafka/restored/0"]}
        broker.partitions.complete(broker.partitions.replica("restored", 0))
        assert unusable(broker) == {}
