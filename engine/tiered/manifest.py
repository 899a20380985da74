"""Partition manifests (the segments in the bucket) and topic manifests (the topic's configuration). No I/O.

Both are JSON with the field names of Redpanda's older manifest format. All offsets are Kafka offsets, so no
segment has a `delta_offset`. Segments hold Kafka record batches exactly as the local logs do, which is not
Redpanda's format.

A manifest covers [start_offset, end_offset) with contiguous segments. Old segments are listed in separate
objects (`Spillover`), which keeps the manifest small. To locate an offset::

    entry = manifest.find(offset)                  # Segment, Spillover, or None if not in the bucket
    if isinstance(entry, Spillover):               # GET partition.spillover_key(entry.name), then
        entry = find(decode_segments(data, entry.name), offset)
"""

import json
from bisect import bisect_right
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import pairwise
from math import inf
from typing import NamedTuple
from uuid import UUID
from zlib import crc32

from engine.objectstore.errors import ManifestError
from engine.objectstore.names import (
    NAMESPACE,
    ManifestName,
    RemotePartition,
    RemoteTopic,
    SegmentName,
    SpilloverName,
)

VERSION = 1
CHECKSUMS_VERSION = 2
"""The format version used when any segment has a checksum in its name."""


class Segment(NamedTuple):
    """A segment in the bucket."""

    name: SegmentName
    base_timestamp: int
    """The first batch's maximum timestamp in ms, or else `max_timestamp`. See `may_hide_timestamps` for -1."""
    max_timestamp: int
    """The segment's maximum timestamp in ms, or else the time of its last write."""
    aborted_bytes: int = 0
    """Size of the segment's aborted transaction list, or 0 if that object does not exist."""

    @property
    def base_offset(self) -> int:
        return self.name.base_offset

    @property
    def next_offset(self) -> int:
        """The offset after the last record."""
        return self.name.last_offset + 1

    @property
    def size_bytes(self) -> int:
        """The segment's size, excluding its index and aborted transaction list."""
        return self.name.size_bytes


class Spillover(NamedTuple):
    """A reference to a spillover manifest, which lists a range of older segments."""

    name: SpilloverName
    base_timestamp: int
    """The base timestamp of the first listed segment."""
    max_timestamp: int
    size_bytes: int
    """Total size of the listed segments."""

    @property
    def base_offset(self) -> int:
        return self.name.base_offset

    @property
    def next_offset(self) -> int:
        """The offset after the last record."""
        return self.name.last_offset + 1


def find[Entry: Segment | Spillover](entries: Sequence[Entry], offset: int) -> Entry | None:
    """Return the segment or spillover that contains `offset`."""
    at = bisect_right(entries, offset, key=lambda entry: entry.base_offset) - 1
    return entries[at] if at >= 0 and offset < entries[at].next_offset else None


def may_hide_timestamps(entries: Sequence[Segment | Spillover], at: int) -> bool:
    """Return whether an entry may have records that are newer than its `max_timestamp`.

    Releases up to cluster version 23 left out the batches whose header `lacks_max_timestamp`. If that was all of
    them, they recorded the creation time of the local segment. Such a batch at either end of an entry shows as a
    base timestamp of -1.
    """
    return any(entry.base_timestamp <= 0 for entry in entries[at : at + 2])


def _follows_in_time(entry: Segment | Spillover, following: Segment | Spillover) -> bool:
    """Return whether all records of `entry` were written before the `max_timestamp` of the next one.

    A creation time shows that only for the same leader's next segment: each replica rolls its own segments.
    """
    is_same_log = (
        isinstance(entry, Segment)
        and isinstance(following, Segment)
        and entry.name.archiver_term == following.name.archiver_term
    )
    return following.max_timestamp > entry.max_timestamp and (following.base_timestamp > 0 or is_same_log)


def time_candidates[Entry: Segment | Spillover](entries: Sequence[Entry], timestamp: int) -> list[Entry]:
    """Return the entries that may have a record at or after `timestamp` (ms), in order."""
    candidates = []
    written_before = inf
    for at in reversed(range(len(entries))):
        entry = entries[at]
        if at + 1 < len(entries) and _follows_in_time(entry, entries[at + 1]):
            written_before = entries[at + 1].max_timestamp
        if entry.max_timestamp >= timestamp or (
            timestamp <= written_before and may_hide_timestamps(entries, at)
        ):
            candidates.append(entry)
    return candidates[::-1]


