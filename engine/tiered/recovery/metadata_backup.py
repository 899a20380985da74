"""The object keys and formats of a cluster's metadata backup. No I/O.

    cluster_metadata/CLUSTER/manifests/NUMBER/cluster_manifest.json   points to the snapshot
    cluster_metadata/CLUSTER/NUMBER/controller.snapshot               topics, properties, users, ACLs, quotas, …
    cluster_metadata/CLUSTER/offsets/BROKER/NUMBER.snapshot           offsets of the groups that the broker coordinates

NUMBER is the upload time in ms; objects are immutable. The snapshot encodes records as the controller's log
does.
"""

import json
import re
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple
from uuid import UUID

from engine.objectstore.errors import ManifestError

FOLDER = "cluster_metadata/"
VERSION = 1
_MANIFEST = re.compile(r"cluster_metadata/([0-9a-f-]{36})/manifests/(\d+)/cluster_manifest\.json")
_STATE = re.compile(r"cluster_metadata/([0-9a-f-]{36})/(\d+)/controller\.snapshot")
_OFFSETS = re.compile(r"cluster_metadata/([0-9a-f-]{36})/offsets/(\d+)/(\d+)\.snapshot")

Entry = tuple[str, int, str]
"""A record of the controller: kind, version, JSON."""


class GroupOffset(NamedTuple):
    group: str
    topic: str
    partition: int
    offset: int
    leader_epoch: int
    metadata: str
    committed_ms: int


class ShareOffset(NamedTuple):
    """The start offset of a share group in a partition."""

    group: str
    topic: str
    partition: int
    offset: int


@dataclass(frozen=True, slots=True, kw_only=True)
class OffsetsBackup:
    """The content of one broker's offsets object. Earlier releases wrote only `offsets`."""

    offsets: Sequence[GroupOffset] = ()
    shares: Sequence[ShareOffset] = ()
    topic_ids: Mapping[str, str] = field(default_factory=dict)
    """Hexadecimal IDs of the referenced topics, because an offset does not apply to a recreated topic."""
    coordinated: Mapping[str, Sequence[str]] | None = None
    """The groups of each partition of `__consumer_offsets` that the broker served."""


class BackupName(NamedTuple):
    """The name of a metadata backup; newer ones sort last."""

    number: int
    cluster: str

    @property
    def manifest_key(self) -> str:
        """The key of the manifest, which marks the backup as complete."""
        return f"{FOLDER}{self.cluster}/manifests/{self.number}/cluster_manifest.json"

    @property
    def state_key(self) -> str:
        return f"{FOLDER}{self.cluster}/{self.number}/controller.snapshot"

    @classmethod
    def parse(cls, key: str) -> BackupName | None:
        """Parse the key of a backup's manifest, or return None for any other key."""
        match = _MANIFEST.fullmatch(key)
        return None if match is None else cls(int(match[2]), match[1])


class OffsetsName(NamedTuple):
    """The name of one broker's backup of group offsets."""

    cluster: str
    broker: int
    number: int

    @property
    def key(self) -> str:
        return f"{FOLDER}{self.cluster}/offsets/{self.broker}/{self.number}.snapshot"

    @classmethod
    def parse(cls, key: str) -> OffsetsName | None:
        """Parse the key of an offsets backup, or return None for any other key."""
        match = _OFFSETS.fullmatch(key)
        return None if match is None else cls(match[1], int(match[2]), int(match[3]))


def encode_manifest(name: BackupName, offset: int) -> bytes:
    """Encode a backup's manifest; `offset` is the controller log offset of its snapshot."""
    return _encode(
        {
            "cluster_uuid": name.cluster,
            "upload_time_since_epoch": name.number,
            "metadata_id": name.number,
            "controller_snapshot_offset": offset,
            "controller_snapshot_path": name.state_key,
        }
    )


def encode_state(entries: Iterable[Entry]) -> bytes:
    return _encode({"entries": list(entries)})


def decode_state(data: bytes, name: str) -> list[Entry]:
    """Parse a controller snapshot. Raises `ManifestError`; `name` is for its message."""
    entries = []
    for entry in _rows(data, name, "entries"):
        match entry:
            case [str(kind), int(version), str(body)]:
                entries.append((kind, version, body))
            case _:
                raise ManifestError(f"{name} contains an invalid record")
    return entries


