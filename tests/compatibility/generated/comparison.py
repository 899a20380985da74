"""Runs generated inputs on two releases, and finds the differences that a user would notice."""

import json
import random
from collections.abc import Callable, Iterable, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path
from typing import Any


@dataclass(frozen=True)
class Step:
    """The outcome of one command or request. `facts` is JSON, without paths, ports or times of the run."""

    succeeded: bool
    facts: dict[str, Any]


@dataclass(frozen=True)
class Difference:
    """The first step of an input at which two releases disagree. Later steps start from different states."""

    seed: int
    input: Any
    earlier: Sequence[Step]
    old: Step
    new: Step

    @property
    def index(self) -> int:
        return len(self.earlier)

    @property
    def changed(self) -> set[str]:
        """The names of the facts that differ."""
        old, new = self.old.facts, self.new.facts
        return {name for name in old.keys() | new.keys() if old.get(name) != new.get(name)}

    def __str__(self) -> str:
        lines = [f"seed {self.seed}, step {self.index} of {self.input}"]
        if self.old.succeeded != self.new.succeeded:
            lines.append(f"  succeeded: {self.old.succeeded} -> {self.new.succeeded}")
        for name in sorted(self.changed):
            old, new = (json.dumps(step.facts.get(name)) for step in (self.old, self.new))
            lines.append(f"  {name}: {old} -> {new}")
        return "\n".join(lines)


Rule = Callable[[Difference], bool]


@dataclass(frozen=True)
class Subject:
    """One kind of input."""

    generate: Callable[[random.Random], Any]
    observe: Callable[[Path, Path, Sequence[Any]], list[list[Step]]]
    """Runs inputs on a checkout, in an empty directory, and returns the steps of each."""
    corrections: dict[str, Rule]
    """Rules that recognize a wrong result of the previous release and its correction, by their names in
    release-changes.md. They are removed when the next release is recorded."""
    known_regression: Rule
    """Recognizes what `REGRESSED` broke, to show that the generator finds a real regression."""
    sample: int
    """The number of inputs in `make integration`."""


def differences(
    subject: Subject, old: Path, new: Path, seeds: Iterable[int], directory: Path
) -> list[Difference]:
    """Compare two checkouts, with one input for each seed. An input that failed on `old` may succeed on `new`."""
    inputs = {seed: subject.generate(random.Random(seed)) for seed in seeds}

    def observe(name: str, checkout: Path) -> list[list[Step]]:
        (directory / name).mkdir(parents=True)
        return subject.observe(checkout, directory / name, list(inputs.values()))

    with ThreadPoolExecutor(2) as pool:
        before, after = pool.map(observe, ("old", "new"), (old, new))
    succeeded = [step.succeeded for steps in before for step in steps]
    assert sum(succeeded) > len(succeeded) / 2, "most steps fail on the old release, so they compare little"
    found = []
    for (seed, given), old_steps, new_steps in zip(inputs.items(), before, after, strict=True):
        for index, (was, now) in enumerate(zip(old_steps, new_steps, strict=True)):
            if was != now:
                if was.succeeded or not now.succeeded:
                    found.append(Difference(seed, given, old_steps[:index], was, now))
                break
    return found
