"""Warnings about planned changes that are valid, but probably not what was intended. Pure."""

from collections.abc import Iterator, Mapping, Sequence

from rpk.client.kafka.acls import Acl
from rpk.declarative.state import Observed, Topic
from rpk.declarative.steps import CREATE, DELETE, Step
from rpk.declarative.topic_steps import PLACEMENT_RACKS

_MIN_ISR, _MODE, _READ = "min.insync.replicas", "redpanda.storage.mode", "redpanda.remote.read"
_KAFKA_TIERED, _REMOTE_DELETE = "remote.storage.enable", "redpanda.remote.delete"
CHECKED_CONFIGS = (_MIN_ISR, _MODE, _READ)
"""The topic configs whose effective values the checks need."""
_HIDES = "consumers can no longer read the records that are only in object storage"


def likely_mistakes(steps: Sequence[Step], observed: Observed) -> list[str]:
    """Return the warnings for the steps of a plan."""
    warnings: list[str] = []
    topics: dict[str, dict[str, str | None]] = {}
    for step in steps:
        if step.kind == "acls" and step.action == CREATE:
            if asterisk := misplaced_asterisk(step.key):
                warnings.append("; ".join(asterisk))
        elif step.kind == "transforms":
            warnings += _originals(step, observed)
        elif step.kind == "topics" and step.action != DELETE:
            topics.setdefault(step.key, {}).update({each.key: each.new for each in step.changes})
        elif (
            (step.kind, step.key) == ("properties", "cloud_storage_enabled")
            and observed.effective.get(step.key)
            and not step.payload
        ):
            warnings.append(f"without cloud_storage_enabled, {_HIDES}")
    for name, changes in topics.items():
        warnings += (f"topic {name}: {each}" for each in _topic(observed.topics.get(name, Topic()), changes))
    return list(dict.fromkeys(warnings))


def _originals(step: Step, observed: Observed) -> Iterator[str]:
    """Warn of the originals that a topic stores before or after it has an on-write transform."""
    if step.action == DELETE and (settings := observed.transforms[step.key].settings).get("on_write"):
        yield f"without the on-write transform {step.key}, topic {settings['input_topic']} stores originals"
    elif step.action == CREATE and step.payload.settings.get("on_write") and not step.payload.before_topic:
        topic = step.payload.settings["input_topic"]
        yield f"the on-write transform {step.key} does not change the records that topic {topic} already has"


def misplaced_asterisk(acl: Acl) -> tuple[str, str] | None:
    """Return the problem and its fix if the ACL's name has an asterisk that is not a wildcard."""
    name = acl.resource_name or ""
    if not acl.has_misplaced_asterisk:
        return None
    start = name.partition("*")[0]
    hint = f"a prefix, use {start} with" if start else "all names, use a lone * without"
    return f"the asterisk in the ACL name {name} is not a wildcard", f"to match {hint} pattern: prefixed"


def _topic(existing: Topic, changes: Mapping[str, str | None]) -> Iterator[str]:
    before = {"replicas": str(existing.replicas or ""), **existing.effective, **existing.configs}
    after = {**before, **changes}
    replicas, minimum = after["replicas"] or "", (after.get(_MIN_ISR) or "").strip()
    is_changed = "replicas" in changes or _MIN_ISR in changes
    if is_changed and replicas.isdecimal() and minimum.isdecimal() and int(replicas) < int(minimum):
        yield f"{replicas} replica(s) are fewer than {_MIN_ISR} ({minimum}), so writes with acks=all may be rejected"
    if _reads_object_storage(before) and not _reads_object_storage(after):
        yield _HIDES
    if _value(before, PLACEMENT_RACKS) and not _value(after, PLACEMENT_RACKS):
        yield f"without {PLACEMENT_RACKS}, its replicas may move out of {before[PLACEMENT_RACKS]} to any broker"
    if _value(before, _REMOTE_DELETE) == "false" != _value(after, _REMOTE_DELETE):
        yield f"without {_REMOTE_DELETE}=false, deleting the topic also deletes its records in object storage"


def _value(configs: Mapping[str, str | None], key: str) -> str:
    return (configs.get(key) or "").strip().lower()


def _reads_object_storage(configs: Mapping[str, str | None]) -> bool:
    mode, *switches = (_value(configs, key) for key in (_MODE, _READ, _KAFKA_TIERED))
    return "true" in switches if mode in ("", "unset") else mode != "local"
