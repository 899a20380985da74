"""Wrong variants of a release's results, which no rule may excuse."""

from collections.abc import Iterator
from typing import Any

from tests.compatibility.generated.comparison import Step


def corrupted(steps: list[Step]) -> Iterator[list[Step]]:
    """Yield the steps with each single fault: a failure, or a fact that is lost, repeated, added or changed."""
    for index, step in enumerate(steps):
        variants = [Step(step.succeeded, facts) for facts in _variants(step.facts)]
        if step.succeeded:
            variants.append(Step(False, step.facts))
        yield from ([*steps[:index], each, *steps[index + 1 :]] for each in variants)


def _variants(value: Any) -> Iterator[Any]:
    if isinstance(value, dict):
        yield {**value, "unexpected": 1}
        for key, item in value.items():
            yield {name: each for name, each in value.items() if name != key}
            yield from ({**value, key: each} for each in _variants(item))
    elif isinstance(value, list | tuple):
        kind = type(value)
        yield kind([*value, value[-1] if value else "unexpected"])
        for index, item in enumerate(value):
            yield kind([*value[:index], *value[index + 1 :]])
            yield from (kind([*value[:index], each, *value[index + 1 :]]) for each in _variants(item))
    elif isinstance(value, bool):
        yield not value
    elif isinstance(value, int):
        yield value + 1
    else:
        yield f"{value} garbage"
