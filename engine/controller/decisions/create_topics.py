"""Decisions for CreateTopics: validates new topics and chooses their partitions and configs."""

from collections import Counter
from collections.abc import Sequence
from dataclasses import replace

from engine.controller.decisions.commands import UNSET, ArchivedTopic, CreateTopics, NewTopic, TopicOutcome
from engine.controller.decisions.decision import TopicChangeRefused
from engine.controller.decisions.limits import Limits
from engine.controller.decisions.placement import ONE_REPLICA, Placement, check_factor
from engine.controller.decisions.state_topics import check_new_state_topic
from engine.controller.decisions.topic_configs import (
    REPLICATION_FACTOR,
    check_iceberg,
    check_object_storage,
    check_schema_validation,
    check_supported_by_all_brokers,
    checked_configs,
    config_warnings,
    is_compacted,
    with_object_storage,
)
from engine.controller.decisions.transforms import on_write_conflict
from engine.controller.tables.records import Record
from engine.controller.tables.state import ClusterState
from engine.controller.tables.topics import (
    READ_REPLICA,
    READ_REPLICA_EPOCH,
    PartitionMetadata,
    PartitionsArchived,
    TopicCreated,
    TopicMetadata,
)
from engine.model.ids import TopicId
from engine.model.state_topic_policy import with_safe_policy
from engine.model.topic_config import parse_topic_config
from engine.model.topic_name import OWN_TOPICS, SCHEMAS, topic_name_error
from engine.wire.error_codes import ErrorCode

RECOVERY = "redpanda.remote.recovery"


def decide_create_topics(
    state: ClusterState, command: CreateTopics, limits: Limits
) -> tuple[list[TopicOutcome], list[Record]]:
    """Return one outcome per distinct topic name, in request order, and the records to write.

    Idempotent: a topic that already exists with the requested id was created by an earlier attempt of this
    command.
    """
    outcomes: list[TopicOutcome] = []
    records: list[Record] = []
    placement = Placement.of(state, limits.offline, unfit=limits.unfit)
    name_counts = Counter(topic.name for topic in command.topics)
    for topic in {item.name: item for item in command.topics}.values():
        try:
            if name_counts[topic.name] > 1:
                raise TopicChangeRefused(
                    ErrorCode.INVALID_REQUEST, f"the request names topic {topic.name!r} twice"
                )
            existing = state.topics.by_id.get(TopicId(topic.topic_id))
            if existing is not None and existing.name == topic.name and not command.validate_only:
                # A retry: the first response was lost when the controller leader changed.
                outcomes.append(TopicOutcome(name=existing.name, topic_id=existing.topic_id, topic=existing))
                continue
            if limits.ignores_case:
                _check_case(
                    topic.name, [*state.topics.by_name, *(each.topic.name for each in outcomes if each.topic)]
                )
            created = _create(state, topic, limits, placement, internal=command.internal)
        except TopicChangeRefused as refusal:
            outcomes.append(TopicOutcome(name=topic.name, error=refusal.code, message=refusal.message))
            continue
        warnings = config_warnings(state, created.configs), _factor_warning(topic, created)
        outcomes.append(
            TopicOutcome(
                name=topic.name,
                topic_id=topic.topic_id,
                topic=created,
                message="; ".join(filter(None, warnings)) or None,
            )
        )
        if not command.validate_only:
            records.append(
                TopicCreated(
                    name=created.name,
                    topic_id=created.topic_id,
                    partitions=created.partitions,
                    configs=created.configs,
                    origin=created.origin,
                )
            )
            archives = tuple(
                (partition.index, partition.archive)
                for partition in created.partitions
                if partition.archive is not None
            )
            if archives:
                records.append(PartitionsArchived(topic_id=created.topic_id, partitions=archives))
    return outcomes, records


