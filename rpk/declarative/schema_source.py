"""Validates the registry settings and the version numbers that a cluster file declares. Pure."""

from collections.abc import Collection, Sequence
from itertools import pairwise

from engine.base.nesting import DEPTH_MAX, NestedTooDeeply, parse_json
from rpk.config.scalars import as_bool, as_text
from rpk.declarative.state import Schema
from rpk.out.errors import UsageError
from rpk.registry.settings import LEVELS, MODES

_CHOICES: dict[str, Sequence[str]] = {
    "compatibility": LEVELS,
    "mode": MODES,
    "normalize": ("true", "false"),
}


def setting(name: str, text: str, names: Collection[str], *, allow_empty: bool = False) -> str:
    """Return a setting's value as the registry reports it. Raises UsageError for an unknown name or value."""
    if name not in names:
        raise UsageError(f"{name} is not a registry setting", hint=f"use {', '.join(names)}")
    if name not in _CHOICES or (allow_empty and not text):
        return text
    flag = as_bool(text)
    value = text.upper() if flag is None else as_text(flag)
    if value not in _CHOICES[name]:
        raise UsageError(f"is not a valid value of {name}", hint=f"use {', '.join(_CHOICES[name])}")
    return value


def check_versions(versions: Sequence[Schema]) -> None:
    """Raise UsageError unless a subject's versions can be imported or registered in this order."""
    for schema in versions:
        if bool(schema.id) != bool(schema.version):
            raise UsageError("id and version require each other")
        if schema.deleted and not schema.id:
            raise UsageError("deleted requires id and version")
        for key, text in (("metadata", schema.metadata), ("rule_set", schema.rule_set)):
            if text:
                _check_json_object(key, text)
    for earlier, later in pairwise(versions):
        if later.version and not 0 < earlier.version < later.version:
            raise UsageError(
                f"version {later.version} is out of order",
                hint="list versions in increasing order, and those without a number last",
            )


def _check_json_object(key: str, text: str) -> None:
    try:
        value = parse_json(text, depth_max=DEPTH_MAX - 1)  # the request adds one level
    except NestedTooDeeply as error:
        raise UsageError(f"{key} is invalid: {error}") from None
    except ValueError:
        value = None
    if not isinstance(value, dict):
        raise UsageError(f"{key} is not the text of a JSON object")
