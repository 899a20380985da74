"""PartitionHealth: the reason a partition is unusable, for each combination of replica states."""

from uuid import UUID

import pytest

from engine.admin.services.partition_health import PartitionHealth
from engine.admin.services.state import BrokerView, PartitionView
from engine.model.health_entries import Entry

DOWN = {"alive": False}
FAILED, REFILLING, UNVERIFIED, DAMAGED = (
    {"entries": (Entry(kind, -1, "kafka/t/0"),)}
    for kind in ("disk_failures", "refilling_replicas", "unverified_replicas", "damaged_partitions")
)
FULL = {"high_disk_usage": True}
PARTITION = PartitionView("kafka", "t", 0, leader=0, replicas=(0, 1, 2), group=1, internal=False)


def unusable(states, partitions, min_insync=1):
    brokers = [
        BrokerView(node, UUID(int=node), None, "host", 33145, 1, alive=True, recovery_mode=False)._replace(
            **states.get(node, {})
        )
        for node in range(4)
    ]
    full = [broker.node_id for broker in brokers if broker.high_disk_usage]
    health = PartitionHealth(brokers, full=full, min_insync=lambda _topic: min_insync)
    for item in partitions:
        health.add(item)
    return health.unusable()


@pytest.mark.parametrize(
    ("states", "changes", "min_insync", "reason"),
    [
        ({}, {}, 3, None),
        ({}, {"disabled": True, "leader": -1}, 1, "disabled"),
        ({}, {"leader": -1}, 1, "no_leader"),
        ({2: DOWN}, {"lagging": (2,)}, 2, None),
        ({2: DOWN}, {"lagging": (2,)}, 3, "min_insync_replicas"),
        ({}, {"lagging": (2,)}, 5, "min_insync_replicas"),
        ({2: REFILLING}, {}, 3, "min_insync_replicas"),
        ({}, {"lagging": (1, 2)}, 2, None),  # commits wait for a majority; writes are not rejected
        ({3: DOWN}, {"replicas": (0,)}, 3, None),
        ({1: DOWN, 2: DOWN}, {"lagging": (1, 2)}, 1, "lost_majority"),
        ({1: DOWN, 2: REFILLING}, {"leader": -1}, 1, "lost_majority"),
        ({0: UNVERIFIED, 1: UNVERIFIED, 2: DOWN}, {"leader": -1}, 1, "unverified"),
        ({1: UNVERIFIED, 2: DOWN}, {"leader": -1}, 1, "unverified"),
        ({1: UNVERIFIED, 2: DOWN}, {"lagging": (2,)}, 2, None),
        ({1: UNVERIFIED, 2: FAILED}, {"leader": -1}, 1, "storage_failed"),
        ({0: UNVERIFIED, 1: UNVERIFIED, 2: UNVERIFIED}, {"leader": -1}, 1, "no_leader"),
        ({0: UNVERIFIED, 1: REFILLING, 2: DOWN}, {"leader": -1}, 1, "lost_majority"),
        ({1: REFILLING}, {"replicas": (0, 1)}, 1, None),
        ({1: REFILLING}, {"previous": (0, 1), "leader": -1}, 1, "lost_majority"),
        (
            {0: DOWN},
            {"replicas": (0,), "previous": (1,), "leader": -1},
            1,
            "lost_majority",
        ),  # a cancelled move
        ({1: DOWN}, {"replicas": (0, 1)}, 1, "lost_majority"),
        ({0: DOWN}, {"replicas": (0,), "leader": -1}, 1, "lost_majority"),
        ({0: {**DOWN, "relayed": True}}, {"replicas": (0,)}, 1, None),
        ({0: FAILED}, {"replicas": (0,)}, 1, "storage_failed"),
        ({1: FAILED, 2: FAILED}, {}, 1, "storage_failed"),
        ({1: FAILED}, {}, 1, None),
        ({0: DAMAGED}, {}, 1, "damaged"),
        ({1: DAMAGED}, {}, 1, None),
        ({0: FULL}, {}, 1, "disk_full"),
        ({1: FULL}, {}, 1, None),
        ({1: FULL}, {}, 3, "disk_full"),
        ({1: FULL, 2: FULL}, {}, 1, "disk_full"),
        ({1: FULL, 2: DOWN}, {"lagging": (2,)}, 1, "disk_full"),
        ({0: FULL, 1: FULL}, {"topic": "__consumer_offsets", "internal": True}, 1, None),
        ({}, {"previous": (0, 1, 2), "replicas": (0, 1, 3), "lagging": (3,)}, 3, None),
        ({1: DOWN, 2: DOWN}, {"previous": (0, 1, 2), "replicas": (0, 3), "leader": -1}, 1, "lost_majority"),
    ],
)
def test_unusable_reason_follows_replica_states(states, changes, min_insync, reason):
    by_reason = unusable(states, [PARTITION._replace(**changes)], min_insync)
    assert by_reason == ({} if reason is None else {reason: ["kafka/t/0"]})


def test_internal_topics_are_listed_after_user_topics():
    internal = PARTITION._replace(topic="__consumer_offsets", internal=True, leader=-1)
    assert unusable({}, [internal, PARTITION._replace(leader=-1)]) == {
        "no_leader": ["kafka/t/0", "kafka/__consumer_offsets/0"]
    }