def _create(
    state: ClusterState, topic: NewTopic, limits: Limits, placement: Placement, *, internal: bool
) -> TopicMetadata:
    _check_name(state, topic.name, internal=internal)
    if state.restore.reserves(topic.name, topic.topic_id):
        raise TopicChangeRefused(
            ErrorCode.TOPIC_ALREADY_EXISTS, f"topic {topic.name!r} is being restored from object storage"
        )
    configs = checked_configs(topic.configs)
    if not internal and topic.archived is None:  # a restore must not fail on what an earlier release accepted
        check_new_state_topic(topic, configs)
    configs = dict(with_safe_policy(topic.name, configs))
    check_supported_by_all_brokers(state, configs)
    check_schema_validation(state, configs)
    needs_archive = READ_REPLICA in configs or configs.pop(RECOVERY, "false").lower() == "true"
    if needs_archive and topic.archived is None:
        raise TopicChangeRefused(ErrorCode.INVALID_CONFIG, "the topic was not looked up in object storage")
    if not internal and READ_REPLICA not in configs:
        configs = with_object_storage(state, configs)
    if topic.archived is not None and topic.archived.origin.topic_id in state.purges.by_id:
        raise TopicChangeRefused(
            ErrorCode.INVALID_CONFIG,
            "the topic was deleted, and its data in object storage is being deleted (redpanda.remote.delete)",
        )
    check_object_storage(state, configs)
    check_iceberg(state, configs)
    if (transform := state.transforms.on_write(topic.name)) and on_write_conflict(topic.name, configs):
        raise TopicChangeRefused(
            ErrorCode.INVALID_CONFIG,
            f"topic {topic.name} has the on-write transform {transform.name}, so it cannot be a cloud topic "
            "or a read replica: change its configs, or delete the transform",
        )
    requested = configs.pop(REPLICATION_FACTOR, None)
    allowed = placement.within(configs)
    if topic.assignments:
        replica_lists = _manual_assignment(topic, allowed)
        allowed.check_capacity(len(replica_lists), len(replica_lists[0]), limits)
    else:
        partitions = _partition_count(topic, limits)
        if topic.archived is not None:
            partitions = len(topic.archived.archives) if topic.partitions == UNSET else topic.partitions
        if READ_REPLICA in configs and topic.replication_factor == UNSET:
            requested = "1"
        factor = _replication_factor(topic.replication_factor, requested, allowed, limits, internal=internal)
        allowed.check_capacity(partitions, factor, limits, internal=internal)
        replica_lists = allowed.choose(partitions, factor)
    if topic.archived is not None:
        _check_count(topic.archived, len(replica_lists))
    placed = placement.place(0, replica_lists)
    if READ_REPLICA in configs:
        if len(replica_lists[0]) != 1:
            raise TopicChangeRefused(ErrorCode.INVALID_REPLICATION_FACTOR, ONE_REPLICA)
        archives = () if topic.archived is None else topic.archived.archives
        placed = [
            replace(partition, leader_epoch=READ_REPLICA_EPOCH, archive=archive)
            for partition, archive in zip(placed, archives, strict=True)
        ]
    elif topic.archived is not None:
        placed = _continue_from_archive(placed, topic.archived, is_compacted=is_compacted(state, configs))
    elif topic.name in limits.last_epochs:
        placed = _with_inherited_epochs(placed, limits.last_epochs[topic.name])
    return TopicMetadata(
        name=topic.name,
        topic_id=TopicId(topic.topic_id),
        partitions=tuple(placed),
        configs=configs,
        origin=None if topic.archived is None else topic.archived.origin,
    )


def _factor_warning(request: NewTopic, created: TopicMetadata) -> str | None:
    """Return a warning if the request's own replication factor or assignment overrode the config.

    That is no error, because clients copy the config from the description of another topic.
    """
    configured = dict(request.configs).get(REPLICATION_FACTOR)
    if configured is None or parse_topic_config(REPLICATION_FACTOR, configured) == created.replication_factor:
        return None
    return f"{REPLICATION_FACTOR}={configured} is ignored: the topic has replication factor {created.replication_factor}"


def _with_inherited_epochs(
    placed: Sequence[PartitionMetadata], last_epochs: Sequence[int]
) -> list[PartitionMetadata]:
    """Start the leader epochs of a recreated topic at the last epochs of the deleted one.

    A librdkafka client that still knows the deleted topic ignores lower epochs, and would never find the new
    leader.
    """
    known = (*last_epochs, *[0] * len(placed))
    return [replace(partition, leader_epoch=known[partition.index]) for partition in placed]


