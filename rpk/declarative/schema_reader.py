"""Reads subjects and global settings from a Schema Registry, and finds declared IDs that are taken."""

import json
from collections.abc import Callable, Mapping
from typing import Any

from rpk.client.registry import RegistryClient, segment
from rpk.config.scalars import as_text
from rpk.declarative.schema_references import references
from rpk.declarative.schema_text import is_same_json_schema
from rpk.declarative.state import REGISTRY_DEFAULTS, SUBJECT_SETTINGS, Schema, Subject
from rpk.declarative.subject_names import context_of
from rpk.out.errors import NotFound, RpkError

_LEVEL = "compatibilityLevel"


def global_settings(client: RegistryClient) -> tuple[dict[str, str], list[str]]:
    """Return the global settings that differ from their defaults, and the names of those that a file cannot declare."""
    config = dict(client.get("/config"))
    config |= {"compatibility": config.pop(_LEVEL, None), "mode": _unless_missing(lambda: client.mode(None))}
    values = {key: as_text(value) for key, value in config.items() if value and key in REGISTRY_DEFAULTS}
    return (
        {key: value for key, value in values.items() if value != REGISTRY_DEFAULTS[key]},
        [key for key, value in config.items() if value and key not in REGISTRY_DEFAULTS],
    )


def own_mode(client: RegistryClient, name: str) -> str:
    """Return the mode that is set on a subject, or "" if it inherits one."""
    return str((_unless_missing(lambda: client.get(f"/mode/{segment(name)}")) or {}).get("mode", ""))


def whole_subject(client: RegistryClient, name: str) -> Subject:
    """Return a subject with all its versions, including soft-deleted ones."""
    subject = _settings(client, name, with_mode=True)
    if "alias" in subject.options:
        return subject  # reads would return the versions of the alias's target
    live = _numbers(client, name)
    versions = tuple(
        _schema(client.version(name, number, deleted=True))._replace(deleted=number not in live)
        for number in _numbers(client, name, deleted=True)
    )
    return subject._replace(versions=versions, numbers=live)


def declared_subject(client: RegistryClient, name: str, declared: Subject) -> tuple[Subject, str]:
    """Return a subject with the declared versions that it has, and the first conflict of an ID or version number."""
    has_ids = any(each.id for each in declared.versions)
    subject = _settings(client, name, with_mode=has_ids or "mode" in declared.settings)
    live = _numbers(client, name)
    numbers = _numbers(client, name, deleted=True) if has_ids else live
    known: dict[Schema, int] = {}
    for schema in declared.versions:
        if not schema.id:
            if live and (registered := _lookup(client, name, schema)):
                known[schema] = registered["version"]
        elif schema.version in numbers:
            stored = _schema(client.version(name, schema.version, deleted=True))
            if stored.id != schema.id:
                return subject, f"version {schema.version} of {name} has ID {stored.id}, not {schema.id}"
            if not _is_same(client, name, stored, schema):
                return subject, f"version {schema.version} of {name} (ID {schema.id}) is another schema"
            known[schema._replace(deleted=schema.version not in live)] = schema.version
        elif holder := _other_holder(client, name, schema):
            return subject, f"schema ID {schema.id} is taken by another schema, {holder}"
    last = known.get(declared.versions[-1]) if declared.versions else None
    is_current = not live or not declared.versions or last == live[-1]
    latest = None if is_current else _schema(client.version(name, live[-1]))
    if latest and not declared.versions[-1].id and is_same_json_schema(latest, declared.versions[-1]):
        known[declared.versions[-1]] = latest.version
        subject, is_current, latest = subject._replace(has_other_key_order=True), True, None
    return subject._replace(
        versions=tuple(known),
        is_latest=is_current or last is None,
        numbers=live,
        latest=latest,
    ), ""


def referrers(client: RegistryClient, name: str, number: int) -> list[tuple[str, int]]:
    """Return the subject and number of each live version that references this one."""
    query = {"subject": context_of(name)} if context_of(name) else {}

    def holders(schema_id: int) -> Any:  # noqa: ANN401 - JSON
        return _unless_missing(lambda: client.get_all(f"/schemas/ids/{schema_id}/versions", **query)) or ()

    ids = _unless_missing(lambda: client.referenced_by(name, number)) or ()
    versions = [(each["subject"], each["version"]) for schema_id in ids for each in holders(schema_id)]
    # The ID of a referrer in another context may belong to an unrelated schema in this one.
    return [
        each for each in versions if (name, number) in references(each[0], _schema(client.version(*each)))
    ]


def _settings(client: RegistryClient, name: str, *, with_mode: bool) -> Subject:
    config = dict(_unless_missing(lambda: client.get(f"/config/{segment(name)}")) or {})
    level = config.pop(_LEVEL, None)
    config["mode"] = own_mode(client, name) if with_mode else ""
    values = {key: value for key, value in config.items() if value not in (None, "")}
    return Subject(
        level,
        settings={key: as_text(value) for key, value in values.items() if key in SUBJECT_SETTINGS},
        options=tuple(key for key in values if key not in SUBJECT_SETTINGS),
    )


def _numbers(client: RegistryClient, name: str, *, deleted: bool = False) -> tuple[int, ...]:
    if name == context_of(name):
        return ()  # a context has only settings
    return tuple(sorted(_unless_missing(lambda: client.versions(name, deleted=deleted)) or ()))


def _other_holder(client: RegistryClient, name: str, schema: Schema) -> str:
    """Describe a version that has the schema's ID with other content; "" if there is none."""
    context = context_of(name)
    query = {"subject": context} if context else {}
    holders = _unless_missing(
        lambda: client.get_all(f"/schemas/ids/{schema.id}/versions", deleted=True, **query)
    )
    # Confluent's registry searches other contexts for an ID that the default one lacks.
    holder = next((each for each in holders or () if context_of(each["subject"]) == context), None)
    if holder is None:
        return ""
    subject, number = holder["subject"], holder["version"]
    stored = _schema(client.version(subject, number, deleted=True))
    return "" if _is_same(client, subject, stored, schema) else f"version {number} of {subject}"


def _is_same(client: RegistryClient, name: str, stored: Schema, schema: Schema) -> bool:
    # Only the registry knows which other texts are the same schema.
    return (
        schema.has_content_of(stored)
        or (_lookup(client, name, schema, deleted=True) or {}).get("id") == stored.id
    )


def _lookup(client: RegistryClient, name: str, schema: Schema, *, deleted: bool = False) -> Any:  # noqa: ANN401 - JSON
    return _unless_missing(lambda: client.lookup(name, schema.body(), deleted=deleted))


def _unless_missing(request: Callable[[], Any]) -> Any:  # noqa: ANN401 - JSON
    """Send a registry request. Return None if the object is missing or the schema invalid; validation reports
    that with its line.
    """
    try:
        return request()
    except RpkError as error:
        if isinstance(error, NotFound) or error.name == "INVALID_SCHEMA":
            return None
        raise


def _schema(response: Mapping[str, Any]) -> Schema:
    used = tuple(
        (each["name"], each["subject"], each["version"]) for each in response.get("references") or ()
    )
    metadata, rule_set = (
        "" if response.get(key) is None else json.dumps(response[key], ensure_ascii=False)
        for key in ("metadata", "ruleSet")
    )
    kind = response.get("schemaType") or "AVRO"
    return Schema(response["schema"], kind, used, metadata, rule_set, response["id"], response["version"])
