"""The topics table: topics, their ids and configs, and the replicas of each partition.

Log ids identify a partition's log on disk. They are never reused: a topic recreated under the same name gets new
ones, so no log is ever mistaken for another. Topic ids are random UUIDs and are not reused either.
"""

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field, replace
from uuid import UUID

from msgspec import Struct, convert

from engine.base.errors import invariant
from engine.controller.tables.records import (
    Json,
    Record,
    RecordKind,
    integer,
    integers,
    items,
    string,
    strings,
)
from engine.model.ids import TopicId
from engine.model.topic_name import is_internal
from engine.objectstore.names import RemoteTopic

FIRST_LOG_ID = 1
"""Log id 0 is the controller's own."""
DELETED_MAX = 2_000
"""The number of deleted log id ranges that are remembered. A log from an older deletion is moved to a
separate directory instead of being deleted.
"""


READ_REPLICA = "redpanda.remote.readreplica"
"""The topic config of a read replica: the bucket of the cluster that writes the topic."""
READ_REPLICA_EPOCH = 1 << 30
"""The leader epoch of a read replica's partitions, above any epoch that the source cluster gives its records."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Archive:
    """A partition's data in object storage (ADR 38): the offsets [start_offset, end_offset) listed in its
    manifest.

    After DeleteRecords, `start_offset` may be ahead of the manifest, and of `end_offset`.
    """

    manifest: str
    """The name of the current manifest (`engine.objectstore.names.ManifestName`)."""
    start_offset: int
    end_offset: int


@dataclass(frozen=True, slots=True, kw_only=True)
class ArchiveOrigin:
    """The original topic, possibly of another cluster, from whose objects a topic was created and which it
    keeps using.
    """

    cluster: UUID
    name: str
    topic_id: UUID

    @classmethod
    def of(cls, remote: RemoteTopic) -> ArchiveOrigin:
        return cls(cluster=remote.label, name=remote.name, topic_id=remote.revision)

    @property
    def remote(self) -> RemoteTopic:
        """The topic's identity in object storage."""
        return RemoteTopic(self.cluster, self.name, self.topic_id)

    def to_json(self) -> list[Json]:
        return [self.cluster.hex, self.name, self.topic_id.hex]

    @classmethod
    def from_json(cls, body: object) -> ArchiveOrigin:
        cluster, name, topic_id = map(string, items(body))
        return cls(cluster=UUID(hex=cluster), name=name, topic_id=UUID(hex=topic_id))


