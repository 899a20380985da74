"""The data types of tuners' proposals and of the resulting plan.

A dry run, a shell script and a real run all use the same `Plan`.
"""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass

from rpk.tune.actions import Action, Companion, Comparison, WriteValue, canonical


@dataclass(frozen=True, slots=True, kw_only=True)
class Setting:
    """A kernel value with its current and desired text. The planner writes it only if they differ."""

    path: str
    comparison: Comparison
    current: str
    desired: str
    why: str
    changeable: bool = True
    companions: tuple[Companion, ...] = ()
    persist: str = ""
    """How to persist the value: `sysctl`, `queue` (a udev rule for a disk), or empty to have the boot unit
    set it again.
    """

    @property
    def satisfied(self) -> bool:
        """Whether nothing needs to be written."""
        return canonical(self.comparison, self.current) == canonical(self.comparison, self.desired)

    def action(self) -> WriteValue:
        """Return the action that writes the desired value."""
        return WriteValue(
            path=self.path,
            comparison=self.comparison,
            old=canonical(self.comparison, self.current),
            new=canonical(self.comparison, self.desired),
            why=self.why,
            companions=self.companions,
        )


@dataclass(frozen=True, slots=True, kw_only=True)
class Refusal:
    """A value that should change but cannot. An `excused` refusal is beyond the operator's control, and is
    not a failure.
    """

    target: str
    now: str
    desired: str
    reason: str
    excused: bool = False


@dataclass(frozen=True, slots=True, kw_only=True)
class Proposal:
    """The changes that one tuner proposes for a host.

    unsupported: why the tuner cannot run here; with `excused`, that is not a failure (as with no interrupts
    to move). ban_irqs: the IRQs that irqbalance must not move. broker_settings: values to merge into the node tuner
    state file for the broker. reboot: why a reboot is needed.
    """

    settings: tuple[Setting, ...] = ()
    actions: tuple[Action, ...] = ()
    refused: tuple[Refusal, ...] = ()
    unsupported: str | None = None
    excused: bool = False
    ban_irqs: tuple[int, ...] = ()
    broker_settings: Mapping[str, object] | None = None
    reboot: str | None = None
    notes: tuple[str, ...] = ()
    warnings: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True, kw_only=True)
class Step:
    """An action of one tuner. `owners` are all tuners that need it; it is reverted only with the last of them."""

    tuner: str
    action: Action
    owners: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True, kw_only=True)
class TunerPlan:
    """One tuner's part of the plan: its steps, refusals and already satisfied settings."""

    name: str
    enabled: bool
    steps: tuple[Step, ...] = ()
    refused: tuple[Refusal, ...] = ()
    satisfied: tuple[Setting, ...] = ()
    unsupported: str | None = None
    is_optional: bool = False
    reboot: str | None = None
    notes: tuple[str, ...] = ()
    warnings: tuple[str, ...] = ()
    unreadable: tuple[str, ...] = ()
    """The targets and directories that permissions hide. The plan takes them for missing."""

    @property
    def targets(self) -> list[str]:
        """What the steps and refusals concern."""
        return [*(step.action.target for step in self.steps), *(each.target for each in self.refused)]


@dataclass(frozen=True, slots=True, kw_only=True)
class Plan:
    """The plans of the requested tuners, in execution order."""

    boot_id: str
    tuners: tuple[TunerPlan, ...]
    read_only: tuple[str, ...] = ()
    container: str = ""
    preparation: str = ""
    """A script to run before the steps, which creates the program of the boot unit."""

    @property
    def steps(self) -> tuple[Step, ...]:
        """Every step of enabled, supported tuners, in order."""
        return tuple(step for tuner in self.tuners for step in tuner.steps)

    @property
    def empty(self) -> bool:
        return not (self.steps or self.preparation)

    def __iter__(self) -> Iterator[TunerPlan]:
        return iter(self.tuners)
