"""How commands select a host, and combine the states of its shards."""

import pytest

from rpk.client.fan_out import alternating_hosts
from rpk.cluster.maintenance.drain import host_status
from rpk.cluster.targets import find_host, find_target, remaining_shards
from rpk.out.errors import UsageError


def shard(node, host_id, address, **more):
    return {
        "node_id": node,
        "internal_rpc_address": address,
        "shard": {"host": f"{address}.example", "host_id": host_id},
        "is_alive": host_id != "old",
        "membership_status": "active",
        **more,
    }


BROKERS = [shard(node, *host) for node, host in enumerate([("first", "a"), ("old", "b"), ("new", "b")] * 2)]


@pytest.mark.parametrize("text", ["a", "a.example", "first"])
def test_a_host_selects_all_its_shards(text):
    target = find_target(BROKERS, text)
    assert target.nodes == find_host(BROKERS, "3").nodes == (0, 3)
    assert remaining_shards(BROKERS, target, leaving=True) is None


def test_the_address_of_a_replaced_host_is_ambiguous():
    with pytest.raises(UsageError) as raised:
        find_target(BROKERS, "b")
    assert "old (down), new (up)" in raised.value.hint


@pytest.mark.parametrize(("node", "other", "host"), [("0", 3, "a"), ("1", 4, "old")])
def test_a_shard_id_names_what_remains(node, other, host):
    text = remaining_shards(BROKERS, find_target(BROKERS, node), leaving=True)
    assert text.endswith(f": {other}. For the whole host: rpk cluster brokers decommission {host}")


def test_a_drain_waits_for_every_live_shard():
    done, busy = (
        shard(0, "first", "a", maintenance_status={"draining": True, "finished": each})
        for each in (True, False)
    )
    assert not host_status([done, busy])["finished"]
    assert not host_status([done, shard(1, "first", "a")])["finished"]
    assert host_status([done, {**busy, "is_alive": False}])["finished"]


def test_failover_tries_another_host_before_another_shard():
    assert alternating_hosts(["a:1", "a:2", "a:3", "b:1", "b:2"]) == ["a:1", "b:1", "a:2", "b:2", "a:3"]
