"""CPU affinity, NUMA policy and memory locking of a shard, each in a process of its own."""

import os
import resource
import subprocess
import sys
from pathlib import Path

import pytest

from engine.node.shards.cpus import shard_order, spread_across_cores
from engine.node.shards.placement import NODES, numa_node

PLACEMENT_SCRIPT = """
import asyncio, os, sys
from engine.node.arguments import parse_arguments
from engine.node.shards.placement import apply_placement, prefer_node
apply_placement(parse_arguments(sys.argv[1:]))
"""
CAN_LOCK = os.geteuid() == 0 or resource.getrlimit(resource.RLIMIT_MEMLOCK)[1] == resource.RLIM_INFINITY


def run_with_placement(code, *flags, prefix=()):
    command = [*prefix, sys.executable, "-c", PLACEMENT_SCRIPT + code, *flags]
    return subprocess.run(command, capture_output=True, text=True, timeout=120, check=False)


def test_cores_that_also_serve_interrupts_follow_the_free_ones():
    assert spread_across_cores([(0, (0, 0)), (1, (0, 1)), (3, (0, 1))], busy={(0, 0)}) == [1, 0, 3]


@pytest.mark.parametrize(
    ("cpus", "isolated", "first"),
    [
        (range(16), (), [0, 4, 1, 5, 2, 6, 3, 7, 8, 12]),
        (range(1, 16), (), [1, 4, 2, 5, 3, 6, 7, 8]),
        (range(16), (2, 3, 15), [2, 15, 3, 4, 0, 5]),
    ],
    ids=["all", "interrupt thread", "isolated"],
)
def test_shards_alternate_between_numa_nodes(cpus, isolated, first):
    nodes = [[cpu for cpu in range(16) if cpu % 8 // 4 == node] for node in (0, 1)]
    order = shard_order(cpus, cores=[(cpu, cpu + 8) for cpu in range(8)], nodes=nodes, isolated=isolated)
    assert order[: len(first)] == first
    assert sorted(order) == list(cpus)


@pytest.mark.integration
@pytest.mark.skipif(len(os.sched_getaffinity(0)) < 2, reason="needs two CPUs")
def test_inherited_affinity_limits_only_a_broker_without_a_cpu_set():
    first, second = sorted(os.sched_getaffinity(0))[:2]
    code = f"""
from engine.node.shards.cpus import usable_cpus
print(sorted(usable_cpus({{{first}, {second}, 4095}})), usable_cpus({{4095}}), usable_cpus(None))
"""
    completed = run_with_placement(code, prefix=("taskset", "-c", str(first)))
    assert completed.stdout == f"{[first, second]} [] {[first]}\n", completed.stderr


@pytest.mark.integration
@pytest.mark.skipif(len(os.sched_getaffinity(0)) < 2, reason="needs two CPUs")
def test_single_shard_takes_the_isolated_cpu_and_its_helpers_leave_it(tmp_path):
    first, second = sorted(os.sched_getaffinity(0))[:2]
    (tmp_path / "cpu").mkdir()
    (tmp_path / "cpu/isolated").write_text(f"{second}\n")
    code = f"""
from engine.base.helper_cpus import unpin_helper
from engine.node.shards import cpus
cpus.SYSTEM = cpus.Path({str(tmp_path)!r})
apply_placement(parse_arguments(["--cpuset={first},{second}"]))
print(*os.sched_getaffinity(0))
unpin_helper(0)
print(*os.sched_getaffinity(0))
"""
    completed = run_with_placement(code)
    assert completed.stdout == f"{second}\n{first}\n", completed.stderr


def test_the_numa_node_is_the_one_with_all_cpus(tmp_path):
    (tmp_path / "node0/cpu0").mkdir(parents=True)
    assert numa_node({0}, tmp_path) is None
    for cpu in (1, 2):
        (tmp_path / f"node12/cpu{cpu}").mkdir(parents=True)
    assert [numa_node(cpus, tmp_path) for cpus in ({0}, {1, 2}, {0, 1})] == [0, 12, None]


@pytest.mark.integration
@pytest.mark.skipif(not (NODES / "node0").exists(), reason="the kernel has no NUMA support")
def test_the_kernel_reports_the_preferred_node():
    completed = run_with_placement("prefer_node(0); print(open('/proc/self/numa_maps').readline())")
    if "Operation not permitted" in completed.stderr:
        pytest.skip("a seccomp filter forbids set_mempolicy")
    assert " prefer:0 " in completed.stdout, completed.stderr


@pytest.mark.integration
@pytest.mark.skipif(len(os.sched_getaffinity(0)) < 2, reason="needs two CPUs")
def test_a_worker_of_a_pinned_shard_runs_on_all_cpus_of_the_broker():
    first, second = sorted(os.sched_getaffinity(0))[:2]
    code = """
from engine.base.worker import Worker
async def main():
    worker = Worker("engine.security.name_worker")
    await worker.start()
    print(sorted(os.sched_getaffinity(0)), sorted(os.sched_getaffinity(worker.process_id)))
    await worker.close()
asyncio.run(main())
"""
    completed = run_with_placement(code, f"--cpuset={second}", f"--helper-cpuset={first},{second}")
    assert completed.stdout == f"{[second]} {[first, second]}\n", completed.stderr


@pytest.mark.integration
@pytest.mark.parametrize("limit", [0, 2**16])
def test_error_names_the_limit_that_prevents_memory_locking(limit):
    drop = ("setpriv", "--bounding-set=-ipc_lock", "--inh-caps=-ipc_lock") if os.geteuid() == 0 else ()
    completed = run_with_placement("", "--lock-memory", prefix=("prlimit", f"--memlock={limit}", *drop))
    assert f"RLIMIT_MEMLOCK is {limit // 1024} KiB" in completed.stderr
    assert "LimitMEMLOCK=infinity" in completed.stderr


@pytest.mark.integration
@pytest.mark.skipif(not CAN_LOCK, reason="RLIMIT_MEMLOCK forbids locking")
def test_a_broker_locks_its_memory_on_request(broker):
    broker.start("--lock-memory")
    lines = Path(f"/proc/{broker.process.pid}/status").read_text().splitlines()
    status = dict(line.split(":", 1) for line in lines)
    assert int(status["VmLck"].split()[0]) >= int(status["RssAnon"].split()[0])
    assert broker.stop() == 0


@pytest.mark.integration
@pytest.mark.skipif(not CAN_LOCK, reason="RLIMIT_MEMLOCK forbids locking")
def test_the_decompression_buffer_is_cleared_in_locked_memory():
    code = """
from engine.partition.batch_worker import KEPT_BYTES, DecompressionBuffer
buffer = DecompressionBuffer()
buffer._used_bytes = KEPT_BYTES + 1
buffer.clear()
print(buffer._used_bytes)
"""
    completed = run_with_placement(code, "--lock-memory")
    assert completed.stdout == "0\n", completed.stderr
