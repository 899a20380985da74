"""Tests of brokers on separate hosts, configured with `rpk redpanda config bootstrap`.

They cover cluster formation, joining, address changes, host replacement and network partitions.
"""

import random
import time

import pytest

from tests.support.machines.hosts import Lan, missing
from tests.support.seeds import FIRST_SEED

pytestmark = [
    pytest.mark.chaos,
    pytest.mark.xdist_group("separate hosts"),
    pytest.mark.timeout(300),
    pytest.mark.skipif(missing() is not None, reason=str(missing())),
]


@pytest.fixture(scope="module")
def machines(tmp_path_factory):
    network = Lan(tmp_path_factory.mktemp("hosts"), 4)
    try:
        yield network
    finally:
        network.close()


@pytest.fixture
def lan(machines):
    machines.reset()
    yield machines
    machines.reset()


def start_seed_hosts(hosts):
    """Configure the hosts as each other's seed servers and start them together."""
    for host in hosts:
        host.configure(hosts)
    for host in hosts:
        host.broker.spawn()


def node_ids(host):
    return {broker["node_id"] for broker in host.admin("/v1/brokers")}


def test_cluster_bootstraps_grows_moves_and_replaces_a_host(lan):
    one, two, three, four = lan.hosts
    start_seed_hosts([one, two, three])
    lan.wait_healthy([one, two, three])
    assert node_ids(one) == {0, 1, 2}
    brokers = ("-X", f"brokers={one.address}:9092,{two.address}:9092")
    one.rpk("topic", "create", "kept", "-p", "3", "-r", "3", *brokers)
    two.rpk("topic", "produce", "kept", *brokers, stdin="a record\n")

    four.configure([one, two, three])
    four.broker.spawn()
    lan.wait_healthy(lan.hosts)
    joined = int(four.admin("/v1/node_config")["node_id"])
    assert joined == 3

    # Change one broker's address without reconfiguring the others.
    three.broker.stop()
    three.move(33)
    three.broker.spawn()
    lan.wait_healthy(lan.hosts)

    # Replace a lost host. A broker with the old disk must not be able to rejoin.
    four.broker.kill()
    lan.wait(lambda: one.admin("/v1/cluster/health_overview")["nodes_down"] == [joined], "nobody misses it")
    four.wipe()
    four.broker.spawn()
    lan.wait(lambda: joined + 1 in node_ids(one), "the new one does not join")
    one.rpk(
        "redpanda",
        "admin",
        "brokers",
        "decommission",
        str(joined),
        "--force",
        "-X",
        f"admin.hosts={one.address}:9644",
    )
    lan.wait_healthy(lan.hosts)
    assert node_ids(one) == {0, 1, 2, joined + 1}
    assert "a record" in three.rpk("topic", "consume", "kept", "-o", ":end", *brokers).stdout
    four.broker.stop()
    four.restore()
    four.broker.spawn()
    assert f"broker {joined} was decommissioned" in four.wait_for_exit()


@pytest.mark.soak
def test_cluster_forms_despite_staggered_starts_and_kills(lan):
    one, two, three, _ = lan.hosts
    seed_hosts = [one, two, three]
    for host in seed_hosts:
        host.configure(seed_hosts)
    one.broker.spawn()
    one.wait_logged(f"waiting for {two.address}:33145, {three.address}:33145 to create the cluster")
    two.broker.spawn()
    two.wait_logged("waiting for")
    one.broker.kill()
    three.broker.spawn()
    three.wait_logged("waiting for")
    one.broker.spawn()
    one.wait_logged("creating a cluster")
    one.broker.kill()
    two.broker.kill()
    two.broker.spawn()
    one.broker.spawn()
    lan.wait_healthy(seed_hosts)
    assert node_ids(three) == {0, 1, 2}


@pytest.mark.soak
def test_a_whole_cluster_moves_to_other_addresses(lan):
    seed_hosts = lan.hosts[:3]
    start_seed_hosts(seed_hosts)
    lan.wait_healthy(seed_hosts)
    # Two brokers change address without reconfiguration and discover each other through the third.
    for host in seed_hosts[:2]:
        host.broker.kill()
        host.move(host.number + 100)
    for host in seed_hosts[:2]:
        host.broker.spawn()
    lan.wait_healthy(seed_hosts)
    for host in seed_hosts:
        host.broker.stop()
    for host in seed_hosts:
        host.move(host.number + 50)
    for host in seed_hosts:
        host.configure(seed_hosts)
        host.broker.spawn()
    lan.wait_healthy(seed_hosts)
    assert node_ids(seed_hosts[0]) == {0, 1, 2}