@dataclass(frozen=True, slots=True, kw_only=True)
class PartitionMetadata:
    """A partition's replica assignment and archive. Its current leader is tracked in `engine.controller.leaders`."""

    index: int
    log_id: int
    """Identifies the log on disk; unique over all partitions, including deleted ones."""
    leader: int
    """Node id of the preferred leader."""
    leader_epoch: int = 0
    """Leader epoch of the first leader."""
    first_offset: int = 0
    """The log's initial start offset. Earlier records were already in object storage when it was created."""
    returned_end: int = 0
    """A new log downloads the records below this offset from object storage before it is served; 0 for none."""
    replicas: tuple[int, ...]
    """Node ids, the preferred leader first."""
    isr: tuple[int, ...]
    previous: tuple[int, ...] = ()
    """The replicas that the move in progress leaves behind; empty while there is none. A cancellation is a move
    back, so these may never have received a record.
    """
    founders: tuple[int, ...] | None = None
    """The initial voters, stored once the assignment has changed. Read them through `initial_voters`."""
    revision: int = 0
    """The number of changes to the assignment, which tells two moves with the same target apart."""
    forced: tuple[int, ...] = ()
    """Unsafe recovery in progress: the surviving replicas, until they are the only members of the partition's group."""
    given_up: tuple[int, ...] = ()
    """Nodes whose replicas were dropped by an unsafe recovery, and that have not been assigned one since."""
    disabled: bool = False
    """Whether the partition is disabled: not served, but its data kept. Stored in a separate record, not by
    `to_json`.
    """
    archive: Archive | None = None
    """The data in object storage, or None. Stored in a separate record, not by `to_json`."""
    unverified_archive: Archive | None = None
    """The value of `archive` before an unsafe recovery, kept until the leader has compared it with the surviving log."""

    @property
    def holders(self) -> tuple[int, ...]:
        """Every node with a replica: during a move both the old and the new ones."""
        if not self.previous:
            return self.replicas
        return tuple(dict.fromkeys(self.replicas + self.previous))

    @property
    def initial_voters(self) -> tuple[int, ...] | None:
        """The replicas that may found the partition's Raft group: those that it was created with, or its only one.

        Empty once a move has finished, which proves that the group exists. None for a move in a snapshot of an
        earlier release, which did not record them.
        """
        return self.replicas if self.founders is None and not self.previous else self.founders

    def to_json(self) -> dict[str, Json]:
        """Encode with short keys, because a topic may have thousands of partitions."""
        body: dict[str, Json] = {
            "i": self.index,
            "log": self.log_id,
            "l": self.leader,
            "e": self.leader_epoch,
            "r": list(self.replicas),
            "isr": list(self.isr),
        }
        if self.first_offset:
            body["o"] = self.first_offset
        if self.returned_end:
            body["b"] = self.returned_end
        if self.previous:
            body["p"] = list(self.previous)
        if self.founders is not None:
            body["v"] = list(self.founders)
        if self.revision:
            body["n"] = self.revision
        if self.forced:
            body["f"] = list(self.forced)
        if self.given_up:
            body["g"] = list(self.given_up)
        if archive := self.unverified_archive:
            body["u"] = [archive.manifest, archive.start_offset, archive.end_offset]
        return body

    @classmethod
    def from_json(cls, body: object) -> PartitionMetadata:
        if not isinstance(body, dict):
            raise TypeError("a partition is an object")
        unverified = None
        if "u" in body:
            manifest, start, end = convert(body["u"], tuple[str, int, int])
            unverified = Archive(manifest=manifest, start_offset=start, end_offset=end)
        return cls(
            index=integer(body["i"]),
            log_id=integer(body["log"]),
            leader=integer(body["l"]),
            leader_epoch=integer(body["e"]),
            first_offset=integer(body.get("o", 0)),
            returned_end=integer(body.get("b", 0)),
            replicas=integers(body["r"]),
            isr=integers(body["isr"]),
            previous=integers(body.get("p", [])),
            founders=integers(body["v"]) if "v" in body else None,
            revision=integer(body.get("n", 0)),
            forced=integers(body.get("f", [])),
            given_up=integers(body.get("g", [])),
            unverified_archive=unverified,
        )


@dataclass(frozen=True, slots=True, kw_only=True)
class TopicMetadata:
    """A topic's id, partitions and config overrides."""

    name: str
    topic_id: TopicId
    partitions: tuple[PartitionMetadata, ...]
    """By index, no gaps, at least one."""
    configs: Mapping[str, str]
    """The topic's own overrides, without defaults."""
    origin: ArchiveOrigin | None = None
    """The topic whose objects this one uses; None if it has its own."""
    first_added: int | None = None
    """The first partition that is known to have been added after the topic's creation."""

    def count_initial_partitions(self) -> int:
        """Return the number of partitions with which the topic was created.

        Snapshots of earlier releases lack `first_added`, but partitions created together have consecutive log ids.
        """
        first, candidates = self.partitions[0].log_id, self.partitions[: self.first_added]
        return next((each.index for each in candidates if each.log_id != first + each.index), len(candidates))

    def remote(self, cluster: UUID) -> RemoteTopic:
        """Return the topic's identity in object storage, given this cluster's uuid."""
        if self.origin is None:
            return RemoteTopic(cluster, self.name, self.topic_id)
        return self.origin.remote

    @property
    def internal(self) -> bool:
        return is_internal(self.name)

    @property
    def replication_factor(self) -> int:
        """The number of replicas of the first partition."""
        return len(self.partitions[0].replicas)


