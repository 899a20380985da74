"""Per-group configs (IncrementalAlterConfigs with resource type GROUP): names, bounds and defaults.

As in Apache Kafka, a group need not exist to have configs, and keeps them when it is deleted.
"""

import re
from collections.abc import Mapping
from dataclasses import dataclass

from engine.model.config_value import (
    INT_MAX,
    LONG_MAX,
    ConfigValue,
    InvalidConfig,
    Validator,
    boolean,
    integer,
    matching,
    one_of,
    refuse,
    shown,
)
from engine.model.topic_name import topic_name_error
from engine.model.topic_properties import WITHOUT_EFFECT, PropertyType

DAY_MS = 86_400_000
GROUP_CONFIGS_MAX = 10_000
"""Maximum number of groups with config overrides."""


@dataclass(frozen=True, slots=True, kw_only=True)
class GroupProperty:
    """The definition of a group config."""

    name: str
    type: PropertyType
    default: ConfigValue
    """Used when neither the group nor the cluster sets a value."""
    validate: Validator
    documentation: str
    cluster_default: str | None = None
    """The cluster property that supplies the default."""
    inert: str | None = None
    """Why the config has no effect; None if it has one."""


BY_DURATION = "by_duration:"
_DURATION = re.compile(
    r"P(?=.)(?:(\d{1,6})D)?(?:T(?=.)(?:(\d{1,9})H)?(?:(\d{1,9})M)?(?:(\d{1,9}(?:\.\d{0,9})?)S)?)?",
    re.IGNORECASE,
)


def duration_ms(text: str) -> int | None:
    """Parse an ISO 8601 duration of days, hours, minutes and seconds, such as P1DT2H. Return None if it is invalid."""
    match = _DURATION.fullmatch(text)
    if match is None:
        return None
    days, hours, minutes, seconds = (float(part or 0) for part in match.groups())
    return int((((days * 24 + hours) * 60 + minutes) * 60 + seconds) * 1000)


def _offset_reset(name: str, raw: str) -> str:
    value = raw.strip()
    if value in {"latest", "earliest"} or (
        value.startswith(BY_DURATION) and duration_ms(value.removeprefix(BY_DURATION)) is not None
    ):
        return value
    raise refuse(name, raw, "latest, earliest or by_duration:PERIOD, such as by_duration:PT1H")


DEAD_LETTER_PREFIX = "dlq."
"""Required prefix of dead-letter topics, so that a user who can configure a group cannot make brokers write
to any topic.
"""


def _dead_letter_queue(name: str, raw: str) -> ConfigValue:
    value = raw.strip()
    if value and (not value.startswith(DEAD_LETTER_PREFIX) or topic_name_error(value) is not None):
        raise refuse(name, raw, f"empty, or a topic name with the prefix {DEAD_LETTER_PREFIX!r}")
    return value


def _inert(
    name: str, kind: PropertyType, default: ConfigValue, validate: Validator, reason: str
) -> GroupProperty:
    return GroupProperty(
        name=name,
        type=kind,
        default=default,
        validate=validate,
        documentation=f"An Apache Kafka group config.{WITHOUT_EFFECT}{reason}.",
        inert=reason,
    )


_AT_ONCE = "the coordinator computes each assignment immediately"
_NO_WARMUP = "the coordinator assigns no warm-up tasks"
_DELAY_MS = integer(0, INT_MAX)

