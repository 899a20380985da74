"""Topic config validation shared by CreateTopics and AlterTopicConfigs."""

from collections.abc import Mapping, Sequence

from engine.config.cluster_config import CLUSTER_PROPERTIES
from engine.controller.decisions.decision import TopicChangeRefused
from engine.controller.decisions.limits import TOPIC_CONFIG_CHARS_MAX
from engine.controller.decisions.racks import empty_racks_warning
from engine.controller.tables.state import ClusterState
from engine.model.topic_config import (
    SCHEMA_CHECKS,
    SCHEMA_MODES,
    STORAGE_MODE,
    TOPIC_PROPERTIES,
    InvalidConfig,
    format_topic_config,
    parse_topic_config,
)
from engine.model.topic_properties import IMPORT_SOURCE
from engine.wire.error_codes import ErrorCode

REPLICATION_FACTOR = "replication.factor"
SEGMENT_BYTES_MIN = "log_segment_size_min"
REMOTE_DEFAULTS = {
    "redpanda.remote.write": "cloud_storage_enable_remote_write",
    "redpanda.remote.read": "cloud_storage_enable_remote_read",
}
REMOTE = ("redpanda.remote.write", "redpanda.remote.read", "remote.storage.enable")
"""Topic configs that turn on the use of object storage."""
COPY_DISABLE = "remote.log.copy.disable"
DEFAULT_MODE = "default_redpanda_storage_mode"
UPLOADING = ("redpanda.remote.write", "remote.storage.enable")
"""Topic configs that turn on uploads."""
ICEBERG_MODE = "redpanda.iceberg.mode"
VALIDATION = "enable_schema_id_validation"
WARNING_CHARS_MAX = 2_000
TOMBSTONES_KEPT_WARNING = (
    "delete.retention.ms has no effect on topics in object storage: they keep their tombstones"
)


def checked_configs(configs: Sequence[tuple[str, str | None]]) -> dict[str, str]:
    """Validate the configs and return them by name. Raises `TopicChangeRefused` (40).

    As in Apache Kafka, the last value of a repeated name counts.
    """
    checked: dict[str, str] = {}
    for name, value in dict(configs).items():
        if value is None:
            raise TopicChangeRefused(ErrorCode.INVALID_CONFIG, f"config {name[:200]!r} has no value")
        checked[name] = check_config(name, value)
    check_config_size(checked)
    return checked


def check_config(name: str, value: str) -> str:
    """Validate a config and return the value to store. Raises `TopicChangeRefused` (40).

    Whole numbers sent as floats are stored as integers, so that other clients can parse them.
    """
    try:
        parsed = parse_topic_config(name, value)
    except InvalidConfig as error:
        raise TopicChangeRefused(ErrorCode.INVALID_CONFIG, error.message) from error
    return str(parsed) if type(parsed) is int else value


def check_supported_by_all_brokers(state: ClusterState, configs: Mapping[str, str]) -> None:
    """Raise `TopicChangeRefused` (40) for a value that brokers of the previous release in the cluster would ignore."""
    for name, value in configs.items():
        entry = TOPIC_PROPERTIES[name]
        if state.features.version < (entry.ignored_before or 0) and value != str(entry.default):
            raise TopicChangeRefused(
                ErrorCode.INVALID_CONFIG,
                f"{name}={value} needs cluster version {entry.ignored_before}, and the cluster is at "
                f"{state.features.version}: upgrade all brokers, and leave features_auto_enable at true",
            )


def check_schema_validation(state: ClusterState, configs: Mapping[str, str]) -> None:
    """Raise `TopicChangeRefused` (40) if the topic enables schema id validation that the cluster would not perform."""
    mode = str(state.config.values.get(VALIDATION, "none"))
    for switches in SCHEMA_CHECKS.values():
        for index, (name, _) in enumerate(switches):
            if configs.get(name, "false").lower() != "true":
                continue
            if index >= SCHEMA_MODES.get(mode, 0):
                required_mode = "compat" if index else "redpanda"
                reason = f"the cluster property {VALIDATION} is {mode}: set it to {required_mode} first"
                raise TopicChangeRefused(ErrorCode.INVALID_CONFIG, f"{name}=true has no effect: {reason}")


