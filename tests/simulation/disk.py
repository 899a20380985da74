"""A simulated disk for one replica: writes are queued, a sync makes them durable in order, and a crash loses
some unsynced ones.

Marks, hard state and small data share a write-ahead log and become durable in the order written. Large data
may reach its segment file independently, so a crash can keep data but lose the mark written before it.
Truncations and resets are barriers.
"""

from dataclasses import dataclass, field, replace
from random import Random
from typing import NamedTuple

from engine.model.ids import NodeId
from engine.raft.entries import ORIGIN, Mark, Position
from engine.raft.integrity import Integrity
from engine.raft.membership import Configuration


class Batch(NamedTuple):
    """The record batch of one proposal."""

    base_offset: int
    next_offset: int
    term: int
    payload: str
    is_damaged: bool = False
    """Whether the batch is corrupt on disk, which readers detect."""
    is_misplaced: bool = False
    """Whether the corruption is a misdirected write: the bytes are another batch's and have a valid checksum."""
    true_created_ms: int = 0
    """The true creation time."""
    has_time: bool = True
    """Whether the records have timestamps."""


def looks_whole(batch: Batch) -> bool:
    """Return whether the batch passes a reader's checks of checksum, offset and term."""
    return not batch.is_damaged


def as_read(batch: Batch) -> Batch:
    """Return the batch as a reader sees it after it passed `looks_whole`; undetected corruption yields a
    wrong payload.
    """
    if not batch.is_damaged:
        return batch
    return batch._replace(payload="of another place", is_damaged=False, is_misplaced=False)


@dataclass
class Image:
    """The contents of a disk, either durable or including pending writes."""

    configuration: Configuration
    """The configuration in effect at `start`."""
    term: int = -1
    vote: NodeId | None = None
    start: Position = ORIGIN
    start_term: int = -1
    start_hash: int = 0
    marks: list[Mark] = field(default_factory=list)
    batches: list[Batch] = field(default_factory=list)
    integrity: Integrity = Integrity.COMPLETE

    def copy(self) -> Image:
        return replace(self, marks=list(self.marks), batches=list(self.batches))

    def has_stored(self, batch: Batch) -> bool:
        """Return whether the log has the batch, or already starts after it."""
        return batch.next_offset <= self.start.offset or any(
            (each.base_offset, each.term) == (batch.base_offset, batch.term)
            for each in reversed(self.batches)
        )

    @property
    def end_offset(self) -> int:
        return self.batches[-1].next_offset if self.batches else self.start.offset

    @property
    def mark_count(self) -> int:
        return self.start.marks + len(self.marks)


class HardStateWrite(NamedTuple):
    number: int
    term: int
    vote: NodeId | None
    integrity: Integrity

    def apply(self, image: Image) -> None:
        image.term, image.vote, image.integrity = self.term, self.vote, self.integrity


class MarkWrite(NamedTuple):
    mark: Mark

    def apply(self, image: Image) -> None:
        if self.mark.ordinal == image.mark_count:
            image.marks.append(self.mark)


class DataWrite(NamedTuple):
    batch: Batch

    def apply(self, image: Image) -> None:
        if self.batch.base_offset >= image.end_offset:
            image.batches.append(self.batch)


class TruncateWrite(NamedTuple):
    end: Position
    generation: int

    def apply(self, image: Image) -> None:
        del image.marks[max(self.end.marks - image.start.marks, 0) :]
        image.batches = [batch for batch in image.batches if batch.next_offset <= self.end.offset]


class StartWrite(NamedTuple):
    """A write that moves the log start to `start`. With a generation it is a reset, which also empties the log."""

    start: Position
    start_term: int
    start_hash: int
    configuration: Configuration
    generation: int | None

    def apply(self, image: Image) -> None:
        image.start, image.start_term, image.start_hash = self.start, self.start_term, self.start_hash
        image.configuration = self.configuration
        if self.generation is not None:
            image.marks, image.batches = [], []
        image.marks = [mark for mark in image.marks if mark.ordinal >= self.start.marks]
        image.batches = [batch for batch in image.batches if batch.next_offset > self.start.offset]


