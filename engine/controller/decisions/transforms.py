"""Decisions for deploying, changing and deleting data transforms.

The rules and the prefixes of the error messages match Redpanda's Admin API.
"""

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import replace

from engine.controller.decisions.commands import ChangeTransform, DeleteTransform, DeployTransform
from engine.controller.decisions.decision import Decision
from engine.controller.decisions.limits import Limits
from engine.controller.tables.state import ClusterState
from engine.controller.tables.topics import READ_REPLICA
from engine.controller.tables.transforms import (
    DEAD_LETTER,
    FROM_END,
    FROM_START,
    SKIP,
    STOP,
    TIMESTAMP,
    Transform,
    TransformRemoved,
    TransformSet,
)
from engine.model.host_port import host_and_port
from engine.model.topic_config import STORAGE_MODE
from engine.model.topic_name import SYSTEM_TOPICS, topic_name_error

NAME_BYTES_MAX = 128
OUTPUTS_MAX = 8
VARIABLES_MAX = 128
HOSTS_MAX = 16
KEY_BYTES_MAX = 128
VALUE_BYTES_MAX = 2048
COMPRESSIONS = ("none", "gzip", "snappy", "lz4", "zstd")
RESERVED_PREFIX = "REDPANDA_"
UNKNOWN = "Transform does not exist"


def decide_deploy(state: ClusterState, command: DeployTransform, limits: Limits) -> Decision:
    """Create a transform, or replace the code and environment of an existing one with the same topics."""
    new = command.transform
    before = state.transforms.by_name.get(new.name)
    problem = _name_error(new) or _definition_error(new) or _on_write_error(state, new)
    if before is not None and (before.input_topic, before.output_topics) != (
        new.input_topic,
        new.output_topics,
    ):
        return _refused(
            "Invalid update to transform, topic configuration cannot change: "
            f"{new.name} goes from {before.input_topic} to {', '.join(before.output_topics)}; "
            "delete it first, or deploy under another name"
        )
    if problem is None and (before is None or new.dead_letter not in {"", before.dead_letter}):
        problem = _topics_error(state, new, limits) or _cycle_error(state.transforms.by_name.values(), new)
        if problem is None and before is None and len(state.transforms.by_name) >= limits.transforms_max:
            return _refused(
                f"The limit of transforms has been reached ({limits.transforms_max}), more memory must be configured "
                "via `data_transforms_per_core_memory_reservation`"
            )
    if problem is not None:
        return _refused(f"Invalid create transform configuration: {problem}")
    problem = environment_error(new.environment)
    if problem is not None:
        return _refused(f"Invalid transform environment: {problem}")
    if before is not None:
        # The committed offsets remain valid, so keep the id and the start position.
        new = replace(
            new,
            transform_id=before.transform_id,
            start=before.start,
            start_value=before.start_value,
            first_added_partition=before.first_added_partition,
        )
    return Decision(records=[] if command.validate_only else [TransformSet(transform=new)])


def decide_change(state: ClusterState, command: ChangeTransform) -> Decision:
    """Pause or resume a transform, or change its environment or compression."""
    before = state.transforms.by_name.get(command.name)
    if before is None:
        return Decision(records=[], refusal=UNKNOWN, unknown=True)
    if command.environment is not None:
        problem = environment_error(command.environment)
        if problem is not None:
            return _refused(f"Invalid transform environment: {problem}")
    if command.compression is not None and command.compression not in COMPRESSIONS:
        return _refused(f"Invalid transform configuration: {_compression_error(command.compression)}")
    after = replace(
        before,
        paused=before.paused if command.paused is None else command.paused,
        environment=before.environment if command.environment is None else command.environment,
        compression=before.compression if command.compression is None else command.compression,
    )
    if after.on_write and after != before:
        return _refused(
            "an on-write transform cannot be paused or changed in place: deploy it again, or delete it"
        )
    return Decision(records=[] if after == before else [TransformSet(transform=after)])


def decide_delete_transform(state: ClusterState, command: DeleteTransform) -> Decision:
    """Delete a transform. The caller removes its offsets and code."""
    if command.name not in state.transforms.by_name:
        return Decision(records=[], refusal=UNKNOWN, unknown=True)
    return Decision(records=[TransformRemoved(name=command.name)])


def environment_error(environment: Sequence[tuple[str, str]]) -> str | None:
    """Return why a transform's environment variables are invalid, or None."""
    if len(environment) > VARIABLES_MAX:
        return f"{len(environment)} variables, the limit is {VARIABLES_MAX}"
    seen: set[str] = set()
    for key, value in environment:
        shown = repr(key[:100])
        if not 1 <= _bytes(key) <= KEY_BYTES_MAX:
            return f"the name {shown} has {_bytes(key)} bytes, it needs 1 to {KEY_BYTES_MAX}"
        if "=" in key or _has_control(key):
            return f"the name {shown} has an equals sign or a control character in it"
        if key.startswith(RESERVED_PREFIX):
            return f"the name {shown} begins with {RESERVED_PREFIX}, which is reserved"
        if not 1 <= _bytes(value) <= VALUE_BYTES_MAX:
            return f"the value of {shown} has {_bytes(value)} bytes, it needs 1 to {VALUE_BYTES_MAX}"
        if _has_control(value):
            return f"the value of {shown} has a control character in it"
        if key in seen:
            return f"{shown} is given twice"
        seen.add(key)
    return None