@dataclass(frozen=True, slots=True, kw_only=True)
class PartitionManifest:
    """An immutable list of a partition's segments; each change returns a new manifest."""

    partition: RemotePartition
    start_offset: int
    """The first readable offset. After DeleteRecords it may be inside the first segment."""
    end_offset: int
    """The offset after the last record in the bucket."""
    segments: tuple[Segment, ...] = ()
    """The newest segments."""
    spillovers: tuple[Spillover, ...] = ()
    """The spillover manifests that list the older segments."""
    epochs: tuple[tuple[int, int], ...] = ()
    """(leader epoch, first offset) pairs covering [start_offset, end_offset), ascending in both."""
    replaced: tuple[str, ...] = ()
    """Names of the objects to delete once this manifest is recorded."""
    single_replica_end: int = 0
    """For a compacted log, the offset below which all segments must come from one replica.

    Another replica may have removed tombstones whose keys this one still has. A manifest that ends below this
    offset must not be recorded.
    """
    honors_takeovers: bool = True
    """Whether the writer stops when another cluster takes over the topic; earlier releases do not."""

    @classmethod
    def empty(
        cls, partition: RemotePartition, offset: int, *, single_replica_end: int = 0
    ) -> PartitionManifest:
        """Return a manifest whose first segment will begin at `offset`."""
        return cls(
            partition=partition, start_offset=offset, end_offset=offset, single_replica_end=single_replica_end
        )

    @property
    def size_bytes(self) -> int:
        return sum(entry.size_bytes for entry in self.entries)

    @property
    def entries(self) -> tuple[Segment | Spillover, ...]:
        return (*self.spillovers, *self.segments)

    def find(self, offset: int) -> Segment | Spillover | None:
        """Return the entry that contains `offset`, or None if it is not uploaded or was deleted."""
        if offset < self.start_offset:
            return None
        return find(self.segments, offset) or find(self.spillovers, offset)

    def add(self, segment: Segment, epochs: Iterable[tuple[int, int]]) -> PartitionManifest:
        """Append a segment that begins at `end_offset`; `epochs` are the log's leader epochs.

        The first segment may begin earlier, with the batch that contains the start offset.
        """
        base_offset = segment.base_offset if self.entries else max(segment.base_offset, self.end_offset)
        if base_offset != self.end_offset or segment.next_offset <= base_offset:
            raise ValueError(f"{segment.name} does not follow offset {self.end_offset}")
        latest = self.epochs[-1][0] if self.epochs else -1
        known = [pair for pair in epochs if pair[0] > latest and pair[1] < segment.next_offset]
        started = [pair for pair in known if pair[1] > base_offset]
        before = [pair for pair in known if pair[1] <= base_offset][-1:]
        return replace(
            self,
            end_offset=segment.next_offset,
            segments=(*self.segments, segment),
            epochs=(*self.epochs, *((epoch, base_offset) for epoch, _ in before), *started),
        )

    def merge(self, merged: Segment) -> PartitionManifest:
        """Replace the segments that `merged` covers, and mark their objects for deletion. Raises `ValueError`."""
        first = bisect_right(self.segments, merged.base_offset, key=lambda segment: segment.base_offset) - 1
        last = bisect_right(self.segments, merged.next_offset, key=lambda segment: segment.next_offset)
        old = self.segments[max(first, 0) : last]
        if not old or (old[0].base_offset, old[-1].next_offset) != (merged.base_offset, merged.next_offset):
            raise ValueError(f"no segments match the offsets of {merged.name}")
        kept = _object_names(merged)
        obsolete = [name for segment in old for name in _object_names(segment) if name not in kept]
        return replace(
            self,
            segments=(*self.segments[:first], merged, *self.segments[last:]),
            replaced=(*self.replaced, *obsolete),
        )

    def start_at(self, offset: int, spilled: Iterable[Segment] = ()) -> PartitionManifest:
        """Drop the segments entirely below `offset`. A spillover is kept while any of its segments is.

        If `offset` is beyond `end_offset` (records were deleted before their upload), the manifest becomes
        empty and continues at `offset`. `spilled` must hold the segments of all spillovers that begin below
        `offset`, so that their objects are deleted too.
        """
        if offset <= self.start_offset:
            return self
        segments, spillovers = _entries_from(self.segments, offset), _entries_from(self.spillovers, offset)
        dropped = [segment for segment in spilled if self.start_offset < segment.next_offset <= offset]
        dropped += self.segments[: len(self.segments) - len(segments)]
        obsolete = [name for segment in dropped for name in _object_names(segment)]
        obsolete += [
            str(spillover.name) for spillover in self.spillovers[: len(self.spillovers) - len(spillovers)]
        ]
        first = max(bisect_right(self.epochs, offset, key=lambda epoch: epoch[1]) - 1, 0)
        epochs = self.epochs[first:]
        if epochs and epochs[0][1] < offset:
            epochs = ((epochs[0][0], offset), *epochs[1:])
        return replace(
            self,
            start_offset=offset,
            end_offset=max(offset, self.end_offset),
            segments=segments,
            spillovers=spillovers,
            epochs=epochs if offset < self.end_offset else (),
            replaced=(*self.replaced, *obsolete),
        )

    def end_at(self, offset: int) -> PartitionManifest:
        """Drop the segments that extend beyond `offset`, where the log diverges.

        Their objects stay in the bucket. Raises `ValueError` if spilled segments would have to be dropped.
        """
        segments = tuple(segment for segment in self.segments if segment.next_offset <= offset)
        entries: tuple[Segment | Spillover, ...] = (*self.spillovers, *segments)
        end = entries[-1].next_offset if entries else self.start_offset
        if not self.start_offset <= end <= offset:
            raise ValueError(f"the manifest cannot end at {offset}")
        epochs = tuple(pair for pair in self.epochs if pair[1] < end)
        return replace(self, end_offset=end, segments=segments, epochs=epochs)

    def spill(self, count: int) -> tuple[PartitionManifest, SpilloverName, bytes]:
        """Move the `count` oldest segments to a spillover; return the manifest, and the spillover's name and bytes to upload first."""
        spilled, kept = self.segments[:count], self.segments[count:]
        data = _encode({"version": _version(spilled), "segments": _segments_json(spilled)})
        name = SpilloverName(spilled[0].base_offset, spilled[-1].name.last_offset, _checksum(data))
        spillover = Spillover(
            name,
            spilled[0].base_timestamp,
            max(segment.max_timestamp for segment in spilled),
            sum(segment.size_bytes for segment in spilled),
        )
        return replace(self, segments=kept, spillovers=(*self.spillovers, spillover)), name, data

    def encode(self, *, term: int, number: int) -> tuple[ManifestName, bytes]:
        """Return the object's name and bytes."""
        topic = self.partition.topic
        data = _encode(
            {
                "version": _version(self.segments),
                "namespace": NAMESPACE,
                "topic": topic.name,
                "partition": self.partition.number,
                "revision": topic.revision.hex,
                "cluster_uuid": str(topic.label),
                "start_offset": self.start_offset,
                "last_offset": self.end_offset - 1,
                "cloud_log_size_bytes": self.size_bytes,
                "leader_epochs": self.epochs,
                "segments": _segments_json(self.segments),
                "spillover": [_spillover_json(spillover) for spillover in self.spillovers],
                "replaced": self.replaced,
                **({"first_end": self.single_replica_end} if self.single_replica_end else {}),
                "heeds_owners": True,
            }
        )
        return ManifestName(number, term, _checksum(data)), data

    @classmethod
    def decode(cls, data: bytes, name: ManifestName) -> PartitionManifest:
        """Parse a manifest. Raises `ManifestError`."""
        body = _decode(data, name.checksum, str(name))
        try:
            manifest = cls(
                partition=_topic_of(body).partition(_number(body["partition"])),
                start_offset=_number(body["start_offset"]),
                end_offset=_number(body["last_offset"], -1) + 1,
                segments=_segments(body["segments"]),
                spillovers=tuple(_spillover(spillover) for spillover in _list(body["spillover"])),
                epochs=tuple(_epoch(pair) for pair in _list(body["leader_epochs"])),
                replaced=tuple(_text(key) for key in _list(body["replaced"])),
                single_replica_end=_number(body.get("first_end", 0)),
                honors_takeovers=body.get("heeds_owners") is True,
            )
        except (KeyError, TypeError, ValueError) as error:
            raise ManifestError(f"{name} is not a valid partition manifest: {error!r}") from error
        manifest._check(str(name))
        return manifest

    def _check(self, name: str) -> None:
        entries = self.entries
        is_contiguous = all(before.next_offset == after.base_offset for before, after in pairwise(entries))
        if entries:
            is_contiguous = (
                is_contiguous and entries[0].base_offset <= self.start_offset < entries[0].next_offset
            )
            is_contiguous = is_contiguous and entries[-1].next_offset == self.end_offset
        else:
            is_contiguous = self.start_offset == self.end_offset
        is_ascending = all(a[0] < b[0] and a[1] < b[1] for a, b in pairwise(self.epochs))
        if not is_contiguous or not is_ascending:
            raise ManifestError(f"{name} has gaps")


