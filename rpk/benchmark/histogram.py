"""Percentiles of durations in bounded memory."""

from collections import Counter
from collections.abc import Sequence
from math import ceil, exp, log

_BUCKETS_PER_E = 1 / log(1.01)
_SMALLEST_S = 1e-6


class Histogram:
    """A latency histogram in which each bucket is 1 % wider than the previous one.

    About 2,500 buckets cover a microsecond to a day.
    """

    def __init__(self) -> None:
        self._buckets: Counter[int] = Counter()
        self.count = 0
        self.max_s = 0.0

    def add(self, durations_s: Sequence[float], times: int = 1) -> None:
        """Count each duration `times` times."""
        if not durations_s:
            return
        buckets = [
            ceil(log(each if each > _SMALLEST_S else _SMALLEST_S) * _BUCKETS_PER_E) for each in durations_s
        ]
        if times == 1:
            self._buckets.update(buckets)
        else:
            for bucket in buckets:
                self._buckets[bucket] += times
        self.count += len(buckets) * times
        self.max_s = max(self.max_s, *durations_s)

    def percentile_s(self, percent: float) -> float | None:
        """The nearest-rank percentile, at most 1 % too high and never too low; None without durations."""
        left = ceil(round(self.count * percent / 100, 6))
        for bucket in sorted(self._buckets):
            left -= self._buckets[bucket]
            if left <= 0:
                return min(exp(bucket / _BUCKETS_PER_E), self.max_s)
        return None
