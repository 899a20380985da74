"""Topic configs of a copy's destination: those that a new topic inherits, and those that an existing one must
not have.

A new destination is "held" during the copy: retention, compaction and timestamp rewriting and limits are
disabled, so that every record can be read back. The source's values are applied after verification.
"""

import math
from typing import TYPE_CHECKING

from engine.model.topic_properties import TOPIC_PROPERTIES, Rules
from rpk.out.errors import OperationFailed

if TYPE_CHECKING:
    from collections.abc import Mapping

    from rpk.client.kafka.configs import Config
    from rpk.topic.produce_limits import TopicLimits

    Configs = Mapping[str, Config]

_UNLIMITED = str(2**63 - 1)
HOLD = {
    # 140 years. This exact value marks an unfinished copy, so that a later run needs no other state.
    "retention.ms": "4444444444444",
    "retention.bytes": "-1",
    "cleanup.policy": "delete",
    "message.timestamp.type": "CreateTime",
    "message.timestamp.before.max.ms": _UNLIMITED,
    "message.timestamp.after.max.ms": _UNLIMITED,
}


def rules(name: str) -> Rules:
    """Return the rules of a config. One that only another kind of broker knows is ordinary."""
    known = TOPIC_PROPERTIES.get(name)
    return Rules() if known is None else known.rules


def value(configs: Configs, name: str, default: str = "") -> str:
    """Return the effective value of a config."""
    config = configs.get(name)
    return default if config is None or config.value is None else config.value


def is_held(configs: Configs) -> bool:
    """Whether a copy created the topic and has not finished."""
    return value(configs, "retention.ms") == HOLD["retention.ms"]


def is_deferred(name: str) -> bool:
    """Whether a config is set only after the copy. Schema validation would look for subjects of the new name."""
    return name in HOLD or name == "message.timestamp.difference.max.ms" or name.endswith(".validation")


def inherited(source: Configs, replicas: int, *, same_cluster: bool) -> dict[str, str]:
    """Return the final configs of a new destination with this replication factor."""
    final = {
        name: config.value
        for name, config in source.items()
        if config.value is not None
        and rules(name).on_copy != "never"
        and (not config.is_default or (rules(name).on_copy == "pin" and not same_cluster))
    }
    if int(final.get("min.insync.replicas", 0)) > replicas:
        final["min.insync.replicas"] = str(replicas)
    return final


def is_lifetime(name: str) -> bool:
    """Whether a config limits how long records are kept; a negative value sets no limit."""
    return rules(name).on_migration == "lifetime"


def deletes_more(name: str, source: str, destination: str) -> bool:
    """Whether the destination's value of a config deletes records that the source's value keeps."""
    if name == "cleanup.policy":
        return any(each in destination and each not in source for each in ("delete", "compact"))
    return is_lifetime(name) and _lifetime(destination) < _lifetime(source)


def _lifetime(text: str) -> float:
    return math.inf if int(text) < 0 else int(text)


def retains_less(source: TopicLimits, destination: TopicLimits, name: str) -> bool:
    """Whether the destination's retention.ms or retention.bytes retains less than the source's."""
    limit, source_limit = destination.retention(name), source.retention(name)
    return limit is not None and (source_limit is None or limit < source_limit)


def check_existing(source: TopicLimits, destination: TopicLimits, alter: str) -> str | None:
    """Return any advice about an existing destination. Raises OperationFailed if it would change or drop the
    source's records.

    alter: the command that changes its configs, without --set.
    """
    name = destination.name
    if destination.configs.get("message.timestamp.type") == "LogAppendTime":
        raise OperationFailed(
            f"topic {name} would overwrite the record timestamps",
            cause="its message.timestamp.type is LogAppendTime",
            hint=f"{alter} --set message.timestamp.type=CreateTime, and restore it after the copy",
            name="DESTINATION_CONFLICT",
        )
    if "compact" in destination.configs.get("cleanup.policy", ""):
        fix = f"{alter} --set cleanup.policy=delete --set retention.ms=-1, and restore them after the copy"
        if "compact" not in source.configs.get("cleanup.policy", ""):
            raise OperationFailed(
                f"topic {name} would drop records that the source keeps",
                cause="the destination is compacted, but the source is not",
                hint=fix,
                name="DESTINATION_CONFLICT",
            )
        return f"verification will fail if {name} is compacted during the copy; to prevent this: {fix}"
    return None
