"""Simulated crash damage to the data directory of a stopped broker.

Acknowledged data always stays recoverable. Garbage is appended only after the last intact frame or batch, and
a segment loses only bytes that the write-ahead log still holds, as in a power failure before the page cache
is flushed.
"""

import os
import random
import struct
from collections.abc import Iterator
from pathlib import Path

from engine.storage import layout
from engine.storage.checkpoint import Checkpoint, read_checkpoint
from engine.storage.disk import HostDisk
from engine.storage.wal_frame import (
    FILE_HEADER_BYTES,
    FRAME_HEADER_BYTES,
    Frame,
    decode_file_header,
    encode_frame_header,
    iter_frames,
)

GARBAGE_MAX = 4096


def damage(data_directory: Path, rng: random.Random) -> list[str]:
    """Damage the data directory and return a description of each change, for failure messages."""
    changes: list[str] = []
    checkpoint = read_checkpoint(HostDisk(), str(data_directory)) or Checkpoint()
    frames = _tear_write_ahead_log(data_directory, rng, changes)
    recoverable = _recoverable_ranges(frames, checkpoint)
    for directory in _log_directories(data_directory):
        _tear_segment(directory, recoverable, rng, changes)
        _corrupt_indexes(directory, rng, changes)
    _create_stray_files(data_directory, rng, changes)
    return changes


def _log_directories(data_directory: Path) -> Iterator[Path]:
    for directory in sorted(data_directory.glob("*/*/*_*")):
        if directory.is_dir() and directory.parent.parent.name not in layout.RESERVED:
            yield directory


def _garbage(rng: random.Random) -> bytes:
    return rng.randbytes(rng.randrange(1, GARBAGE_MAX))


def _tear_write_ahead_log(data_directory: Path, rng: random.Random, changes: list[str]) -> list[Frame]:
    """Write an invalid tail after the last write-ahead log frame, and return the intact frames of all files."""
    wal_files: list[tuple[int, int, Path]] = []
    frames: list[Frame] = []
    for path in (data_directory / layout.WAL_DIRECTORY).glob("*.wal"):
        data = path.read_bytes()
        header = decode_file_header(data, str(path))
        if header is None:
            continue
        end = FILE_HEADER_BYTES
        for frame in iter_frames(data, header.sequence):
            frames.append(frame)
            end += FRAME_HEADER_BYTES + len(frame.payload)
        wal_files.append((header.sequence, end, path))
    if not wal_files:
        return frames
    sequence, end, path = max(wal_files)
    payload = _garbage(rng)
    intact = encode_frame_header(sequence, rng.randrange(40), 0, 0, 0, payload) + payload
    kind, tail = rng.choice(
        [
            ("nothing", b""),
            ("zeros", bytes(GARBAGE_MAX)),
            ("garbage", _garbage(rng)),
            ("a torn frame", intact[: rng.randrange(1, len(intact))] + b"\xa5"),
            ("a stale frame", encode_frame_header(sequence - 1, 1, 0, 0, 0, payload) + payload),
            ("a frame with a flipped bit", _flip(intact, rng)),
        ]
    )
    free_bytes = path.stat().st_size - end
    if tail and free_bytes > 0:
        with path.open("r+b") as file:
            file.seek(end)
            file.write(tail[:free_bytes])
    changes.append(f"{path.name} at {end}: {kind}")
    return frames


def _flip(data: bytes, rng: random.Random) -> bytes:
    at = rng.randrange(len(data))
    return data[:at] + bytes([data[at] ^ 1 << rng.randrange(8)]) + data[at + 1 :]


def _recoverable_ranges(
    frames: list[Frame], checkpoint: Checkpoint
) -> dict[tuple[int, int], list[tuple[int, int]]]:
    """Return the byte ranges that recovery will rewrite, by (log id, segment base offset)."""
    recoverable: dict[tuple[int, int], list[tuple[int, int]]] = {}
    for frame in frames:
        state = checkpoint.logs.get(frame.log_id)
        floor = max(checkpoint.wal_floor, state.floor_lsn if state else 0)
        if frame.lsn < floor or (state and frame.segment_base < state.recovery_base):
            continue
        recoverable.setdefault((frame.log_id, frame.segment_base), []).append(
            (frame.position, frame.position + len(frame.payload))
        )
    return recoverable


