"""Every planner replaces lost replicas first, and leaves the intact replicas of degraded partitions alone."""

import random
from dataclasses import replace
from uuid import UUID

import pytest

from engine.controller.balancer.continuous_plans import DiskUse, plan_disk_moves, plan_replacements
from engine.controller.balancer.degraded import replaced_brokers
from engine.controller.balancer.plans import MOVES_MAX, plan_moves
from engine.controller.decisions import commands
from engine.controller.tables.brokers import Broker, BrokerRegistered, Endpoint, ShardPlace
from tests.engine.controller.test_placement_rules import Cluster, hosts_of


def add_host(cluster, host, shards, machine=None):
    """Register a host, by default on a machine of its own."""
    machine = host if machine is None else machine
    for index in range(shards):
        node = host * 100 + index
        broker = Broker(
            node_id=node,
            host_uuid=UUID(int=node),
            host=f"machine-{machine}",
            rack=f"rack-{machine}",
            endpoints=(),
            rpc=Endpoint(name="", host=f"10.0.0.{machine}", port=33145 + index),
            place=ShardPlace(index=index, host_id=UUID(int=host)),
        )
        cluster.state.replay(BrokerRegistered(broker=broker))


def cluster_of(hosts, shards):
    cluster = Cluster()
    for host in range(hosts):
        add_host(cluster, host, shards)
    return cluster


def removed_replicas(cluster, moves):
    """Return (partition, source) for each move that takes a replica away."""
    before = cluster.partitions()
    moved = [(before[move.topic, move.partition], move.replicas) for move in moves]
    return [(each, node) for each, after in moved for node in each.replicas if node not in after]


