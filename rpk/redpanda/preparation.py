"""Host preparation before a broker starts: checks, tuning, and applying the tuned CPU set and latency limit."""

import contextlib
import os
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from rpk.out.errors import OperationFailed, Unhealthy, UsageError

if TYPE_CHECKING:
    from rpk.config.run import Run
    from rpk.tune.session import Session

LATENCY_DEVICE = "/dev/cpu_dma_latency"


@dataclass(frozen=True, slots=True, kw_only=True)
class TunedSettings:
    """The broker's settings from tuning since boot: its CPU list (such as `1-3,5`; empty for all), CPU count
    and latency limit.
    """

    cpuset: str = ""
    cpus: int = 0
    latency_us: int | None = None
    is_binding: bool = True
    """False in mode mq, which reserves no CPU for interrupts: the broker's own flags then override the CPU list."""


def check_host(run: Run, session: Session) -> None:
    """Run the host checks and warn if any fail. Raises Unhealthy if a failed check is fatal."""
    from rpk.redpanda.check import check_rows
    from rpk.tune.checks import config_file, shards

    # The start has validated the file together with its flags, which a read-only file does not contain.
    of_flags = (config_file.NAME, shards.NAME)
    failed = [row for row in check_rows(session) if row.passed is False and row.name not in of_flags]
    fatal = [row for row in failed if row.severity == "fatal"]
    if fatal:
        raise Unhealthy(fatal[0].finding, cause=fatal[0].current, hint=fatal[0].fix)
    for row in failed:
        run.debug(f"check: {row.condition}: {row.current}, expected {row.required}")
    if failed:
        run.out.warning(f"{len(failed)} host checks failed; run rpk redpanda check for details and fixes")


def tune_host(run: Run, session: Session) -> None:
    """Apply the enabled tuners. Raises OperationFailed if one fails."""
    from rpk.tune.execution import execute
    from rpk.tune.host_plan import plan_for
    from rpk.tune.run import cannot_tune_here
    from rpk.tune.tuners.table import TUNERS

    names = [name for name in TUNERS if name in session.parameters.enabled]
    for name in TUNERS:
        if name not in names:
            run.debug(f"tuner {name} is disabled: skipped")
    plan = plan_for(session, names)
    if cannot_tune_here(session, plan):
        raise OperationFailed(
            "cannot tune this host from the current environment",
            cause=" and ".join(plan.read_only) + " read-only" if plan.read_only else "not root",
            hint="run rpk redpanda tune all to print a script for the host, and start without --tune",
            name="READ_ONLY_HOST" if plan.read_only else "NOT_ROOT",
        )
    for result in execute(run, session, plan, names):
        if result.state in ("failed", "refused") and result.failed:
            raise OperationFailed(
                f"tuner {result.plan.name} {result.state.value}: {result.reason}",
                hint="undo the changes with rpk redpanda tune revert, and start without --tune",
            )
        run.debug(f"tuner {result.plan.name}: {result.state.value} {result.reason}")


def tuned_settings(state: dict[str, object]) -> TunedSettings:
    """Parse the content of the tuner state file, ignoring invalid values."""
    cpusets = state.get("cpusets")
    cpuset, count, is_binding = "", 0, True
    if isinstance(cpusets, dict):
        from rpk.tune.irq.masks import parse_list

        is_binding = cpusets.get("irq_mode") != "mq"
        text = str(cpusets.get("redpanda_cpuset") or "")
        with contextlib.suppress(ValueError):
            count = parse_list(text).bit_count()
            cpuset = text if count else ""
    latency = state.get("cpu_dma_latency_us")
    return TunedSettings(
        cpuset=cpuset,
        cpus=count,
        latency_us=latency if isinstance(latency, int) and latency >= 0 else None,
        is_binding=is_binding,
    )


def within_cgroup(tuned: TunedSettings) -> TunedSettings:
    """Count only those of the tuned CPUs on which the kernel lets this process run."""
    from engine.node.shards.cpus import permitted_cpus
    from rpk.tune.irq.masks import cpus, parse_list

    return replace(tuned, cpus=len(permitted_cpus(set(cpus(parse_list(tuned.cpuset))))))


def without_undersized_cpuset(run: Run, tuned: TunedSettings, smp: str) -> TunedSettings:
    """Drop the tuned CPU set if it is too small for the shards of rpk.smp, each of which may hold replicas."""
    from rpk.tune.layout import shard_conflict

    conflict = tuned.cpuset and smp.isdecimal() and shard_conflict(int(smp), tuned.cpus, tuned.cpuset)
    if not conflict:
        return tuned
    run.out.warning(f"{conflict}: ignoring them, so shards may share a CPU with interrupts")
    return replace(tuned, cpuset="", cpus=0)


def cpuset_and_shards(
    tuned: TunedSettings, cpuset: str | None, smp: str | None
) -> tuple[str | None, str | None]:
    """Return the broker's (cpuset, smp): the tuned CPUs, if any, with the shard count capped at their number."""
    if not tuned.cpuset:
        return cpuset, smp
    if cpuset is not None:
        raise UsageError(
            f"--cpuset {cpuset} conflicts with tuning, which assigned CPUs {tuned.cpuset} to the broker",
            hint="omit --cpuset, or run rpk redpanda tune revert net disk_irq",
        )
    if smp is not None and smp.isdigit() and int(smp) > tuned.cpus:
        smp = str(tuned.cpus)
    return tuned.cpuset, smp


def hold_latency(run: Run, latency_us: int) -> None:
    """Limit CPU sleep states through PM QoS for the life of this process, including after exec."""
    try:
        descriptor = os.open(LATENCY_DEVICE, os.O_WRONLY)
        os.write(descriptor, latency_us.to_bytes(4, "little", signed=True))
        os.set_inheritable(descriptor, True)
    except OSError as error:
        run.out.warning(
            f"cannot set the CPU latency limit through {LATENCY_DEVICE}: {error.strerror or error}"
        )
