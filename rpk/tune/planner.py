"""Merges the tuners' proposals into one plan, resolving conflicts and combining edits of shared files."""

from dataclasses import replace
from typing import TYPE_CHECKING

from rpk.tune.actions import Action, WriteFile
from rpk.tune.facts.files import FileText
from rpk.tune.facts.state_file import normalized, parse_state, render_state
from rpk.tune.irq.irqbalance_file import AmbiguousOptions, ban, unban
from rpk.tune.plan import Plan, Proposal, Refusal, Setting, Step, TunerPlan
from rpk.tune.tuners.table import ORDER

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from rpk.tune.facts.host import HostFacts
    from rpk.tune.parameters import Parameters
    from rpk.tune.tuners.record import Tuner


def order(names: Sequence[str]) -> list[Tuner]:
    """Return the named tuners in execution order."""
    return [tuner for tuner in ORDER if tuner.name in names]


def combine(tuner: Tuner, proposals: Sequence[Proposal]) -> Proposal:
    """Merge one tuner's proposals for several selections of devices. For a shared target, the last one counts."""
    working = [each for each in proposals if each.unsupported is None]
    failed = [each for each in proposals if each.unsupported and not (each.excused or tuner.is_optional)]
    if not working:
        return (failed or proposals)[-1]
    missing = (
        Refusal(target=tuner.name, now="unsupported", desired="applied", reason=each.unsupported or "")
        for each in failed
    )
    return replace(
        working[-1],
        settings=tuple({setting.path: setting for each in working for setting in each.settings}.values()),
        actions=tuple({action.target: action for each in working for action in each.actions}.values()),
        refused=(*dict.fromkeys(refusal for each in working for refusal in each.refused), *missing),
        ban_irqs=tuple(sorted({irq for each in working for irq in each.ban_irqs})),
        notes=tuple(dict.fromkeys(note for each in working for note in each.notes)),
        warnings=tuple(dict.fromkeys(text for each in working for text in each.warnings)),
    )


def make_plan(
    facts: HostFacts,
    parameters: Parameters,
    names: Sequence[str],
    proposed: Mapping[str, Proposal] | None = None,
) -> Plan:
    """Build the plan for these tuners. Disabled tuners are included without steps.

    `proposed` holds their proposals, which by default cover the devices of `facts`.
    """
    proposals = [
        (tuner, proposed[tuner.name] if proposed else tuner.plan(facts, parameters)) for tuner in order(names)
    ]
    working = [
        (tuner.name, proposal)
        for tuner, proposal in proposals
        if tuner.name in parameters.enabled and proposal.unsupported is None
    ]
    shared, problems = _shared_file_steps(facts, parameters, working)
    claimed: dict[str, tuple[str, Action]] = {}
    joined: dict[str, tuple[str, ...]] = {}
    tuners = []
    for tuner, proposal in proposals:
        enabled = tuner.name in parameters.enabled
        plan = TunerPlan(
            name=tuner.name,
            enabled=enabled,
            unsupported=proposal.unsupported,
            is_optional=tuner.is_optional or proposal.excused,
            satisfied=tuple(setting for setting in proposal.settings if setting.satisfied),
            refused=proposal.refused + _unchangeable(proposal.settings),
            reboot=proposal.reboot,
            notes=proposal.notes,
            warnings=proposal.warnings,
        )
        if enabled and proposal.unsupported is None:
            before = [step for step in shared if step.tuner == tuner.name and _comes_first(step.action)]
            after = [step for step in shared if step.tuner == tuner.name and not _comes_first(step.action)]
            own, conflicts = _tuner_steps(tuner.name, proposal, claimed, joined)
            refused = (*plan.refused, *conflicts, *problems.get(tuner.name, ()))
            plan = replace(plan, steps=(*before, *own, *after), refused=refused)
        tuners.append(plan)
    return Plan(
        boot_id=facts.machine.boot_id,
        tuners=tuple(
            replace(
                tuner,
                steps=tuple(
                    replace(step, owners=step.owners + joined.get(step.action.target, ()))
                    for step in tuner.steps
                ),
            )
            for tuner in tuners
        ),
        read_only=facts.machine.read_only,
        container=facts.machine.container,
    )


def _comes_first(action: Action) -> bool:
    """Return whether a shared edit must come first: irqbalance must ban IRQs before they are moved."""
    return isinstance(action, WriteFile) and bool(action.reload)