def decode_segments(data: bytes, name: SpilloverName) -> tuple[Segment, ...]:
    """Return the segments that a spillover lists. Raises `ManifestError`."""
    body = _decode(data, name.checksum, str(name))
    try:
        segments = _segments(body["segments"])
    except (KeyError, TypeError, ValueError) as error:
        raise ManifestError(f"{name} is not a valid spillover manifest: {error!r}") from error
    is_contiguous = all(before.next_offset == after.base_offset for before, after in pairwise(segments))
    if (
        not segments
        or not is_contiguous
        or (segments[0].base_offset, segments[-1].name.last_offset) != name[:2]
    ):
        raise ManifestError(f"{name} has gaps")
    return segments


@dataclass(frozen=True, slots=True, kw_only=True)
class TopicManifest:
    """The configuration needed to recreate a topic."""

    topic: RemoteTopic
    partitions: int
    replication_factor: int
    configs: Mapping[str, str]
    """The configs set explicitly on the topic."""

    def encode(self) -> bytes:
        return _encode(
            {
                "version": VERSION,
                "namespace": NAMESPACE,
                "topic": self.topic.name,
                "revision": self.topic.revision.hex,
                "cluster_uuid": str(self.topic.label),
                "partition_count": self.partitions,
                "replication_factor": self.replication_factor,
                "configs": dict(self.configs),
            }
        )

    @classmethod
    def decode(cls, data: bytes, name: str) -> TopicManifest:
        """Parse a topic manifest. Raises `ManifestError`; `name` is for its message."""
        body = _decode(data, None, name)
        try:
            return cls(
                topic=_topic_of(body),
                partitions=_number(body["partition_count"], 1),
                replication_factor=_number(body["replication_factor"], 1),
                configs={str(key): str(value) for key, value in _object(body["configs"]).items()},
            )
        except (KeyError, TypeError, ValueError) as error:
            raise ManifestError(f"{name} is not a valid topic manifest: {error!r}") from error