Write = HardStateWrite | MarkWrite | DataWrite | TruncateWrite | StartWrite


class Disk:
    """One replica's disk. Readers see `volatile`; at least `durable` survives a crash."""

    def __init__(self, configuration: Configuration) -> None:
        self.durable = Image(configuration)
        self.volatile = Image(configuration)
        self.queue: list[Write] = []
        self.generation = 0
        """The generation of the last durable truncation or reset."""
        self.hard_state_number = 0
        self.syncing = 0
        """The number of queued writes that the sync in flight covers; 0 if there is none."""
        self.epoch = 0
        """A counter of crashes and rollbacks, which invalidate the sync in flight."""

    def write(self, write: Write) -> None:
        write.apply(self.volatile)
        self.queue.append(write)

    def begin_sync(self) -> None:
        self.syncing = len(self.queue)

    def end_sync(self) -> None:
        done, self.queue = self.queue[: self.syncing], self.queue[self.syncing :]
        self.syncing = 0
        for write in done:
            write.apply(self.durable)
            if isinstance(write, HardStateWrite):
                self.hard_state_number = write.number
            elif isinstance(write, TruncateWrite | StartWrite) and write.generation is not None:
                self.generation = write.generation

    def crash(self, random: Random) -> None:
        """Keep a random prefix of the unsynced writes, and possibly later data that reached its segment
        independently.
        """
        kept = random.randint(0, len(self.queue))
        for write in self.queue[:kept]:
            write.apply(self.durable)
        if random.random() < 0.5:
            for write in self.queue[kept : random.randint(kept, len(self.queue))]:
                if isinstance(write, TruncateWrite | StartWrite):
                    break
                if isinstance(write, DataWrite) and write.batch.base_offset == self.durable.end_offset:
                    write.apply(self.durable)
        self._restart()

    def lose_log(self, left: Image, integrity=Integrity.UNTRUSTED) -> None:
        """Simulate a deleted log or a replaced disk, leaving only `left`."""
        left.integrity = integrity
        self.durable = left
        self._restart()

    def lose_synced_data(self, random: Random) -> None:
        """Silently lose synced data and marks, like a disk that acknowledges syncs from a volatile cache.

        Term and vote survive, because no member could detect a double vote.
        """
        image = self.durable
        if image.batches:
            end = random.choice(image.batches).base_offset
            image.batches = [batch for batch in image.batches if batch.next_offset <= end]
            image.marks = [mark for mark in image.marks if mark.offset <= end]
        self._restart()

    def lose_tail(self) -> bool:
        """Roll back to the durable state, as on a full disk, and queue pending hard state again.

        Return False and do nothing while a truncation, reset or log start change is queued.
        """
        if any(isinstance(write, TruncateWrite | StartWrite) for write in self.queue):
            return False
        kept = [write for write in self.queue if isinstance(write, HardStateWrite)]
        self._restart()
        for write in kept:
            self.write(write)
        return True

    def flip(self, random: Random, below: int) -> bool:
        """Corrupt a random durable batch below an offset; return whether there was one."""
        candidates = [
            batch for batch in self.durable.batches if batch.next_offset <= below and not batch.is_damaged
        ]
        if not candidates:
            return False
        victim = random.choice(candidates)
        damaged = victim._replace(is_damaged=True, is_misplaced=random.random() < 0.5)
        for image in (self.durable, self.volatile):
            image.batches = [damaged if batch == victim else batch for batch in image.batches]
        return True

    def repair(self, whole: Batch) -> None:
        """Replace a corrupt batch with its intact copy."""
        damaged = whole._replace(is_damaged=True)
        for image in (self.durable, self.volatile):
            image.batches = [
                whole if batch._replace(is_misplaced=False) == damaged else batch for batch in image.batches
            ]

    def _restart(self) -> None:
        self.queue.clear()
        self.syncing = 0
        self.epoch += 1
        self.volatile = self.durable.copy()
