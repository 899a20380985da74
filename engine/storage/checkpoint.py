"""The checkpoint file: each log's recovery point, and metadata that would otherwise need a scan at startup.

A restart trusts the data below the recovery points and scans the rest. The file is written atomically in two
copies. Write-ahead files are recycled and segments removed only after both are durable, so either copy is
enough, and corruption of one cannot undo a trim or a vote. The `clean` file is the clean-shutdown marker: it
names the last checkpoint, and is removed first at the next start.

Both files use the `checked_file` envelope. The checkpoint's payload is JSON:

    {"number": n, "wal_floor": lsn, "logs": [[log id, topic, partition, start offset, recovery base,
    recovery position, recovery offset, floor lsn, pinned lsn, cleaned offset, horizon ms, [[epoch, start], …],
    [[base, size, next offset, max timestamp, its offset, created ms, [damage, …]], …], {fact: value, …}], …],
    "key_values": [[log id, base64 of `key_value`'s payload], …], "lost_logs": [[log id, end offset], …]}

A segment's damaged ranges and a log's facts (extra values by name) are omitted if empty. Version 2 added them, and
version 3 lost logs (`LostLogs`). All versions are read, and the latest is written.

Add data that the previous release may drop as a new payload key or a new fact; it preserves unknown ones. Data
that it must not drop or misread needs a new version, written only for such data so that a rollback works.
"""

import json
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

from engine.model.ids import TopicPartition
from engine.storage import layout
from engine.storage.checked_file import (
    FileFormat,
    prepare_replacement,
    read_whole,
    replace_file,
    replace_files,
    seal,
    unseal,
    unsupported_payload_error,
)
from engine.storage.copy_detection import COPY_KEY, FOUND, encode_origins, is_copy, more_origins
from engine.storage.damage import Damage
from engine.storage.disk import Disk, FileOrigin
from engine.storage.errors import CorruptFile
from engine.storage.key_value import KeyValueTable

MAGIC = b"RPCP"
CLEAN_MAGIC = b"RPCL"
VERSION = 3
"""The newest version of the checkpoint this release reads."""
CLEAN_VERSION = 1

_COPIES = (layout.CHECKPOINT, layout.CHECKPOINT_COPY)
FORMATS = (
    *(FileFormat(name, MAGIC, VERSION) for name in _COPIES),
    FileFormat(layout.CLEAN, CLEAN_MAGIC, CLEAN_VERSION),
)
FAILED_AT = "failed_at"
"""The key in `LogState.facts` for the durable end offset of a log that could not be synced, which may be ahead of its recovery point."""


@dataclass(slots=True, kw_only=True)
class SegmentState:
    """One segment's entry in the checkpoint."""

    base_offset: int
    size: int
    next_offset: int
    max_timestamp: int
    max_timestamp_offset: int
    created_ms: int
    damage: tuple[Damage, ...] = ()


@dataclass(slots=True, kw_only=True)
class LogState:
    """One log's entry in the checkpoint. The defaults describe a log of which nothing is synced.

    Recovery ignores the log's frames below `floor_lsn`. `pinned_lsn` is -1 unless the log could not be synced:
    its frames from there on are then replayed even if they are below the write-ahead log's floor.
    """

    log_id: int
    partition: TopicPartition
    start_offset: int = 0
    recovery_base: int = 0
    recovery_position: int = -1  # before even an empty frame at position 0
    recovery_offset: int = 0
    floor_lsn: int = 0
    pinned_lsn: int = -1
    cleaned_offset: int = 0
    horizon_ms: int = 0
    epochs: list[tuple[int, int]] = field(default_factory=list)
    segments: dict[int, SegmentState] = field(default_factory=dict)
    facts: dict[str, object] = field(default_factory=dict)
    """Extra JSON values by name. Those written by newer releases are preserved."""

    def encode(self) -> str:
        """Encode the entry as an element of the file's `logs` list."""
        return json.dumps(
            [
                self.log_id,
                self.partition.topic,
                self.partition.partition,
                self.start_offset,
                self.recovery_base,
                self.recovery_position,
                self.recovery_offset,
                self.floor_lsn,
                self.pinned_lsn,
                self.cleaned_offset,
                self.horizon_ms,
                self.epochs,
                [
                    [
                        s.base_offset,
                        s.size,
                        s.next_offset,
                        s.max_timestamp,
                        s.max_timestamp_offset,
                        s.created_ms,
                        *([s.damage] if s.damage else ()),
                    ]
                    for s in self.segments.values()
                ],
                *([self.facts] if self.facts else ()),
            ],
            separators=(",", ":"),
        )

    @classmethod
    def decode(cls, row: list[object]) -> LogState:
        """Build the state from a parsed JSON row. Raises `ValueError` or `TypeError`."""
        (
            log_id,
            topic,
            partition,
            start,
            base,
            position,
            offset,
            floor,
            pinned,
            cleaned,
            horizon,
            epochs,
            segments,
            *rest_of_row,
        ) = row
        if not isinstance(epochs, list) or not isinstance(segments, list):
            raise TypeError("epochs and segments are lists")
        facts = rest_of_row[0] if rest_of_row else {}
        if not isinstance(facts, dict) or len(rest_of_row) > 1:
            raise TypeError("a log ends with its facts, an object")
        states = {}
        for fields in segments:
            segment_base, size, next_offset, max_timestamp, max_timestamp_offset, created_ms, *rest = fields
            if len(rest) > 1:
                raise ValueError(f"a segment has {len(fields)} values")
            states[int(segment_base)] = SegmentState(
                base_offset=int(segment_base),
                size=int(size),
                next_offset=int(next_offset),
                max_timestamp=int(max_timestamp),
                max_timestamp_offset=int(max_timestamp_offset),
                created_ms=int(created_ms),
                damage=tuple(Damage(*map(int, damage)) for damage in rest[0]) if rest else (),
            )
        return cls(
            log_id=_integer(log_id),
            partition=TopicPartition(str(topic), _integer(partition)),
            start_offset=_integer(start),
            recovery_base=_integer(base),
            recovery_position=_integer(position),
            recovery_offset=_integer(offset),
            floor_lsn=_integer(floor),
            pinned_lsn=_integer(pinned),
            cleaned_offset=_integer(cleaned),
            horizon_ms=_integer(horizon),
            epochs=[(int(epoch), int(first)) for epoch, first in epochs],
            segments=states,
            facts=facts,
        )


