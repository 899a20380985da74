"""`rpk redpanda mode production --smp`: the number of shards of a production host."""

import errno

import pytest

from rpk.config.node_file import NodeFile
from rpk.redpanda import shard_count
from rpk.redpanda.shard_count import Resources, automatic_count
from rpk.tune.facts.cpu import CpuFacts
from rpk.tune.irq.topology import build
from rpk.tune.layout import cpu_layout
from rpk.tune.session import TuneFlags, read_parameters
from tests.support.fakes.unreadable import make_unreadable

GIB = 2**30


def machine(cores, threads=1, **limits):
    masks = tuple(sum(1 << core + cores * thread for thread in range(threads)) for core in range(cores))
    online = sum(masks)
    cpu = CpuFacts(
        architecture="x86", vendor="", online=online, tree=build(masks), cores=masks, nodes={0: online}
    )
    return Resources(**{"cpu": cpu, "allowed": online, "memory_bytes": 1024 * GIB, **limits})


def parameters(**section):
    return read_parameters({"tune_network": True, **section}, TuneFlags(), "redpanda.yaml", "/data")


@pytest.mark.parametrize(
    ("resources", "count"),
    [
        (machine(8, 2), 8),
        (machine(8, 2, allowed=0b11_0000_0011), 2),
        (machine(8, 2, tuned=0xFFFE), 7),
        (machine(8, quota=2.5), 2),
        (machine(8, quota=0.5), 1),
        (machine(8, memory_bytes=2 * GIB), 4),
        (machine(8, memory_bytes=GIB // 4), 1),
        (machine(192), 128),
    ],
    ids=["cores", "cpuset", "interrupts", "quota", "small quota", "memory", "little memory", "large host"],
)
def test_auto_is_one_shard_per_core_within_the_limits(resources, count):
    assert automatic_count(resources, parameters()) == count


@pytest.mark.parametrize(("cores", "threads"), [(4, 1), (16, 1), (32, 1), (8, 2), (32, 2)])
def test_auto_leaves_out_exactly_the_cores_that_the_network_tuner_will_reserve(cores, threads):
    host = machine(cores, threads)
    count = automatic_count(host, parameters(allow_dedicated_interrupt_mode=True))
    saved = parameters(allow_dedicated_interrupt_mode=True, smp=count)
    compute = cpu_layout(host.cpu, saved).compute
    assert count == sum(core & compute == core for core in host.cpu.cores)


@pytest.fixture
def mode(invoke, tmp_path, monkeypatch):
    """Run the command on a host of six cores; return its result and the saved rpk.smp."""
    path = tmp_path / "redpanda.yaml"
    path.write_text(f"redpanda:\n  data_directory: {tmp_path}/data\n")
    monkeypatch.setattr(shard_count, "host_resources", lambda: machine(6, 2))

    def run(*words):
        result = invoke("redpanda", "mode", *words, "--config", str(path))
        return result.status, NodeFile.load(str(path)).get("rpk.smp")

    return run


def test_the_count_is_saved_only_on_request_and_auto_keeps_it(mode):
    assert mode("production") == (0, None)
    assert mode("production", "--smp", "auto", "--dry-run") == (0, None)
    assert mode("production", "--smp", "auto") == (0, 6)
    assert mode("production", "--smp", "3") == (0, 3)
    assert mode("production", "--smp", "auto") == (0, 3)


@pytest.mark.parametrize(
    ("flags", "count"),
    [
        (TuneFlags(), 2),
        (TuneFlags(cpu_set="0-15"), 6),
        (TuneFlags(cpu_set="0-3"), 4),
        (TuneFlags(cpu_set="0-15", mode="sq-split"), 5),
    ],
)
def test_auto_follows_the_stored_layout_beyond_the_inherited_affinity(mode, monkeypatch, flags, count):
    host = machine(8, 2, allowed=0x0303, cgroup=0x3F3F, flags=flags)
    monkeypatch.setattr(shard_count, "host_resources", lambda: host)
    assert mode("production", "--smp", "auto") == (0, count)


@pytest.mark.parametrize("shards", [1, 3])
def test_a_host_with_data_keeps_its_shards(mode, tmp_path, shards):
    for name in ["data", *(f"data/shards/{index}" for index in range(1, shards))]:
        (tmp_path / name).mkdir(parents=True)
        (tmp_path / name / "cluster_members").touch()
    assert mode("production", "--smp", str(shards - 1)) == (2, None)
    assert mode("production", "--smp", "auto") == (0, shards)


@pytest.mark.parametrize("name", ["cluster_members", "shards", "shards/1"])
def test_a_private_data_directory_gives_a_warning(mode, invoke, tmp_path, monkeypatch, name):
    (tmp_path / "data/shards/1").mkdir(parents=True)
    (tmp_path / "data/cluster_members").touch()
    make_unreadable(monkeypatch, tmp_path / "data" / name, errno.EACCES)
    result = invoke("redpanda", "mode", "prod", "--smp", "2", "--config", str(tmp_path / "redpanda.yaml"))
    assert result.status == 0
    assert f"cannot count the shards in {tmp_path}/data: Permission denied" in result.stderr
    assert mode("production") == (0, 2)


def test_a_disk_error_is_not_taken_for_a_host_without_data(mode, tmp_path, monkeypatch):
    make_unreadable(monkeypatch, tmp_path / "data/cluster_members")
    assert mode("production", "--smp", "auto") == (1, None)


@pytest.mark.parametrize("words", ["prod --smp all", "prod --smp=-1", "prod --smp 5000", "dev --smp 2"])
def test_an_invalid_count_is_a_usage_error(mode, words):
    assert mode(*words.split()) == (2, None)
