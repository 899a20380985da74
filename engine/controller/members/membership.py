"""The file `cluster_members`: the membership that a broker needs before it can read the controller log."""

import json
from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path
from uuid import UUID

from engine.controller.tables.records import Json
from engine.controller.tables.versions import BASELINE
from engine.storage.checked_file import (
    FileFormat,
    copy_of,
    read_with_fallback,
    repair_copies,
    replace_with_copy,
    seal,
    unsupported_payload_error,
)
from engine.storage.disk import Disk
from engine.storage.errors import CorruptFile

FILE_NAME = "cluster_members"
_MAGIC = b"CLMB"
_VERSION = 1
FORMATS = (FileFormat(FILE_NAME, _MAGIC, _VERSION), FileFormat(copy_of(FILE_NAME), _MAGIC, _VERSION))
_KEYS = frozenset({"node", "founders", "cluster", "peers", "ids", "version", "active", "hosts"})

HostPort = tuple[str, int]


@dataclass(frozen=True, slots=True, kw_only=True)
class Membership:
    """A broker's node id, cluster and peers, as stored in `cluster_members`."""

    node_id: int
    founders: tuple[int, ...] = ()
    """The initial members of the controller group, if this broker is one of them; otherwise empty."""
    cluster_uuid: UUID | None = None
    peers: Mapping[int, HostPort] = field(default_factory=dict)
    """The RPC addresses of the other brokers, by node id."""
    by_uuid: Mapping[UUID, int] = field(default_factory=dict)
    """The node ids computed at bootstrap, by host uuid."""
    founding_version: int = BASELINE
    """The cluster version that all bootstrap brokers support."""
    active_version: int | None = None
    """The last known active cluster version."""
    hosts: tuple[tuple[int, ...], ...] = ()
    """The node ids of each host with several shards, in order."""


def read_active_version(disk: Disk, directory: Path) -> int | None:
    """Read `Membership.active_version` from a data directory. Raises `StorageError`, OSError."""
    path = str(directory / FILE_NAME)
    payload = read_with_fallback(disk, path, _MAGIC, _VERSION)
    if payload is None:
        return None
    try:
        version = json.loads(payload).get("active")
    except (ValueError, AttributeError) as error:
        raise unsupported_payload_error(path, error) from error
    return version if isinstance(version, int) else None


class MembershipFile:
    """The `cluster_members` file of a data directory, and its redundant copy."""

    def __init__(self, disk: Disk, directory: Path) -> None:
        self.path = str(directory / FILE_NAME)
        self._disk = disk
        self._other_keys: dict[str, Json] = {}
        """Keys written by a newer release, which are preserved."""

    def exists(self) -> bool:
        """Return whether the broker has belonged to a cluster. Raises `StorageError`, OSError."""
        return read_with_fallback(self._disk, self.path, _MAGIC, _VERSION) is not None

    def repair(self) -> None:
        """Repair the file or its copy from the intact one. Raises `StorageError`, OSError."""
        try:
            repair_copies(self._disk, self.path, _MAGIC, _VERSION)
        except CorruptFile as error:
            raise CorruptFile(
                f"{error}, and its copy is damaged too: restore one of them from a backup of this directory"
            ) from error

    def load(self) -> Membership | None:
        """Return the stored membership, or None. Raises `StorageError` if the file is corrupt, or OSError."""
        payload = read_with_fallback(self._disk, self.path, _MAGIC, _VERSION)
        if payload is None:
            return None
        try:
            body = json.loads(payload)
            cluster = body["cluster"]
            self._other_keys = {key: value for key, value in body.items() if key not in _KEYS}
            return Membership(
                node_id=int(body["node"]),
                founders=tuple(int(node) for node in body["founders"]),
                cluster_uuid=None if cluster is None else UUID(cluster),
                peers={int(node): (str(host), int(port)) for node, host, port in body["peers"]},
                by_uuid={UUID(uuid): int(node) for uuid, node in body["ids"].items()},
                founding_version=int(body.get("version", BASELINE)),
                active_version=body.get("active"),
                hosts=tuple(tuple(map(int, host)) for host in body.get("hosts", ())),
            )
        except (ValueError, KeyError, TypeError, AttributeError) as error:
            raise unsupported_payload_error(self.path, error) from error

    def save(self, known: Membership) -> None:
        """Store the membership durably. Raises OSError."""
        body: dict[str, Json] = {
            **self._other_keys,
            "node": known.node_id,
            "founders": list(known.founders),
            "cluster": None if known.cluster_uuid is None else known.cluster_uuid.hex,
            "peers": [[node, host, port] for node, (host, port) in sorted(known.peers.items())],
            "ids": {uuid.hex: node for uuid, node in known.by_uuid.items()},
            "version": known.founding_version,
            "active": known.active_version,
        }
        if known.hosts:
            body["hosts"] = [list(host) for host in known.hosts]
        sealed = seal(_MAGIC, _VERSION, json.dumps(body, separators=(",", ":")).encode())
        replace_with_copy(self._disk, self.path, sealed)
