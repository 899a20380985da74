"""The decisions and planners keep the placement rules on hosts with many shards."""

import random
from collections import Counter
from uuid import UUID

import pytest

from engine.controller.balancer import plans
from engine.controller.balancer.continuous_plans import DiskUse, plan_disk_moves, plan_replacements
from engine.controller.conditions import rack_problems
from engine.controller.decisions import commands
from engine.controller.decisions.force_recovery import lost_majority
from engine.controller.decisions.limits import Limits
from engine.controller.tables.brokers import Broker, BrokerRegistered, ShardPlace
from engine.controller.tables.features import ClusterVersionSet
from engine.controller.tables.state import ClusterState
from engine.controller.tables.versions import SUPPORTED
from tests.engine.controller.helpers import execute


def hosts_of(nodes):
    return {node // 100 for node in nodes}


class Cluster:
    """A pure controller that checks the rules after every command. Shard 2 of host 1 has node id 102."""

    def __init__(self, *shards):
        self.state = ClusterState()
        self.state.replay(ClusterVersionSet(version=SUPPORTED.latest, original=SUPPORTED.latest))
        self.topics, self.brokers = self.state.topics.by_name, self.state.brokers.by_id
        self.down = set()
        for host, count in enumerate(shards):
            for index in range(count):
                node, place = host * 100 + index, ShardPlace(index=index, host_id=UUID(int=host))
                broker = Broker(
                    node_id=node, host_uuid=UUID(int=node), host="h", rack=None, endpoints=(), place=place
                )
                self.state.replay(BrokerRegistered(broker=broker))

    @property
    def alive(self):
        return self.brokers.keys() - self.down

    def shards(self, host):
        return [node for node in self.brokers if node // 100 == host]

    def partitions(self):
        return {(name, each.index): each for name, topic in self.topics.items() for each in topic.partitions}

    def leaders(self):
        return Counter(each.replicas[0] for each in self.partitions().values())

    def run(self, command, explicit=False, forbidden=()):
        before = self.partitions()
        decision = execute(self.state, command, Limits(offline=frozenset(self.down)))
        for key, partition in self.partitions().items():
            for node in set(partition.replicas).difference(before[key].holders if key in before else ()):
                assert not self.brokers[node].draining
                assert node not in forbidden
                assert explicit or node // 100 not in hosts_of(set(partition.replicas) - {node}), command
        return decision

    def create(self, name=None, **fields):
        number = self.state.topics.next_log_id
        topic = commands.NewTopic(name=name or f"t{number}", topic_id=UUID(int=number), **fields)
        command = commands.CreateTopics(topics=(topic,), internal=name is not None)
        return self.run(command, explicit="assignments" in fields).topics[0]

    def assign(self, *replica_lists):
        return self.create(assignments=tuple(enumerate(replica_lists)))

    def decommission(self, nodes, enabled=True):
        return [
            execute(self.state, commands.SetDecommission(node_id=node, enabled=enabled)).refusal
            for node in nodes
        ]

    def move(self, moves):
        decision = self.run(commands.MoveReplicas(moves=tuple(moves)), forbidden=self.down)
        assert not any(outcome.error for outcome in decision.moves)
        return moves

    def recover(self):
        lost = tuple((each.topic.name, each.partition.index) for each in lost_majority(self.state, self.down))
        command = commands.ForceRecovery(
            partitions=lost, terms=(1,) * len(lost), dead=tuple(self.down), alive=tuple(self.alive)
        )
        self.run(command, forbidden=self.down)

    def finish(self):
        for topic, each in self.state.topics.moving_partitions():
            execute(
                self.state,
                commands.FinishMove(topic_id=topic.topic_id, partition=each.index, replicas=each.replicas),
            )

    def balance(self, even=True):
        return self.move(plans.plan_moves(self.state, self.alive, even=even, internal_factor=3).moves)

    def settle(self):
        for _ in range(200):
            self.finish()
            if not (
                self.balance() or self.move(plans.plan_preferred_leaders(self.state, self.alive, at_most=500))
            ):
                return
        pytest.fail("the balancer does not converge")


def change_topics(cluster, rng, shards):
    topic = rng.choice(list(cluster.topics.values()))
    match rng.choice(["create", "create", "assign", "grow", "factor", "delete"]):
        case "create":
            cluster.create(partitions=rng.choice([1, 3, 40]), replication_factor=rng.choice([1, 3, 3, 5]))
        case "assign":
            hosts = hosts_of(node for node, broker in cluster.brokers.items() if not broker.draining)
            cluster.assign(tuple(rng.sample(shards, min(3, len(hosts)))))
        case "grow":
            grown = commands.NewPartitions(name=topic.name, count=len(topic.partitions) + 5)
            cluster.run(commands.CreatePartitions(topics=(grown,)))
        case "factor":
            change = commands.ConfigChange(
                name="replication.factor", operation=commands.ConfigOperation.SET, value=rng.choice("1235")
            )
            request = commands.TopicConfigChanges(name=topic.name, changes=(change,), replace=False)
            cluster.run(commands.AlterTopicConfigs(topics=(request,)))
        case "delete" if not topic.internal:
            cluster.run(commands.DeleteTopics(targets=(topic.name,)))


def change_brokers(cluster, rng, shards):
    state, some = cluster.state, rng.choice([shards, shards[::3]])
    match rng.choice(
        ["fail", "return", "decommission", "recommission", "replace", "disk", "recover", "balance"]
    ):
        case "fail":
            cluster.down.update(some)
        case "return":
            cluster.down.clear()
        case "decommission":
            cluster.decommission(some)
        case "recommission":
            cluster.decommission(shards, enabled=False)
        case "replace":
            cluster.move(plan_replacements(state, cluster.alive, cluster.down, at_most=50).moves)
        case "disk":
            disks = {
                node: DiskUse(used_bytes=90 if node in shards else 9, total_bytes=100)
                for node in cluster.alive
            }
            sizes = dict.fromkeys(range(state.topics.next_log_id), 1)
            cluster.move(
                plan_disk_moves(state, cluster.alive, disks, sizes, full=shards[0], percent=80, at_most=5)
            )
        case "recover":
            cluster.recover()
        case "balance":
            cluster.balance(even=rng.random() < 0.5)


@pytest.mark.parametrize(
    "seeds", [range(3), pytest.param(range(3, 50), marks=pytest.mark.soak)], ids=["quick", "long"]
)
@pytest.mark.parametrize(("hosts", "shards"), [(3, 96), (9, 32)])
def test_seeded_operations_keep_the_rules(hosts, shards, seeds):
    for seed in seeds:
        rng, cluster = random.Random(seed), Cluster(*[shards] * hosts)
        cluster.create("__consumer_offsets", partitions=16, replication_factor=rng.choice([1, 3]))
        for _ in range(100):
            rng.choice([change_topics, change_brokers])(cluster, rng, cluster.shards(rng.randrange(hosts)))
            if rng.random() < 0.3:
                cluster.finish()
        cluster.down.clear()
        cluster.settle()
        for each in cluster.partitions().values():
            assert len(hosts_of(each.replicas)) == len(each.replicas), seed
            assert not any(cluster.brokers[node].draining for node in each.replicas), seed


def test_a_host_that_is_down_gets_its_replica_but_no_leadership():
    cluster = Cluster(2, 2, 2)
    cluster.down = {200, 201}
    assert not cluster.create(partitions=12, replication_factor=3).error
    assert cluster.leaders() == {0: 3, 1: 3, 100: 3, 101: 3}


@pytest.mark.parametrize(("hosts", "shards"), [(3, 1), (3, 2), (3, 96), (9, 32)])
def test_leaders_of_small_topics_are_spread_over_hosts_and_shards(hosts, shards):
    cluster = Cluster(*[shards] * hosts)
    for _ in range(36):
        cluster.create(partitions=1, replication_factor=3)
    assert set(cluster.leaders().values()) == {max(1, 36 // (hosts * shards))}
    assert set(Counter(node // 100 for node in cluster.leaders().elements()).values()) == {36 // hosts}


@pytest.mark.parametrize("shards", [2, 96])
def test_a_rebalance_spreads_the_leaders_of_one_host(shards):
    cluster = Cluster(shards, shards, shards)
    for number in range(24):
        cluster.assign(tuple(host + number % shards for host in (0, 100, 200)))
    cluster.settle()
    assert set(cluster.leaders().values()) == {max(1, 8 // shards)}
    assert Counter(node // 100 for node in cluster.leaders().elements()) == {0: 8, 1: 8, 2: 8}


def test_explicit_colocation_is_reported_until_it_is_repaired():
    cluster = Cluster(3, 2, 1)
    name = cluster.assign((1, 0, 2)).name
    for _ in range(2):
        assert cluster.balance(even=False)
        assert [(each.kind.name, each.subject) for each in rack_problems(cluster.state)] == [
            ("replicas_share_host", name)
        ]
        cluster.finish()
    assert not list(rack_problems(cluster.state))
    assert cluster.leaders() == {1: 1}


def test_added_partitions_do_not_inherit_colocation():
    cluster = Cluster(3)
    grown = commands.NewPartitions(name=cluster.assign((0, 1, 2)).name, count=2)
    assert "needs 3 hosts" in cluster.run(commands.CreatePartitions(topics=(grown,))).topics[0].message


def test_the_last_shard_of_a_needed_host_cannot_leave_even_if_it_is_empty():
    cluster = Cluster(2, 2, 2)
    cluster.assign((0, 100, 200))
    first, last = cluster.decommission([200, 201])
    assert first is None
    assert "has 3 replicas, and 2 host(s) would be left" in last
    assert [move.replicas for move in cluster.balance()] == [(0, 100, 201)]


def test_unsafe_recovery_keeps_one_end_of_a_move_within_a_host():
    cluster = Cluster(2, 1, 1, 2)
    name = cluster.assign((0, 100, 200)).name
    cluster.move([commands.ReplicaMove(topic=name, partition=0, replicas=(1, 100, 200))])
    cluster.down = {100, 200}
    cluster.recover()
    partition = cluster.partitions()[name, 0]
    assert (partition.replicas, partition.forced) == ((1, 300), (1, 0))


def test_disk_moves_to_the_shards_of_a_host_fill_one_disk():
    cluster = Cluster(1, 4)
    cluster.assign(*[(0,)] * 4)
    disks = {node: DiskUse(used_bytes=72 if node else 99, total_bytes=100) for node in cluster.alive}
    sizes = dict.fromkeys(range(5), 5)
    assert (
        len(plan_disk_moves(cluster.state, cluster.alive, disks, sizes, full=0, percent=80, at_most=9)) == 1
    )
