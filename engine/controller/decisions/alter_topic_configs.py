"""Decisions for IncrementalAlterConfigs (KIP-339) and the older AlterConfigs on topics."""

from collections import Counter
from collections.abc import Mapping, Sequence

from engine.controller.decisions.commands import (
    AlterTopicConfigs,
    ConfigChange,
    ConfigOperation,
    TopicConfigChanges,
    TopicOutcome,
)
from engine.controller.decisions.decision import TopicChangeRefused
from engine.controller.decisions.limits import Limits
from engine.controller.decisions.placement import Placement
from engine.controller.decisions.racks import PLACEMENT_RACKS, move_warning
from engine.controller.decisions.replaced_configs import replaced_configs
from engine.controller.decisions.replication_factor import decide_replication_factor
from engine.controller.decisions.state_topics import check_state_changes, retention_warning
from engine.controller.decisions.topic_configs import (
    COPY_DISABLE,
    ICEBERG_MODE,
    REMOTE,
    REPLICATION_FACTOR,
    WARNING_CHARS_MAX,
    check_config,
    check_config_size,
    check_iceberg,
    check_object_storage,
    check_schema_validation,
    check_storage_conflicts,
    check_supported_by_all_brokers,
    config_warnings,
    first_enabled,
    is_list_config,
    object_storage_config,
)
from engine.controller.tables.records import Record
from engine.controller.tables.state import ClusterState
from engine.controller.tables.topics import ReplicasSet, TopicConfigsSet, TopicMetadata
from engine.model.state_topic_policy import with_safe_policy
from engine.model.topic_config import (
    SCHEMA_CONTEXT,
    STORAGE_MODE,
    TOPIC_PROPERTIES,
    format_topic_config,
    schema_context,
    unknown_config,
)
from engine.model.topic_name import follows_internal_factor
from engine.model.topic_properties import IMPORT_SOURCE
from engine.wire.error_codes import ErrorCode

_STORAGE_CONFIGS = {*REMOTE, STORAGE_MODE, COPY_DISABLE, "cleanup.policy"}


def decide_alter_topic_configs(
    state: ClusterState, command: AlterTopicConfigs, limits: Limits
) -> tuple[list[TopicOutcome], list[Record]]:
    """Return one outcome per distinct topic name, in request order, and the records to write."""
    outcomes: list[TopicOutcome] = []
    records: list[Record] = []
    placement = Placement.of(state, limits.offline, unfit=limits.unfit)
    name_counts = Counter(topic.name for topic in command.topics)
    for request in {item.name: item for item in command.topics}.values():
        try:
            if name_counts[request.name] > 1:
                raise TopicChangeRefused(
                    ErrorCode.INVALID_REQUEST, f"the request names topic {request.name[:300]!r} twice"
                )
            topic = state.topics.by_name.get(request.name)
            if topic is None:
                raise TopicChangeRefused(
                    ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, f"there is no topic {request.name[:300]!r}"
                )
            configs = _altered(topic, request)
            new = {name: value for name, value in configs.items() if value != topic.configs.get(name)}
            check_supported_by_all_brokers(state, new)
            check_schema_validation(state, new)
            changed = {each.name: configs[each.name] for each in request.changes if each.name in configs}
            if any(change.name in _STORAGE_CONFIGS for change in request.changes):
                _check_storage(state, topic.configs, configs, changed)
            _check_delete_on_disable(topic.configs, configs)
            _check_mode(topic.configs.get(STORAGE_MODE, "unset"), configs.get(STORAGE_MODE, "unset"))
            if any(change.name == ICEBERG_MODE for change in request.changes):
                check_iceberg(state, configs)
            _check_schema_context(topic.configs, configs)
            allowed = placement.within(configs)
            replicas = (
                None
                if _is_config_sync(topic, request)
                else decide_replication_factor(state, topic, request, limits, allowed)
            )
            if PLACEMENT_RACKS in new:
                _check_racks(topic, replicas, allowed)
        except TopicChangeRefused as refusal:
            outcomes.append(TopicOutcome(name=request.name, error=refusal.code, message=refusal.message))
            continue
        warnings = filter(
            None,
            (
                config_warnings(state, changed),
                move_warning(state, topic, changed),
                retention_warning(topic.name, changed),
                _unknown_deleted(request.changes),
            ),
        )
        message = "; ".join(warnings)[:WARNING_CHARS_MAX] or None
        outcomes.append(
            TopicOutcome(name=request.name, topic_id=topic.topic_id, topic=topic, message=message)
        )
        if configs != topic.configs and not command.validate_only:
            records.append(TopicConfigsSet(topic_id=topic.topic_id, configs=configs))
        if replicas is not None and not command.validate_only:
            records.append(replicas)
    return outcomes, records


