"""What a topic must hold, given the acknowledged writes and the deletions that were asked for."""

from collections import Counter
from dataclasses import dataclass, field

from tests.simulation.cluster.model import Violation

TOPIC = "events"


@dataclass
class Record:
    offset: int
    key: bytes
    value: bytes | None
    timestamp: int
    is_aborted: bool


@dataclass
class Partition:
    index: int
    records: dict[int, Record] = field(default_factory=dict)
    end: int = 0
    """The offset after the last acknowledged record."""
    open_from: int | None = None
    """The first offset of the open transaction."""
    keys_in_flight: tuple[bytes, ...] = ()
    trimmed_below: int = 0
    expired_below: int = 0
    """Retention may have deleted the records below this offset, but only after the table and the transform got them."""
    table_enabled_at: int = 0
    """The end offset when tables were enabled. Of the earlier records, the table gets the retained ones."""
    drilled: set[int] = field(default_factory=set)
    """The offsets that were on disk during a recovery drill. Both clusters may have written them to the table."""
    attached_at: int = 0
    """The end offset when the share group and the transform started."""

    @property
    def stable_end(self):
        return self.end if self.open_from is None else self.open_from

    @property
    def retained_from(self):
        return max(self.trimmed_below, self.expired_below)

    def committed(self, start, end):
        return [each for each in self.records.values() if start <= each.offset < end and not each.is_aborted]

    def check(self, got, required, *, repeats=False, aborted=False):
        """Compare a reader's (offset, key, value) tuples. Those beyond `end` belong to a write in flight."""
        counts = Counter(each for each in got if each[0] < self.end)
        allowed = {(r.offset, r.key, r.value) for r in self.records.values() if aborted or not r.is_aborted}
        differences = {
            "missing": [r.offset for r in required if (r.offset, r.key, r.value) not in counts],
            "unexpected": [each[0] for each in counts if each not in allowed],
            "repeated": [each[0] for each, count in counts.items() if count > 1 and not repeats],
        }
        for kind, offsets in differences.items():
            if offsets:
                raise Violation(
                    f"partition {self.index}: {len(offsets)} {kind} records, offsets {min(offsets)} to {max(offsets)}"
                )


@dataclass
class Topic:
    """One topic, from its creation to its deletion. Keys are `GENERATION/PARTITION/NAME`."""

    generation: int
    partitions: list[Partition] = field(default_factory=lambda: [Partition(0)])
    was_compacted: bool = False
    keeps_table: bool = False
    """Whether its table may outlive it, because a recovered or restored topic wrote to that too."""
    inherits_table: bool = False
    """Whether its table may have the rows of an earlier topic, for that reason."""

    def required(self, partition, start, end):
        """Return the committed records in a range that neither deletion nor compaction may have removed."""
        records = partition.committed(max(start, partition.retained_from), end)
        if not self.was_compacted:
            return records
        latest = {each.key: each for each in partition.committed(0, partition.end)}
        return [
            r for r in records if latest[r.key] is r and r.value and r.key not in partition.keys_in_flight
        ]
