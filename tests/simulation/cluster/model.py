"""What the partition must contain: the log of each leader without compaction or retention, and what was acknowledged."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass

KeyValue = tuple[bytes, bytes | None]


class Violation(AssertionError):
    """The engine broke a guarantee. The message starts with the name of the check."""


@dataclass(frozen=True, eq=False)
class Batch:
    """A batch of a client, or a transaction marker if `commits` is not None."""

    records: tuple[KeyValue, ...] = ()
    producer_id: int = -1
    sequence: int = -1
    transactional: bool = False
    commits: bool | None = None


@dataclass(frozen=True, eq=False)
class Entry:
    """A batch as the leader of `term` appended it."""

    batch: Batch
    term: int
    offset: int
    next_offset: int
    timestamp_ms: int

    def __str__(self) -> str:
        return f"offsets {self.offset}-{self.next_offset - 1} of term {self.term}"


class Model:
    """A reference model of the partition's log. From the engine it takes only each new leader's end offset
    and last term.
    """

    def __init__(self) -> None:
        self.logs: dict[int, list[Entry]] = {}
        """The log of each term's leader."""
        self.acknowledged: dict[Entry, int] = {}
        """The acknowledged entries, each with the term of its acknowledgement."""
        self.dropped: list[Entry] = []
        """Entries that were acknowledged and then lost within the documented durability limits."""
        self.committed: set[Entry] = set()
        """Entries that were ever below a leader's high watermark, acknowledged or not."""

    def prefix(self, term: int, end_offset: int) -> list[Entry]:
        if term < 0:  # the records of an unreplicated log were all deleted before it became a group
            term = min(self.logs, default=term)
        return [entry for entry in self.logs.get(term, ()) if entry.next_offset <= end_offset]

    def elected(self, term: int, last_term: int, end_offset: int) -> None:
        self.logs[term] = self.prefix(last_term, end_offset)

    def missing(self, term: int) -> list[Entry]:
        """Return the entries that the leader of `term` lacks although they were acknowledged by then."""
        present = set(self.logs[term])
        return [entry for entry, when in self.acknowledged.items() if when <= term and entry not in present]

    def lost_keys(self, log: Sequence[Entry]) -> set[bytes]:
        """Return the keys of the once committed records that `log` lacks, or whose commit marker it lacks."""
        lost = self.committed.difference(log).union(self.dropped)
        keys = {key for entry in lost for key, _ in entry.batch.records}
        kept = set(committed_records(log))
        for entries in self.logs.values():
            earlier = committed_records([entry for entry in entries if entry in self.committed])
            keys.update(key for _, (key, _) in set(earlier) - kept)
        return keys

    def drop(self, entries: Sequence[Entry]) -> None:
        for entry in entries:
            del self.acknowledged[entry]
        self.dropped += entries


def open_transactions(log: Sequence[Entry]) -> dict[int, int]:
    """Return the first offset of each producer's open transaction."""
    first_offsets: dict[int, int] = {}
    for entry in log:
        if entry.batch.commits is not None:
            first_offsets.pop(entry.batch.producer_id, None)
        elif entry.batch.transactional:
            first_offsets.setdefault(entry.batch.producer_id, entry.offset)
    return first_offsets


def committed_records(log: Sequence[Entry]) -> Iterator[tuple[int, KeyValue]]:
    """Yield the offset and content of each record that a read_committed consumer may get, newest first."""
    commits: dict[int, bool] = {}
    for entry in reversed(log):
        batch = entry.batch
        if batch.commits is not None:
            commits[batch.producer_id] = batch.commits
        elif not batch.transactional or commits.get(batch.producer_id):
            yield from reversed(list(enumerate(batch.records, entry.offset)))