def _check_storage(
    state: ClusterState, before: Mapping[str, str], after: Mapping[str, str], changed: Mapping[str, str]
) -> None:
    """Raise `TopicChangeRefused` (40) for unusable storage configs. Tiering that merely stays on needs no bucket."""
    if object_storage_config(before) and not object_storage_config(changed):
        check_storage_conflicts(state, after)
    else:
        check_object_storage(state, after)


def _check_racks(topic: TopicMetadata, changed: ReplicasSet | None, allowed: Placement) -> None:
    """Raise `TopicChangeRefused` unless the balancer can move every replica into the topic's new racks."""
    if allowed.racks and follows_internal_factor(topic.name):
        raise TopicChangeRefused(
            ErrorCode.INVALID_CONFIG,
            f"{PLACEMENT_RACKS} cannot be set on {topic.name}: the cluster places its internal topics itself",
        )
    counts = {partition.index: len(partition.replicas) for partition in topic.partitions}
    counts.update((index, len(replicas)) for index, replicas, _ in (changed.partitions if changed else ()))
    allowed.check_racks(max(counts.values()))


def _is_config_sync(topic: TopicMetadata, request: TopicConfigChanges) -> bool:
    """Return whether replication.factor is deleted together with other unset configs.

    MirrorMaker 2 deletes every config that its source reports as a default, which must not remove the
    mirror's replicas.
    """
    deleted = {change.name for change in request.changes if change.operation == ConfigOperation.DELETE}
    return REPLICATION_FACTOR in deleted and len(deleted - topic.configs.keys()) > 1


def _unknown_deleted(changes: Sequence[ConfigChange]) -> str | None:
    """Return a warning about the first unknown name. Apache Kafka ignores its deletion, but it may be a typo."""
    unknown = next((change.name for change in changes if change.name not in TOPIC_PROPERTIES), None)
    return None if unknown is None else f"nothing to delete: {unknown_config(unknown).message}"


def _check_delete_on_disable(before: Mapping[str, str], after: Mapping[str, str]) -> None:
    """Raise `TopicChangeRefused` (40) for a change with which Apache Kafka would delete the topic's remote segments."""
    switch = ("remote.storage.enable",)
    if (
        first_enabled(before, switch)
        and before.get(STORAGE_MODE) != "local"
        and not first_enabled(after, switch)
        and first_enabled(after, ("remote.log.delete.on.disable",))
    ):
        raise TopicChangeRefused(
            ErrorCode.INVALID_CONFIG,
            "remote.log.delete.on.disable=true: disabling tiered storage deletes nothing from the bucket: "
            "set it to false, and remove records with rpk topic trim-prefix first",
        )


def _check_mode(before: str, after: str) -> None:
    """Raise `TopicChangeRefused` (40) for a change to or from cloud mode, whose log holds different records."""
    if before != after and "cloud" in {before, after}:
        raise TopicChangeRefused(
            ErrorCode.INVALID_CONFIG,
            f"{STORAGE_MODE} cannot change from {before} to {after}: only a new topic can have {STORAGE_MODE}=cloud, and keeps it",
        )


