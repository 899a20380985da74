"""Selects and orders the CPUs that shards are pinned to."""

import os
from collections import Counter
from collections.abc import Collection, Iterable, Mapping
from pathlib import Path

from engine.base.startup import StartFailed
from engine.node.arguments import cpu_list

SYSTEM = Path("/sys/devices/system")
_CORE = "/sys/devices/system/cpu/cpu{}/topology/{}"


def usable_cpus(requested: Collection[int] | None) -> list[int]:
    """Return the permitted CPUs of this host, in the order in which shards take them."""
    cpus = permitted_cpus(requested)
    cores: dict[tuple[int, int], set[int]] = {}
    for cpu in cpus | _read_list(SYSTEM / "cpu/online"):
        cores.setdefault(core_of(cpu), set()).add(cpu)
    return shard_order(
        cpus,
        cores=cores.values(),
        nodes=map(_read_list, SYSTEM.glob("node/node[0-9]*/cpulist")),
        isolated=unbalanced_cpus() | _read_list(SYSTEM / "cpu/nohz_full"),
    )


def permitted_cpus(requested: Collection[int] | None) -> set[int]:
    """Return the requested CPUs that are online and in the cgroup's cpuset; without a request, the inherited affinity.

    The inherited affinity does not limit a request, because isolcpus narrows it for every process.
    """
    try:
        inherited = os.sched_getaffinity(0)
    except AttributeError, OSError:
        return {cpu for cpu in range(os.cpu_count() or 1) if requested is None or cpu in requested}
    if requested is None:
        return inherited
    try:
        os.sched_setaffinity(0, requested)
    except OSError:
        return inherited.intersection(requested)
    try:
        return os.sched_getaffinity(0)
    finally:
        os.sched_setaffinity(0, inherited)


def unbalanced_cpus() -> frozenset[int]:
    """Return the CPUs of isolcpus. The scheduler moves no thread to or from them."""
    return _read_list(SYSTEM / "cpu/isolated")


def _read_list(path: Path) -> frozenset[int]:
    """Read a CPU list of the kernel, which shows an empty one as a blank line or as `(null)`."""
    try:
        return cpu_list(path.name, path.read_text(encoding="ascii").strip())
    except OSError, StartFailed:
        return frozenset()


def shard_order(
    cpus: Iterable[int],
    *,
    cores: Iterable[Iterable[int]],
    nodes: Iterable[Iterable[int]],
    isolated: Iterable[int] = (),
) -> list[int]:
    """Order `cpus` so that N shards take the first N. `cores` and `nodes` group all online CPUs of the host."""
    usable = set(cpus)
    core_by_cpu = {cpu: (0, index) for index, core in enumerate(cores) for cpu in core}
    return spread_across_cores(
        [(cpu, core_by_cpu.get(cpu, (-1, cpu))) for cpu in sorted(usable)],
        busy={core for cpu, core in core_by_cpu.items() if cpu not in usable},
        node_by_cpu={cpu: index for index, node in enumerate(nodes) for cpu in node},
        isolated=set(isolated),
    )


def core_of(cpu: int) -> tuple[int, int]:
    """Identify a CPU's core as (package, lowest sibling); without topology data, each CPU is its own core.

    The kernel's core_id is not used: it can repeat within a package that has several dies or clusters.
    """
    try:
        package = Path(_CORE.format(cpu, "physical_package_id")).read_bytes()
        siblings = Path(_CORE.format(cpu, "thread_siblings_list")).read_bytes()
        return int(package), int(siblings.split(b",")[0].split(b"-")[0])
    except OSError, ValueError:
        return -1, cpu


def spread_across_cores(
    cpus: Collection[tuple[int, tuple[int, int]]],
    busy: Collection[tuple[int, int]] = (),
    *,
    node_by_cpu: Mapping[int, int] | None = None,
    isolated: Collection[int] = (),
) -> list[int]:
    """Order (cpu, core) pairs so that each core is used once before any is used twice.

    Isolated CPUs precede the others. `busy` lists cores with a thread reserved for other work, such as
    interrupts; they follow the free cores. Among equal CPUs, the next is on the least used NUMA node.
    """
    nodes = node_by_cpu or {}
    threads: Counter[tuple[int, int]] = Counter()
    ranks = {}
    for cpu, core in sorted(cpus, key=lambda pair: pair[0] not in isolated):
        ranks[cpu] = (threads[core], cpu not in isolated, core in busy)
        threads[core] += 1
    used: Counter[int | None] = Counter()
    order = []
    while ranks:
        best = min(ranks, key=lambda cpu: (ranks[cpu], used[nodes.get(cpu)], cpu))
        del ranks[best]
        used[nodes.get(best)] += 1
        order.append(best)
    return order
