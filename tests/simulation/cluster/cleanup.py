"""The records that retention and compaction may have deleted, given the topic's configs over time (ADR 66)."""

import math
from collections.abc import Callable, Mapping, Sequence

from tests.simulation.cluster.model import Entry, committed_records

DELETE_RETENTION_MS = 86_400_000


class Horizon:
    """The newest timestamp that has ever exceeded an age limit while that limit applied."""

    def __init__(self, now_ms: Callable[[], int]) -> None:
        self._now_ms = now_ms
        self._reached_ms = -math.inf
        self.age_ms = math.inf

    @property
    def timestamp_ms(self) -> float:
        return max(self._reached_ms, self._now_ms() - self.age_ms)

    def set_age(self, age_ms: float) -> None:
        self._reached_ms, self.age_ms = self.timestamp_ms, age_ms

    def offset(self, log: Sequence[Entry]) -> int:
        """Return the end of the entries that are behind the horizon."""
        limit = self.timestamp_ms
        return max((entry.next_offset for entry in log if entry.timestamp_ms <= limit), default=0)


class StampedHorizon(Horizon):
    """A horizon whose earlier limits keep applying to the records of their time, which may carry a deadline (KIP-534)."""

    def __init__(self, now_ms: Callable[[], int]) -> None:
        super().__init__(now_ms)
        self._earlier: list[tuple[int, float]] = []

    @property
    def timestamp_ms(self) -> float:
        stamped = (min(ended_ms, self._now_ms() - age_ms) for ended_ms, age_ms in self._earlier)
        return max((super().timestamp_ms, *stamped))

    def set_age(self, age_ms: float) -> None:
        self._earlier.append((self._now_ms(), self.age_ms))
        super().set_age(age_ms)


class Cleanup:
    """The horizons of one partition. A config applies from its commit to that of the next, however a broker lags."""

    def __init__(self, now_ms: Callable[[], int]) -> None:
        self.by_age = Horizon(now_ms)
        self.by_size = Horizon(now_ms)
        """Sizes are not modelled: any record that existed under a size limit may be deleted."""
        self.compaction = Horizon(now_ms)
        self.tombstones = StampedHorizon(now_ms)

    def configure(self, configs: Mapping[str, str]) -> None:
        policy = configs.get("cleanup.policy", "delete")
        deletes, compacts = "delete" in policy, "compact" in policy
        age_ms, size = (int(configs.get(name, -1)) for name in ("retention.ms", "retention.bytes"))
        tombstone_ms = int(configs.get("delete.retention.ms", DELETE_RETENTION_MS))
        self.by_age.set_age(age_ms if deletes and age_ms >= 0 else math.inf)
        self.by_size.set_age(0 if deletes and size >= 0 else math.inf)
        self.compaction.set_age(0 if compacts else math.inf)
        self.tombstones.set_age(tombstone_ms if compacts else math.inf)

    def survivors(self, log: Sequence[Entry], stable_offset: float = math.inf) -> set[int]:
        """Return the offsets of the committed records that compaction must have kept."""
        compacted, purged = min(self.compaction.offset(log), stable_offset), self.tombstones.offset(log)
        latest: dict[bytes, int] = {}
        return {
            offset
            for offset, (key, value) in committed_records(log)
            if offset >= compacted
            or (latest.setdefault(key, offset) == offset and (value is not None or offset >= purged))
        }

    def start_max(self, log: Sequence[Entry], trimmed: int) -> int:
        """Return the highest log start offset that retention can reach after a trim to `trimmed`."""
        expired = max(trimmed, self.by_age.offset(log), self.by_size.offset(log))
        # A segment ages by the records that compaction has left in it.
        kept = (offset for offset in self.survivors(log) if offset >= expired)
        return min((max(expired, self.compaction.offset(log)), *kept))