def encode_aborted(transactions: Iterable[tuple[int, int, int]]) -> bytes:
    """Encode the list of a segment's aborted transactions: producer id, first offset, offset of the marker."""
    ranges = [
        {"pid.id": transaction[0], "first": transaction[1], "last": transaction[2]}
        for transaction in transactions
    ]
    return _encode({"version": VERSION, "ranges": ranges})


def decode_aborted(data: bytes, name: str) -> list[tuple[int, int, int]]:
    """Parse a list of aborted transactions. Raises `ManifestError`; `name` is for its message."""
    body = _decode(data, None, name)
    try:
        ranges = [_object(aborted) for aborted in _list(body["ranges"])]
        return [
            (_number(aborted["pid.id"]), _number(aborted["first"]), _number(aborted["last"]))
            for aborted in ranges
        ]
    except (KeyError, TypeError, ValueError) as error:
        raise ManifestError(f"{name} is not a valid list of aborted transactions: {error!r}") from error


def _object_names(segment: Segment) -> tuple[str, ...]:
    """Return the names of a segment's objects: data, index and any aborted transaction list."""
    name = str(segment.name)
    return (name, f"{name}.index", *((f"{name}.tx",) if segment.aborted_bytes else ()))


def _entries_from[Entry: Segment | Spillover](entries: tuple[Entry, ...], offset: int) -> tuple[Entry, ...]:
    return entries[bisect_right(entries, offset, key=lambda entry: entry.next_offset) :]


def _version(segments: Sequence[Segment]) -> int:
    return CHECKSUMS_VERSION if any(segment.name.checksum for segment in segments) else VERSION


