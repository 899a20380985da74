"""Determines which topics a cluster had when it was lost. No I/O.

The bucket is authoritative, because a topic may have been created, deleted or unmounted after the last
metadata backup. The backup adds the topics without objects, and identifies leftover objects of deleted
topics.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from uuid import UUID

from engine.controller.tables.topics import DELETED_MAX, READ_REPLICA, ArchiveOrigin, TopicMetadata
from engine.model.topic_name import INTERNAL_TOPICS, RESTORED_TOPICS, STATE_TOPICS
from engine.tiered.gaps import Gap
from engine.tiered.owners import NO_OWNER
from engine.tiered.recovery.restore.bucket_topics import BucketTopic
from engine.tiered.recovery.restore.source import Source
from engine.tiered.recovery.restore.specs import TopicSpec

DELETED = "deleted after the last metadata backup"
UNMOUNTED = "unmounted: mount it with rpk cluster storage mount"
NOT_RESTORED = (INTERNAL_TOPICS | STATE_TOPICS.keys()) - RESTORED_TOPICS
"""The internal topics that each cluster creates for itself."""


@dataclass(frozen=True, slots=True, kw_only=True)
class LostTopic:
    """A topic of the lost cluster."""

    name: str
    topic_id: UUID
    """The topic's ID in the lost cluster."""
    spec: TopicSpec | None = None
    """The topic to create, or None if it is not restored; `note` gives the reason."""
    note: str = ""
    is_corrupt: bool = False
    ranges: Mapping[int, tuple[int, int]] = field(default_factory=dict)
    """Start and end offset of the partitions that have had records."""
    gaps: Sequence[Gap] = ()
    """The unreadable offsets within `ranges`."""
    lost_manifest: str = ""
    """An error message if the backup shows uploaded records that no manifest in the bucket lists."""
    as_of_ms: int = 0

    def end_offset(self, partition: int) -> int:
        return self.ranges.get(partition, (0, 0))[1]


def lost_topics(source: Source, target: UUID | None) -> dict[str, LostTopic]:
    """Return the lost cluster's topics by name, including ones deleted since the backup."""
    objects = {bucket_topic.remote: bucket_topic for bucket_topic in source.topics}
    by_name = {}
    for topic in source.backup_state.topics.by_name.values():
        own = None if READ_REPLICA in topic.configs else objects.pop(topic.remote(source.cluster), None)
        by_name[topic.name] = _from_backup(source, topic, own)
    for later in _created_later(
        source, sorted(objects.values(), key=lambda bucket_topic: bucket_topic.manifest_ms), target
    ):
        by_name[later.name] = later
    return {name: topic for name, topic in by_name.items() if name not in NOT_RESTORED}


def _from_backup(source: Source, topic: TopicMetadata, objects: BucketTopic | None) -> LostTopic:
    lost = LostTopic(name=topic.name, topic_id=topic.topic_id, as_of_ms=source.copied_ms)
    archives = [partition.archive for partition in topic.partitions]
    spec = TopicSpec(len(archives), topic.replication_factor, topic.configs)
    if READ_REPLICA in topic.configs:
        ranges = {
            index: (archive.start_offset, archive.end_offset)
            for index, archive in enumerate(archives)
            if archive
        }
        spec = spec._replace(origin=topic.origin, archives=archives)
        return replace(lost, spec=spec, ranges=ranges, note="read replica")
    if objects is not None and (objects.manifest or objects.ranges or objects.manifest_error):
        if objects.manifest is not None and objects.manifest_ms > source.copied_ms:
            spec = spec._replace(configs=objects.manifest.configs)
        return _with_objects(source, lost, spec._replace(archives=archives), objects)
    if topic.origin is not None or any(archive is not None and archive.manifest for archive in archives):
        return replace(lost, note="deleted: its objects are no longer in the bucket")
    return replace(lost, spec=spec, note="empty: the bucket has none of its records")


def _created_later(
    source: Source, not_in_backup: list[BucketTopic], target: UUID | None
) -> Iterator[LostTopic]:
    """Yield the topics that are only in the bucket, except those deleted before the backup was taken."""
    backup_state = source.backup_state
    deleted = {deletion.topic for deletion in backup_state.topics.deleted}
    is_history_truncated = len(backup_state.topics.deleted) >= DELETED_MAX
    for objects in not_in_backup:
        remote, manifest = objects.remote, objects.manifest
        later_owners = [
            owner
            for _, owner in objects.owners.takeovers
            if owner.topic_id != NO_OWNER and owner.cluster != target
        ]
        own = [owner for owner in later_owners if owner.cluster == source.cluster]
        name, topic_id = (own[-1].name, own[-1].topic_id) if own else (remote.name, remote.revision)
        if topic_id in backup_state.purges.by_id or not objects.manifest_ms:
            continue
        # Objects outlive their topic with redpanda.remote.delete=false, and after an unmount.
        is_current = objects.manifest_ms >= source.copied_ms and later_owners[-1:] == own[-1:]
        if not is_current and (
            is_history_truncated or name in deleted or name in backup_state.topics.by_name
        ):
            continue
        lost = LostTopic(name=name, topic_id=topic_id)
        if manifest is None:
            yield replace(lost, note=objects.manifest_error, is_corrupt=True)
        else:
            spec = TopicSpec(manifest.partitions, manifest.replication_factor, manifest.configs)
            yield _with_objects(source, lost, spec, objects)


def _with_objects(source: Source, lost: LostTopic, spec: TopicSpec, objects: BucketTopic) -> LostTopic:
    owners = objects.owners
    owner = owners.takeovers[-1][1] if owners.takeovers else None
    is_returned = lost.topic_id in owners.returned and all(
        holder.topic_id != lost.topic_id for _, holder in owners.takeovers
    )
    if is_returned or (owner is not None and owner.topic_id == NO_OWNER):
        return replace(lost, note=DELETED)
    if objects.is_unmounted:
        return replace(lost, note=UNMOUNTED)
    if objects.manifest_error:
        return replace(lost, note=objects.manifest_error, is_corrupt=True)
    count = max(
        spec.partitions,
        0 if objects.manifest is None else objects.manifest.partitions,
        max(objects.ranges, default=0) + 1,
    )
    trimmed = {
        index: archive.start_offset for index, archive in enumerate(spec.archives) if archive is not None
    }
    ranges = {
        index: (min(max(start, trimmed.get(index, 0)), end), end)
        for index, (start, end) in objects.ranges.items()
    }
    size = sum(end - start for start, end in ranges.values())
    note = f"{size} offset{'' if size == 1 else 's'} in the bucket"
    if owner is not None and owner.cluster != source.cluster:
        note += f"; taken over from cluster {owner.cluster}"
    return replace(
        lost,
        spec=spec._replace(partitions=count, origin=ArchiveOrigin.of(objects.remote)),
        note=note,
        ranges=ranges,
        gaps=[gap for gap in objects.gaps if gap.next_offset > ranges[gap.partition][0]],
        lost_manifest=_lost_manifest(spec, objects),
        as_of_ms=objects.uploaded_ms or objects.manifest_ms,
    )


def _lost_manifest(spec: TopicSpec, objects: BucketTopic) -> str:
    for index, backed_up in enumerate(spec.archives):
        _, end = objects.ranges.get(index, (0, 0))
        if backed_up is not None and (first := max(end, backed_up.start_offset)) < backed_up.end_offset:
            folder = objects.remote.partition(index).manifests_folder
            return f"offsets {first}-{backed_up.end_offset - 1} of partition {index} were uploaded, but their manifest is missing in {folder}"
    return ""
