"""Applies a Topic, User or Schema resource through the planner of cluster files."""

from collections.abc import Callable, Mapping
from typing import Any

from rpk.client.kafka.acls import Acl
from rpk.config.run import Run
from rpk.declarative.guards import PROTECTED_TOPICS
from rpk.declarative.session import Session
from rpk.declarative.written_secrets import WrittenSecrets
from rpk.kubernetes.documents import execute, source_of
from rpk.out.errors import UsageError

Body = Mapping[str, Any]
SECTIONS = {"Topic": "topics", "User": "users", "Schema": "schemas"}


def object_name(body: Body) -> str:
    """Return the name of the resource's topic, user or subject."""
    return str(body["spec"].get("name") or body["metadata"]["name"])


def managed(body: Body) -> list[Any] | None:
    """Return the topic configs or user ACLs that the resource has set, or None if it was never applied."""
    entries: list[Any] | None = body.get("status", {}).get("managed")
    return entries


def is_protected(run: Run, body: Body) -> bool:
    """Whether the resource names an internal topic or the operator's own user."""
    if body["kind"] == "User":
        return run.settings.sasl is not None and object_name(body) == run.settings.sasl.user
    return body["kind"] == "Topic" and object_name(body) in PROTECTED_TOPICS


def check_name(run: Run, body: Body) -> None:
    """Raise UsageError for a name that a cluster file would misread, or that is the operator's own user."""
    name = object_name(body)
    if body["kind"] == "Topic" and ":" in name:  # a cluster file reads NAME:PARTITIONS
        raise UsageError(
            f"the topic name {name} has a colon",
            hint="create a resource with a valid name, and set partitions",
        )
    if body["kind"] == "User" and is_protected(run, body):
        raise UsageError(
            f"the operator may not change its own user {name}", hint="create a resource with another name"
        )


def apply(
    run: Run, body: Body, password: str, remember: Callable[[list[Any]], None], written: WrittenSecrets
) -> list[str]:
    """Make the cluster match the resource, and return the plan's warnings. Raises RpkError.

    Only configs and ACLs that the resource once set are removed, so adopting an existing object keeps the others. `remember`
    saves those before the first change and after the last.
    """
    name, before = object_name(body), managed(body) or []
    source = source_of(_sections(body), {"PASSWORD": password})
    desired = source.desired
    configs = dict(desired.topics[name].configs) if desired.topics else {}
    now: list[Any] = [*configs, *map(list, desired.acls)]
    dropped = [each for each in before if each not in now]
    if dropped and desired.topics:
        topic = Session(run, source).observed.topics.get(name)
        others = {key: value for key, value in (topic.configs if topic else {}).items() if key not in dropped}
        desired.topics[name] = desired.topics[name]._replace(configs=others | configs)
    elif dropped:
        desired.absent["acls"] = _own_acls(name, dropped)
    session = Session(run, source, prune=bool(dropped), written=written)
    session.check()
    if (both := [*now, *dropped]) != managed(body):
        remember(both)
    warnings = execute(session)
    if dropped:
        remember(now)
    return warnings


def delete(run: Run, body: Body) -> None:
    """Delete the resource's object, and the ACLs that it set. Raises RpkError."""
    name = object_name(body)
    source = source_of({"absent": {SECTIONS[body["kind"]]: [name]}}, {})
    if body["kind"] == "User":
        source.desired.absent["acls"] = _own_acls(name, managed(body) or [])
    session = Session(run, source, prune=True)
    session.check()
    execute(session)


def _own_acls(user: str, saved: list[Any]) -> frozenset[Acl]:
    return frozenset(Acl(*each)._replace(principal=f"User:{user}") for each in saved)


def _sections(body: Body) -> dict[str, Any]:
    spec, name = body["spec"], object_name(body)

    def entry(*keys: str) -> dict[str, Any]:
        # A resource cannot name files or variables of the operator.
        return {"name": name, **{key: spec[key] for key in keys if key in spec}}

    if body["kind"] == "Topic":
        return {"topics": [entry("partitions", "replicas", "configs")]}
    if body["kind"] == "Schema":
        return {"schemas": [entry("schema", "type", "references", "compatibility")]}
    acls = spec.get("acls", [])
    if any("principal" in each for each in acls):
        raise UsageError("the ACLs of a User apply to that user", hint="remove principal")
    return {
        "users": [{**entry("mechanism"), "password": {"env": "PASSWORD"}}],
        "acls": [{**each, "principal": f"User:{name}"} for each in acls],
    }