def encode_offsets(offsets: Iterable[GroupOffset], **extra_fields: object) -> bytes:
    """Encode committed offsets; `extra_fields` holds additional fields that earlier releases ignore."""
    return _encode({"offsets": list(offsets), **extra_fields})


def decode_offsets(data: bytes, name: str) -> list[GroupOffset]:
    """Parse committed offsets. Raises `ManifestError`; `name` is for its message."""
    offsets = []
    for row in _rows(data, name, "offsets"):
        match row:
            case [
                str(group),
                str(topic),
                int(partition),
                int(offset),
                int(epoch),
                str(metadata),
                int(committed_ms),
            ]:
                offsets.append(GroupOffset(group, topic, partition, offset, epoch, metadata, committed_ms))
            case _:
                raise ManifestError(f"{name} contains an invalid offset")
    return offsets


def encode_offsets_backup(positions: OffsetsBackup) -> bytes:
    return encode_offsets(
        positions.offsets,
        shares=list(positions.shares),
        topic_ids=positions.topic_ids,
        coordinated=positions.coordinated,
    )


def decode_offsets_backup(data: bytes, name: str) -> OffsetsBackup:
    """Parse an offsets object. Raises `ManifestError`; `name` is for its message."""
    offsets, body = decode_offsets(data, name), json.loads(data)
    if body.get("coordinated") is None:
        return OffsetsBackup(offsets=offsets)
    try:
        return OffsetsBackup(
            offsets=offsets,
            shares=[ShareOffset(str(g), str(t), int(p), int(o)) for g, t, p, o in body["shares"]],
            topic_ids={topic: str(topic_id) for topic, topic_id in body["topic_ids"].items()},
            coordinated={index: list(map(str, groups)) for index, groups in body["coordinated"].items()},
        )
    except (AttributeError, KeyError, TypeError, ValueError) as error:
        raise ManifestError(f"{name} is damaged: {error!r}") from error


def latest_offsets(offsets: Iterable[GroupOffset]) -> dict[str, list[GroupOffset]]:
    """Return each group's latest commit per partition. A group that changed coordinator is in several backups."""
    latest: dict[tuple[str, str, int], GroupOffset] = {}
    for commit in offsets:
        key = commit.group, commit.topic, commit.partition
        if key not in latest or latest[key].committed_ms <= commit.committed_ms:
            latest[key] = commit
    groups: dict[str, list[GroupOffset]] = {}
    for commit in latest.values():
        groups.setdefault(commit.group, []).append(commit)
    return groups


def obsolete_keys(keys: Sequence[str], kept: int) -> list[str]:
    """Return the manifests, then the snapshots, that precede the last `kept` complete backups of one cluster.

    This includes the snapshots that a failed upload or deletion left without a manifest.
    """
    complete = sorted(name.number for key in keys if (name := BackupName.parse(key)) is not None)
    oldest_kept = min(complete[-kept:], default=0)
    return [
        key
        for pattern in (_MANIFEST, _STATE)
        for key in keys
        if (match := pattern.fullmatch(key)) is not None and int(match[2]) < oldest_kept
    ]


def newest_backups(keys: Iterable[str], own_cluster: UUID) -> list[BackupName]:
    """Return the newest backup of every cluster except `own_cluster`, newest first."""
    newest: dict[str, BackupName] = {}
    for key in keys:
        backup = BackupName.parse(key)
        if backup is not None and backup.cluster != str(own_cluster):
            newest[backup.cluster] = max(backup, newest.get(backup.cluster, backup))
    return sorted(newest.values(), reverse=True)


def _encode(body: Mapping[str, object]) -> bytes:
    return json.dumps({"version": VERSION, **body}, separators=(",", ":")).encode()


def _rows(data: bytes, name: str, key: str) -> Sequence[object]:
    try:
        body = json.loads(data)
    except (ValueError, RecursionError) as error:
        raise ManifestError(f"{name} is not JSON: {error}") from error
    if not isinstance(body, dict) or body.get("version") != VERSION or not isinstance(body.get(key), list):
        raise ManifestError(f"{name} has a format that this release cannot read")
    rows: Sequence[object] = body[key]
    return rows
