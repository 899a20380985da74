"""Executes a tuning run: stores its intent, applies its plan, and tunes what the changes moved."""

from collections.abc import Sequence
from dataclasses import replace

from rpk.config.run import Run
from rpk.tune import root_program
from rpk.tune.actions import SetChannels, WriteFile, is_irq_affinity
from rpk.tune.boot_unit import BootCommand
from rpk.tune.executors.apply import apply_plan
from rpk.tune.executors.results import TunerResult
from rpk.tune.facts.state_file import OWNERS
from rpk.tune.host_plan import plan_for
from rpk.tune.intent import Intent, Selection
from rpk.tune.intent_file import read_intent, write_intent
from rpk.tune.journal import Journal
from rpk.tune.plan import Plan, Step
from rpk.tune.session import Session
from rpk.tune.tuners.table import IRQ_TUNERS

COMMAND_TIMEOUT_S = 60.0
"""The default timeout of external commands; long enough for grub-mkconfig, which probes every disk."""
ROUNDS_MAX = 2


def execute(
    run: Run, session: Session, plan: Plan, names: Sequence[str], boot_command: BootCommand | None = None
) -> list[TunerResult]:
    """Apply the plan. If it changed NIC queue counts or irqbalance's bans, probe the host again and tune what moved."""
    timeout_s = run.timeout_s(COMMAND_TIMEOUT_S)
    with Journal(session.host) as journal:
        root_program.prepare(plan.preparation)
        # Stored before any step, so that status reports a run that fails or is interrupted.
        intent = _intent_after(session, plan, names, persisted=boot_command.tuners if boot_command else ())
        write_intent(session.host, intent, journal.entries())
        results = apply_plan(session.host, plan, journal, timeout_s=timeout_s, note=run.debug)
        for _ in range(1, ROUNDS_MAX):
            reshaped = any(
                each.verified and isinstance(each.step.action, SetChannels)
                for result in results
                for each in result.steps
            )
            if not reshaped:
                break
            run.debug("NIC queues changed; probing the host again")
            later = apply_plan(
                session.host,
                plan_for(session, names, boot_command),
                journal,
                timeout_s=timeout_s,
                note=run.debug,
            )
            results = _merge_rounds(results, later)
        if _restarted_irqbalance(results):
            # Until its restart, irqbalance could move an IRQ that was in place when the host was probed.
            moved = _unplanned_irq_moves(plan_for(session, names), results)
            later = apply_plan(session.host, moved, journal, timeout_s=timeout_s, note=run.debug)
            steps = {result.plan.name: result.steps for result in later}
            results = [replace(each, steps=each.steps + steps.get(each.plan.name, ())) for each in results]
    return results


def rejected_selections(session: Session, plan: Plan, names: Sequence[str]) -> list[Selection]:
    """Return the selections whose new devices or layout cannot work. Storing them would make later runs fail."""
    unsupported = {
        tuner.name for tuner in plan if tuner.enabled and tuner.unsupported and not tuner.is_optional
    }
    # See `planner.combine`.
    incomplete = {tuner.name for tuner in plan if any(each.target == tuner.name for each in tuner.refused)}
    known = {each.key for each in session.intent.applied.selections}
    has_layout = not session.changes_layout or session.cpu_layout() is not None
    return [
        each
        for each in session.selections(names)
        if (each.names_devices and each.key not in known and each.tuner in unsupported | incomplete)
        or (each.tuner in IRQ_TUNERS and not has_layout)
    ]


def _intent_after(session: Session, plan: Plan, names: Sequence[str], *, persisted: Sequence[str]) -> Intent:
    intent = read_intent(session.host)  # again, under the journal's lock
    intent = intent.without_devices(
        session.forgotten, persist=not session.parameters.enabled.isdisjoint(persisted)
    )
    rejected = rejected_selections(session, plan, names)
    selections = tuple(
        each
        for each in session.selections(names)
        if each.tuner in session.parameters.enabled and each not in rejected
    )
    tuning = replace(session.layout, selections=selections)
    writes_state = any(tuning.tuners.intersection(owners) for owners in OWNERS.values())
    return replace(
        intent.after(tuning, persisted),
        configs={**intent.configs, session.stored_config_path: session.public_config()},
        state_file=session.flags.state_file if writes_state else intent.state_file,
        retired=tuple(session.retired),
    )


def _restarted_irqbalance(results: list[TunerResult]) -> bool:
    actions = (each.step.action for result in results for each in result.steps if each.verified)
    return any(isinstance(action, WriteFile) and action.path.endswith("/irqbalance") for action in actions)


def _unplanned_irq_moves(plan: Plan, results: list[TunerResult]) -> Plan:
    """Reduce the plan to the IRQ affinities for which `results` has no step."""
    planned = {each.step.action.target for result in results for each in result.steps}

    def is_unplanned_move(step: Step) -> bool:
        return is_irq_affinity(step.action.target) and step.action.target not in planned

    tuners = (replace(tuner, steps=tuple(filter(is_unplanned_move, tuner.steps))) for tuner in plan.tuners)
    return replace(plan, tuners=tuple(tuners))


def _merge_rounds(first: list[TunerResult], second: list[TunerResult]) -> list[TunerResult]:
    """Return the second round's results with the steps of both rounds."""
    earlier = {result.plan.name: result.steps for result in first}
    return [replace(result, steps=earlier.get(result.plan.name, ()) + result.steps) for result in second]
