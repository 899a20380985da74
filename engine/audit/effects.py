"""Describes what a controller command changed, with one outcome per resource. Pure.

Every field is listed explicitly, so that a secret added to a command does not reach the audit log.
"""

import json
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from enum import IntEnum
from typing import Any, NamedTuple, Protocol, cast

from engine.audit.events import UNKNOWN_OUTCOME, Event
from engine.config.cluster_config import masked_value
from engine.controller.decisions import commands
from engine.controller.decisions.decision import Decision
from engine.controller.submissions import Submission
from engine.security.acls import Acl, Operation, Pattern, Permission, RegistryResource, Resource
from engine.wire.error_codes import ErrorCode

VALUE_CHARS_MAX = 2_000


class Effect(NamedTuple):
    """A change to one resource."""

    resource_type: str
    name: str
    action: str
    details: Mapping[str, object] = {}
    error: str = ""


class _Outcome(Protocol):
    @property
    def error(self) -> ErrorCode: ...


def effect_events(request: Event, submissions: Iterable[Submission]) -> Iterator[Event]:
    """Yield a copy of the request's event for each resource that its commands changed or failed to change."""
    for each in submissions:
        if (describe := DESCRIBERS.get(type(each.command))) is None:
            continue
        decision = each.decision or Decision(records=[])
        failure = UNKNOWN_OUTCOME if each.decision is None else "REJECTED" if decision.refusal else ""
        for effect in describe(each.command, decision):
            yield request._replace(
                resources=((effect.resource_type, effect.name),),
                error=effect.error or failure,
                change=json.dumps({"action": effect.action, **effect.details}),
                is_dry_run=each.is_dry_run or getattr(each.command, "validate_only", False),
            )


def _error(outcome: _Outcome | None) -> str:
    return outcome.error.name if outcome is not None and outcome.error else ""


def _error_at(outcomes: Sequence[_Outcome], index: int) -> str:
    return _error(outcomes[index]) if index < len(outcomes) else ""


def _label(code: int, *types: type[IntEnum]) -> str:
    return next((each.name.lower() for members in types for each in members if each == code), str(code))


def _value(name: str, value: object) -> object:
    shown = masked_value(name, cast("Any", value))
    return shown if len(text := str(shown)) <= VALUE_CHARS_MAX else f"{text[:VALUE_CHARS_MAX]}…"


def _create_topics(command: commands.CreateTopics, decision: Decision) -> Iterator[Effect]:
    outcomes = {each.name: each for each in decision.topics}
    for topic in () if command.internal else command.topics:
        outcome, details = outcomes.get(topic.name), dict[str, object]()
        if outcome is not None and outcome.topic is not None:
            details["partitions"] = len(outcome.topic.partitions)
            details["configs"] = {name: _value(name, value) for name, value in topic.configs}
        yield Effect("topic", topic.name, "create", details, _error(outcome))


def _delete_topics(command: commands.DeleteTopics, decision: Decision) -> Iterator[Effect]:
    for each in decision.topics:
        yield Effect("topic", each.name or str(each.topic_id), "delete", error=_error(each))
    if not decision.topics:
        yield from (Effect("topic", str(target), "delete") for target in command.targets)


def _create_partitions(command: commands.CreatePartitions, decision: Decision) -> Iterator[Effect]:
    errors = {each.name: _error(each) for each in decision.topics}
    for each in command.topics:
        yield Effect(
            "topic", each.name, "add_partitions", {"partitions": each.count}, errors.get(each.name, "")
        )


def _configs(
    resource_type: str, resources: Iterable[commands.TopicConfigChanges], decision: Decision
) -> Iterator[Effect]:
    errors = {each.name: _error(each) for each in decision.topics}
    for resource in resources:
        error = errors.get(resource.name, "")
        details: dict[str, dict[str, object]] = {}
        for each in resource.changes:
            # A rejected name may be a misplaced secret's.
            value = None if error or not errors else _value(each.name, each.value)
            details.setdefault(_label(each.operation, commands.ConfigOperation), {})[each.name] = value
        yield Effect(
            resource_type,
            resource.name,
            "replace_configs" if resource.replace else "alter_configs",
            details,
            error,
        )


def _cluster_config(command: commands.SetClusterConfig, _decision: Decision) -> Iterator[Effect]:
    for name, value in command.upserts.items():
        yield Effect("cluster_property", name, "set", {"value": _value(name, value)})
    for name in command.removes:
        yield Effect("cluster_property", name, "reset")


def _edit_cluster_config(command: commands.EditClusterConfig, decision: Decision) -> Iterator[Effect]:
    yield from _cluster_config(command, decision)
    for edit in command.edits:
        details = {"add": _value(edit.name, list(edit.add)), "remove": _value(edit.name, list(edit.remove))}
        yield Effect("cluster_property", edit.name, "edit", details)