def _check_count(archived: ArchivedTopic, count: int) -> None:
    if count != len(archived.archives):
        raise TopicChangeRefused(
            ErrorCode.INVALID_PARTITIONS,
            f"object storage has {len(archived.archives)} partitions of the topic, not {count}",
        )


def _continue_from_archive(
    placed: Sequence[PartitionMetadata], archived: ArchivedTopic, *, is_compacted: bool
) -> list[PartitionMetadata]:
    """Start each partition's log where its archive ends. A compacted log starts with its archive, which is
    downloaded again.
    """
    partitions = []
    for partition, archive, epoch in zip(placed, archived.archives, archived.epochs, strict=True):
        start, end = (0, 0) if archive is None else (archive.start_offset, archive.end_offset)
        partitions.append(
            replace(
                partition,
                archive=archive,
                first_offset=start if is_compacted else end,
                returned_end=end if is_compacted else 0,
                leader_epoch=epoch + 1,
            )
        )
    return partitions


def _check_case(name: str, others: Sequence[str]) -> None:
    if name not in others and name.lower() in map(str.lower, others):
        raise TopicChangeRefused(
            ErrorCode.INVALID_TOPIC_EXCEPTION,
            f"topic {name!r} differs from another only in case, which the file system of the data directory ignores: choose another name",
        )


def _check_name(state: ClusterState, name: str, *, internal: bool) -> None:
    error = topic_name_error(name)
    if error is not None:
        raise TopicChangeRefused(ErrorCode.INVALID_TOPIC_EXCEPTION, error)
    if name in state.topics.by_name:
        raise TopicChangeRefused(ErrorCode.TOPIC_ALREADY_EXISTS, f"topic {name!r} already exists")
    if name in OWN_TOPICS and not internal:
        raise TopicChangeRefused(
            ErrorCode.INVALID_TOPIC_EXCEPTION,
            f"{name} is an internal topic: the broker creates it itself when it is needed",
        )


def _partition_count(topic: NewTopic, limits: Limits) -> int:
    requested = topic.partitions
    if requested == UNSET:
        return 1 if topic.name == SCHEMAS else limits.default_partitions
    if requested < 1:
        raise TopicChangeRefused(
            ErrorCode.INVALID_PARTITIONS,
            f"the number of partitions must be at least 1, or -1 for the default; it is {requested}",
        )
    return requested


def _replication_factor(
    requested: int, configured: str | None, placement: Placement, limits: Limits, *, internal: bool
) -> int:
    if requested == UNSET and configured is not None:
        requested = int(configured)
    if internal:
        factor_limit = limits.internal_replication_factor if requested == UNSET else requested
        return max(1, min(factor_limit, placement.hosts))
    factor = limits.default_replication_factor if requested == UNSET else requested
    check_factor(factor, placement, limits)
    return factor


def _manual_assignment(topic: NewTopic, placement: Placement) -> list[tuple[int, ...]]:
    if topic.partitions != UNSET or topic.replication_factor != UNSET:
        raise TopicChangeRefused(
            ErrorCode.INVALID_REQUEST,
            "with a manual assignment the number of partitions and the replication factor must both be -1",
        )
    by_index = dict(topic.assignments)
    if len(by_index) != len(topic.assignments) or set(by_index) != set(range(len(by_index))):
        raise TopicChangeRefused(
            ErrorCode.INVALID_REPLICA_ASSIGNMENT,
            "a manual assignment must name each partition from 0 up once, without gaps",
        )
    replica_lists = [by_index[index] for index in range(len(by_index))]
    for replicas in replica_lists:
        placement.check_assignment(replicas, explicit=True)
        if len(replicas) != len(replica_lists[0]):
            raise TopicChangeRefused(
                ErrorCode.INVALID_REPLICA_ASSIGNMENT,
                "a manual assignment must give every partition the same number of replicas",
            )
    return replica_lists
