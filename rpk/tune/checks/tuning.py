"""The check rows of the tuners. Their plans decide what is tuned; this module only assigns targets to rows.

A disabled tuner's rows are advice, so they also accept a value that is nearly as good as the tuned one.
"""

from collections.abc import Collection, Iterator
from dataclasses import replace

from rpk.tune.actions import Comparison, WriteFile, canonical
from rpk.tune.checks.pending import Pending
from rpk.tune.checks.row import Row, boolean, shown, tuner_fix
from rpk.tune.facts.host import HostFacts
from rpk.tune.irq.irqbalance_file import banned, format_irqs
from rpk.tune.tuners import aio_events, clocksource, cpu, net, swappiness

_SYSCTLS = (
    ("aio", "Max AIO Events", "aio_events", ">= ", aio_events.PATH, aio_events.EVENTS),
    ("rfs_table", "RFS Table entries", "net", ">= ", net.FLOW_TABLE, net.FLOWS),
    ("somaxconn", "Connections listen backlog size", "net", ">= ", net.BACKLOGS[1][0], net.SOMAXCONN),
    ("syn_backlog", "Max syn backlog size", "net", ">= ", net.BACKLOGS[2][0], net.SYN_BACKLOG),
    ("swappiness", "Swappiness", "swappiness", "", swappiness.PATH, swappiness.DESIRED),
)


def check_tuning(facts: HostFacts, pending: Pending, *, bundled_engine: bool) -> list[Row]:
    """Return the tuners' rows. Every pending change of an enabled tuner fails at least one of them."""
    return [
        *_sysctls(facts, pending, bundled_engine=bundled_engine),
        *_cpu(facts, pending),
        _clock_source(facts, pending),
        _huge_pages(facts, pending),
        _fstrim(facts, pending),
        _ballast(facts, pending),
        *_disk_queues(facts, pending),
        *_disk_interrupts(facts, pending),
        *_nics(facts, pending),
        pending.remainder(),
    ]


def _sysctls(facts: HostFacts, pending: Pending, *, bundled_engine: bool) -> Iterator[Row]:
    for name, condition, tuner, relation, path, default in _SYSCTLS:
        row = pending.row(name, condition, tuner, [path])
        desired = next((each.desired for each in pending.differences(tuner, [path])), default)
        text = facts.sysctls.get(path)
        row = replace(
            row,
            required=f"{relation}{desired}",
            current=text or "unknown",
            passed=row.passed if text else None,
        )
        is_unused = tuner == "aio_events" and bundled_engine and tuner not in pending.enabled
        yield replace(row, required="any", passed=True) if is_unused else row


def _cpu(facts: HostFacts, pending: Pending) -> Iterator[Row]:
    if governors := facts.cpu.governors:
        row = pending.row(
            "cpu_governor", "CPU governor set", "cpu", governors, failure="CPU governor is not set"
        )
        is_optional = "cpu" not in pending.enabled and row.passed is False
        yield replace(row, required="any", current="false", passed=True) if is_optional else row
    if "cpu" in pending.enabled and (facts.cpu.boost or facts.cpu.no_turbo):
        yield pending.row(
            "cpu_boost", "CPU boost tuned", "cpu", [cpu.BOOST, cpu.NO_TURBO], failure="CPU boost is not tuned"
        )


def _clock_source(facts: HostFacts, pending: Pending) -> Row:
    clock = facts.clock
    row = pending.row("clocksource", "Clock Source", "clocksource")
    if row.passed is None:
        row = replace(row, fix=f"no fix: the only available clock sources are {', '.join(clock.available)}")
    if clock.current is not None and (row.passed is None or "clocksource" not in pending.enabled):
        row = replace(row, passed=clock.current in clocksource.FAST_SOURCES)
    return replace(row, required=clocksource.DESIRED, current=clock.current or "unknown")


def _huge_pages(facts: HostFacts, pending: Pending) -> Row:
    tuner = "transparent_hugepages"
    row = pending.row(
        tuner, "Transparent huge pages active", tuner, failure="Transparent huge pages are not tuned"
    )
    if row.passed is None:
        return row
    mode = canonical(Comparison.WORD, facts.memory.thp or "")
    if mode == "never":
        return replace(row, current="false (never)", failure="Transparent huge pages are disabled")
    if row.passed or tuner not in pending.enabled:
        return replace(row, current=f"true ({mode})", passed=True)
    return row


def _fstrim(facts: HostFacts, pending: Pending) -> Row:
    row = pending.row("fstrim", "Fstrim timer active", "fstrim", failure="Fstrim timer is not set up")
    if "fstrim" in pending.enabled or row.passed is None:
        return row
    is_active = facts.machine.fstrim_timer.active or facts.machine.rpk_fstrim_timer.active
    return replace(row, required="any", current=shown(is_active), passed=True)