def with_object_storage(state: ClusterState, configs: Mapping[str, str]) -> dict[str, str]:
    """Add the cluster's object storage defaults to a new topic's configs, unless the topic specifies its own.

    The defaults are stored with the topic, so later changes of the cluster properties do not affect it.
    """
    result = dict(configs)
    cluster = state.config.values
    if cluster.get("cloud_storage_enabled") is not True:
        return result
    if "remote.storage.enable" in configs or STORAGE_MODE in configs:
        return result
    mode = str(cluster.get(DEFAULT_MODE, "unset"))
    if mode == "cloud" and is_compacted(state, configs):
        return result
    if mode != "unset" and not any(name in configs for name in REMOTE):
        return {**result, STORAGE_MODE: mode}
    for name, default in REMOTE_DEFAULTS.items():
        if cluster.get(default) is True:
            result.setdefault(name, "true")
    return result


def is_compacted(state: ClusterState, configs: Mapping[str, str]) -> bool:
    """Return whether a topic with these configs is compacted."""
    return "compact" in (configs.get("cleanup.policy") or str(state.config.values.get("log_cleanup_policy")))


def first_enabled(configs: Mapping[str, str], names: Sequence[str]) -> str | None:
    """Return the first of `names` that is set to true, or None."""
    return next((name for name in names if configs.get(name, "false").lower() == "true"), None)


def object_storage_config(configs: Mapping[str, str], names: Sequence[str] = REMOTE) -> str | None:
    """Return the config that makes the topic use object storage, as NAME=VALUE, or None.

    `names` are the boolean configs to check if the topic has no storage mode.
    """
    mode = configs.get(STORAGE_MODE, "unset")
    if mode == "unset":
        name = first_enabled(configs, names)
        return None if name is None else f"{name}=true"
    return None if mode == "local" else f"{STORAGE_MODE}={mode}"


def storage_mode_refusal(after: Mapping[str, object]) -> str | None:
    """Return an error if the properties `after` default new topics to object storage without enabling it."""
    mode = after.get(DEFAULT_MODE, "unset")
    if mode in {"unset", "local"} or after.get("cloud_storage_enabled") is True:
        return None
    return f"{DEFAULT_MODE}={mode} needs object storage: set cloud_storage_enabled too"


def compaction_refusal(state: ClusterState, after: Mapping[str, object]) -> str | None:
    """Return an error if the new `log_cleanup_policy` would compact topics in object storage that cannot be
    compacted.
    """
    name = "log_cleanup_policy"
    if after.get(name) == state.config.values.get(name) or "compact" not in str(after.get(name)):
        return None
    affected = sorted(
        topic.name
        for topic in state.topics.by_name.values()
        if "cleanup.policy" not in topic.configs and topic.configs.get(STORAGE_MODE) == "cloud"
    )
    if not affected:
        return None
    more = f" and {len(affected) - 3} more" if len(affected) > 3 else ""
    reason = f"topics with {STORAGE_MODE}=cloud cannot be compacted"
    return f"{reason}: set cleanup.policy=delete on {', '.join(affected[:3])}{more} first"


def check_object_storage(state: ClusterState, configs: Mapping[str, str]) -> None:
    """Raise `TopicChangeRefused` (40) if the topic enables object storage but cannot use it."""
    check_storage_conflicts(state, configs)
    if switch := object_storage_config(configs):
        _check_service(
            state,
            switch,
            enabled="cloud_storage_enabled",
            otherwise="the cluster has no object storage: set cloud_storage_enabled and cloud_storage_bucket first",
        )


