"""The checks that a cluster would make, by the rules of the bundled broker, for `rpk cluster validate`.

Another engine may know more names and principals, so those are doubts instead of errors.
"""

from collections.abc import Callable, Collection, Iterator, Mapping
from dataclasses import replace
from difflib import get_close_matches
from typing import NamedTuple

from engine.config.cluster_config import CLUSTER_PROPERTIES, PROPERTY_NAMES, canonical
from engine.config.errors import InvalidProperty
from engine.model.group_config import GROUP_PROPERTIES, parse_group_config
from engine.model.topic_config import InvalidConfig, parse_topic_config
from engine.model.topic_properties import TOPIC_PROPERTIES
from engine.schemas.source import InvalidSchema
from engine.schemas.source import Source as SchemaSource
from rpk.declarative.acl_checks import invalid_members, invalid_names
from rpk.declarative.mistakes import misplaced_asterisk
from rpk.declarative.schema_steps import duplicate_ids
from rpk.declarative.source import Source
from rpk.declarative.state import HIDDEN, UNREAD, Desired, Observed, Schema
from rpk.declarative.steps import Refusal

_TYPO_SIMILARITY = 0.9


class Finding(NamedTuple):
    """A problem of the file. One that is not `certain` depends on the engine or on the user's intent."""

    refusal: Refusal
    certain: bool = True


def findings(source: Source) -> Iterator[Finding]:
    """Yield the problems of the declared objects."""
    desired = source.desired
    yield from _properties(source)
    for name, topic in desired.topics.items():
        yield from _configs("topics", name, topic.configs, TOPIC_PROPERTIES, parse_topic_config)
    for name, configs in desired.groups.items():
        yield from _configs("groups", name, configs, GROUP_PROPERTIES, parse_group_config)
    yield from map(Finding, invalid_members(desired, Observed()))
    yield from (Finding(each, certain=False) for each in invalid_names(desired, Observed()))
    for acl in desired.acls:
        if asterisk := misplaced_asterisk(acl):
            yield Finding(Refusal("acls", acl, *asterisk), certain=acl.denies_no_topic)
    yield from map(Finding, duplicate_ids(desired.schemas))
    yield from _schemas(desired)


def _unknown(kind: str, key: str, name: str, known: Collection[str], field: tuple[str, ...] = ()) -> Finding:
    if near := get_close_matches(name[:256], known, n=1, cutoff=_TYPO_SIMILARITY):
        return Finding(Refusal(kind, key, "unknown name", f'did you mean "{near[0]}"?', field))
    problem = "the bundled broker does not know this name"
    return Finding(Refusal(kind, key, problem, "check it with rpk cluster plan", field), certain=False)


def _properties(source: Source) -> Iterator[Finding]:
    desired = source.desired
    unknown = sorted({*desired.properties, *desired.absent["properties"]} - PROPERTY_NAMES)
    yield from (_unknown("properties", name, name, PROPERTY_NAMES) for name in unknown)
    schema = {name: entry.schema() for name, entry in CLUSTER_PROPERTIES.items()}
    source.type_properties(schema | {name: {} for name in unknown})
    for name, value in desired.properties.items():
        if name not in unknown and value not in (HIDDEN, UNREAD):
            try:
                # `refuse` holds the limits that other engines lack.
                replace(CLUSTER_PROPERTIES[canonical(name)], refuse=None).coerce(value)
            except InvalidProperty as error:
                problem = "is not a valid value" if name in desired.secret_properties else error.message
                yield Finding(Refusal("properties", name, problem))


def _configs(
    kind: str,
    key: str,
    configs: Mapping[str, str],
    known: Collection[str],
    parse: Callable[[str, str], object],
) -> Iterator[Finding]:
    for name, text in configs.items():
        if name not in known:
            yield _unknown(kind, key, name, known, ("configs", name))
            continue
        try:
            parse(name, text)
        except InvalidConfig as error:
            yield Finding(Refusal(kind, key, error.message, field=("configs", name)))


def _parse(schema: Schema) -> None:
    """Raise InvalidSchema. Only the library of the schema's type is loaded."""
    if schema.type == "PROTOBUF":
        from engine.schemas.protobuf_schemas import parse
    elif schema.type == "JSON":
        from engine.schemas.json_schemas import parse
    else:
        from engine.schemas.avro_schemas import parse
    parse(SchemaSource(schema.text))


def _schemas(desired: Desired) -> Iterator[Finding]:
    for name, subject in desired.schemas.items():
        for at, schema in enumerate(subject.versions):
            if schema.references:  # they may be only in the registry
                continue
            try:
                _parse(schema)
            except InvalidSchema as error:
                field = () if at == len(subject.versions) - 1 else ("earlier", at)
                # One with an ID comes from a registry, which may be more lenient.
                yield Finding(
                    Refusal("schemas", name, f"the schema is invalid: {error}", field=field), not schema.id
                )