def _ballast(facts: HostFacts, pending: Pending) -> Row:
    tuner = "ballast_file"
    row = pending.row(tuner, "Ballast file present", tuner, failure="Ballast file has the wrong size")
    if row.passed is not False:
        return row
    if facts.ballast is None or facts.ballast.size_bytes is None:
        return replace(row, current="false", failure="Ballast file is missing")
    return row if tuner in pending.enabled else replace(row, current="true", passed=True)


def _disk_queues(facts: HostFacts, pending: Pending) -> Iterator[Row]:
    labels = {"scheduler": "I/O scheduler", "nomerges": "nomerges"}
    if facts.machine.cloud == "gcp" or pending.plans["disk_write_cache"].unsupported is None:
        labels["write_cache"] = "write cache"
    for target in facts.targets:
        if target.problem:
            continue
        for attribute, label in labels.items():
            subject = f"Dir '{target.source}' {label}"
            paths = [facts.disks[name].queue(attribute) for name in target.disks]
            tuner = f"disk_{attribute}"
            row = pending.row(attribute, f"{subject} tuned", tuner, paths, failure=f"{subject} is not tuned")
            # An optional tuner is unsupported where the disks do not need it.
            is_unneeded = (
                row.passed is None and pending.plans[tuner].is_optional and pending.knows_devices(tuner)
            )
            # Only the enabled tuner insists on merging beneath parity RAID.
            is_accepted = (
                attribute == "nomerges"
                and tuner not in pending.enabled
                and row.passed is False
                and all(each.desired != "2" for each in pending.differences(tuner, paths))
            )
            yield replace(row, current="true", passed=True) if is_unneeded or is_accepted else row


def _disk_interrupts(facts: HostFacts, pending: Pending) -> Iterator[Row]:
    irqs = {irq for name in facts.irq_disks for irq in facts.disks[name].irqs}
    yield _bans(facts, pending, "disk_irq_bans", "Disk IRQs banned from irqbalance", "disk_irq", irqs)
    paths = {facts.interrupts[irq].path for irq in irqs}
    yield pending.row(
        "disk_irq_affinity",
        "Disk IRQs affinity set",
        "disk_irq",
        paths,
        failure="Disk IRQs affinity is not set",
    )


def _nics(facts: HostFacts, pending: Pending) -> Iterator[Row]:
    for nic in (facts.nics[name] for name in facts.nic_targets):
        yield _bans(
            facts, pending, "nic_irq_bans", f"NIC {nic.name} IRQ affinity not balanced", "net", nic.irqs
        )
        for name, label, paths in (
            ("nic_irq_affinity", "IRQ affinity", {facts.interrupts[irq].path for irq in nic.irqs}),
            ("rfs", "RFS", {f"{queue.path}/rps_flow_cnt" for queue in nic.rx}),
            ("xps", "XPS", {f"{queue.path}/xps_cpus" for queue in nic.tx}),
            ("rps", "RPS", {f"{queue.path}/rps_cpus" for queue in nic.rx}),
        ):
            subject = f"NIC {nic.name} {label}"
            yield pending.row(name, f"{subject} set", "net", paths, failure=f"{subject} is not set")


def _bans(
    facts: HostFacts, pending: Pending, name: str, condition: str, tuner: str, irqs: Collection[int]
) -> Row:
    """Return the row for one device's part of the irqbalance edit, which may be in either IRQ tuner's plan."""
    irqbalance = facts.irqbalance
    if not irqbalance.running:
        return boolean(name, condition, True, "", current="true (irqbalance is not running)")
    failure = f"irqbalance can move {'NIC' if tuner == 'net' else 'disk'} IRQs"
    target = irqbalance.config or "irqbalance"
    unbanned = set(irqs) - banned(irqbalance.text, irqbalance.key)
    missing: set[int] = set()
    for plan in pending.plans.values():
        if unbanned and any(each.target == target for each in plan.refused):
            return pending.row(name, condition, plan.name, [target], failure=failure)
        for action in (step.action for step in plan.steps if tuner in step.owners):
            if isinstance(action, WriteFile) and action.path == target and action.new is not None:
                missing |= unbanned & banned(action.new.text, irqbalance.key)
    if not missing:
        return boolean(name, condition, True, "")
    pending.mark_reported(target)
    if not pending.knows_devices(tuner) or any(target in plan.unreadable for plan in pending.plans.values()):
        return boolean(name, condition, None, "")
    current = f"IRQ {format_irqs(missing)}: managed by irqbalance, expected banned"
    return boolean(name, condition, False, tuner_fix(tuner), failure=failure, current=current)
