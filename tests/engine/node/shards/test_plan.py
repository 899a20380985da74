import errno
import json
import os
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from engine.base.exit_codes import ExitCode
from engine.base.startup import StartFailed
from engine.config.node_config import node_config
from engine.node.arguments import parse_arguments
from engine.node.shards.cpus import spread_across_cores
from engine.node.shards.directories import check_no_shard_omitted, mark_decommissioned, shard_directory
from engine.node.shards.plan import listening, plan_shards, shard_config

GIGABYTE = 2**30


def config(**redpanda):
    return node_config(
        {"redpanda": {"data_directory": "/data", **redpanda}, "pandaproxy": {}}, file="/etc/redpanda.yaml"
    )


def plan(node, *flags, cpus=(0, 1, 2, 3), available_bytes=4 * GIGABYTE):
    return plan_shards(node, parse_arguments(flags), cpus=cpus, available_bytes=available_bytes)


def plan_error(node, *flags, **machine):
    with pytest.raises(StartFailed) as caught:
        plan(node, *flags, **machine)
    assert caught.value.exit_code is ExitCode.USAGE
    assert "\n" not in str(caught.value)
    return str(caught.value)


def ports(node):
    return {listener: address.port for listener, address in listening(node)}


def test_each_shard_has_ports_a_directory_memory_and_a_cpu_of_its_own():
    node = config(node_id=7, seed_servers=[{"host": {"address": "other", "port": 33145}}])
    first, second, third = plan(node, "--smp=3", "--memory=3G", cpus=(4, 6, 5, 7))
    assert first.config is node
    assert ports(first.config) == {"kafka": 9092, "admin": 9644, "HTTP proxy": 8082, "rpc": 33145}
    assert ports(second.config) == {"kafka": 9102, "admin": 9654, "rpc": 33155}
    assert second.config.advertised_kafka_api[0].address.port == 9102
    assert third.config.advertised_rpc_api.port == 33165
    assert [each.config.data_directory for each in (first, third)] == [Path("/data"), Path("/data/shards/2")]
    assert [each.cpu for each in (first, second, third)] == [4, 6, 5]
    assert {each.memory_bytes for each in (first, second, third)} == {GIGABYTE}


def test_only_shard_0_has_the_node_id_registry_and_proxy():
    _, second = plan(config(node_id=7), "--smp=2")
    assert second.config.node_id is None
    assert second.config.pandaproxy is None


def test_other_shards_join_through_shard_0_instead_of_bootstrapping():
    own = {"address": "127.0.0.1", "port": 33145}
    node = config(rpc_server=own, seed_servers=[{"host": own}, {"host": {"address": "b", "port": 33145}}])
    second = shard_config(node, 1, 10)
    assert [str(seed) for seed in second.seed_servers] == ["127.0.0.1:33145", "b:33145"]
    assert second.advertised_rpc_api not in second.seed_servers


def test_port_0_is_kept_for_client_listeners_and_rejected_for_rpc():
    plans = plan(config(kafka_api={"address": "127.0.0.1", "port": 0}), "--smp=2")
    assert plans[1].config.kafka_api[0].address.port == 0
    assert "rpc_server.port" in plan_error(config(rpc_server={"address": "127.0.0.1", "port": 0}), "--smp=2")


def test_overlapping_listener_ports_are_rejected():
    node = config(kafka_api=[{"address": "127.0.0.1", "port": 9092}, {"name": "b", "address": "0.0.0.0", "port": 9102}],
                  advertised_kafka_api=[{"name": "b", "address": "h", "port": 9102}])  # fmt: skip
    assert "shard 1's kafka port is 9102, which is shard 0's kafka b port too" in plan_error(node, "--smp=2")
    assert len(plan(node, "--smp=2", "--shard-port-stride=3")) == 2
    assert "would be 65644" in plan_error(
        config(admin={"address": "127.0.0.1", "port": 64644}), "--smp=3", "--shard-port-stride=1000"
    )


def test_more_shards_than_cpus_require_overprovisioning():
    assert "may run on 2 CPU(s) (0,1)" in plan_error(config(), "--smp=4", cpus=(0, 1))
    plans = plan(config(), "--smp=4", "--overprovisioned", cpus=(0, 1))
    assert [each.cpu for each in plans] == [None] * 4


def test_each_shard_requires_the_minimum_memory():
    assert "--memory 512M" in plan_error(config(), "--smp=4", "--memory=256M")
    assert plan(config(), "--smp=4", available_bytes=GIGABYTE)[0].memory_bytes == GIGABYTE // 4