@dataclass(frozen=True, slots=True, kw_only=True)
class TopicCreated:
    """A topic was created with its initial partitions."""

    name: str
    topic_id: UUID
    partitions: tuple[PartitionMetadata, ...]
    configs: Mapping[str, str]
    origin: ArchiveOrigin | None = None
    first_added: int | None = None
    """Set only in a snapshot, whose `partitions` include the added ones. Earlier releases ignore it."""

    def to_json(self) -> dict[str, Json]:
        body: dict[str, Json] = {
            "name": self.name,
            "id": self.topic_id.hex,
            "partitions": [partition.to_json() for partition in self.partitions],
            "configs": dict(self.configs),
        }
        if self.origin is not None:
            body["origin"] = self.origin.to_json()
        if self.first_added is not None:
            body["first_added"] = self.first_added
        return body

    @classmethod
    def from_json(cls, body: dict[str, object]) -> TopicCreated:
        return cls(
            name=string(body["name"]),
            topic_id=UUID(hex=string(body["id"])),
            partitions=tuple(PartitionMetadata.from_json(item) for item in items(body["partitions"])),
            configs=strings(body["configs"]),
            origin=ArchiveOrigin.from_json(body["origin"]) if "origin" in body else None,
            first_added=integer(body["first_added"]) if "first_added" in body else None,
        )


class TopicDeleted(Struct, frozen=True, kw_only=True, rename={"topic_id": "id"}):
    """A topic was deleted with all its partitions."""

    topic_id: UUID


@dataclass(frozen=True, slots=True, kw_only=True)
class PartitionsAdded:
    """Partitions were added after the existing ones."""

    topic_id: UUID
    partitions: tuple[PartitionMetadata, ...]

    def to_json(self) -> dict[str, Json]:
        return {"id": self.topic_id.hex, "partitions": [item.to_json() for item in self.partitions]}

    @classmethod
    def from_json(cls, body: dict[str, object]) -> PartitionsAdded:
        return cls(
            topic_id=UUID(hex=string(body["id"])),
            partitions=tuple(PartitionMetadata.from_json(item) for item in items(body["partitions"])),
        )


class TopicConfigsSet(Struct, frozen=True, kw_only=True, rename={"topic_id": "id"}):
    """All config overrides of a topic were replaced."""

    topic_id: UUID
    configs: Mapping[str, str]


class ReplicasSet(Struct, frozen=True, kw_only=True, rename={"topic_id": "id"}):
    """Replica moves began, were cancelled or have finished."""

    topic_id: UUID
    partitions: tuple[tuple[int, tuple[int, ...], tuple[int, ...]], ...]
    """(index, replicas, previous) per partition; `previous` is empty when no move is in progress."""


class ForcedPartition(Struct, frozen=True, kw_only=True, array_like=True, forbid_unknown_fields=True):
    """Unsafe recovery of one partition."""

    index: int
    replicas: tuple[int, ...]
    """The target replicas."""
    survivors: tuple[int, ...]
    """The replicas that still have the data. If there are none, the partition restarts empty."""
    log_id: int
    given_up_log_id: int
    """The previous log id, which differs from `log_id` only if the partition restarts empty."""
    leader_epoch: int
    """The first leader's epoch. If the partition restarts empty, it exceeds any epoch that clients may know."""


class ReplicasForced(Struct, frozen=True, kw_only=True, omit_defaults=True, rename={"topic_id": "id"}):
    """An operator's unsafe recovery: partitions continue without the majority of their replicas."""

    topic_id: UUID
    partitions: tuple[ForcedPartition, ...]
    keeps_archives: bool = False
    """Whether archives become unverified. Earlier releases forgot them, and their logs may have diverged since."""


