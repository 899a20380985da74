"""Writes objects as a cluster file: for an export, and to revert a plan. No secret is ever written. Pure."""

from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from engine.config.url_credentials import is_masked, mask_setting
from rpk.client.kafka.acls import Acl
from rpk.cluster.quotas.texts import DEFAULT_NAME, number_text
from rpk.config import yaml_file
from rpk.declarative.source import ACL_FLAGS, ACL_LISTS, QUOTA_PARTS
from rpk.declarative.state import (
    HIDDEN,
    KEY_PAIRS,
    KINDS,
    REGISTRY_DEFAULTS,
    Desired,
    Entity,
    Observed,
    Schema,
    State,
    Subject,
)
from rpk.declarative.steps import CREATE, DELETE, UPDATE, Step
from rpk.declarative.topic_steps import STORAGE_CONFIGS

Json = dict[str, Any]
_DEFAULTS = {
    "pattern": "literal",
    "permission": "allow",
    "host": "*",
    "type": "AVRO",
    "compression": "none",
    "on_error": "stop",
    "on_write": False,
}


def text(data: Mapping[str, Any], comments: Iterable[str]) -> str:
    """Return the YAML, with the end marker that shows the file to be complete."""
    head = "".join(f"# {comment.encode('unicode_escape').decode()}\n" for comment in comments)
    return f"{head}{yaml_file.dump(dict(data))}...\n"


def sections(state: State) -> Json:
    """Return the sections that declare these objects."""
    return _without_defaults(
        {
            "properties": {name: mask_setting(value) for name, value in sorted(state.properties.items())},
            "topics": [
                _without_defaults(
                    {
                        "name": name,
                        "partitions": each.partitions,
                        "replicas": each.replicas,
                        "configs": dict(each.configs),
                    }
                )
                for name, each in sorted(state.topics.items())
            ],
            "users": [
                _without_defaults({"name": name, "mechanism": each.mechanism})
                for name, each in sorted(state.users.items())
            ],
            "roles": [
                _without_defaults({"name": name, "members": sorted(each)})
                for name, each in sorted(state.roles.items())
            ],
            "acls": _acls(state.acls),
            "quotas": [
                {**_entity(entity), "limits": {key: _number(value) for key, value in limits.items()}}
                for entity, limits in state.quotas.items()
            ],
            "schemas": [_subject(name, each) for name, each in sorted(state.schemas.items())],
            "transforms": [
                _without_defaults({"name": name, **each.settings, "paused": each.paused})
                for name, each in sorted(state.transforms.items())
            ],
            "registry": dict(state.registry),
            "groups": [{"name": name, "configs": dict(each)} for name, each in sorted(state.groups.items())],
        }
    )


def revert_file(steps: Sequence[Step], desired: Desired, observed: Observed) -> Json:
    """Return the file that, applied with `--prune`, undoes the steps as far as they are reversible."""
    before = State()
    absent: dict[str, list[Any]] = {kind: [] for kind in KINDS}
    for step in steps:
        kind, key = step.kind, step.key
        if step.reports_only:
            continue
        if kind == "schemas" and step.action == CREATE and step.irreversible:
            continue  # the registry would refuse the deletion, which would block the other steps
        if kind == "acls" and step.action == DELETE and key.denies_no_topic:
            continue  # it had no effect, and a plan would refuse it
        if kind == "registry":
            before.registry[key] = observed.registry.get(key, REGISTRY_DEFAULTS[key])
        elif step.action == CREATE or key not in observed.of(kind):
            absent[kind].append(key)
        elif kind == "topics":
            topic = observed.topics[key]
            # Pruning does not reset these, so their previous values are spelled out.
            storage = {name: value for name, value in topic.defaults.items() if name in STORAGE_CONFIGS}
            topic = topic._replace(configs={**storage, **topic.configs})
            before.topics[key] = topic if step.action == DELETE else topic._replace(partitions=None)
        elif kind == "schemas" and step.action != DELETE:
            subject = observed.schemas[key]
            settings = {name: subject.settings.get(name, "") for name in desired.schemas[key].settings}
            before.schemas[key] = Subject(subject.level, settings=settings)
        elif kind == "transforms":
            if step.action == UPDATE:  # only the paused state can be restored without the code
                before.transforms[key] = desired.transforms[key]._replace(
                    paused=observed.transforms[key].paused
                )
        elif kind == "properties":
            if key in KEY_PAIRS and step.irreversible:
                continue  # restoring half of a key pair would break the login
            # A masked URL would keep the new credentials instead of restoring the previous ones.
            value = observed.properties[key]
            if (
                key not in desired.secret_properties
                and value != HIDDEN
                and not is_masked(mask_setting(value))
            ):
                before.properties[key] = value
        elif kind != "users":
            before.of(kind)[key] = observed.of(kind)[key]
    absent |= {"acls": _acls(absent["acls"]), "quotas": [_entity(each) for each in absent["quotas"]]}
    return _without_defaults(
        {"cluster_id": observed.cluster_id, **sections(before), "absent": _without_defaults(absent)}
    )


def _without_defaults(data: Mapping[str, Any]) -> Json:
    return {key: value for key, value in data.items() if value and value != _DEFAULTS.get(key)}


def _number(value: float) -> int | str:
    return int(value) if value == int(value) else number_text(value)


def _entity(entity: Entity) -> Json:
    return {QUOTA_PARTS[part]: DEFAULT_NAME if name is None else name for part, name in entity}


def _schema(schema: Schema) -> Json:
    return _without_defaults(
        {
            "id": schema.id,
            "version": schema.version,
            "deleted": schema.deleted,
            "type": schema.type,
            "schema": schema.text,
            "references": schema.body()["references"],
            "metadata": schema.metadata,
            "rule_set": schema.rule_set,
        }
    )


def _subject(name: str, subject: Subject) -> Json:
    *earlier, latest = [*map(_schema, subject.versions)] or [{}]
    return _without_defaults(
        {
            "name": name,
            "compatibility": subject.level,
            "settings": dict(subject.settings),
            **latest,
            "earlier": earlier,
        }
    )


def _acls(acls: Iterable[Acl]) -> list[Json]:
    """Merge ACLs into one entry for each principal and set of operations."""
    operations: dict[Acl, list[str]] = {}
    for acl in sorted(acls):
        operations.setdefault(acl._replace(operation=""), []).append(acl.operation)
    entries: dict[tuple[object, ...], Json] = {}
    for acl, own in operations.items():
        shared = {
            "principal": acl.principal,
            "permission": acl.permission,
            "host": acl.host,
            "pattern": acl.pattern,
        }
        entry = entries.setdefault((*shared.values(), *own), {**_without_defaults(shared), "operations": own})
        if acl.resource_type in ACL_FLAGS:
            entry[acl.resource_type] = True
        else:
            entry.setdefault(ACL_LISTS[acl.resource_type], []).append(acl.resource_name)
    return sorted(entries.values(), key=lambda entry: str(entry["principal"]))
