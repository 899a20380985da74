"""The steps for topics. A topic is never recreated. Pure."""

from collections.abc import Iterator
from decimal import Decimal, InvalidOperation

from engine.model.topic_properties import TOPIC_PROPERTIES
from rpk.client.kafka.data_loss import config_loss
from rpk.declarative.state import Desired, Observed, Topic
from rpk.declarative.steps import CREATE, DELETE, RESET, UPDATE, Change, Refusal, Step

STORAGE_CONFIGS = ("redpanda.remote.read", "redpanda.remote.write", "redpanda.storage.mode")
"""The tiered storage configs. A cluster copies its defaults into each new topic, so a reset would disable
tiered storage.
"""
PLACEMENT_RACKS = "placement.racks"
_RECOVERY = "redpanda.remote.recovery"
"""A config that applies only at creation and is not stored with the topic."""
CREATE_ONLY = {name for name, each in TOPIC_PROPERTIES.items() if each.effect == "create_only"} - {_RECOVERY}
"""Read-only configs that are needed to create the topic again, such as the bucket of a read replica."""


def topic_steps(
    desired: Desired, observed: Observed, *, defaults_change: bool = False
) -> Iterator[Step | Refusal | str]:
    """Yield the steps, refusals and notes for topics. `defaults_change` is true if the plan also changes
    cluster properties.
    """
    for name, declared in desired.topics.items():
        if (existing := observed.topics.get(name)) is not None:
            # Redpanda, which has its own configs but no replication.factor, reports an override that equals
            # the default as the default. Setting it would never converge, so that waits until defaults change.
            hides_overrides = not observed.can_change_replicas and STORAGE_CONFIGS[0] in existing.effective
            pin = defaults_change or not hides_overrides
            if defaults_change:
                existing = existing._replace(fallbacks={})
            yield from _changed(name, declared, existing, can_move=observed.can_change_replicas, pin=pin)
            continue
        counts = {"partitions": declared.partitions, "replicas": declared.replicas}
        values = {**{key: str(count) for key, count in counts.items() if count}, **declared.configs}
        yield Step(
            "topics", CREATE, name, tuple(Change(key, None, new) for key, new in values.items()), declared
        )
    used = {
        topic
        for name, each in (*observed.transforms.items(), *desired.transforms.items())
        if not desired.deletes("transforms", name)
        for topic in (
            each.settings["input_topic"],
            each.settings["dead_letter_topic"],
            *each.settings["output_topics"],
        )
    }
    for name, existing in observed.topics.items():
        if not desired.deletes("topics", name):
            continue
        if existing.internal or name in used:
            if name in desired.absent.get("topics", ()):
                yield f"topic {name} is not deleted, because {'it is internal' if existing.internal else 'a transform uses it'}"
        else:
            loss = "its records are deleted"
            yield Step("topics", DELETE, name, payload=existing.topic_id, warning=loss, irreversible=loss)


def _changed(
    name: str, declared: Topic, existing: Topic, *, can_move: bool, pin: bool
) -> Iterator[Step | Refusal]:
    partitions = declared.partitions if declared.partitions != existing.partitions else None
    replicas = declared.replicas if declared.replicas != existing.replicas else None
    if partitions and partitions < (existing.partitions or 0):
        hint = f"set partitions: {existing.partitions}, or declare a new topic"
        problem = (
            f"topic {name} keeps its {existing.partitions} partitions: the partition count cannot be reduced"
        )
        yield Refusal("topics", name, problem, hint, ("partitions",))
        partitions = None
    if replicas and not can_move:
        problem = f"topic {name} keeps its {existing.replicas} replica(s): this cluster cannot change them through a config"
        yield Refusal(
            "topics", name, problem, "reassign its partitions with the cluster's own tools", ("replicas",)
        )
        replicas = None
    # A declared value that is only inherited would change with the default, so it is set on the topic.
    current = {**existing.defaults, **existing.configs}
    inherited = {
        key
        for key, value in declared.configs.items()
        if pin and key not in existing.configs and same_config(current.get(key), value)
    } - CREATE_ONLY
    configs = {
        key: value
        for key, value in declared.configs.items()
        if key != _RECOVERY and (key in inherited or not same_config(current.get(key), value))
    }
    changes = [
        *([Change("partitions", str(existing.partitions), str(partitions))] if partitions else []),
        *([Change("replicas", str(existing.replicas), str(replicas))] if replicas else []),
        *(Change(key, current.get(key), value) for key, value in configs.items()),
    ]
    if changes:
        loss = _losses([each for each in changes if each.key not in inherited])
        changes = [
            each._replace(old=f"{each.old} (default)") if each.key in inherited else each for each in changes
        ]
        growth = "partitions cannot be removed, and keys map to other partitions" if partitions else ""
        both = "; ".join(filter(None, (loss, growth)))
        yield Step("topics", UPDATE, name, tuple(changes), Topic(partitions, replicas, configs), both, both)
    if extra := [
        Change(key, value, None)
        for key, value in existing.configs.items()
        if key not in declared.configs and key not in STORAGE_CONFIGS and key not in CREATE_ONLY
    ]:
        loss = _losses([each._replace(new=existing.fallbacks.get(each.key)) for each in extra])
        yield Step("topics", RESET, name, tuple(extra), None, loss, loss)


def _losses(changes: list[Change]) -> str:
    return "; ".join(filter(None, (config_loss(*change) for change in changes)))


def same_config(reported: str | None, declared: str) -> bool:
    """Whether two values mean the same, although brokers rewrite numbers, booleans and lists."""
    return reported is not None and _normalized(reported) == _normalized(declared)


def _normalized(text: str) -> object:
    text = text.strip()
    try:
        if (number := Decimal(text)).is_finite():
            return number
    except InvalidOperation:
        pass
    if text.lower() in ("true", "false"):
        return text.lower()
    items = [item.strip() for item in text.split(",")]
    return sorted(items) if set(items) == {"compact", "delete"} else items
