"""``--set section.key=value`` on the command line: a dotted path with ``[i]`` for lists, the value read as YAML."""

import itertools
import re
from collections.abc import Mapping, Sequence
from copy import deepcopy

from engine.base.nesting import NestedTooDeeply, check_setting_depth
from engine.config.errors import ConfigError
from engine.config.yaml_file import parse_yaml
from engine.config.yaml_values import Plain

SECRET_SETS_VARIABLE = "RPK_INTERNAL_SECRET_SETS"
"""Overrides with secrets, one per line, that `rpk redpanda start` could not save to a read-only file."""
_SOURCE = "--set"
_STEP = re.compile(r"([A-Za-z_][A-Za-z0-9_]*)((?:\[\d{1,2}\])*)", re.ASCII)


def _path(text: str) -> list[str | int]:
    steps: list[str | int] = []
    for part in text.split("."):
        match = _STEP.fullmatch(part)
        if match is None:
            raise ConfigError(
                _SOURCE, text[:200], "is not a valid key", "use section.key=value or list[0].key=value"
            )
        steps.append(match[1])
        steps.extend(int(index) for index in re.findall(r"\d+", match[2]))
    return steps


def _step_into(container: Plain, step: str | int, next_step: str | int, text: str) -> Plain:
    """Return the container at `container[step]`, creating it if it is missing."""
    empty: Plain = {} if isinstance(next_step, str) else []
    if isinstance(step, str) and isinstance(container, dict):
        if container.get(step) is None:
            container[step] = empty
        return container[step]
    if isinstance(step, int) and isinstance(container, list) and step <= len(container):
        if step == len(container):
            container.append(empty)
        return container[step]
    raise ConfigError(
        _SOURCE, text, f"{step!r} does not match the structure of the file", "check the key against the file"
    )


def apply_sets(values: Mapping[str, Plain], sets: Sequence[str]) -> dict[str, Plain]:
    """Return a copy of `values` with each ``path=value`` of `sets` applied. Raises `ConfigError`."""
    result: dict[str, Plain] = deepcopy(dict(values))
    for item in sets:
        path_text, equals, value_text = item.partition("=")
        if not equals:
            raise ConfigError(_SOURCE, item[:200], "has no '='", "use section.key=value")
        steps = _path(path_text.strip())
        value = parse_yaml(value_text, file=f"{_SOURCE} {path_text}")
        try:
            check_setting_depth(steps, value)
        except NestedTooDeeply as error:
            raise ConfigError(_SOURCE, path_text[:200], str(error), "simplify the value") from None
        container: Plain = result
        for step, next_step in itertools.pairwise(steps):
            container = _step_into(container, step, next_step, path_text)
        last = steps[-1]
        if isinstance(last, str) and isinstance(container, dict):
            container[last] = value
        elif isinstance(last, int) and isinstance(container, list) and last <= len(container):
            container[last : last + 1] = [value]
        else:
            raise ConfigError(
                _SOURCE,
                path_text,
                "does not match the structure of the file",
                "check the key against the file",
            )
    return result
