"""The JSON payloads of pending restore items (`RestoreItem.spec`), which make a plan independent of the backup."""

import json
from collections.abc import Iterable, Mapping, Sequence
from typing import NamedTuple

from engine.controller.tables.records import Record
from engine.controller.tables.restore import RestoreItem
from engine.controller.tables.snapshot import SnapshotPart, records_of
from engine.controller.tables.state import CODEC, ClusterState
from engine.controller.tables.topics import Archive, ArchiveOrigin
from engine.tiered.recovery.metadata_backup import Entry


class TopicSpec(NamedTuple):
    """A topic to create."""

    partitions: int
    replication_factor: int
    configs: Mapping[str, str]
    origin: ArchiveOrigin | None = None
    """The remote topic to take over or to read as a read replica, or None to create an empty topic."""
    archives: Sequence[Archive | None] = ()
    """Each partition's archive according to the backup, whose start offset may be ahead of the manifest's."""
    failure: str = ""
    """An error to report even though the topic is created, because some of its records are unreadable."""

    def encode(self) -> str:
        origin = None if self.origin is None else self.origin.to_json()
        archives = [
            archive and [archive.manifest, archive.start_offset, archive.end_offset]
            for archive in self.archives
        ]
        return json.dumps(
            [self.partitions, self.replication_factor, dict(self.configs), origin, archives, self.failure]
        )

    @classmethod
    def decode(cls, spec: str) -> TopicSpec:
        partitions, factor, configs, origin, archives, failure = json.loads(spec)
        return cls(
            partitions,
            factor,
            configs,
            origin and ArchiveOrigin.from_json(origin),
            [
                archive and Archive(manifest=archive[0], start_offset=archive[1], end_offset=archive[2])
                for archive in archives
            ],
            failure,
        )


class Position(NamedTuple):
    """A group's committed offset in one partition."""

    topic: str
    partition: int
    offset: int
    metadata: str = ""


def positions_spec(positions: Iterable[Position]) -> str:
    return json.dumps(list(positions))


def positions_of(item: RestoreItem) -> list[Position]:
    return [Position(*row) for row in json.loads(item.spec)]


def records_spec(records: Iterable[Record]) -> str:
    encoded = map(CODEC.encode, records)
    return json.dumps([(key.decode(), value[0], value[1:].decode()) for key, value in encoded])


def state_of(*items: RestoreItem) -> ClusterState:
    """Return a cluster state built only from the records of these items."""
    return replayed(entry for item in items for entry in json.loads(item.spec))


def replayed(entries: Iterable[Entry]) -> ClusterState:
    """Replay encoded records into a new cluster state. Raises `UnknownRecord`."""
    state = ClusterState()
    for record in records_of([SnapshotPart(index=0, count=1, entries=tuple(entries))], CODEC):
        state.replay(record)
    return state
