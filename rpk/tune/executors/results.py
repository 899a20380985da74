"""The results of applying steps and tuners."""

from dataclasses import dataclass
from enum import StrEnum

from rpk.tune.actions import WriteFile, is_irq_affinity
from rpk.tune.plan import Step, TunerPlan


class State(StrEnum):
    """The outcome of a step or of a whole tuner."""

    APPLIED = "applied"
    ALREADY_OK = "already-ok"
    REFUSED = "refused"
    UNSUPPORTED = "unsupported"
    FAILED = "failed"
    REBOOT_NEEDED = "reboot-needed"
    DISABLED = "disabled"


@dataclass(frozen=True, slots=True, kw_only=True)
class StepResult:
    """The result of one step. `after` is the value read back; `excused` marks a refusal that the operator
    cannot fix.
    """

    step: Step
    state: State
    after: str
    reason: str = ""
    excused: bool = False
    undo_id: int | None = None

    @property
    def verified(self) -> bool:
        """Whether the target read back as the new value."""
        return self.state is State.APPLIED


@dataclass(frozen=True, slots=True, kw_only=True)
class TunerResult:
    """A tuner's plan with the results of its steps."""

    plan: TunerPlan
    steps: tuple[StepResult, ...] = ()

    @property
    def state(self) -> State:
        """The tuner's worst outcome, ignoring excused refusals."""
        plan = self.plan
        if not plan.enabled:
            return State.DISABLED
        if plan.unsupported is not None:
            return State.UNSUPPORTED
        for state in (State.FAILED, State.REFUSED):
            if any(each.state is state and not each.excused for each in self.steps):
                return state
        if any(not refusal.excused for refusal in plan.refused):
            return State.REFUSED
        if plan.reboot is not None:
            return State.REBOOT_NEEDED
        if any(each.state is State.APPLIED for each in self.steps):
            return State.APPLIED
        # Only excused refusals remain. Report them if no setting is satisfied either.
        # The kernel spreads its managed IRQs by itself, so they need no tuning.
        excused = [*(each.target for each in plan.refused), *(each.step.action.target for each in self.steps)]
        if not plan.satisfied and not all(map(is_irq_affinity, excused)):
            return State.REFUSED
        return State.ALREADY_OK

    @property
    def failed(self) -> bool:
        """Whether this result makes the command fail."""
        if self.state is State.UNSUPPORTED:
            return not self.plan.is_optional
        if self.state is State.REFUSED:
            return any(not each.excused for each in self.steps if each.state is State.REFUSED) or any(
                not refusal.excused for refusal in self.plan.refused
            )
        return self.state is State.FAILED

    @property
    def needs_reboot(self) -> bool:
        """Whether a reboot completes the tuning: the boot options are missing, and their files were written."""
        written = all(each.verified for each in self.steps if isinstance(each.step.action, WriteFile))
        return self.plan.enabled and self.plan.reboot is not None and written

    @property
    def reason(self) -> str:
        """The reason that the tuner was not fully applied, or an empty string."""
        if self.plan.unsupported is not None:
            return self.plan.unsupported
        reasons = [each.reason for each in self.steps if each.reason]
        targets: dict[str, list[str]] = {}
        for refusal in self.plan.refused:
            targets.setdefault(refusal.reason, []).append(refusal.target)
        for reason, (first, *others) in targets.items():
            noun = "IRQs" if is_irq_affinity(first) else "values"
            reasons.append(f"{len(others) + 1} {noun}: {reason}" if others else f"{first}: {reason}")
        if self.plan.reboot and self.needs_reboot:
            reasons.append(self.plan.reboot)
        return "; ".join(dict.fromkeys(reasons))