GROUP_PROPERTIES: Mapping[str, GroupProperty] = {
    one.name: one
    for one in (
        GroupProperty(
            name="consumer.session.timeout.ms",
            type="int",
            default=45_000,
            validate=integer(1_000, DAY_MS),
            documentation="The session timeout of a group that uses the consumer protocol (group.protocol=consumer).",
            cluster_default="group_consumer_session_timeout_ms",
        ),
        GroupProperty(
            name="consumer.heartbeat.interval.ms",
            type="int",
            default=5_000,
            validate=integer(100, DAY_MS),
            documentation="The heartbeat interval of the group's members, capped at a third of the session timeout.",
            cluster_default="group_consumer_heartbeat_interval_ms",
        ),
        GroupProperty(
            name="share.session.timeout.ms",
            type="int",
            default=45_000,
            validate=integer(1_000, DAY_MS),
            documentation="The session timeout of a share group.",
            cluster_default="group_share_session_timeout_ms",
        ),
        GroupProperty(
            name="share.heartbeat.interval.ms",
            type="int",
            default=5_000,
            validate=integer(100, DAY_MS),
            documentation="The heartbeat interval of the group's members, capped at a third of the session timeout.",
            cluster_default="group_share_heartbeat_interval_ms",
        ),
        GroupProperty(
            name="share.record.lock.duration.ms",
            type="int",
            default=30_000,
            validate=integer(1_000, 3_600_000),
            documentation="The time for which a share group member holds a record before it can be delivered again.",
            cluster_default="group_share_record_lock_duration_ms",
        ),
        GroupProperty(
            name="share.delivery.count.limit",
            type="int",
            default=5,
            validate=integer(2, 10),
            documentation="The maximum number of attempts to deliver a record to a share group.",
            cluster_default="group_share_delivery_count_limit",
        ),
        GroupProperty(
            name="share.partition.max.record.locks",
            type="int",
            default=2_000,
            validate=integer(100, 10_000),
            documentation="The maximum number of records per partition that a share group has acquired or that await redelivery.",
            cluster_default="group_share_partition_max_record_locks",
        ),
        GroupProperty(
            name="share.auto.offset.reset",
            type="string",
            default="latest",
            validate=_offset_reset,
            documentation="The initial offset of a share group in a partition. by_duration:PERIOD starts at records of that age.",
        ),
        GroupProperty(
            name="share.isolation.level",
            type="string",
            default="read_uncommitted",
            validate=one_of("read_uncommitted", "read_committed"),
            documentation="Whether a share group receives records of open and aborted transactions.",
        ),
        GroupProperty(
            name="share.renew.acknowledge.enable",
            type="boolean",
            default=True,
            validate=boolean,
            documentation="Whether share group members can renew the acquisition lock on a record.",
        ),
        GroupProperty(
            name="errors.deadletterqueue.topic.name",
            type="string",
            default="",
            validate=_dead_letter_queue,
            documentation="The dead-letter topic for records that a share group rejects or that reach the delivery count limit. The topic must exist.",
        ),
        GroupProperty(
            name="errors.deadletterqueue.copy.record.enable",
            type="boolean",
            default=False,
            validate=boolean,
            documentation="Whether dead-letter records include the original key, value and headers. If false, they have only headers that identify the original record.",
        ),
        GroupProperty(
            name="streams.session.timeout.ms",
            type="int",
            default=45_000,
            validate=integer(1_000, DAY_MS),
            documentation="The session timeout of a streams group (group.protocol=streams).",
        ),
        GroupProperty(
            name="streams.heartbeat.interval.ms",
            type="int",
            default=5_000,
            validate=integer(100, DAY_MS),
            documentation="The heartbeat interval of a streams group's members, capped at a third of the session timeout.",
        ),
        GroupProperty(
            name="streams.num.standby.replicas",
            type="int",
            default=0,
            validate=integer(0, 2),
            documentation="The number of standby replicas of each stateful task.",
        ),
        _inert("consumer.assignment.interval.ms", "int", 0, _DELAY_MS, _AT_ONCE),
        _inert(
            "consumer.assignor.offload.enable", "boolean", default=False, validate=boolean, reason=_AT_ONCE
        ),
        _inert("share.assignment.interval.ms", "int", 0, _DELAY_MS, _AT_ONCE),
        _inert("share.assignor.offload.enable", "boolean", default=False, validate=boolean, reason=_AT_ONCE),
        _inert("streams.assignment.interval.ms", "int", 0, _DELAY_MS, _AT_ONCE),
        GroupProperty(
            name="streams.initial.rebalance.delay.ms",
            type="int",
            default=3_000,
            validate=_DELAY_MS,
            documentation="The time that an empty streams group waits for more members before it assigns tasks. "
            "The default applies only if the first member reports local state.",
            cluster_default="group_initial_rebalance_delay",
        ),
        _inert(
            "streams.assignor.name", "string", "sticky", one_of("sticky"), "there is only one task assignor"
        ),
        _inert(
            "streams.rack.aware.assignment.tags",
            "list",
            "",
            matching(r".{0,1000}", "a list of client tags"),
            "tasks are assigned without regard to client tags",
        ),
        _inert(
            "streams.assignor.offload.enable", "boolean", default=False, validate=boolean, reason=_AT_ONCE
        ),
        _inert("streams.num.warmup.replicas", "int", 0, integer(0, INT_MAX), _NO_WARMUP),
        _inert("streams.acceptable.recovery.lag", "long", 10_000, integer(0, LONG_MAX), _NO_WARMUP),
        _inert(
            "streams.task.offset.interval.ms",
            "int",
            60_000,
            integer(1, INT_MAX),
            "the interval at which members report task offsets is fixed",
        ),
    )
}
"""By name, in the order DescribeConfigs reports them."""

_SHARE_CLUSTER_DEFAULTS = {
    entry.name: entry.cluster_default
    for entry in GROUP_PROPERTIES.values()
    if entry.name.startswith("share.") and entry.cluster_default is not None
}


def with_share_defaults(configs: Mapping[str, str], cluster: Mapping[str, object]) -> Mapping[str, str]:
    """Return a group's overrides, plus the share group defaults that the validated cluster overrides set.

    Consumer group defaults have wider bounds than their group configs, so the coordinator applies those itself.
    """
    defaults = {name: str(cluster[key]) for name, key in _SHARE_CLUSTER_DEFAULTS.items() if key in cluster}
    return {**defaults, **configs} if defaults else configs


def parse_group_config(name: str, raw: str) -> ConfigValue:
    """Parse the value of a group config. Raises `InvalidConfig` for an unknown name or an invalid value."""
    entry = GROUP_PROPERTIES.get(name)
    if entry is None:
        from difflib import get_close_matches  # rarely needed

        near = get_close_matches(name[:256], GROUP_PROPERTIES, n=1)
        hint = f"; did you mean {near[0]}?" if near else ""
        raise InvalidConfig(name, f"unknown group config {shown(name)}{hint}")
    return entry.validate(name, raw)


def group_value(configs: Mapping[str, str], name: str) -> ConfigValue:
    """Return the group's own value of a config, or the default."""
    raw = configs.get(name)
    return GROUP_PROPERTIES[name].default if raw is None else parse_group_config(name, raw)


def group_number(configs: Mapping[str, str], name: str) -> int:
    """Return `group_value` for an integer config."""
    value = group_value(configs, name)
    return value if isinstance(value, int) else 0


def group_integer(configs: Mapping[str, str], name: str) -> int | None:
    """Return the group's own value of an integer config, or None if it is not set."""
    raw = configs.get(name)
    value = None if raw is None else parse_group_config(name, raw)
    return value if isinstance(value, int) else None