def _batches_end(data: bytes) -> int:
    at = 0
    while len(data) - at >= 61:
        length = struct.unpack_from(">i", data, at + 8)[0]
        if length < 49 or data[at + 16] != 2 or at + 12 + length > len(data):
            break
        at += 12 + length
    return at


def _tear_segment(
    directory: Path,
    recoverable: dict[tuple[int, int], list[tuple[int, int]]],
    rng: random.Random,
    changes: list[str],
) -> None:
    bases = sorted(
        base for name in os.listdir(directory) if (base := layout.parse_numbered(name, "log")) is not None
    )
    if not bases:
        return
    path = directory / layout.numbered(bases[-1], "log")
    data = path.read_bytes()
    end = _batches_end(data)
    ranges = sorted(recoverable.get((int(directory.name.split("_")[1]), bases[-1]), []))
    choice = rng.randrange(6)
    if choice == 0 and ranges:
        start, stop = rng.choice(ranges)
        with path.open("r+b") as file:
            file.seek(start)
            # The range may lie beyond the end of the file, if it was still in the log's tail.
            file.write(bytes(stop - start) if rng.random() < 0.5 else rng.randbytes(stop - start))
        changes.append(f"{path}: bytes {start} to {stop}, which the write-ahead log holds, destroyed")
    elif choice == 1 and ranges and (start := _covered_from(ranges, end)) is not None:
        os.truncate(path, start)
        changes.append(f"{path}: cut from {len(data)} to {start}, held by the write-ahead log")
    elif choice in {2, 3}:
        last = data[:end]
        kind, tail = rng.choice(
            [
                ("garbage", _garbage(rng)),
                ("zeros", bytes(rng.randrange(1, GARBAGE_MAX))),
                ("half a batch", last[: rng.randrange(1, 200)]),
                ("an old batch", last[: _first_batch(last)]),
            ]
        )
        with path.open("r+b") as file:
            file.seek(len(data))
            file.write(tail)
        changes.append(f"{path} at {len(data)}: {kind}")


def _first_batch(data: bytes) -> int:
    return 12 + struct.unpack_from(">i", data, 8)[0] if len(data) >= 61 else 0


def _covered_from(ranges: list[tuple[int, int]], end: int) -> int | None:
    """Return the lowest position from which the ranges cover everything up to `end`, or None."""
    start = end
    for first, last in sorted(ranges, reverse=True):
        if last >= start > first:
            start = first
    return start if start < end else None


def _corrupt_indexes(directory: Path, rng: random.Random, changes: list[str]) -> None:
    """Corrupt or delete indexes and producer snapshots, which the broker can rebuild from the log."""
    for path in sorted([*directory.glob("*.index"), *directory.glob("*.snapshot")]):
        data = path.read_bytes()
        choice = rng.randrange(8)
        if choice == 0:
            path.unlink()
        elif choice == 1 and data:
            path.write_bytes(_flip(data, rng))
        elif choice == 2:
            path.write_bytes(data[: rng.randrange(len(data) + 1)])
        elif choice == 3:
            path.write_bytes(_garbage(rng))
        else:
            continue
        changes.append(f"{path}: {('deleted', 'a bit flipped', 'cut', 'garbage')[choice]}")


def _create_stray_files(data_directory: Path, rng: random.Random, changes: list[str]) -> None:
    """Create half-finished and unknown files and directories."""
    number = rng.randrange(10**6, 10**9)
    for directory in (f"kafka/litter-{number}", f"kafka/litter/0_{number}", f"kafka/kills/77_{number}"):
        if rng.random() < 0.3:
            (data_directory / directory).mkdir(parents=True, exist_ok=True)
            changes.append(f"{directory} made")
    if rng.random() < 0.3:
        logs = list(_log_directories(data_directory))
        if logs:
            path = rng.choice(logs) / rng.choice(
                [
                    layout.ranged(0, number, "cleaned"),
                    f"{layout.numbered(number, 'index')}.new",
                    "what.is.this",
                ]
            )
            path.write_bytes(_garbage(rng))
            changes.append(f"{path} made")
    if rng.random() < 0.3:
        (data_directory / "checkpoint.new").write_bytes(_garbage(rng))
        changes.append("checkpoint.new made")