def _integer(value: object) -> int:
    if not isinstance(value, int):
        raise TypeError(f"{value!r} is no integer")
    return value


@dataclass(slots=True, kw_only=True)
class Checkpoint:
    """The contents of the checkpoint file.

    `number` counts checkpoints. Frames below `wal_floor` are no longer needed. `damage` lists the errors of a
    damaged copy. `others` holds further keys of the payload, which are preserved even if this release does
    not know them.
    """

    number: int = 0
    wal_floor: int = 0
    logs: dict[int, LogState] = field(default_factory=dict)
    key_values: KeyValueTable = field(default_factory=KeyValueTable)
    damage: list[str] = field(default_factory=list)
    lost_logs: dict[int, int] = field(default_factory=dict)
    others: dict[str, object] = field(default_factory=dict)


_KEYS = frozenset({"number", "wal_floor", "logs", "key_values", "lost_logs"})


def write_checkpoint(
    disk: Disk,
    directory: str,
    number: int,
    wal_floor: int,
    rows: list[str],
    key_values: Sequence[tuple[int, str]] = (),
    *,
    lost_logs: Mapping[int, int] | None = None,
    others: Mapping[str, object] | None = None,
) -> None:
    """Durably replace both copies of the checkpoint.

    `rows` are the results of `LogState.encode`. `others` are extra payload keys.
    """
    pairs = ",".join(f'[{log_id},"{row}"]' for log_id, row in key_values)
    paths = [f"{directory}/{name}" for name in _COPIES]
    files = [prepare_replacement(disk, path) for path in paths]
    others = {**(others or {}), **encode_origins(number, files, more_origins(disk, directory))}
    more = "".join(f",{json.dumps(key)}:{json.dumps(value)}" for key, value in others.items())
    if lost_logs:
        more += f',"lost_logs":{json.dumps(list(lost_logs.items()))}'
    payload = f'{{"number":{number},"wal_floor":{wal_floor},"logs":[{",".join(rows)}],"key_values":[{pairs}]{more}}}'
    replace_files(disk, paths, seal(MAGIC, VERSION, payload.encode()))


def read_checkpoint(disk: Disk, directory: str) -> Checkpoint | None:
    """Return the newest intact copy of the checkpoint, or None if there is none.

    Raises `CorruptFile` when every copy found is damaged, `UnsupportedVersion` for one that is intact and not
    understood. If the files are not those that were written, `others` records that the directory is a copy.
    """
    newest: Checkpoint | None = None
    files: list[FileOrigin] = []
    damage: list[CorruptFile] = []
    for name in _COPIES:
        try:
            checkpoint = _read_copy(disk, f"{directory}/{name}")
        except CorruptFile as error:
            damage.append(error)
            continue
        if checkpoint is None:
            continue
        if newest is None or checkpoint.number > newest.number:
            newest, files = checkpoint, []
        if checkpoint.number == newest.number:
            files.append(disk.origin(f"{directory}/{name}"))
    if newest is not None and is_copy(newest.others, newest.number, files, more_origins(disk, directory)):
        newest.others[COPY_KEY] = FOUND
    if damage:
        if newest is None:
            raise damage[0]
        newest.damage = [f"{error}; the other copy is used" for error in damage]
    return newest


def _read_copy(disk: Disk, path: str) -> Checkpoint | None:
    data = read_whole(disk, path)
    if data is None:
        return None
    payload = bytes(unseal(MAGIC, VERSION, data, path))
    try:
        document = json.loads(payload)
        states = [LogState.decode(row) for row in document["logs"]]
        return Checkpoint(
            number=_integer(document["number"]),
            wal_floor=_integer(document["wal_floor"]),
            logs={state.log_id: state for state in states},
            key_values=KeyValueTable.from_rows(
                (_integer(i), str(row)) for i, row in document.get("key_values", ())
            ),
            lost_logs={_integer(log_id): _integer(end) for log_id, end in document.get("lost_logs", ())},
            others={key: value for key, value in document.items() if key not in _KEYS},
        )
    except (ValueError, TypeError, KeyError, CorruptFile) as error:
        raise unsupported_payload_error(path, error) from error


def write_clean_marker(disk: Disk, directory: str, number: int) -> None:
    """Write the clean-shutdown marker, which states that nothing was written after checkpoint `number`."""
    replace_file(disk, f"{directory}/{layout.CLEAN}", seal(CLEAN_MAGIC, CLEAN_VERSION, str(number).encode()))


def consume_clean_marker(disk: Disk, directory: str) -> int | None:
    """Durably remove the clean-shutdown marker and return its checkpoint number, or None if it is missing or
    damaged.
    """
    path = f"{directory}/{layout.CLEAN}"
    try:
        data = read_whole(disk, path)
        number = None if data is None else int(bytes(unseal(CLEAN_MAGIC, CLEAN_VERSION, data, path)))
    except CorruptFile, ValueError:
        number = None
    disk.unlink(path)
    disk.sync_directory(directory)
    return number