class PartitionsDisabled(Struct, frozen=True, kw_only=True, rename={"topic_id": "id"}):
    """Partitions were disabled or enabled."""

    topic_id: UUID
    partitions: tuple[int, ...]
    disabled: bool


@dataclass(frozen=True, slots=True, kw_only=True)
class PartitionsArchived:
    """The current manifests of some partitions were replaced."""

    topic_id: UUID
    partitions: tuple[tuple[int, Archive], ...]
    """(partition index, archive) pairs."""

    def to_json(self) -> dict[str, Json]:
        return {
            "id": self.topic_id.hex,
            "partitions": [
                [index, archive.manifest, archive.start_offset, archive.end_offset]
                for index, archive in self.partitions
            ],
        }

    @classmethod
    def from_json(cls, body: dict[str, object]) -> PartitionsArchived:
        partitions = (
            (index, Archive(manifest=manifest, start_offset=start, end_offset=end))
            for index, manifest, start, end in convert(body["partitions"], list[tuple[int, str, int, int]])
        )
        return cls(topic_id=UUID(hex=string(body["id"])), partitions=tuple(partitions))


class DeletedLogs(Struct, frozen=True, kw_only=True, array_like=True, forbid_unknown_fields=True):
    """The logs of partitions that were deleted with their topic: ids `first` to `last`."""

    topic: str
    first: int
    last: int


class LogIdsUsed(Struct, frozen=True, kw_only=True, omit_defaults=True, rename={"next_log_id": "next"}):
    """Log ids below `next_log_id` were handed out. Only snapshots need it: records of new partitions imply it."""

    next_log_id: int
    deleted: tuple[DeletedLogs, ...] = ()
    """The latest deletions. Releases that do not know the field lose it, and set such logs aside."""


KINDS = (
    RecordKind(name="topic_created", version=2, type=TopicCreated),
    RecordKind(name="topic_deleted", version=1, type=TopicDeleted),
    RecordKind(name="partitions_added", version=2, type=PartitionsAdded),
    RecordKind(name="topic_configs", version=1, type=TopicConfigsSet),
    RecordKind(name="replicas", version=1, type=ReplicasSet),
    RecordKind(name="replicas_forced", version=1, type=ReplicasForced),
    RecordKind(name="partitions_disabled", version=1, type=PartitionsDisabled),
    RecordKind(name="partitions_archived", version=1, type=PartitionsArchived),
    RecordKind(name="log_ids", version=1, type=LogIdsUsed),
)


