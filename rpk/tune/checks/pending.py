"""Turns the pending changes of a plan into check rows, and tracks which changes no row has reported."""

from collections.abc import Collection, Iterable
from dataclasses import dataclass, replace

from rpk.out.wording import and_more
from rpk.tune.actions import Action, WriteFile, is_irq_affinity
from rpk.tune.checks.row import Row, boolean, tuner_fix
from rpk.tune.plan import TunerPlan
from rpk.tune.tuners.table import TUNERS


@dataclass(frozen=True, slots=True, kw_only=True)
class Difference:
    """A target that lacks its tuned value. If the tuner cannot change it, `description` is the reason."""

    tuner: str
    target: str
    desired: str
    description: str
    is_refused: bool = False


class Pending:
    """The plans of the `enabled` tuners, and the plans that the `disabled` ones would have.

    `applied` names the tuners of the stored intent, which fail if they cannot run.
    """

    def __init__(
        self, enabled: Iterable[TunerPlan], disabled: Iterable[TunerPlan], applied: Collection[str] = ()
    ) -> None:
        self._applied = applied
        enforced = {plan.name: plan for plan in enabled}
        self.enabled = frozenset(enforced)
        self.plans = {plan.name: plan for plan in disabled} | enforced
        self._reported: set[str] = set()

    def differences(self, tuner: str, targets: Collection[str] | None = None) -> list[Difference]:
        """Return the tuner's steps and unexcused refusals, optionally only those of these targets."""
        found = [
            Difference(tuner=tuner, target=each.target, desired=each.desired, description=_describe(each))
            for each in (step.action for step in self.plans[tuner].steps)
        ]
        found += [
            Difference(
                tuner=tuner,
                target=each.target,
                desired=each.desired,
                description=each.reason,
                is_refused=True,
            )
            for each in self.plans[tuner].refused
            if not each.excused
        ]
        return [each for each in found if targets is None or each.target in targets]

    def knows_devices(self, tuner: str) -> bool:
        """Return whether this user can see the directories whose disks the tuner selects."""
        plan = self.plans[tuner]
        return all(path in plan.targets for path in plan.unreadable)

    def _is_hidden(self, tuner: str, target: str) -> bool:
        """Return whether permissions hide the target, or whether it is the right one."""
        return target in self.plans[tuner].unreadable or not self.knows_devices(tuner)

    def _judge(self, name: str, condition: str, wrong: list[Difference], failure: str) -> Row:
        """Return a row that fails for the visible differences, and is unknown if all of them are hidden."""
        visible = [each for each in wrong if not self._is_hidden(each.tuner, each.target)]
        if wrong and not visible:
            return boolean(name, condition, None, "")
        return _row(name, condition, visible, failure)

    def mark_reported(self, target: str) -> None:
        """Exclude a target from `remainder`, because another row fails for it."""
        self._reported.add(target)

    def row(
        self,
        name: str,
        condition: str,
        tuner: str,
        targets: Collection[str] | None = None,
        *,
        failure: str = "",
    ) -> Row:
        """Return a row that fails if the tuner would change one of the targets. It is unknown for an unsupported tuner."""
        wrong = self.differences(tuner, targets)
        self._reported.update(each.target for each in wrong)
        row = self._judge(name, condition, wrong, failure)
        is_known = self.plans[tuner].unsupported is None and self.knows_devices(tuner)
        return row if is_known else replace(row, passed=None, current="unknown")

    def remainder(self) -> Row:
        """Return the row for all other changes of the enabled tuners. Call this after building the other rows."""
        wrong = [
            each
            for tuner in sorted(self.enabled)
            for each in self.differences(tuner)
            if each.target not in self._reported
        ]
        failed = [
            Difference(
                tuner=name, target=name, desired="applied", description=f"{name}: {reason}", is_refused=True
            )
            for name in sorted(self.enabled.intersection(self._applied))
            if (reason := self.plans[name].unsupported) and not self.plans[name].is_optional
        ]
        return self._judge(
            "other_tuning", "Other tuned values set", failed + wrong, "Other tuned values are not set"
        )


def _row(name: str, condition: str, wrong: list[Difference], failure: str) -> Row:
    if not wrong:
        return boolean(name, condition, True, "", failure=failure)
    tuners = {each.tuner for each in wrong if not each.is_refused}
    # The boot files have a plan, but no tuner of their own.
    names = ",".join(sorted(tuners)) if tuners <= TUNERS.keys() else "all"
    fix = tuner_fix(names) if tuners else wrong[0].description
    return boolean(
        name, condition, False, fix, current=wrong[0].description + and_more(wrong), failure=failure
    )


def _describe(action: Action) -> str:
    if isinstance(action, WriteFile):
        return f"{action.path} is {'outdated' if action.old else 'missing'}"
    return f"{_subject(action.target)} is {action.before}, expected {action.desired}"


def _subject(target: str) -> str:
    """Shorten a kernel path to its device and attribute."""
    match target.split("/"):
        case [*_, irq, _] if is_irq_affinity(target):
            return f"IRQ {irq}: affinity mask"
        case ["", "sys", *_, nic, "queues", queue, attribute]:
            return f"{nic} {queue}: {attribute}"
        case ["", "sys", *_, device, "queue", attribute] | ["", "sys", *_, device, attribute]:
            return f"{device}: {attribute}"
    return target