def _unchangeable(settings: Sequence[Setting]) -> tuple[Refusal, ...]:
    return tuple(
        Refusal(
            target=setting.path,
            now=setting.current,
            desired=setting.desired,
            reason="managed by the kernel",
            excused=True,
        )
        for setting in settings
        if not setting.satisfied and not setting.changeable
    )


def _tuner_steps(
    name: str,
    proposal: Proposal,
    claimed: dict[str, tuple[str, Action]],
    joined: dict[str, tuple[str, ...]],
) -> tuple[list[Step], list[Refusal]]:
    """Return one tuner's steps and conflicts.

    If another tuner has claimed a target with a different value, the action is refused. With the same value,
    the existing step serves both tuners (recorded in `joined`) and is reverted only when both are.
    """
    actions: list[Action] = [
        *proposal.actions,
        *(setting.action() for setting in proposal.settings if not setting.satisfied and setting.changeable),
    ]
    steps, conflicts = [], []
    for action in actions:
        other = claimed.get(action.target)
        if other is None:
            claimed[action.target] = (name, action)
            steps.append(Step(tuner=name, action=action, owners=(name,)))
        elif other[1].desired != action.desired:
            conflicts.append(
                Refusal(
                    target=action.target,
                    now=action.before,
                    desired=action.desired,
                    reason=f"conflicts with tuner {other[0]}, which sets {other[1].desired}",
                )
            )
        else:
            joined[action.target] = (*joined.get(action.target, ()), name)
    return steps, conflicts


def _enabled_bans(facts: HostFacts, parameters: Parameters) -> list[tuple[int, ...]]:
    """Return the bans of all enabled tuners, so that running one tuner keeps those of the others."""
    return [tuner.plan(facts, parameters).ban_irqs for tuner in ORDER if tuner.name in parameters.enabled]


def _shared_file_steps(
    facts: HostFacts, parameters: Parameters, working: Sequence[tuple[str, Proposal]]
) -> tuple[list[Step], dict[str, tuple[Refusal, ...]]]:
    """Plan the edits of files that tuners share: irqbalance's options and the node tuner state file."""
    steps: list[Step] = []
    problems: dict[str, tuple[Refusal, ...]] = {}
    banning = [(name, proposal.ban_irqs) for name, proposal in working if proposal.ban_irqs]
    if banning and facts.irqbalance.running:
        irqs = sorted({irq for _, each in banning for irq in each})
        owners = tuple(name for name, _ in banning)
        desired = f"bans {','.join(map(str, irqs))}"
        irqbalance = facts.irqbalance
        if irqbalance.config is None:
            reason = "irqbalance is running, but its options file was not found; it may reassign the IRQs"
            problems[owners[0]] = (Refusal(target="irqbalance", now="", desired=desired, reason=reason),)
        else:
            try:
                stale = irqbalance.stale_bans.difference(irqs, *_enabled_bans(facts, parameters))
                text = ban(unban(irqbalance.text, irqbalance.key, stale), irqbalance.key, irqs)
            except AmbiguousOptions as error:
                refusal = Refusal(target=irqbalance.config, now="", desired=desired, reason=str(error))
                problems[owners[0]] = (refusal,)
            else:
                if text != irqbalance.text:
                    action = WriteFile(
                        path=irqbalance.config,
                        old=FileText(text=irqbalance.text, mode=irqbalance.mode),
                        new=FileText(text=text, mode=irqbalance.mode),
                        why="stops irqbalance from reassigning tuned IRQs",
                        reload=irqbalance.restart,
                    )
                    steps.append(Step(tuner=owners[0], action=action, owners=owners))
    state_updates = [
        (name, proposal.broker_settings) for name, proposal in working if proposal.broker_settings is not None
    ]
    old = facts.files.get(parameters.state_file)
    state = parse_state(old.text if old else None)
    before = dict(state)
    for _, part in state_updates:
        state.update(part or {})
    if normalized(state) != normalized(before):
        action = WriteFile(
            path=parameters.state_file,
            old=old,
            new=FileText(text=render_state(state), mode=0o644),
            why="CPU set that rpk redpanda start pins the broker to",
        )
        owners = tuple(name for name, _ in state_updates)
        steps.append(Step(tuner=owners[-1], action=action, owners=owners))
    return steps, problems