def test_shard_count_that_omits_existing_data_is_rejected(tmp_path):
    check_no_shard_omitted(tmp_path / "not there", 1)
    shards = tmp_path / "shards"
    for name in ("1", "2", "x"):
        (shards / name).mkdir(parents=True)
    (shards / "1" / "pid.lock").touch()
    check_no_shard_omitted(tmp_path, 1)  # a shard that never stored data
    (shards / "2" / "node_uuid").touch()
    check_no_shard_omitted(tmp_path, 3)
    with pytest.raises(StartFailed) as caught:
        check_no_shard_omitted(tmp_path, 1)
    assert caught.value.exit_code is ExitCode.USAGE
    assert f"{shards}/2 holds the data of shard 2" in str(caught.value)
    assert "--smp 3" in str(caught.value)


@given(st.lists(st.tuples(st.integers(0, 1), st.integers(0, 7)), max_size=32))
def test_sibling_threads_are_assigned_last(cores):
    cpus = list(enumerate(cores))
    order = spread_across_cores(cpus)
    assert sorted(order) == [cpu for cpu, _ in cpus]
    first = [cores[cpu] for cpu in order[: len(set(cores))]]
    assert len(set(first)) == len(first)


def test_readiness_message_round_trips_as_one_line():
    from engine.node.shards.process import ShardReady

    ready = ShardReady(node_id=3, kafka=("a:1",), admin=("b:2", "c:3"), pid=9)
    assert "\n" not in ready.encode()
    assert ShardReady.decode(ready.encode().encode()) == ready
    for line in (b"", b"[]", json.dumps({"node": 1}).encode()):
        with pytest.raises((ValueError, TypeError)):
            ShardReady.decode(line)


def test_the_listeners_of_a_production_host_have_distinct_ports_on_128_shards():
    node = node_config(
        {"redpanda": {"data_directory": "/data"}, "pandaproxy": {}, "schema_registry": {}}, file="/f"
    )
    plans = plan(node, "--smp=128", cpus=range(128), available_bytes=64 * GIGABYTE)
    used = [port for each in plans for port in ports(each.config).values()]
    assert len(set(used)) == len(used) == 3 * 128 + 2
    assert ports(plans[-1].config) == {"kafka": 10362, "admin": 10914, "rpc": 34415}


def stored(directory, count, decommissioned=()):
    for index in range(count):
        shard_directory(directory, index).mkdir(parents=True, exist_ok=True)
        (shard_directory(directory, index) / "node_uuid").touch()
    for index in decommissioned:
        mark_decommissioned(shard_directory(directory, index))
    return config(data_directory=str(directory))


def test_shards_with_data_share_too_few_cpus(tmp_path):
    node = stored(tmp_path, 3)
    assert [each.cpu for each in plan(node, "--smp=3", cpus=(0, 1))] == [None] * 3
    assert "use --smp 3" in plan_error(node, "--smp=4", cpus=(0, 1))


def test_decommissioned_shards_leave_their_resources_and_services_to_the_others(tmp_path):
    node = stored(tmp_path, 4, decommissioned=(0, 3))
    plans = plan(node, "--smp=4", cpus=(0, 1))
    assert [(each.index, each.cpu, each.memory_bytes // GIGABYTE) for each in plans] == [(1, 0, 2), (2, 1, 2)]
    assert [each.config.pandaproxy for each in plans] == [node.pandaproxy, None]
    check_no_shard_omitted(tmp_path, 3)


def test_decommissioned_host_does_not_start(tmp_path):
    with pytest.raises(StartFailed, match="every shard of this host was decommissioned"):
        plan(stored(tmp_path, 2, decommissioned=(0, 1)), "--smp=2")


@pytest.mark.parametrize(("unreadable", "refused"), [("shards/2", [1, 2]), ("shards", [1, 2, 3])])
def test_a_shard_that_cannot_be_listed_is_not_omitted(tmp_path, monkeypatch, unreadable, refused):
    shard_directory(tmp_path, 2).mkdir(parents=True)
    listdir = os.listdir

    def refuse(path):
        if Path(path) == tmp_path / unreadable:
            raise PermissionError(errno.EACCES, "Permission denied", str(path))
        return listdir(path)

    monkeypatch.setattr(os, "listdir", refuse)
    for count in refused:
        with pytest.raises(StartFailed, match=f"--smp {count} .*{unreadable}: Permission denied.*chown"):
            check_no_shard_omitted(tmp_path, count)
    if 3 not in refused:
        check_no_shard_omitted(tmp_path, 3)
