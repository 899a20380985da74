"""Restores the committed offsets of groups and transforms, capped at the end of the restored log.

The bucket may lack records that had been consumed. New records reuse their offsets, and an uncapped consumer
would skip them. Each step returns its results, or raises `OperatingError` if it should be retried.
"""

from collections.abc import Sequence

from engine.client.client import Client
from engine.controller.decisions.commands import DeployTransform
from engine.controller.errors import CommandRefused
from engine.controller.runtime import Controller
from engine.controller.tables.restore import FAILED, PENDING, RESTORED, SHARE_GROUP, TOPIC, RestoreItem
from engine.controller.tables.topics import TopicMetadata
from engine.controller.tables.transforms import FROM_END, FROM_START, Transform
from engine.coordinator.groups.coordinator import GroupCoordinator
from engine.coordinator.groups.messages import OffsetCommitRequest, OffsetToCommit
from engine.model.ids import TopicPartition
from engine.model.topic_name import TRANSFORM_CODE
from engine.tiered.recovery.restore.plan import offsets_detail
from engine.tiered.recovery.restore.specs import Position, positions_of, state_of
from engine.tiered.recovery.restore.topics import restored_range, restored_topic
from engine.transforms.offsets import CommittedOffsets, OffsetKey
from engine.wire.error_codes import ErrorCode

HAS_MEMBERS = frozenset({ErrorCode.UNKNOWN_MEMBER_ID, ErrorCode.NON_EMPTY_GROUP})


def is_ready(controller: Controller, group: RestoreItem) -> bool:
    """Return whether each of the group's topics has been created or never will be."""
    items = controller.state.restore.items
    return all(
        items[TOPIC, name].state != PENDING or restored_topic(controller, name) is not None
        for name in {position.topic for position in positions_of(group)}
    )


async def restore_group(
    controller: Controller, coordinator: GroupCoordinator, item: RestoreItem
) -> RestoreItem | None:
    """Commit a group's offsets on its coordinator. Return None if the coordinator cannot store them yet."""
    capped: list[Position] = []
    missing, ahead = set(), 0
    for position in positions_of(item):
        topic = restored_topic(controller, position.topic)
        if topic is None or position.partition >= len(topic.partitions):
            missing.add(position.topic)
            continue
        _, end = restored_range(topic, topic.partitions[position.partition])
        capped.append(position._replace(offset=min(position.offset, end)))
        ahead += position.offset > end
    error = ErrorCode.NONE
    if capped and item.kind == SHARE_GROUP:
        starts = {
            (controller.topics[position.topic].topic_id, position.partition): position.offset
            for position in capped
        }
        error = await coordinator.set_share_offsets(item.name, dict(starts.items()))
    elif capped:
        error = await _commit(coordinator, item.name, capped)
    if error.retriable:
        return None
    if error in HAS_MEMBERS:
        return item.ended(FAILED, "the group has active members: stop them and run the restore again")
    if error:
        return item.ended(FAILED, error.meaning)
    failed = sorted(name for name in missing if controller.state.restore.items[TOPIC, name].state == FAILED)
    if failed:
        return item.ended(FAILED, f"its topic {failed[0]} was not restored")
    return item.ended(RESTORED, offsets_detail(len(capped), ahead))


async def _commit(coordinator: GroupCoordinator, group: str, positions: Sequence[Position]) -> ErrorCode:
    # Omit leader epochs: those of the lost cluster do not apply to the new logs.
    offsets = tuple(
        OffsetToCommit(
            partition=TopicPartition(position.topic, position.partition),
            offset=position.offset,
            metadata=position.metadata,
        )
        for position in positions
    )
    response = await coordinator.commit_offsets(OffsetCommitRequest(group_id=group, offsets=offsets))
    return response.error or next(filter(None, response.partitions.values()), ErrorCode.NONE)


async def deploy_on_write(controller: Controller, items: Sequence[RestoreItem]) -> list[RestoreItem]:
    """Deploy the on-write transforms among `items`. Call this before restoring the topics, so that none is ever open.

    Return only failures: a transform that is refused, and with it its topic. `restore_transforms` reports the rest.
    """
    failed = []
    for item in items:
        transform = state_of(item).transforms.by_name[item.name]
        if not transform.on_write or controller.state.transforms.on_write(transform.input_topic):
            continue
        try:
            await controller.execute(DeployTransform(transform=transform))
        except CommandRefused as refusal:
            failed.append(item.ended(FAILED, str(refusal)))
            if topic := controller.state.restore.items.get((TOPIC, transform.input_topic)):
                failed.append(topic.ended(FAILED, f"its on-write transform {item.name} was not restored"))
    return failed


async def restore_transforms(
    controller: Controller, client: Client, items: Sequence[RestoreItem]
) -> list[RestoreItem]:
    """Correct each transform's offsets and then deploy it. Call this after restoring the topics."""
    offsets = CommittedOffsets(client, controller.ensure_internal_topic, lambda: 0.0)
    await offsets.load()
    results = []
    for item in items:
        transform = state_of(item).transforms.by_name[item.name]
        deployed, topic = (
            controller.transforms.get(item.name),
            restored_topic(controller, transform.input_topic),
        )
        if deployed == transform and item.detail:
            results.append(item.ended(FAILED))  # an on-write transform without its code
        elif deployed == transform and restored_topic(controller, TRANSFORM_CODE) is None:
            results.append(item.ended(FAILED, f"the topic {TRANSFORM_CODE} was not restored"))
        elif deployed is not None and deployed.transform_id == transform.transform_id:
            results.append(item.ended(RESTORED, ""))  # already deployed, and it may have advanced since
        elif deployed is not None:
            results.append(
                item.ended(FAILED, "another transform of this name was deployed during the restore")
            )
        elif topic is None or restored_topic(controller, TRANSFORM_CODE) is None:
            name = transform.input_topic if topic is None else TRANSFORM_CODE
            results.append(item.ended(FAILED, f"the topic {name} was not restored"))
        else:
            await offsets.reset(_corrected_offsets(transform, topic, offsets))
            try:
                await controller.execute(DeployTransform(transform=transform))
                results.append(item.ended(RESTORED))
            except CommandRefused as refusal:
                results.append(item.ended(FAILED, str(refusal)))
    return results


def _corrected_offsets(
    transform: Transform, topic: TopicMetadata, offsets: CommittedOffsets
) -> dict[OffsetKey, int]:
    """Return the offsets limited to the restored log, and replacements for relative starts that new records would shift.

    Unchanged offsets are included, because the leader epochs stored with them do not apply to the new logs.
    """
    corrected: dict[OffsetKey, int] = {}
    for partition in topic.partitions:
        start, end = restored_range(topic, partition)
        outputs = range(len(transform.output_topics))
        keys = [OffsetKey(transform.transform_id, partition.index, output) for output in outputs]
        known = {key: offset for key in keys if (offset := offsets.get(key)) is not None}
        position, value = transform.start_of(partition.index)
        if known:
            corrected |= {key: min(offset, end) for key, offset in known.items()}
        elif position == FROM_START:
            corrected |= dict.fromkeys(keys, min(start + value, end))
        elif position == FROM_END:
            corrected |= dict.fromkeys(keys, max(end - value, start))
    return corrected
