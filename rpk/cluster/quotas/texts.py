"""Parsing and formatting of quotas in flags, tables and files."""

from math import isfinite
from typing import TYPE_CHECKING

from rpk.config import yaml_file
from rpk.config.lists import comma_separated
from rpk.config.scalars import as_int, as_text
from rpk.config.sizes import size_bytes
from rpk.out.errors import UsageError

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from rpk.client.kafka.quotas import Entity

TYPES = ("client-id", "client-id-prefix", "ip", "user")
DEFAULT_TYPES = ("client-id", "ip", "user")
DEFAULT_NAME = "<default>"
"""The name shown for a default entity."""


def parse_types(flag: str, values: Sequence[str] | None, known: Sequence[str] = TYPES) -> list[str]:
    """Parse and validate the entity types in a flag."""
    types = [value.lower() for value in comma_separated(values)]
    for kind in types:
        if kind not in known:
            raise UsageError(f"invalid {flag} {kind}", hint=f"use {', '.join(known)}")
    return types


def parse_names(values: Sequence[str] | None) -> list[tuple[str, str]]:
    """Parse each ``--name type=name`` into (type, name)."""
    names = []
    for text in comma_separated(values):
        kind, equals, name = text.partition("=")
        if not equals or not name:
            lacks = "name" if equals else "type"
            raise UsageError(
                f"--name {text} has no {lacks}", hint="use type=name, such as user=alice or client-id=app"
            )
        names.append((parse_types("--name", [kind])[0], name))
    return names


def parse_entity(names: Sequence[str] | None, defaults: Sequence[str] | None) -> Entity:
    """Return the entity that --name and --default specify together."""
    parts: list[tuple[str, str | None]] = [*parse_names(names)]
    parts += [(kind, None) for kind in parse_types("--default", defaults, DEFAULT_TYPES)]
    if not parts:
        raise UsageError("no quota entity specified", hint="use --name type=name or --default type")
    kinds = [kind for kind, _ in parts]
    twice = next((kind for kind in kinds if kinds.count(kind) > 1), None)
    if twice is not None:
        raise UsageError(f"{twice} is specified twice", hint="alter one entity per command")
    return tuple(sorted(parts, key=lambda part: part[0]))


def parse_quota_value(text: str, source: str, key: str = "") -> float:
    """Parse the value of the quota `key`. A byte rate may be a size such as `10MiB` or `10MiB/s`."""
    try:
        value = float(text)
    except ValueError:
        size = size_bytes(text.removesuffix("/s")) if key.endswith("byte_rate") else None
        number = as_int(text) if size is None else size
        value = float("nan" if number is None else number)
    if not isfinite(value):
        raise UsageError(
            f"{source}: {text!r} is not a number",
            hint="use a number, or a size such as 10MiB for a byte rate",
        )
    return value


def number_text(value: float) -> str:
    """Format a number without an exponent, and without a decimal point if it is whole."""
    if value == int(value):
        return str(int(value))
    text = repr(value)
    if "e" not in text:
        return text
    from decimal import Decimal

    return format(Decimal(text), "f")


def entity_text(entity: Entity) -> str:
    """Format an entity, as in ``client-id=app,user=<default>``."""
    return ",".join(f"{kind}={DEFAULT_NAME if name is None else name}" for kind, name in entity)


def entity_json(entity: Entity) -> list[dict[str, str]]:
    """Convert an entity to its JSON form."""
    return [{"name": DEFAULT_NAME if name is None else name, "type": kind} for kind, name in entity]


def parse_quotas(text: str, source: str) -> dict[Entity, dict[str, float]]:
    """Parse the output of `rpk cluster quotas describe --format json` (or yaml). Raises `UsageError` for
    anything else.
    """
    document = yaml_file.parse(text, source)  # JSON is YAML
    hint = "create the file with rpk cluster quotas describe --format json"
    if not isinstance(document, dict) or not isinstance(document.get("quotas"), list):
        # An empty file must not delete every quota.
        raise UsageError(f"{source} contains no quotas", hint=hint)
    quotas: dict[Entity, dict[str, float]] = {}
    for number, quota in enumerate(document["quotas"], start=1):
        try:
            entity = tuple(
                sorted(
                    (str(part["type"]), _name(part["name"])) for part in quota["entity"]
                )  # each type occurs once, so the sort never compares names
            )
            limits = {
                str(value["key"]): parse_quota_value(
                    str(value["values"] if "values" in value else value["value"]),
                    f"{source}, {value['key']}",
                    str(value["key"]),
                )
                for value in quota["values"]
            }
        except (KeyError, TypeError) as error:
            raise UsageError(
                f"{yaml_file.locate(text, source, 'quotas', number - 1)}: quota {number} is malformed",
                hint=hint,
            ) from error
        if entity in quotas:
            raise UsageError(f"{source} contains {entity_text(entity)} twice")
        quotas[entity] = limits
    return quotas


def _name(value: object) -> str | None:
    return None if value is None or value == DEFAULT_NAME else as_text(value)


def difference(
    before: Mapping[Entity, Mapping[str, float]], after: Mapping[Entity, Mapping[str, float]]
) -> dict[Entity, dict[str, float | None]]:
    """Return the quotas that changed, with None for those that are removed."""
    changes: dict[Entity, dict[str, float | None]] = {}
    for entity in dict.fromkeys((*before, *after)):
        old, new = before.get(entity, {}), after.get(entity, {})
        changed = {key: new.get(key) for key in dict.fromkeys((*old, *new)) if old.get(key) != new.get(key)}
        if changed:
            changes[entity] = changed
    return changes