@dataclass(slots=True)
class Topics:
    """All topics by name and by id, with replica counts and recent deletions. Modified only by `replay`."""

    by_name: dict[str, TopicMetadata] = field(default_factory=dict)
    by_id: dict[TopicId, TopicMetadata] = field(default_factory=dict)
    next_log_id: int = FIRST_LOG_ID
    replicas_by_node: dict[int, int] = field(default_factory=dict)
    """Number of replicas on each node; nodes without any are absent."""
    moving: dict[tuple[str, int], None] = field(default_factory=dict)
    """The partitions with a move in progress, as (topic name, index)."""
    deleted: dict[DeletedLogs, None] = field(default_factory=dict)
    """The latest `DELETED_MAX` deletions, in order: a broker deletes a log it still has only if it is listed here."""

    def replay(self, record: Record) -> bool:
        """Apply a record, or return False if it belongs to another table."""
        match record:
            case TopicCreated():
                invariant(record.name not in self.by_name, f"topic {record.name} created twice")
                self._store(
                    TopicMetadata(
                        name=record.name,
                        topic_id=TopicId(record.topic_id),
                        partitions=record.partitions,
                        configs=record.configs,
                        origin=record.origin,
                        first_added=record.first_added,
                    )
                )
                self._count_replicas(record.name, record.partitions, 1)
            case TopicDeleted():
                topic = self.by_id.pop(TopicId(record.topic_id))
                del self.by_name[topic.name]
                self._count_replicas(topic.name, topic.partitions, -1)
                self._remember_deleted(_log_id_ranges(topic))
            case PartitionsAdded():
                topic = self.by_id[TopicId(record.topic_id)]
                grown = replace(topic, partitions=topic.partitions + record.partitions)
                self._store(replace(grown, first_added=topic.first_added or len(topic.partitions)))
                self._count_replicas(topic.name, record.partitions, 1)
            case TopicConfigsSet():
                self._store(replace(self.by_id[TopicId(record.topic_id)], configs=record.configs))
            case ReplicasSet():
                self._set_replicas(record)
            case ReplicasForced():
                self._force(record)
            case PartitionsDisabled():
                topic = self.by_id[TopicId(record.topic_id)]
                partitions = list(topic.partitions)
                for index in record.partitions:
                    partitions[index] = replace(partitions[index], disabled=record.disabled)
                self._store(replace(topic, partitions=tuple(partitions)))
            case PartitionsArchived():
                topic = self.by_id[TopicId(record.topic_id)]
                partitions = list(topic.partitions)
                for index, archive in record.partitions:
                    partitions[index] = _with_archive(partitions[index], archive)
                self._store(replace(topic, partitions=tuple(partitions)))
            case LogIdsUsed():
                self.next_log_id = max(self.next_log_id, record.next_log_id)
                self._remember_deleted(record.deleted)
            case _:
                return False
        return True

    def was_deleted(self, topic: str, log_id: int) -> bool:
        """Whether a partition of `topic` that had this log is known to have been deleted."""
        return any(logs.topic == topic and logs.first <= log_id <= logs.last for logs in self.deleted)

    def retired(self, log_ids: Iterable[int]) -> set[int]:
        """Return those of `log_ids` that were handed out, and no longer belong to a partition."""
        in_use = {partition.log_id for topic in self.by_id.values() for partition in topic.partitions}
        return {log_id for log_id in set(log_ids) - in_use if FIRST_LOG_ID <= log_id < self.next_log_id}

    def _remember_deleted(self, ranges: Iterable[DeletedLogs]) -> None:
        for logs in ranges:
            self.deleted[logs] = None
        while len(self.deleted) > DELETED_MAX:
            del self.deleted[next(iter(self.deleted))]

    def held_by(self, node_id: int) -> list[tuple[TopicMetadata, PartitionMetadata]]:
        """Return the partitions that `node_id` has, or will have, a replica of."""
        return [
            (topic, partition)
            for topic in self.by_name.values()
            for partition in topic.partitions
            if node_id in partition.holders
        ]

    def has_replicas_on(self, node_id: int) -> bool:
        """Return whether the broker has any replica, including one that is moving away."""
        return node_id in self.replicas_by_node or any(
            node_id in partition.previous for _, partition in self.moving_partitions()
        )

    def moving_partitions(self) -> list[tuple[TopicMetadata, PartitionMetadata]]:
        """Return the partitions with a move in progress."""
        return [(self.by_name[name], self.by_name[name].partitions[index]) for name, index in self.moving]

    def _set_replicas(self, record: ReplicasSet) -> None:
        topic = self.by_id[TopicId(record.topic_id)]
        partitions = list(topic.partitions)
        for index, replicas, previous in record.partitions:
            old = partitions[index]
            self._count_replicas(topic.name, (old,), -1)
            founders = old.initial_voters
            if old.previous and not previous:
                founders = replicas if len(replicas) == 1 else ()
            partitions[index] = replace(
                old,
                leader=replicas[0],
                replicas=replicas,
                isr=replicas,
                previous=previous,
                founders=founders,
                revision=old.revision + 1,
                forced=old.forced if previous else (),
                given_up=tuple(node for node in old.given_up if node not in {*replicas, *previous}),
            )
            self._count_replicas(topic.name, (partitions[index],), 1)
        self._store(replace(topic, partitions=tuple(partitions)))

    def _force(self, record: ReplicasForced) -> None:
        topic = self.by_id[TopicId(record.topic_id)]
        partitions = list(topic.partitions)
        for recovery in record.partitions:
            old = partitions[recovery.index]
            self._count_replicas(topic.name, (old,), -1)
            archive = old.archive or old.unverified_archive
            is_kept = bool(
                record.keeps_archives and archive and archive.manifest and READ_REPLICA not in topic.configs
            )
            partitions[recovery.index] = replace(
                old,
                log_id=recovery.log_id,
                leader_epoch=recovery.leader_epoch,
                # The log may now differ from the archive; its leader compares them. A read replica has no log.
                archive=old.archive if READ_REPLICA in topic.configs else None,
                unverified_archive=archive if is_kept else None,
                returned_end=old.returned_end if is_kept else 0,
                leader=recovery.replicas[0],
                replicas=recovery.replicas,
                isr=recovery.replicas,
                previous=recovery.survivors,
                founders=old.initial_voters if recovery.survivors else None,
                revision=old.revision + 1,
                forced=recovery.survivors,
                given_up=tuple(
                    sorted({*old.given_up, *old.holders} - {*recovery.replicas, *recovery.survivors})
                    if recovery.survivors
                    else ()
                ),
            )
            self._count_replicas(topic.name, (partitions[recovery.index],), 1)
        self._store(replace(topic, partitions=tuple(partitions)))

    def _store(self, topic: TopicMetadata) -> None:
        self.by_name[topic.name] = topic
        self.by_id[topic.topic_id] = topic

    def _count_replicas(self, topic: str, partitions: tuple[PartitionMetadata, ...], step: int) -> None:
        for partition in partitions:
            self.next_log_id = max(self.next_log_id, partition.log_id + 1)
            if partition.previous and step > 0:
                self.moving[topic, partition.index] = None
            elif partition.previous:
                del self.moving[topic, partition.index]
            for node in partition.replicas:
                count = self.replicas_by_node.get(node, 0) + step
                if count:
                    self.replicas_by_node[node] = count
                else:
                    self.replicas_by_node.pop(node, None)

    def snapshot(self) -> Iterator[Record]:
        """Yield records that rebuild this table from scratch."""
        yield LogIdsUsed(next_log_id=self.next_log_id, deleted=tuple(self.deleted))
        for topic in self.by_name.values():
            yield TopicCreated(
                name=topic.name,
                topic_id=topic.topic_id,
                partitions=topic.partitions,
                configs=topic.configs,
                origin=topic.origin,
                first_added=topic.first_added,
            )
            disabled = tuple(partition.index for partition in topic.partitions if partition.disabled)
            if disabled:
                yield PartitionsDisabled(topic_id=topic.topic_id, partitions=disabled, disabled=True)
            archived = tuple(
                (partition.index, partition.archive)
                for partition in topic.partitions
                if partition.archive is not None
            )
            if archived:
                yield PartitionsArchived(topic_id=topic.topic_id, partitions=archived)


def _log_id_ranges(topic: TopicMetadata) -> list[DeletedLogs]:
    """Return the topic's log ids as contiguous ranges."""
    ranges: list[list[int]] = []
    for log_id in sorted(partition.log_id for partition in topic.partitions):
        if ranges and log_id == ranges[-1][1] + 1:
            ranges[-1][1] = log_id
        else:
            ranges.append([log_id, log_id])
    return [DeletedLogs(topic=topic.name, first=first, last=last) for first, last in ranges]


def _with_archive(partition: PartitionMetadata, archive: Archive) -> PartitionMetadata:
    if partition.unverified_archive is None:
        return replace(partition, archive=archive)
    returned_end = min(partition.returned_end, archive.end_offset)
    return replace(partition, archive=archive, unverified_archive=None, returned_end=returned_end)
