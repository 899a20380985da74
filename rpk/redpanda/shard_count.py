"""The number of shards for a production host: `rpk redpanda mode production --smp auto|N`."""

from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import TYPE_CHECKING

from engine.base.paths import exists
from engine.config.host_limits import available_bytes, cpu_quota
from engine.node.shards.cpus import permitted_cpus
from engine.node.shards.directories import listing_errors
from rpk.config.node_check import DATA_DIRECTORY
from rpk.config.scalars import as_int
from rpk.config.yaml_file import parse_mapping
from rpk.out.errors import OperationFailed, UsageError
from rpk.redpanda.preparation import tuned_settings
from rpk.system.host import HostReader
from rpk.tune.facts.cpu import probe_cpu
from rpk.tune.intent_file import read_intent
from rpk.tune.irq.masks import cpus, parse_list, union
from rpk.tune.irq.modes import PlacementError
from rpk.tune.layout import cpu_layout
from rpk.tune.session import TuneFlags, read_parameters, state_of
from rpk.tune.tuners.table import IRQ_TUNERS

if TYPE_CHECKING:
    from rpk.config.node_file import NodeFile
    from rpk.out.output import Output
    from rpk.tune.facts.cpu import CpuFacts
    from rpk.tune.parameters import Parameters

AUTO = "auto"
SHARD_MEMORY_BYTES = 512 * 2**20
"""The memory that a shard needs for a full-size write buffer."""
AUTO_MAX = 128
SHARDS_MAX = 4096
"""The limit of the engine's --smp."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Resources:
    """The CPUs and memory available to the broker on this host."""

    cpu: CpuFacts
    allowed: int
    """Mask of the CPUs in the affinity of this process, which includes its cgroup's cpuset."""
    cgroup: int = 0
    """Mask of the CPUs that a broker with a CPU set may use, including isolated ones; 0 if it equals `allowed`."""
    tuned: int = 0
    """Mask of the CPUs that tuning has assigned to the broker since boot; 0 if it assigned none."""
    flags: TuneFlags = field(default_factory=TuneFlags)
    """The mode and CPU set of the stored tuning intent."""
    host_cpu_sets: tuple[int | None, ...] = ()
    quota: float | None = None
    memory_bytes: int


def host_resources() -> Resources:
    host = HostReader()
    cpu = probe_cpu(host)
    tuning = read_intent(host).applied
    return Resources(
        cpu=cpu,
        allowed=sum(1 << each for each in permitted_cpus(None)),
        cgroup=sum(1 << each for each in permitted_cpus(set(cpus(cpu.online)))),
        flags=TuneFlags(mode=tuning.mode, cpu_set=tuning.cpu_set),
        host_cpu_sets=tuning.host_cpu_sets,
        tuned=parse_list(tuned_settings(state_of(host)).cpuset),
        quota=cpu_quota(),
        memory_bytes=available_bytes(),
    )


def shard_count(out: Output, file: NodeFile, requested: str) -> int:
    """Return the value of rpk.smp for `--smp requested`. Raises UsageError.

    `auto` keeps the count of a host that has one, in the file or in its data directory, because every shard is a
    broker that holds replicas.
    """
    directory = str(file.get("redpanda.data_directory") or DATA_DIRECTORY)
    if requested == AUTO:
        configured = as_int(file.get("rpk.smp"))
        if isinstance(configured, int) and configured > 0:
            return configured
        if stored := stored_shards(out, Path(directory)):
            return stored
        section = parse_mapping(file.text(), file.path).get("rpk") or {}
        resources = host_resources()
        try:
            return automatic_count(resources, read_parameters(section, resources.flags, file.path, directory))
        except PlacementError as error:
            raise UsageError(
                "--smp auto: the tuned CPU layout does not fit this host",
                cause=str(error),
                hint="give a number, or run rpk redpanda tune all with another --mode or --cpu-set",
            ) from error
    if not (requested.isascii() and requested.isdigit() and len(requested) < 6) or not (
        1 <= int(requested) <= SHARDS_MAX
    ):
        raise UsageError(f"invalid --smp {requested!r}", hint=f"use auto or a number from 1 to {SHARDS_MAX}")
    if int(requested) < (stored := stored_shards(out, Path(directory))):
        raise UsageError(
            f"--smp {requested}: {directory} holds the data of {stored} shards",
            hint=f"use --smp {stored}, or decommission the brokers of the last shards and delete their "
            f"directories in {directory}/shards first",
        )
    return int(requested)


def stored_shards(out: Output, directory: Path) -> int:
    """Return the number of shards that have joined a cluster from this data directory; 0 for a new one.

    If this user may not look into a directory, warn and count the visible shards.
    """
    count = 0
    try:
        if exists(directory / "cluster_members"):
            names = [path.parent.name for path in directory.glob("shards/*/cluster_members")]
            count = 1 + max((int(name) for name in names if name.isdecimal()), default=0)
            if errors := listing_errors(directory):
                raise errors[0]
    except PermissionError as error:
        out.warning(
            f"cannot count the shards in {directory}: {error.strerror}; if it holds data, check rpk.smp as root "
            "before the next start: a lower count is refused, and each additional shard joins the cluster as a broker"
        )
    except OSError as error:
        raise OperationFailed(
            f"cannot count the shards in {directory}",
            cause=error.strerror,
            hint="check the disk and its mount, then run this command again",
        ) from error
    return count


def automatic_count(resources: Resources, parameters: Parameters) -> int:
    """Return one shard per physical core that is not reserved for interrupts, within the host's limits."""
    cpu = resources.cpu
    parameters = replace(parameters, host_cpu_sets=resources.host_cpu_sets)
    selected = union(each or cpu.online for each in parameters.host_cpu_sets or (parameters.cpu_set,))
    limit = min(AUTO_MAX, resources.memory_bytes // SHARD_MEMORY_BYTES, int(resources.quota or AUTO_MAX))

    def count_with(smp: int | None) -> int:
        compute, is_confined = resources.tuned or cpu.online, bool(resources.tuned)
        if not is_confined and parameters.enabled & IRQ_TUNERS:
            layout = cpu_layout(cpu, replace(parameters, smp=smp))
            is_confined = layout.confines_broker
            if is_confined or "net" in parameters.enabled:
                compute = layout.compute
        allowed = (resources.cgroup if is_confined else 0) or resources.allowed
        # A sibling thread outside --cpu-set serves no interrupts, so its core still counts.
        reserved = selected & ~compute
        cores = sum(1 for core in cpu.cores if core & compute & allowed and not core & reserved)
        return max(1, min(cores, limit))

    # The network tuner reserves CPUs only if rpk.smp is close to the CPU count, so the count affects the reservation.
    return count_with(count_with(None))