def check_storage_conflicts(state: ClusterState, configs: Mapping[str, str]) -> None:
    """Raise `TopicChangeRefused` (40) if the topic's other configs rule out its use of object storage."""
    switch = object_storage_config(configs)
    if switch is None:
        return
    if is_compacted(state, configs) and configs.get(STORAGE_MODE) == "cloud":
        raise TopicChangeRefused(
            ErrorCode.INVALID_CONFIG,
            f"{switch}: such topics cannot be compacted: set cleanup.policy=delete",
        )
    if configs.get(STORAGE_MODE) == "cloud" and IMPORT_SOURCE in configs:
        raise TopicChangeRefused(
            ErrorCode.INVALID_CONFIG, f"{switch}: such topics cannot be imported: use tiered"
        )
    if configs.get(STORAGE_MODE) == "cloud" and first_enabled(configs, (COPY_DISABLE,)):
        raise TopicChangeRefused(
            ErrorCode.INVALID_CONFIG,
            f"{switch}: such topics upload every record: remove {COPY_DISABLE}=true",
        )


def check_iceberg(state: ClusterState, configs: Mapping[str, str]) -> None:
    """Raise `TopicChangeRefused` (40) if the topic enables an Iceberg table but the cluster does not write them."""
    mode = configs.get(ICEBERG_MODE, "disabled")
    if mode == "disabled":
        return
    _check_service(
        state,
        f"{ICEBERG_MODE}={mode}",
        enabled="iceberg_enabled",
        otherwise="the cluster writes no Iceberg tables: set the cluster property iceberg_enabled first",
    )


def _check_service(state: ClusterState, switch: str, *, enabled: str, otherwise: str) -> None:
    """Raise `TopicChangeRefused` (40) for the config `switch` (NAME=VALUE) unless the property `enabled` is true."""
    if state.config.values.get(enabled) is not True:
        raise TopicChangeRefused(ErrorCode.INVALID_CONFIG, f"{switch}: {otherwise}")


def config_warnings(state: ClusterState, configs: Mapping[str, str]) -> str | None:
    """Return warnings about the configs, such as one that has no effect or a segment size below the minimum."""
    warnings = [
        f"{name} is accepted without effect: {entry.inert}"
        for name in configs
        if (entry := TOPIC_PROPERTIES[name]).inert is not None
        and (entry.default is None or configs[name] != format_topic_config(entry.default))
    ]
    minimum = state.config.values.get(SEGMENT_BYTES_MIN, CLUSTER_PROPERTIES[SEGMENT_BYTES_MIN].default)
    if (
        "delete.retention.ms" in configs
        and is_compacted(state, configs)
        and object_storage_config(configs, UPLOADING)
    ):
        warnings.append(TOMBSTONES_KEPT_WARNING)
    if warning := empty_racks_warning(state, configs):
        warnings.append(warning)
    requested = configs.get("segment.bytes")
    if requested is not None and isinstance(minimum, int) and int(requested) < minimum:
        warnings.append(
            f"segments will have {minimum} bytes, not {requested}: {SEGMENT_BYTES_MIN} is the minimum"
        )
    return "; ".join(warnings)[:WARNING_CHARS_MAX] or None


def check_config_size(configs: Mapping[str, str]) -> None:
    """Raise `TopicChangeRefused` (40) if a topic's configs together are too long for one record."""
    characters = sum(len(name) + len(value) for name, value in configs.items())
    if characters > TOPIC_CONFIG_CHARS_MAX:
        raise TopicChangeRefused(
            ErrorCode.INVALID_CONFIG,
            f"the topic's configs have {characters} characters, more than {TOPIC_CONFIG_CHARS_MAX}",
        )


def is_list_config(name: str) -> bool:
    """Return whether the config supports the APPEND and SUBTRACT operations."""
    entry = TOPIC_PROPERTIES.get(name)
    return entry is not None and entry.is_list
