"""The model of one log: what was attempted and what was acknowledged."""

from dataclasses import dataclass, replace
from typing import NamedTuple

from engine.raft import durable_records
from engine.wire.records import iter_records

COMMIT, ABORT = b"\0\0\0\1", b"\0\0\0\0"
"""The keys of transaction markers."""


class Entry(NamedTuple):
    """A batch of one record."""

    offset: int
    key: bytes
    value: bytes | None = None
    producer: int = -1
    sequence: int = -1
    is_transactional: bool = False

    @property
    def is_marker(self):
        return self.key in (COMMIT, ABORT)


def stored_entries(log):
    return [
        Entry(
            record.offset,
            bytes(record.key),
            None if header.is_control or record.value is None else bytes(record.value),
            header.producer_id,
            header.base_sequence,
            header.is_transactional,
        )
        for header, batch in log.batches(log.start_offset, log.end_offset)
        for record in iter_records(batch)
    ]


def outcomes(entries):
    """Return COMMIT, ABORT or None (undecided) for each record, in offset order."""
    markers, result = {}, {}
    for entry in sorted(entries, reverse=True):
        if entry.is_marker:
            markers[entry.producer] = entry.key
        else:
            result[entry] = markers.get(entry.producer) if entry.is_transactional else COMMIT
    return dict(reversed(result.items()))


@dataclass
class LogModel:
    """An acknowledged change must survive. Any other attempted change may."""

    attempted: frozenset = frozenset()
    acknowledged: frozenset = frozenset()
    start_min: int = 0
    start_max: int = 0
    synced_below: int | None = None
    """Under write caching, a crash may lose the records from this offset on."""
    hard_states: tuple = ((-1, None),)
    """The last acknowledged term and vote, and the later attempts."""
    snapshot: tuple | None = None
    may_exist: bool = True
    must_exist: bool = True
    may_be_damaged: bool = False
    may_lack_snapshot: bool = False
    """A crash before a failed snapshot is retried loses the sequence numbers of deleted batches (ADR 65)."""

    def after_crash(self):
        kept = (each for each in self.acknowledged if each.offset < (self.synced_below or float("inf")))
        return replace(self, acknowledged=frozenset(kept))

    def check_records(self, log, stored):
        assert self.start_min <= log.start_offset <= self.start_max, "start offset"
        assert not set(stored) - self.attempted, "removed records are back"
        required = {each for each in self.acknowledged if each.offset >= log.start_offset}
        if log.config.compacted:
            records = outcomes(required | set(stored))
            latest = {each.key: each for each, outcome in records.items() if outcome == COMMIT}
            required = {*latest.values(), *(each for each, outcome in records.items() if outcome is None)}
        assert not required - set(stored), "acknowledged records are lost"

    def check_producers(self, partition, stored):
        known = sorted(self.acknowledged | set(stored))
        batches = [each for each in (stored if self.may_lack_snapshot else known) if each.sequence >= 0]
        assert len({(each.producer, each.sequence) for each in batches}) == len(batches), "duplicates"
        for producer, last in {each.producer: each for each in batches}.items():
            entry = partition.producers.get(producer)
            window = [(each.base_offset, each.base_sequence) for each in entry.batches] if entry else []
            assert window[-1:] == [(last.offset, last.sequence)], "producer state"
        records = outcomes(known)
        aborted = partition.aborted_transactions(partition.log_start_offset, partition.end_offset)
        for each in records.keys() & stored:
            is_skipped = any(
                producer == each.producer and first <= each.offset < last for producer, first, last in aborted
            )
            assert is_skipped == (records[each] == ABORT), "aborted transactions"
        undecided = (each.offset for each, outcome in records.items() if outcome is None)
        stable = max(min(undecided, default=partition.end_offset), partition.log_start_offset)
        assert partition.last_stable_offset == stable, "open transactions"

    def check_hard_state(self, records):
        stored = durable_records.load(records)
        assert ((stored.term, stored.vote) if stored else (-1, None)) in self.hard_states, "term and vote"
