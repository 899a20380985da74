"""Creating, configuring, growing, emptying and deleting topics."""

from collections.abc import Sequence
from typing import Annotated

import msgspec

from rpk.client import admin
from rpk.client.kafka import client as kafka
from rpk.client.kafka import config_changes
from rpk.client.kafka.client import KafkaClient
from rpk.client.kafka.configs import TOPIC, Config
from rpk.client.kafka.data_loss import inherited_value, topic_losses
from rpk.client.kafka.model import EARLIEST, LATEST, Topic
from rpk.client.kafka.permissions import require_permission
from rpk.client.kafka.topics import NewTopic
from rpk.console.api.topics import TopicParams, is_internal
from rpk.console.call import (
    POLL_S,
    Call,
    Int32,
    Json,
    Name,
    Names,
    Params,
    Plan,
    Step,
    pluralize,
    sentence,
)
from rpk.out.errors import OperationFailed, RpkError, result_or_raise
from rpk.topic.trim_prefix import missing_response, require_trimmable
from rpk.topic.usage import usage_of
from rpk.wasm.deployed import list_transforms

DEFAULT = "(default)"


class CreateParams(Params, frozen=True):
    """A topic to create. A null count uses the cluster's default. Configs are `KEY=VALUE`."""

    topic: Name
    partitions: Int32 | None = None
    replicas: Annotated[int, msgspec.Meta(ge=0, lt=1 << 15)] | None = None
    configs: Names = ()


class ConfigureParams(Params, frozen=True):
    """Configs to set, as `KEY=VALUE`, and keys to reset to their defaults."""

    topic: Name
    set: Names = ()
    reset: Names = ()


class GrowParams(Params, frozen=True):
    """A topic and its new partition count."""

    topic: Name
    partitions: Int32


def user_topic(client: KafkaClient, name: str) -> Topic:
    """Return a topic that the console may write to or delete. Raises RpkError."""
    (topic,) = client.named_topics([name])
    if is_internal(topic):
        raise OperationFailed(
            f"topic {name} is an internal topic",
            hint="use the command line to change it",
            name="INTERNAL_TOPIC",
        )
    return topic


def require_same_topic(client: KafkaClient, planned: Topic) -> None:
    """Raise RpkError if a topic was deleted or recreated since a plan described it."""
    if client.named_topics([planned.name])[0].topic_id != planned.topic_id:
        raise OperationFailed(
            f"topic {planned.name} was recreated since this plan", hint="review the change again"
        )


def create(call: Call, params: CreateParams) -> Plan:
    """Plan the creation of a topic, after the cluster has validated it."""
    configs = config_changes.pairs(params.configs, "config")
    numbers = [-1 if each is None else each for each in (params.partitions, params.replicas)]
    topic = NewTopic(params.topic, numbers[0], numbers[1], configs)
    with kafka.connect(call.run) as client:
        (validated,) = client.topics.create([topic], validate_only=True)
    result_or_raise(validated.error)

    def apply(call: Call) -> Json:
        with kafka.connect(call.run) as client:
            result_or_raise(client.topics.create([topic])[0].error)
        return {"message": f"Created topic {topic.name}."}

    flags = [
        word
        for flag, count in zip(("-p", "-r"), numbers, strict=True)
        if count > 0
        for word in (flag, str(count))
    ]
    flags += [word for key, value in configs.items() for word in ("-c", f"{key}={value}")]
    counts = {"partitions": validated.partitions, "replicas": validated.replicas}
    return Plan(
        summary=f"Create topic {topic.name}",
        steps=[
            *(Step(label, None, str(count) if count > 0 else DEFAULT) for label, count in counts.items()),
            *(Step(key, None, value) for key, value in configs.items()),
        ],
        warnings=client.broker_warnings,
        command=call.command("topic create", [topic.name], *flags),
        apply=apply,
    )


def configure(call: Call, params: ConfigureParams) -> Plan:
    """Plan changes to a topic's configs, after the cluster has validated them."""
    name, changes = params.topic, config_changes.changes(params.set, params.reset, (), ())
    with kafka.connect(call.run) as client:
        (topic,) = client.named_topics([name])
        before = result_or_raise(client.configs.describe(TOPIC, [name], synonyms=True)[name])
        result_or_raise(client.configs.alter(TOPIC, {name: changes}, validate_only=True)[name])
        warnings = topic_losses(client, topic, before, changes)

    def apply(call: Call) -> Json:
        with kafka.connect(call.run) as client:
            require_same_topic(client, topic)
            result_or_raise(client.configs.alter(TOPIC, {name: changes})[name])
        return {"message": f"Changed the configuration of {name}."}

    steps = [
        Step(
            str(row["key"]),
            row["old"],
            _default(before, str(row["key"])) if row["new"] is None else row["new"],
        )
        for row in config_changes.plan(before, changes)
    ]
    flags = [
        word
        for each in changes
        for word in (
            ("--delete", each.name) if each.value is None else ("--set", f"{each.name}={each.value}")
        )
    ]
    if warnings and is_internal(topic):
        raise OperationFailed(
            f"this change could delete records of the internal topic {name}",
            cause=warnings[0],
            hint="use the command line to change it",
            name="INTERNAL_TOPIC",
        )
    return Plan(
        summary=f"Change the configuration of {name}",
        steps=steps,
        warnings=[*client.broker_warnings, *warnings],
        confirmation=name if is_internal(topic) else "",
        command=call.command("topic alter-config", [name], *flags),
        apply=apply,
    )