@pytest.mark.parametrize("even", [False, True])
@pytest.mark.parametrize(("shards", "new_shards"), [(1, 1), (2, 2), (3, 1)])
def test_a_replaced_disk_gets_the_replicas_that_it_lost(shards, new_shards, even):
    cluster = cluster_of(3, shards)
    cluster.create(partitions=24, replication_factor=3)
    cluster.down = set(cluster.shards(2))
    add_host(cluster, 3, new_shards, machine=2)
    moves = plan_moves(cluster.state, cluster.alive, even=even).moves
    assert [node // 100 for _, node in removed_replicas(cluster, moves)] == [2] * 24
    assert all(hosts_of(move.replicas) == {0, 1, 3} for move in moves)
    assert not plan_moves(cluster.state, cluster.alive, even=False, repair=False).moves


def test_a_reused_address_does_not_replace_a_broker():
    cluster = cluster_of(3, 1)
    cluster.state.replay(BrokerRegistered(broker=replace(cluster.brokers[200], rpc=cluster.brokers[0].rpc)))
    assert not replaced_brokers(cluster.state.brokers, {100, 200})


def test_a_rebalance_is_postponed_while_a_broker_restarts():
    cluster = cluster_of(3, 1)
    cluster.create(partitions=24, replication_factor=3)
    add_host(cluster, 3, 1)
    plan = plan_moves(cluster.state, {0, 100, 300}, even=True)
    assert (plan.moves, plan.postponed) == ((), True)
    plan = plan_moves(cluster.state, cluster.alive, even=True)
    assert (len(plan.moves), plan.postponed) == (18, False)


def test_a_decommission_waits_for_a_dead_broker_until_that_is_lost():
    cluster = cluster_of(5, 1)
    name = cluster.assign((0, 100, 200)).name
    cluster.down = {200}
    cluster.decommission([0])
    plan = plan_moves(cluster.state, cluster.alive, even=False)
    assert (plan.moves, plan.stuck) == ((), ((name, 0),))
    for source in (200, 0):
        moves = plan_moves(cluster.state, cluster.alive, even=False, unavailable={200}).moves
        assert [node for _, node in removed_replicas(cluster, moves)] == [source]
        cluster.move(moves)
        cluster.finish()


def test_missing_replicas_come_first_in_a_full_plan():
    cluster = cluster_of(6, 1)
    cluster.assign(*[(0, 100, 200)] * MOVES_MAX, (300, 100, 200))
    cluster.down = {300}
    cluster.decommission([0, 300])
    moves = plan_moves(cluster.state, cluster.alive, even=False).moves
    assert [node for _, node in removed_replicas(cluster, moves)] == [300] + [0] * (MOVES_MAX - 1)


def random_cluster(rng):
    """Return a cluster with work for every planner, and its replaced and its long unavailable brokers."""
    hosts, shards = rng.randint(4, 6), rng.randint(1, 3)
    cluster = cluster_of(hosts, shards)
    for factor in (1, 2, 3, 3):
        name = cluster.create(partitions=rng.randint(1, 15), replication_factor=factor).name
    racks = commands.ConfigChange(
        name="placement.racks", operation=commands.ConfigOperation.SET, value="rack-0,rack-1,rack-2"
    )
    cluster.run(
        commands.AlterTopicConfigs(topics=(commands.TopicConfigChanges(name=name, changes=(racks,)),))
    )
    cluster.assign(*(tuple(rng.sample(sorted(cluster.brokers), 3)) for _ in range(5)))
    add_host(cluster, 9, shards)
    replaced, unavailable = set(), set()
    for host in rng.sample(range(hosts), rng.randint(0, 2)):
        fate = rng.choice(["restarts", "one shard restarts", "replaced", "unavailable"])
        cluster.down.update(cluster.shards(host)[: 1 if fate == "one shard restarts" else None])
        if fate == "replaced":
            add_host(cluster, 10 + host, shards, machine=host)
            replaced.update(cluster.shards(host))
        elif fate == "unavailable":
            unavailable.update(cluster.shards(host))
    if rng.random() < 0.5:
        cluster.decommission(cluster.shards(rng.randrange(hosts)))
    return cluster, replaced, unavailable


@pytest.mark.parametrize(
    "seeds", [range(60), pytest.param(range(60, 2000), marks=pytest.mark.soak)], ids=["quick", "long"]
)
def test_seeded_plans_never_take_an_intact_replica_from_a_degraded_partition(seeds):
    repairs = rebalances = 0
    for seed in seeds:
        rng = random.Random(seed)
        cluster, replaced, unavailable = random_cluster(rng)
        state, alive = cluster.state, cluster.alive
        leaving = {node for node, broker in cluster.brokers.items() if broker.draining}
        refilling = {
            (each.replicas[0], each.log_id) for each in rng.sample([*cluster.partitions().values()], 4)
        }
        full = rng.choice(sorted(alive))
        disks = {node: DiskUse(used_bytes=999 if node == full else 9, total_bytes=1000) for node in alive}
        sizes = dict.fromkeys(range(state.topics.next_log_id), 1)
        for _ in range(4):
            plans = [
                plan_disk_moves(
                    state, alive, disks, sizes, full=full, percent=80, at_most=50, refilling=refilling
                ),
                plan_replacements(state, alive, unavailable, at_most=50).moves,
                *(
                    plan_moves(state, alive, even=even, unavailable=unavailable, refilling=refilling).moves
                    for even in (False, True)
                ),
            ]
            for partition, source in (each for moves in plans for each in removed_replicas(cluster, moves)):
                missing = {
                    n for n in partition.replicas if n not in alive or (n, partition.log_id) in refilling
                }
                assert not missing or source in missing & (replaced | unavailable | leaving), seed
                repairs, rebalances = repairs + bool(missing), rebalances + (not missing)
            if plan_replacements(state, alive, replaced | unavailable, at_most=1).moves:
                assert removed_replicas(cluster, plans[-1])[0][1] in cluster.down, seed
            cluster.move(plans[-1])
            cluster.finish()
    assert min(repairs, rebalances) > len(seeds)
