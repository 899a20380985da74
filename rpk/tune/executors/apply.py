"""Applies a plan: journals all steps first, then performs each one and reads its value back."""

import errno
from typing import TYPE_CHECKING

from rpk.tune.actions import WriteFile, WriteValue, canonical, is_irq_affinity
from rpk.tune.executors.boot import move_to_this_boot
from rpk.tune.executors.perform import ReloadFailed, perform, reload
from rpk.tune.executors.results import State, StepResult, TunerResult
from rpk.tune.verify import read_back

if TYPE_CHECKING:
    from collections.abc import Callable

    from rpk.system.host_writer import HostWriter
    from rpk.tune.actions import Action
    from rpk.tune.journal import Journal
    from rpk.tune.plan import Plan, Step

NOT_TRIED = "skipped: an earlier step of this tuner failed"


def apply_plan(
    host: HostWriter,
    plan: Plan,
    journal: Journal,
    *,
    timeout_s: float,
    note: Callable[[str], None] = lambda text: None,
) -> list[TunerResult]:
    """Apply every step and return the results in plan order. `timeout_s` limits each external command."""
    recover_interrupted(host, journal, plan.boot_id, timeout_s=timeout_s)
    steps = plan.steps
    ids = iter(journal.intend(plan.boot_id, steps)) if steps else iter(())
    results = []
    for tuner in plan.tuners:
        done: list[StepResult] = []
        for step in tuner.steps:
            step_id = next(ids)
            note(f"{step.tuner}: {step.action.target} = {step.action.desired}")
            if any(each.state is State.FAILED for each in done):
                journal.dropped([step_id])
                after = read_back(host, step.action).shown
                done.append(StepResult(step=step, state=State.FAILED, after=after, reason=NOT_TRIED))
                continue
            done.append(apply_step(host, step, step_id, journal, timeout_s=timeout_s))
        results.append(TunerResult(plan=tuner, steps=tuple(done)))
    if managed := {each.step.action.target for result in results for each in result.steps if each.excused}:
        journal.remember_managed(plan.boot_id, managed)
    return results


def apply_step(
    host: HostWriter, step: Step, step_id: int, journal: Journal, *, timeout_s: float
) -> StepResult:
    """Perform one step, verify it by reading the value back, and record the outcome in the journal."""
    action = step.action
    state, reason, excused = State.APPLIED, "", False
    try:
        perform(host, action, timeout_s=timeout_s)
    except OSError as error:
        state, reason, excused = classify_error(action, error)
    except ReloadFailed as error:
        state, reason = State.FAILED, str(error)
    reading = read_back(host, action)
    if state is State.APPLIED and not reading.is_new:
        state, reason = State.REFUSED, f"value is {reading.shown} after the write, expected {action.desired}"
    if state is not State.APPLIED and reading.is_old:
        journal.dropped([step_id])
        return StepResult(step=step, state=state, after=reading.shown, reason=reason, excused=excused)
    companions: list[str] = []
    if isinstance(action, WriteValue):
        companions = [canonical(each.comparison, host.read(each.path) or "") for each in action.companions]
    other = reading.shown if not reading.is_new and not reading.is_old else None
    journal.done(step_id, other, companions)
    return StepResult(
        step=step, state=state, after=reading.shown, reason=reason, excused=excused, undo_id=step_id
    )


def classify_error(action: Action, error: OSError) -> tuple[State, str, bool]:
    """Classify a kernel error as (state, reason, excused). An excused refusal does not count as a failure."""
    detail = error.strerror or str(error)
    if error.errno == errno.EROFS:
        return State.REFUSED, "mounted read-only; run the command on the host", False
    affinity = isinstance(action, WriteValue) and is_irq_affinity(action.path)
    if affinity and error.errno == errno.ENOSPC:
        return State.REFUSED, "the target CPUs have no free interrupt vector", True
    if affinity and error.errno in (errno.EIO, errno.EPERM):
        return State.REFUSED, f"managed by the kernel ({detail})", True
    if error.errno in (errno.EACCES, errno.EPERM):
        return State.REFUSED, f"not permitted ({detail})", False
    if error.errno in (errno.EINVAL, errno.EBUSY, errno.EOPNOTSUPP, errno.EOVERFLOW, errno.ENODEV):
        return State.REFUSED, f"rejected by the kernel ({detail})", False
    return State.FAILED, detail, False


def recover_interrupted(host: HostWriter, journal: Journal, boot_id: str, *, timeout_s: float) -> None:
    """Recover from earlier runs: reload files that an interrupted run wrote, and drop entries that a reboot undid."""
    move_to_this_boot(host, journal, boot_id)
    lost_ids: list[int] = []
    for entry in journal.entries():
        if entry.lost(boot_id):
            lost_ids.extend(entry.ids)
            continue
        action = entry.action
        written = isinstance(action, WriteFile) and action.reload and not entry.finished
        if isinstance(action, WriteFile) and written and read_back(host, action).is_new:
            try:
                reload(host, action, timeout_s=timeout_s)
            except ReloadFailed:
                continue  # this run's plan, or a revert, will hit and report the same failure
            journal.done(entry.ids[-1], None)
    journal.dropped(lost_ids)