def _check_schema_context(before: Mapping[str, str], after: Mapping[str, str]) -> None:
    """Raise `TopicChangeRefused` (40) if a table would decode its pending records with another context's schemas."""
    decodes = all(each.get(ICEBERG_MODE, "").strip().startswith("value_schema_") for each in (before, after))
    if decodes and schema_context(before) != schema_context(after):
        raise TopicChangeRefused(
            ErrorCode.INVALID_CONFIG,
            f"{SCHEMA_CONTEXT} cannot change while the topic's Iceberg table decodes its values: "
            f"wait until the table has all records, and set {ICEBERG_MODE}=disabled first",
        )


def _altered(topic: TopicMetadata, request: TopicConfigChanges) -> dict[str, str]:
    _check_changes(topic, request.changes)
    configs = {} if request.replace else dict(with_safe_policy(topic.name, topic.configs))
    for change in request.changes:
        if change.name == REPLICATION_FACTOR:
            continue  # not stored as a config, but changes the replicas: see `replication_factor`
        match change.operation:
            case ConfigOperation.SET:
                configs[change.name] = check_config(change.name, change.value or "")
            case ConfigOperation.DELETE:
                configs.pop(change.name, None)
            case _:
                _alter_list(configs, change)
    if request.replace:
        configs = replaced_configs(topic.configs, configs, {change.name for change in request.changes})
    if configs.get(IMPORT_SOURCE) not in (None, topic.configs.get(IMPORT_SOURCE)):
        raise TopicChangeRefused(
            ErrorCode.INVALID_CONFIG, f"{IMPORT_SOURCE} can be set only when a topic is created"
        )
    check_config_size(configs)
    check_state_changes(request, configs)
    return dict(with_safe_policy(topic.name, configs))


def _check_changes(topic: TopicMetadata, changes: Sequence[ConfigChange]) -> None:
    seen: set[str] = set()
    for change in changes:
        shown = repr(change.name[:200])
        if change.name in seen:
            raise TopicChangeRefused(ErrorCode.INVALID_REQUEST, f"config {shown} is given twice")
        seen.add(change.name)
        if change.operation not in tuple(ConfigOperation):
            raise TopicChangeRefused(
                ErrorCode.INVALID_REQUEST, f"config {shown} has unknown operation {change.operation}"
            )
        if change.operation == ConfigOperation.DELETE and change.name not in topic.configs:
            continue  # MirrorMaker 2 deletes every config that its source cluster knows and does not set
        if change.name not in TOPIC_PROPERTIES:
            raise TopicChangeRefused(ErrorCode.INVALID_CONFIG, unknown_config(change.name).message)
        if change.operation != ConfigOperation.DELETE and change.value is None:
            raise TopicChangeRefused(ErrorCode.INVALID_REQUEST, f"config {shown} has no value")
        entry = TOPIC_PROPERTIES[change.name]
        if entry.effect == "create_only":
            raise TopicChangeRefused(
                ErrorCode.INVALID_CONFIG, f"config {change.name} can only be set when the topic is created"
            )


def _alter_list(configs: dict[str, str], change: ConfigChange) -> None:
    if not is_list_config(change.name):
        verb = "append to" if change.operation == ConfigOperation.APPEND else "subtract from"
        raise TopicChangeRefused(ErrorCode.INVALID_CONFIG, f"cannot {verb} {change.name}: it is not a list")
    current = configs.get(change.name)
    if current is None:
        default = TOPIC_PROPERTIES[change.name].default
        current = "" if default is None else format_topic_config(default)
    items = [item.strip() for item in current.split(",") if item.strip()]
    operands = [item.strip() for item in (change.value or "").split(",") if item.strip()]
    if change.operation == ConfigOperation.APPEND:
        items += [item for item in dict.fromkeys(operands) if item not in items]
    else:
        items = [item for item in items if item not in operands]
    configs[change.name] = check_config(change.name, ",".join(items))
