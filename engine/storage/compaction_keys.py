"""Compaction's offset map: the latest offset of each key, for any number of keys in bounded memory.

Keys that fit are held in a dictionary. More are partitioned by hash into a scratch file, and each partition
is resolved on its own, or partitioned again if it is still too large. That leaves the offset of each key's
latest record, grouped by offset range, which the rewrite reads back in order. Hashes only choose partitions:
keys are compared as `map_key` returns them.
"""

import errno
import hashlib
import struct
from collections import defaultdict
from collections.abc import Iterable, Iterator
from typing import Any

from crc32c import crc32c
from msgspec import msgpack

from engine.storage.disk import Disk
from engine.storage.open_files import OpenFile
from engine.wire.records import Record

Work = Iterator[int]
"""A computation that can pause. It yields the cost of what it just did, in bytes read or their equivalent."""
RECORD_COST = 64
"""The cost of handling one record, in equivalent bytes copied."""

_ENTRY_BYTES = 150
"""The approximate memory overhead per key."""
_PLAIN_KEY_BYTES = 32
_PARTITION_BITS = 6
_PARTITIONS = 1 << _PARTITION_BITS
_HASH_BITS = 60
_RANGE_BITS = 20
_RANGE_MASK = (1 << _RANGE_BITS) - 1
_LINK = struct.Struct("<qqI")

_Block = tuple[int, int, int]
"""Position, size and CRC in the scratch file."""
_NO_BLOCK: _Block = (0, 0, 0)


def map_key(key: bytes) -> bytes:
    """Return the key as stored in the map: unchanged if short, or else a 256-bit digest that cannot equal a
    short key.
    """
    if len(key) <= _PLAIN_KEY_BYTES:
        return key
    return b"#" + hashlib.sha256(key).digest()


class _Scratch:
    """Chains of blocks in a file without a name. Each block links to its predecessor, so memory holds only a chain's last link."""

    def __init__(self, disk: Disk, directory: str) -> None:
        self._disk = disk
        self._path = f"{directory}/keys.new"  # recovery removes it after a crash at this point
        self._file = OpenFile(disk, self._path, create=True)
        disk.unlink(self._path)
        self._size = 0

    def append(self, previous: _Block, value: object) -> _Block:
        data = _LINK.pack(*previous) + msgpack.encode(value)
        position = self._size
        self._disk.write(self._file.fd, [data], position)
        self._size += len(data)
        return position, len(data), crc32c(data)

    def chain(self, block: _Block) -> Iterator[Any]:
        """Yield the values of a chain, newest first."""
        while block != _NO_BLOCK:
            position, size, crc = block
            data = self._file.read(size, position)
            if crc32c(data) != crc:
                raise OSError(errno.EIO, f"byte {position} does not read back as written", self._path)
            yield msgpack.decode(memoryview(data)[_LINK.size :])
            block = _LINK.unpack_from(data)


class _Partition:
    """Key → highest offset, for the keys whose hashes agree in the lowest `shift` bits."""

    def __init__(self, shift: int) -> None:
        self.shift = shift
        self.offsets: dict[bytes, int] = {}
        self.used_bytes = 0
        self.spilled: dict[int, _Block] = {}


class LatestRecords:
    """The map of each key's latest offset: call `add`, then `resolve`, then `is_latest`. Methods raise
    `OSError`.

    If it `has_spilled`, `is_latest` is valid only for records that were added. Otherwise it is also valid for
    earlier ones.
    """

    def __init__(self, disk: Disk, directory: str, bytes_max: int) -> None:
        self._disk = disk
        self._directory = directory
        self._bytes_max = bytes_max
        self._root = _Partition(0)
        self._scratch: _Scratch | None = None
        self._ranges: dict[int, _Block] = {}
        self._range = -1
        self._flags = bytearray()
        """For each offset of `_range`, whether its record is the latest of its key."""

    @property
    def has_spilled(self) -> bool:
        """Whether the keys did not fit in memory."""
        return self._scratch is not None

    def add(self, records: Iterable[Record]) -> None:
        """Add the keys of `records`, in any order."""
        self._put(self._root, ((map_key(each.key), each.offset) for each in records if each.key is not None))

    def resolve(self) -> Work:
        """Resolve spilled keys. Call it after the last `add`."""
        if self._scratch is not None:
            yield from self._resolve(self._root, self._scratch)

    def is_latest(self, key: bytes, offset: int) -> bool:
        """Whether no later record has the key. Fast while offsets ascend."""
        if self._scratch is None:
            return self._root.offsets.get(map_key(key), -1) <= offset
        if offset >> _RANGE_BITS != self._range:
            self._range = offset >> _RANGE_BITS
            flags = self._flags = bytearray(1 << _RANGE_BITS)
            for positions in self._scratch.chain(self._ranges.get(self._range, _NO_BLOCK)):
                for position in positions:
                    flags[position] = 1
        return self._flags[offset & _RANGE_MASK] == 1

    def _put(self, partition: _Partition, entries: Iterable[tuple[bytes, int]]) -> None:
        offsets = partition.offsets
        for key, offset in entries:
            previous = offsets.get(key)
            if previous is None:
                if partition.used_bytes >= self._bytes_max and partition.shift < _HASH_BITS:
                    self._spill(partition)
                partition.used_bytes += _ENTRY_BYTES + len(key)
                offsets[key] = offset
            elif offset > previous:
                offsets[key] = offset

    def _spill(self, partition: _Partition) -> None:
        if self._scratch is None:
            self._scratch = _Scratch(self._disk, self._directory)
        offsets, shift, spilled = partition.offsets, partition.shift, partition.spilled
        parts: list[list[bytes]] = [[] for _ in range(_PARTITIONS)]
        for key in offsets:
            parts[(hash(key) >> shift) % _PARTITIONS].append(key)
        for number, keys in enumerate(parts):
            if keys:
                value = keys, [offsets[key] for key in keys]
                spilled[number] = self._scratch.append(spilled.get(number, _NO_BLOCK), value)
        offsets.clear()
        partition.used_bytes = 0

    def _resolve(self, partition: _Partition, scratch: _Scratch) -> Work:
        if not partition.spilled:
            ranges: dict[int, list[int]] = defaultdict(list)
            for offset in partition.offsets.values():
                ranges[offset >> _RANGE_BITS].append(offset & _RANGE_MASK)
            for number, positions in ranges.items():
                self._ranges[number] = scratch.append(self._ranges.get(number, _NO_BLOCK), positions)
            return
        self._spill(partition)
        for last in partition.spilled.values():
            part = _Partition(partition.shift + _PARTITION_BITS)
            for keys, offsets in scratch.chain(last):
                self._put(part, zip(keys, offsets, strict=True))
                yield len(keys) * RECORD_COST
            yield from self._resolve(part, scratch)