def _users(command: commands.AlterUsers, decision: Decision) -> Iterator[Effect]:
    errors = {each.user: _error(each) for each in decision.users}
    for each in command.changes:
        action = "delete" if each.credential is None else "create" if each.exists is False else "set_password"
        mechanism = each.mechanism if each.credential is None else each.credential.mechanism
        yield Effect("user", each.user, action, {"mechanism": mechanism}, errors.get(each.user, ""))


def _acl(action: str, acl: Acl, error: str) -> Effect:
    details = {
        "principal": acl.principal,
        "host": acl.host,
        "operation": _label(acl.operation, Operation),
        "permission": _label(acl.permission, Permission),
        "pattern": _label(acl.pattern, Pattern),
    }
    return Effect(
        _label(acl.resource_type, Resource, RegistryResource), acl.resource_name, action, details, error
    )


def _quotas(command: commands.AlterQuotas, decision: Decision) -> Iterator[Effect]:
    for index, each in enumerate(command.changes):
        details = {
            "entity": dict(each.entity),
            "limits": {name: None if value is None else str(value) for name, value in each.limits},
        }
        for kind, name in each.entity:
            yield Effect(kind, name or "*", "set_quotas", details, _error_at(decision.quotas, index))


def _moves(command: commands.MoveReplicas, decision: Decision) -> Iterator[Effect]:
    errors = {(each.topic, each.partition): _error(each) for each in decision.moves}
    for each in command.moves:
        action = "cancel_move" if each.replicas is None else "move"
        details = {"partition": each.partition, "replicas": each.replicas}
        yield Effect("topic", each.topic, action, details, errors.get((each.topic, each.partition), ""))


def _deploy(command: commands.DeployTransform, _decision: Decision) -> Iterator[Effect]:
    if command.validate_only:  # every deployment begins with this check
        return
    transform = command.transform
    details = {
        "input": transform.input_topic,
        "outputs": transform.output_topics,
        "on_write": transform.on_write,
        "sha256": transform.code.sha256,
    }
    yield Effect("transform", transform.name, "deploy", details)


def _alter_transform(command: commands.ChangeTransform, _decision: Decision) -> Iterator[Effect]:
    variables = [name for name, _ in command.environment or ()]  # their values may be secret
    yield Effect(
        "transform",
        command.name,
        "alter",
        {"paused": command.paused, "compression": command.compression, "variables": variables},
    )


_Describer = Callable[[Any, Decision], Iterable[Effect]]


def _single(resource_type: str, name_field: str, action: str, *fields: str) -> _Describer:
    """Describe a command about one resource by some of its fields."""

    def describe(command: commands.Command, decision: Decision) -> Iterator[Effect]:
        details = {field: getattr(command, field) for field in fields}
        yield Effect(resource_type, str(getattr(command, name_field)), action, details, _error(decision.role))

    return describe


DESCRIBERS: Mapping[type, _Describer] = {
    commands.CreateTopics: _create_topics,
    commands.DeleteTopics: _delete_topics,
    commands.CreatePartitions: _create_partitions,
    commands.AlterTopicConfigs: lambda command, decision: _configs("topic", command.topics, decision),
    commands.AlterGroupConfigs: lambda command, decision: _configs("group", command.groups, decision),
    commands.SetClusterConfig: _cluster_config,
    commands.EditClusterConfig: _edit_cluster_config,
    commands.AlterUsers: _users,
    commands.CreateAcls: lambda command, decision: (
        _acl("create_acl", acl, _error_at(decision.acls, index)) for index, acl in enumerate(command.acls)
    ),
    commands.DeleteAcls: lambda _, decision: (
        _acl("delete_acl", acl, _error(each)) for each in decision.acls for acl in each.acls
    ),
    commands.CreateRole: _single("role", "role", "create"),
    commands.DeleteRole: _single("role", "role", "delete", "delete_acls"),
    commands.ChangeRole: _single("role", "role", "alter_members", "add", "remove"),
    commands.AlterQuotas: _quotas,
    commands.MoveReplicas: _moves,
    commands.SetFeatureLevel: _single("feature", "name", "set", "level"),
    commands.SetClusterVersion: _single("cluster_version", "version", "set"),
    commands.SetMaintenance: _single("broker", "node_id", "maintenance", "enabled"),
    commands.SetDecommission: _single("broker", "node_id", "decommission", "enabled"),
    commands.RemoveBroker: _single("broker", "node_id", "remove"),
    commands.DisablePartitions: _single("topic", "topic", "disable", "partition", "disabled"),
    commands.ForceRecovery: lambda command, _: (
        Effect("topic", topic, "unsafe_recover", {"partition": index, "dead_brokers": command.dead})
        for topic, index in command.partitions
    ),
    commands.StartMount: lambda command, _: (
        Effect("topic", each.name, "unmount" if command.leaves else "mount") for each in command.topics
    ),
    commands.AdvanceMount: _single("mount", "mount_id", "advance", "state"),
    commands.BeginRestore: _single("cluster", "source", "restore"),
    commands.DeployTransform: _deploy,
    commands.ChangeTransform: _alter_transform,
    commands.DeleteTransform: _single("transform", "name", "delete"),
}
"""Covers every command that a client can cause."""
