"""Runs generated inputs on two releases, and finds the differences that a user would notice."""

import json
import random
from collections.abc import Callable, Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field, replace
from functools import cache
from pathlib import Path
from typing import Any


@dataclass(frozen=True)
class Step:
    """The outcome of one command or request. `facts` is JSON, without paths, ports or times of the run."""

    succeeded: bool
    facts: dict[str, Any]

    def having(self, facts: Mapping[str, Any]) -> "Step":
        """Return the step with these facts added or replaced."""
        return replace(self, facts={**self.facts, **facts})


@dataclass(frozen=True)
class Difference:
    """A step of an input at which the new release does not give the expected result, `old`."""

    label: int | str
    input: Any
    index: int
    old: Step
    new: Step

    @property
    def changed(self) -> set[str]:
        """The names of the facts that differ."""
        old, new = self.old.facts, self.new.facts
        return {name for name in old.keys() | new.keys() if old.get(name) != new.get(name)}

    def __str__(self) -> str:
        lines = [f"input {self.label}, step {self.index} of {self.input}"]
        if self.old.succeeded != self.new.succeeded:
            lines.append(f"  succeeded: {self.old.succeeded} -> {self.new.succeeded}")
        for name in sorted(self.changed):
            old, new = (json.dumps(step.facts.get(name)) for step in (self.old, self.new))
            lines.append(f"  {name}: {old} -> {new}")
        return "\n".join(lines)


@dataclass(frozen=True)
class Correction:
    """A rule for a wrong result of the previous release."""

    expect: Callable[[Any, list[Step]], list[Step]]
    """Takes an input and its old steps, and returns the steps that the new release must give. It never sees the
    new ones, so it cannot excuse anything that it does not state."""
    example: Any
    """An input whose result it changes."""


@dataclass(frozen=True)
class Subject:
    """One kind of input."""

    generate: Callable[[random.Random], Any]
    observe: Callable[[Path, Path, Sequence[Any]], list[list[Step]]]
    """Runs inputs on a checkout, in an empty directory, and returns the steps of each."""
    known_regression: Callable[[Difference], bool]
    """Recognizes what `REGRESSED` broke, to show that the generator finds a real regression."""
    sample: int
    """The number of inputs in `make integration`."""
    corrections: dict[str, Correction] = field(default_factory=dict)
    """By their names in release-changes.md, in the order in which they apply. They are removed when the next
    release is recorded."""
    setting_of: Callable[[str], str] | None = None
    """Returns the setting that a fact describes. A setting that the old release's source lacks is an addition."""


@dataclass(frozen=True)
class Observation:
    """One input on two releases. `label` is its seed, or the name of the rule whose example it is."""

    label: int | str
    input: Any
    old: list[Step]
    new: list[Step]


def generated(subject: Subject, seeds: range) -> dict[int | str, Any]:
    """Return one input for each seed."""
    return {seed: subject.generate(random.Random(seed)) for seed in seeds}


def observe_both(
    subject: Subject, old: Path, new: Path, inputs: Mapping[int | str, Any], directory: Path
) -> list[Observation]:
    """Run the inputs on two checkouts. The new steps omit the settings that only the new one has."""

    def observe(name: str, checkout: Path) -> list[list[Step]]:
        (directory / name).mkdir(parents=True)
        return subject.observe(checkout, directory / name, list(inputs.values()))

    def without_additions(was: Step, now: Step) -> Step:
        if subject.setting_of is None:
            return now
        added = {name for name in now.facts.keys() - was.facts if not knows(old, subject.setting_of(name))}
        return replace(now, facts={name: value for name, value in now.facts.items() if name not in added})

    with ThreadPoolExecutor(2) as pool:
        before, after = pool.map(observe, ("old", "new"), (old, new))
    succeeded = [step.succeeded for steps in before for step in steps]
    # Almost half of the generated command lines are invalid on purpose, and a sample varies around that.
    assert sum(succeeded) > len(succeeded) / 3, "most steps fail on the old release, so they compare little"
    return [
        Observation(label, given, was, [without_additions(*pair) for pair in zip(was, now, strict=True)])
        for (label, given), was, now in zip(inputs.items(), before, after, strict=True)
    ]


@cache
def knows(checkout: Path, setting: str) -> bool:
    """Return whether a checkout's source names a setting."""
    sources = (path for package in ("engine", "rpk") for path in (checkout / package).rglob("*.py"))
    return any(setting.encode() in path.read_bytes() for path in sources)


def expected(observation: Observation, corrections: Mapping[str, Correction]) -> tuple[list[Step], list[str]]:
    """Return the steps that the new release must give, and the names of the rules that changed them."""
    steps, names = observation.old, []
    for name, correction in corrections.items():
        corrected = correction.expect(observation.input, list(steps))
        if corrected != steps:
            steps, names = corrected, [*names, name]
    return steps, names


def differences(observation: Observation, corrections: Mapping[str, Correction]) -> Iterator[Difference]:
    """Yield each step that differs from the expected one.

    A step that failed on the old release may succeed, unless a rule states its result. That ends the comparison,
    because the old release never reached the state in which the later steps run.
    """
    wanted, _ = expected(observation, corrections)
    for index, (old, step, new) in enumerate(zip(observation.old, wanted, observation.new, strict=True)):
        if step == old and new.succeeded and not old.succeeded:
            return
        if step != new:
            yield Difference(observation.label, observation.input, index, step, new)