@pytest.mark.soak
def test_unreachable_advertised_address_is_reported(lan):
    one, two, three, four = lan.hosts
    start_seed_hosts([one, two, three])
    lan.wait_healthy([one, two, three])
    four.configure([one, two, three], "--advertised-rpc", "10.77.0.99:33145")
    four.broker.spawn()
    four.wait_logged("cannot connect to this one at its advertised address 10.77.0.99:33145")
    lan.wait(
        lambda: (
            [
                (each["node_id"], each["address"])
                for each in one.admin("/v1/cluster/health_overview")["unreachable_nodes"]
            ]
            == [(3, "10.77.0.99:33145")]
        ),
        "health says nothing",
    )
    health = one.rpk("cluster", "health", "-X", f"admin.hosts={one.address}:9644", expected=10)
    assert "cannot connect to 10.77.0.99:33145: set its redpanda.advertised_rpc_api" in health.stderr
    four.broker.kill()
    four.configure([one, two, three])
    four.broker.spawn()
    lan.wait_healthy(lan.hosts)


def test_broker_partitioned_from_the_controller_still_serves_clients(lan):
    seed_hosts = one, _, _ = lan.hosts[:3]
    start_seed_hosts(seed_hosts)
    lan.wait_healthy(seed_hosts)
    leader = seed_hosts[one.admin("/v1/cluster/health_overview")["controller_id"]]
    cut, other = (host for host in seed_hosts if host is not leader)
    other.rpk("topic", "create", "before", "-p", "3", "-r", "3", "-X", f"brokers={other.address}:9092")
    cut.block_traffic_to(leader)
    leader.block_traffic_to(cut)
    lan.wait(
        lambda: cut.admin("/v1/cluster/health_overview")["controller_id"] < 0, "it hears the controller still"
    )
    other.rpk("topic", "create", "after", "-p", "3", "-r", "3", "-X", f"brokers={other.address}:9092")
    # The client can reach all three brokers, but bootstraps from the partitioned one.
    flags = ("-X", f"brokers={cut.address}:9092", "--timeout", "20s")
    for topic in ("before", "after"):
        other.rpk("topic", "produce", topic, *flags, stdin="a record\n")
    other.rpk("topic", "create", "through", *flags)
    cut.unblock_traffic_to(leader)
    leader.unblock_traffic_to(cut)
    lan.wait_healthy(seed_hosts)
    cut.rpk("topic", "describe", "through", *flags)


@pytest.mark.soak
def test_broker_that_formed_its_own_cluster_refuses_to_join_another(lan):
    one, two, _, _ = lan.hosts
    for host in (one, two):
        host.configure([])
        host.broker.start()
        host.broker.stop()
    for host in (one, two):
        host.configure([one, two])
    one.broker.start()
    two.broker.spawn()
    assert "which this broker created alone" in two.wait_for_exit()
    two.wipe()
    two.broker.spawn()
    lan.wait_healthy([one, two])


@pytest.mark.soak
@pytest.mark.timeout(3600)
def test_cluster_recovers_from_random_starts_kills_and_address_changes(lan):
    rng = random.Random(FIRST_SEED)
    for _ in range(20):
        lan.reset()
        seed_hosts = lan.hosts[:3]
        for host in seed_hosts:
            host.configure(seed_hosts)
        for host in rng.sample(seed_hosts, 3):
            host.broker.spawn()
            time.sleep(rng.choice((0, 0, 0.3, 2)))
        kill_some(rng, seed_hosts)
        lan.wait_healthy(seed_hosts)
        assert node_ids(seed_hosts[0]) == {0, 1, 2}
        # One broker keeps its address, so that the others can discover each other through it.
        kill_some(rng, seed_hosts, rng.sample(seed_hosts, 2))
        lan.wait_healthy(seed_hosts)
        assert node_ids(seed_hosts[0]) == {0, 1, 2}


def kill_some(rng, hosts, moving=()):
    """Kill brokers at any moment and start them again, some at another address."""
    for _ in range(rng.randrange(6)):
        host = rng.choice(hosts)
        host.broker.kill()
        time.sleep(rng.choice((0, 0.2, 1)))
        if host in moving and rng.random() < 0.5:
            host.move(10 * rng.randrange(10, 25) + host.number)
        host.broker.spawn()
        time.sleep(rng.random())
