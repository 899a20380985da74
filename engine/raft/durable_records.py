"""A group's metadata in the shard's key-value records: log start, marks, term and vote; pure.

    key 0              start of the log: offset i64, marks i32, term i64, configuration as of there
    key 1              hard state: term i64, vote i32 (-1: none)
    key 3              i64: tombstones and transaction markers below this offset may have been removed
    key 4              i64: `LEARNING`, or for a log that has used write caching, `Storage.crashes` when it was last
                       known to be complete
    key 7              i64: the controller log is committed up to this offset; earlier releases drop the key
    key 2³² + ordinal  one mark

Key 0 is written before anything else, so a log without it never was a group's on this broker. Cluster version 22
also wrote keys 2, 5 and 6. It reads `LEARNING` as unverified, and catches up in the same way.
"""

import struct
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

from engine.model.ids import NodeId
from engine.raft.codec import CodecError, Reader, encode_configuration, encode_mark
from engine.raft.entries import ORIGIN, Mark, Position
from engine.raft.integrity import Event, Integrity
from engine.raft.log_view import LogView
from engine.raft.membership import Configuration

START_KEY = 0
HARD_STATE_KEY = 1
PURGED_KEY = 3
VERIFIED_KEY = 4
_JOINED_KEY = 5
COMMITTED_KEY = 7
MARKS_KEY = 1 << 32
LEARNING = ADDED, REPLACED = -2, -3
"""The values of key 4 for a learning log. Health reports only one that replaced another as a fault."""

_START = struct.Struct(">qiq")
_HARD_STATE = struct.Struct(">qi")
_NUMBER = struct.Struct(">q")
_JOINED = struct.Struct(">qi")


@dataclass(slots=True, kw_only=True)
class StoredGroup:
    """The stored metadata of a group."""

    configuration: Configuration
    """The members as of `start`."""
    start: Position = ORIGIN
    start_term: int = -1
    marks: list[Mark] = field(default_factory=list)
    term: int = -1
    vote: NodeId | None = None
    purged_offset: int = 0
    """Tombstones and transaction markers below this offset may be missing from the log; -1 if an earlier release wrote the records."""
    verified_at: int | None = None
    """The value of key 4."""
    committed_offset: int = 0
    """The value of key 7."""

    @property
    def last_configuration(self) -> Configuration:
        changes = (mark.configuration for mark in reversed(self.marks) if mark.configuration is not None)
        return next(changes, self.configuration)

    def integrity(self, crashes: int) -> Integrity:
        """Return the integrity after the storage's `crashes` crashes. The storage itself records a detected loss."""
        if self.verified_at in LEARNING:
            return Integrity.LEARNING
        has_crashed = self.verified_at not in (None, crashes)
        return Integrity.COMPLETE.after(Event.CRASHED) if has_crashed else Integrity.COMPLETE

    def view(self, end_offset: int, epochs: Sequence[tuple[int, int]]) -> LogView:
        """Return the longest prefix of a log that is consistent with this metadata; see `LogView.restore`."""
        return LogView.restore(
            self.configuration,
            start=self.start,
            start_term=self.start_term,
            marks=self.marks,
            end_offset=end_offset,
            epochs=epochs,
        )

    def set_members(self, configuration: Configuration) -> None:
        """Replace the members at the start and in every mark that names them."""
        self.configuration = configuration
        self.marks = [
            mark if mark.configuration is None else mark._replace(configuration=configuration)
            for mark in self.marks
        ]

    def records(self) -> dict[int, bytes]:
        records = {
            START_KEY: encode_start(self.start, self.start_term, self.configuration),
            HARD_STATE_KEY: encode_hard_state(self.term, self.vote),
        }
        if self.purged_offset >= 0:
            records[PURGED_KEY] = encode_number(self.purged_offset)
        if self.verified_at is not None:
            records[VERIFIED_KEY] = encode_number(self.verified_at)
        if self.committed_offset:
            records[COMMITTED_KEY] = encode_number(self.committed_offset)
        records.update((mark_key(mark.ordinal), encode_mark(mark)) for mark in self.marks)
        return records


def mark_key(ordinal: int) -> int:
    return MARKS_KEY + ordinal


def encode_start(start: Position, start_term: int, configuration: Configuration) -> bytes:
    return _START.pack(*start, start_term) + encode_configuration(configuration)


def encode_hard_state(term: int, vote: NodeId | None) -> bytes:
    return _HARD_STATE.pack(term, -1 if vote is None else vote)


def encode_number(number: int) -> bytes:
    """The value of key 3, 4 or 7."""
    return _NUMBER.pack(number)


def encode_marks(marks: Sequence[Mark]) -> dict[int, bytes]:
    return {mark_key(mark.ordinal): encode_mark(mark) for mark in marks}


def load(records: Mapping[int, bytes]) -> StoredGroup | None:
    """Decode a group's metadata, or return None if the log has no group. Raises `CodecError`."""
    if START_KEY not in records:
        return None
    reader = Reader(records[START_KEY])
    offset, marks, start_term = reader.take(_START)
    stored = StoredGroup(
        configuration=reader.configuration(), start=Position(offset, marks), start_term=start_term
    )
    if HARD_STATE_KEY in records:
        reader = Reader(records[HARD_STATE_KEY])
        stored.term, vote = reader.take(_HARD_STATE)
        stored.vote = None if vote < 0 else NodeId(vote)
    stored.purged_offset = -1
    if PURGED_KEY in records:
        (stored.purged_offset,) = Reader(records[PURGED_KEY]).take(_NUMBER)
    if VERIFIED_KEY in records:
        (stored.verified_at,) = Reader(records[VERIFIED_KEY]).take(_NUMBER)
    if COMMITTED_KEY in records:
        (stored.committed_offset,) = Reader(records[COMMITTED_KEY]).take(_NUMBER)
    for key in sorted(key for key in records if key >= MARKS_KEY):
        mark = Reader(records[key]).mark()
        if mark.ordinal != key - MARKS_KEY:
            raise CodecError(f"mark {mark.ordinal} is stored as {key - MARKS_KEY}")
        stored.marks.append(mark)
    if _JOINED_KEY in records:
        # The term and the committed marks of an added replica's first leader: a log before that is still learning.
        last_term = stored.marks[-1].term if stored.marks else stored.start_term
        if (last_term, stored.start.marks + len(stored.marks)) < Reader(records[_JOINED_KEY]).take(_JOINED):
            stored.verified_at = ADDED
    return stored