def _default(configs: Sequence[Config], key: str) -> str:
    """Return the value that applies without the topic's override, if the broker reports one in the same unit."""
    value = next((inherited_value(config) for config in configs if config.name == key), None)
    return DEFAULT if value is None else f"{value} {DEFAULT}"


def grow(call: Call, params: GrowParams) -> Plan:
    """Plan an increase of a topic's partition count."""
    name, totals = params.topic, {params.topic: params.partitions}
    with kafka.connect(call.run) as client:
        planned = user_topic(client, name)
        result_or_raise(client.topics.set_partitions(totals, validate_only=True)[name])

    def apply(call: Call) -> Json:
        with kafka.connect(call.run) as client:
            require_same_topic(client, planned)
            result_or_raise(client.topics.set_partitions(totals)[name])
        return {"message": f"Topic {name} has {params.partitions} partitions."}

    return Plan(
        summary=f"Add partitions to {name}",
        steps=[Step("partitions", str(len(planned.partitions)), str(params.partitions))],
        warnings=["Keys will map to different partitions than before, and partitions cannot be removed."],
        command=call.command("topic set-partitions", [name], "-n", str(params.partitions)),
        apply=apply,
    )


def delete(call: Call, params: TopicParams) -> Plan:
    """Plan the deletion of a topic, naming the groups that read it."""
    name = params.topic
    with kafka.connect(call.run) as client:
        planned = user_topic(client, name)
        require_permission(client, name, "delete", f"cannot delete topic {name}")
        usage = usage_of(client, [planned], call.run.timeout_s())[name]
    _require_deletable(call, name)

    def apply(call: Call) -> Json:
        with kafka.connect(call.run) as client:
            require_same_topic(client, planned)
            result_or_raise(client.topics.delete([name])[name])
        return {"message": f"Deleted topic {name}."}

    return Plan(
        summary=f"Delete topic {name}",
        steps=[Step(name, usage.contents, None)],
        warnings=[*map(sentence, usage.readers), "This cannot be undone."],
        confirmation=name,
        command=call.command("topic delete", [name]),
        apply=apply,
    )


def _require_deletable(call: Call, name: str) -> None:
    """Raise OperationFailed if the Admin API shows that the cluster would refuse to delete the topic."""
    try:
        with admin.connect(call.run, timeout_s=POLL_S) as client:
            protected = client.config.values().get("kafka_nodelete_topics") or ()
            transforms = [] if name in protected else list_transforms(client)
    except RpkError:
        return  # no Admin API, or no transforms; the broker still enforces both rules
    if name in protected:
        raise OperationFailed(
            f"topic {name} may not be deleted",
            cause="it is listed in the cluster property kafka_nodelete_topics",
            hint="remove it from that property first",
            name="POLICY_VIOLATION",
        )
    for each in transforms:
        if name in (each["input_topic"], *each["output_topics"], each.get("dead_letter_topic")):
            raise OperationFailed(
                f"topic {name} is in use by the transform {each['name']}",
                hint="delete the transform first",
                name="POLICY_VIOLATION",
            )


def empty(call: Call, params: TopicParams) -> Plan:
    """Plan to delete a topic's current records. Those that are produced after the plan remain."""
    name = params.topic
    action = f"cannot empty topic {name}"
    with kafka.connect(call.run) as client:
        planned = user_topic(client, name)
        require_permission(client, name, "delete", action)
        require_trimmable(client, name, action)
        keys = [(name, each.index) for each in planned.partitions]
        starts, ends = (
            {
                key: result_or_raise(each).offset
                for key, each in client.offsets.list(dict.fromkeys(keys, at)).items()
            }
            for at in (EARLIEST, LATEST)
        )
        usage = usage_of(client, [planned], call.run.timeout_s())[name]
    targets = {key: ends[key] for key in keys if ends[key] > starts[key]}
    if not targets:
        raise OperationFailed(f"topic {name} is already empty")

    def apply(call: Call) -> Json:
        with kafka.connect(call.run) as client:
            require_same_topic(client, planned)
            results = client.topics.delete_records(targets)
        outcomes = [results.get(key, missing_response(*key)) for key in targets]
        if errors := [each for each in outcomes if isinstance(each, RpkError)]:
            emptied = len(targets) - len(errors)
            errors[
                0
            ].message = f"only {emptied} of {len(targets)} partitions were emptied: {errors[0].message}"
            raise errors[0]
        return {"message": f"Emptied topic {name}."}

    records = sum(end - starts[key] for key, end in targets.items())
    return Plan(
        summary=f"Empty topic {name}",
        steps=[Step(name, f"at most {pluralize(records, 'record')}", None)],
        warnings=[
            *map(sentence, usage.readers),
            "This cannot be undone. Records produced after this plan remain.",
        ],
        confirmation=name,
        command=call.command("topic trim-prefix", [name], "-o", "end"),
        apply=apply,
    )
