"""Probes the host and plans its intent. `tune`, `check`, `status` and doctor all get their plans here."""

from collections.abc import Callable, Sequence
from dataclasses import replace
from functools import cache, partial

from rpk.tune import config_copy, persist, unit_inputs
from rpk.tune.boot_unit import BootCommand
from rpk.tune.executors.boot import stale_bans
from rpk.tune.facts.files import snapshot
from rpk.tune.facts.host import HostFacts, ProbeRequest, probe_host
from rpk.tune.intent import Selection
from rpk.tune.journal import readable_entries
from rpk.tune.plan import Plan, Proposal, TunerPlan
from rpk.tune.planner import combine, make_plan
from rpk.tune.session import Session
from rpk.tune.tuned_conflicts import conflicts
from rpk.tune.tuners.table import TUNERS


def plan_for(session: Session, names: Sequence[str], boot_command: BootCommand | None = None) -> Plan:
    """Plan a run of these tuners. The optional `BootCommand` is the command that --persist runs at boot."""
    return plan_selections(session, session.selections(names), boot_command)


def plan_selections(
    session: Session, selections: Sequence[Selection], boot_command: BootCommand | None = None
) -> Plan:
    """Plan each tuner for its selected devices, followed by any changes of the boot files."""
    host, parameters = session.host, session.parameters
    probe = cache(partial(probe_host, host))
    facts = probe(session.request)
    proposals = _proposals(session, selections, probe)
    if facts.irqbalance.running and (
        stale := stale_bans(readable_entries(host) or [], facts.irqbalance, facts.machine.boot_id)
    ):
        others = [each for each in session.intent.in_effect() if each.tuner in parameters.enabled]
        stale = stale.difference(*(each.ban_irqs for each in _proposals(session, others, probe).values()))
        facts = replace(facts, irqbalance=replace(facts.irqbalance, stale_bans=stale))
    plan = make_plan(facts, parameters, list(proposals), proposals)
    tuners = list(plan.tuners)
    if facts.tuned is not None:
        sysctl = host.read(persist.SYSCTL) or ""
        persisted = [
            path
            for path in facts.sysctls
            if boot_command or persist.sets_at_boot(path, sysctl=sysctl, udev="", serial="")
        ]
        tuners = [
            replace(tuner, warnings=(*tuner.warnings, *conflicts(facts.tuned, tuner, persisted)))
            if tuner.enabled
            else tuner
            for tuner in tuners
        ]
    if boot_command is not None or facts.files.get(persist.UDEV) is not None:
        settings = [
            setting
            for tuner in tuners
            if tuner.enabled and (boot_command is None or tuner.name in boot_command.tuners)
            for setting in proposals[tuner.name].settings
        ]
        disks = {persist.queue_attribute(each.path)[0] for each in settings if each.persist == "queue"}
        serials = {name: host.device_property("block", name, "ID_SERIAL") for name in disks}
        if boot_command is not None:
            copies = persist.copies_of(host.read(persist.UNIT) or "")
            copies += [boot_command.config] if config_copy.is_of_boot_unit(boot_command.config) else []
            facts = replace(facts, files={**facts.files, **{path: snapshot(host, path) for path in copies}})
            mounts_of = partial(unit_inputs.boot_mounts, session, boot_command.config)
            tuners.append(
                persist.plan_persistence(facts, parameters, boot_command, serials, settings, mounts_of)
            )
            if persist.has_unit(facts, parameters, boot_command):
                plan = replace(plan, preparation=boot_command.preparation)
        elif (correction := persist.plan_correction(facts, serials, settings)).steps:
            tuners.append(correction)
    return replace(plan, tuners=tuple(with_unreadable(session, tuner, selections) for tuner in tuners))


def with_unreadable(session: Session, tuner: TunerPlan, selections: Sequence[Selection]) -> TunerPlan:
    """Record the paths that a tuner's plan depends on, and that this user may not read."""
    needed = tuner.targets
    if tuner.name in TUNERS and TUNERS[tuner.name].device_kind == "disk":
        own = (each for each in selections if each.tuner == tuner.name)
        needed += [path for each in own for path in session.request_for(each).directories]
    denied = (path for path in needed if path.startswith("/") and session.host.is_denied(path))
    return replace(tuner, unreadable=tuple(denied))


def _proposals(
    session: Session, selections: Sequence[Selection], probe: Callable[[ProbeRequest], HostFacts]
) -> dict[str, Proposal]:
    parts: dict[str, list[Proposal]] = {each.tuner: [] for each in selections}
    for name, request, parameters in session.parts(selections):
        parts[name].append(TUNERS[name].plan(probe(request), parameters))
    only_retired = Proposal(unsupported="its devices are retired, and not on this host", excused=True)
    return {name: combine(TUNERS[name], proposals or [only_retired]) for name, proposals in parts.items()}
