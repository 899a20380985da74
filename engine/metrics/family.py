"""A metric family that is independent of the Prometheus client library."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import islice
from typing import Any, Literal, TypeAlias

from engine.metrics.histogram import LatencyHistogram

Kind: TypeAlias = Literal["counter", "gauge", "histogram"]
Labels: TypeAlias = dict[str, str]
Sample: TypeAlias = tuple[str, Labels, float]
"""Suffix of the name, labels and value."""

SERIES_MAX = 20_000
"""Maximum series per family; further series are omitted and counted in `Family.omitted_series`."""


@dataclass(slots=True)
class Family:
    """A metric's name, type, help text and samples."""

    name: str
    kind: Kind
    documentation: str
    omitted_series: int = 0
    _count: int = 0
    _cells: list[Any] = field(default_factory=list)
    """The samples, flattened: a tuple and a dict for each would make every large scrape trigger the garbage collector."""

    @property
    def is_full(self) -> bool:
        """Whether further samples are omitted."""
        return self._count >= SERIES_MAX

    def samples(self) -> Iterator[Sample]:
        """Yield the samples in insertion order."""
        cells = iter(self._cells)
        for suffix in cells:
            value, size = islice(cells, 2)
            names = tuple(islice(cells, size))
            yield suffix, dict(zip(names, cells, strict=False)), value

    def _append(self, suffix: str, labels: Labels, value: float) -> None:
        self._count += 1
        self._cells += (suffix, value, len(labels), *labels, *labels.values())

    def add(self, value: float, labels: Labels | None = None) -> None:
        if self.is_full:
            self.omitted_series += 1
            return
        self._append("", labels or {}, value)

    def add_histogram(self, histogram: LatencyHistogram, labels: Labels) -> None:
        """Add the buckets, count and sum of a histogram."""
        self.add_histograms([histogram], labels)

    def add_histograms(self, histograms: Sequence[LatencyHistogram], labels: Labels) -> None:
        """Merge the histograms and add the resulting buckets, count and sum."""
        if self.is_full:
            self.omitted_series += 1
            return
        for buckets in zip(*(histogram.cumulative() for histogram in histograms), strict=True):
            cumulative_count = sum(count for _, count in buckets)
            self._append("_bucket", {**labels, "le": f"{buckets[0][0]:.6f}"}, cumulative_count)
        total = sum(histogram.count for histogram in histograms)
        self._append("_bucket", {**labels, "le": "+Inf"}, total)
        self._append("_count", labels, total)
        self._append("_sum", labels, sum(histogram.sum_us for histogram in histograms) / 1_000_000)


def single(name: str, kind: Kind, documentation: str, value: float, labels: Labels | None = None) -> Family:
    """Return a family with one sample."""
    family = Family(name, kind, documentation)
    family.add(value, labels)
    return family


def shard_status(shards: Mapping[int, bool]) -> Family:
    """Return the metric family that reports which shards a scrape includes."""
    family = Family(
        "redpanda_shard_up", "gauge", "1 if the scrape includes the shard's metrics, otherwise 0."
    )
    for index, is_up in shards.items():
        family.add(int(is_up), {"shard": str(index)})
    return family


def total_omitted_series(families: Iterable[Family]) -> int:
    """Return the number of series omitted because of `SERIES_MAX`."""
    return sum(family.omitted_series for family in families)