def _name_error(new: Transform) -> str | None:
    if not 1 <= _bytes(new.name) <= NAME_BYTES_MAX:
        return f"the name has {_bytes(new.name)} bytes, it needs 1 to {NAME_BYTES_MAX}"
    if _has_control(new.name):
        return "the name has a control character in it"
    if not new.name.strip():
        return "the name contains only spaces"
    return None


def _definition_error(new: Transform) -> str | None:
    """Return the first error in the transform's definition that does not depend on the cluster state."""
    outputs = new.output_topics
    if not 1 <= len(outputs) <= OUTPUTS_MAX:
        return f"{len(outputs)} output topics, it needs 1 to {OUTPUTS_MAX}"
    if len(set(new.written_topics)) < len(new.written_topics):
        return "an output topic is given twice"
    if new.compression not in COMPRESSIONS:
        return _compression_error(new.compression)
    if new.start not in {TIMESTAMP, FROM_START, FROM_END} or new.start_value < 0:
        return f"there is no offset {new.start[:100]!r} {new.start_value}"
    if new.on_error not in {STOP, SKIP, DEAD_LETTER} or (new.on_error == DEAD_LETTER) != bool(
        new.dead_letter
    ):
        return "on_error is stop, skip, or dead-letter with a topic"
    return _hosts_error(new)


def on_write_conflict(name: str, configs: Mapping[str, str]) -> str | None:
    """Return why a topic with these configs cannot have an on-write transform, or None."""
    if configs.get(STORAGE_MODE) == "cloud":
        return f"a topic with {STORAGE_MODE}=cloud cannot have an on-write transform; use a tiered topic"
    if READ_REPLICA in configs:
        return f"topic {name} is a read replica: deploy the transform in the cluster that owns the topic"
    return None


def _on_write_error(state: ClusterState, new: Transform) -> str | None:
    if not new.on_write:
        return None
    name, topic = new.input_topic, state.topics.by_name.get(new.input_topic)
    if (other := state.transforms.on_write(name)) is not None and other.name != new.name:
        return f"{name} already has the on-write transform {other.name}: replace it with --name {other.name}"
    if problem := topic_name_error(name) if topic is None else on_write_conflict(name, topic.configs):
        return problem
    if new.on_error != STOP or new.allowed_hosts or new.compression != "none":
        return (
            "an on-write transform rejects a failed batch, calls no host and keeps the producer's compression: "
            "remove --on-error, --allow-host and --compression"
        )
    return None


def _hosts_error(new: Transform) -> str | None:
    if new.allowed_hosts and new.language == "webassembly":
        return (
            "allowed_hosts are for JavaScript and Python: a WebAssembly module has no function to call them"
        )
    if len(new.allowed_hosts) > HOSTS_MAX:
        return f"{len(new.allowed_hosts)} allowed hosts, the limit is {HOSTS_MAX}"
    for host in new.allowed_hosts:
        try:
            host_and_port(host)
        except ValueError as error:
            return f"the allowed host {error}"
    return None


def _compression_error(name: str) -> str:
    return f"there is no compression {name[:100]!r}, only {', '.join(COMPRESSIONS)}"


def missing_topic(name: str) -> str:
    """Return the error for a topic that does not exist. rpk transform deploy parses it for its hint."""
    return f"topic {name[:300]!r} does not exist"


def _topics_error(state: ClusterState, new: Transform, limits: Limits) -> str | None:
    for name in (new.input_topic, *new.written_topics):
        topic = state.topics.by_name.get(name)
        if topic is None and new.on_write:
            continue  # the transform applies as soon as the topic is created
        if topic is None:
            return missing_topic(name)
        if topic.internal:
            return f"{name} is an internal topic"
        if all(partition.disabled for partition in topic.partitions):
            return f"topic {name} is disabled"
        if state.mounts.is_leaving(topic.topic_id):
            return f"topic {name} is being unmounted"
        if READ_REPLICA in topic.configs:
            return f"topic {name} is a read replica: deploy the transform in the cluster that owns the topic"
    for name in new.written_topics:
        if name in SYSTEM_TOPICS or name in limits.noproduce_topics:
            return f"transforms may not write topic {name}"
    return None


def _cycle_error(others: Iterable[Transform], new: Transform) -> str | None:
    """Return an error if records could flow back to the new transform's input through any chain of transforms."""
    flows: dict[str, set[str]] = {}
    for transform in (*others, new):
        flows.setdefault(transform.input_topic, set()).update(transform.written_topics)
    if not new.on_write and _reaches(flows, new.written_topics, new.input_topic):
        return f"records written to {', '.join(new.written_topics)} would come back to {new.input_topic} (a cycle)"
    return None


def _reaches(flows: dict[str, set[str]], starts: Collection[str], target: str) -> bool:
    seen, waiting = set(starts), list(starts)
    while waiting:
        topic = waiting.pop()
        if topic == target:
            return True
        following = flows.get(topic, set()) - seen
        seen |= following
        waiting += following
    return False


def _bytes(text: str) -> int:
    return len(text.encode("utf-8", "surrogatepass"))


def _has_control(text: str) -> bool:
    return any(ord(char) < 0x20 or 0x7F <= ord(char) < 0xA0 or 0xD800 <= ord(char) < 0xE000 for char in text)


def _refused(reason: str) -> Decision:
    return Decision(records=[], refusal=reason)
