"""Editing of a profile or the globals as YAML in the user's editor."""

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from rpk.config import yaml_file
from rpk.config.run import Run
from rpk.system import editor


@contextmanager
def edited(run: Run, data: dict[str, Any]) -> Iterator[dict[str, Any] | None]:
    """Open `data` in the user's editor, and yield the edited mapping, or None if it is unchanged. Editor and
    YAML errors propagate.
    """
    before = yaml_file.dump(data)
    instead = "rpk profile set KEY=VALUE"
    with editor.edited(before, run.environment, no_input=run.options.no_input, instead=instead) as after:
        yield None if after == before else yaml_file.parse_mapping(after, "the edited text")