def _segments_json(segments: Sequence[Segment]) -> dict[str, dict[str, int | str]]:
    result: dict[str, dict[str, int | str]] = {}
    for name, base_timestamp, max_timestamp, aborted_bytes in segments:
        result[f"{name.base_offset}-{name.segment_term}-v1.log"] = {
            "base_offset": name.base_offset,
            "committed_offset": name.last_offset,
            "size_bytes": name.size_bytes,
            "segment_term": name.segment_term,
            "archiver_term": name.archiver_term,
            "base_timestamp": base_timestamp,
            "max_timestamp": max_timestamp,
        }
        if aborted_bytes:
            result[f"{name.base_offset}-{name.segment_term}-v1.log"]["metadata_size_hint"] = aborted_bytes
        if name.checksum:
            result[f"{name.base_offset}-{name.segment_term}-v1.log"]["checksum"] = name.checksum
    return result


def _segments(body: object) -> tuple[Segment, ...]:
    result = []
    for fields in map(_object, _object(body).values()):
        if fields.get("delta_offset") or fields.get("delta_offset_end"):
            raise ValueError("the segments are in Redpanda's format")
        name = SegmentName(
            _number(fields["base_offset"]),
            _number(fields["committed_offset"]),
            _number(fields["size_bytes"]),
            _number(fields["segment_term"], -1),
            _number(fields["archiver_term"]),
            _text(fields.get("checksum", "")),
        )
        result.append(
            Segment(
                name,
                _number(fields["base_timestamp"], -1),
                _number(fields["max_timestamp"], -1),
                _number(fields.get("metadata_size_hint", 0)),
            )
        )
    return tuple(result)


def _spillover_json(spillover: Spillover) -> dict[str, int | str]:
    name, base_timestamp, max_timestamp, size_bytes = spillover
    return {
        "base_offset": name.base_offset,
        "committed_offset": name.last_offset,
        "checksum": name.checksum,
        "base_timestamp": base_timestamp,
        "max_timestamp": max_timestamp,
        "size_bytes": size_bytes,
    }


def _epoch(pair: object) -> tuple[int, int]:
    epoch, start = _list(pair)
    return _number(epoch), _number(start)


def _spillover(entry: object) -> Spillover:
    body = _object(entry)
    name = SpilloverName(
        _number(body["base_offset"]), _number(body["committed_offset"]), _text(body["checksum"])
    )
    return Spillover(
        name,
        _number(body["base_timestamp"], -1),
        _number(body["max_timestamp"], -1),
        _number(body["size_bytes"]),
    )


def _topic_of(body: Mapping[str, object]) -> RemoteTopic:
    return RemoteTopic(UUID(_text(body["cluster_uuid"])), _text(body["topic"]), UUID(_text(body["revision"])))


def _encode(body: Mapping[str, object]) -> bytes:
    return json.dumps(body, separators=(",", ":")).encode()


def _decode(data: bytes, checksum: str | None, name: str) -> dict[str, object]:
    if checksum is not None and _checksum(data) != checksum:
        raise ManifestError(f"{name} does not match its checksum")
    try:
        body = json.loads(data)
    except (ValueError, RecursionError) as error:
        raise ManifestError(f"{name} is not JSON: {error}") from error
    if not isinstance(body, dict) or "version" not in body:
        raise ManifestError(f"{name} is not a manifest")
    if body["version"] != VERSION and body["version"] != CHECKSUMS_VERSION:
        raise ManifestError(
            f"{name} has version {body['version']}, this release reads {VERSION} and {CHECKSUMS_VERSION}"
        )
    return body


def _checksum(data: bytes) -> str:
    return f"{crc32(data):08x}"


def _number(value: object, minimum: int = 0) -> int:
    if type(value) is not int or value < minimum:
        raise ValueError(f"{value!r} is not an integer of at least {minimum}")
    return value


def _text(value: object) -> str:
    if not isinstance(value, str):
        raise TypeError(f"{value!r} is not a string")
    return value


def _object(value: object) -> dict[str, object]:
    if not isinstance(value, dict):
        raise TypeError(f"{value!r} is not an object")
    return value


def _list(value: object) -> list[object]:
    if not isinstance(value, list):
        raise TypeError(f"{value!r} is not a list")
    return value
