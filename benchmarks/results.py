"""The published results: the medians and ranges of each cell, with the run that measured them."""

import json
import statistics
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import asdict, dataclass, field
from pathlib import Path
from typing import Any

from benchmarks.comparison.workloads import PUBLISHED, WORKLOADS
from benchmarks.growth import COSTS
from benchmarks.machine import Figures, Window
from benchmarks.report import Cell

RUN_FIELDS = ("commit", "date", "arguments", "cores", "processor", "python", "is_compiled", "kafka")
KINDS = {"workload", "growth", "tails", "bad_day"}
"""A cell is published if it has one of these facts."""
BAD_DAY = {
    "replay": "a replay from the disk of one broker",
    "power_cut": "one broker of three loses power",
    "slow_disk": "its disk takes 1 s per write",
    "hung_disk": "its disk hangs",
    "restart": "one broker of three restarts",
}
TABLE_ORDER = list(dict.fromkeys([*PUBLISHED, *WORKLOADS]))


@dataclass(frozen=True, slots=True, kw_only=True)
class Result:
    """One cell of the comparison at one cluster size, one cost that grows with age, one bad-day cell, or the tail latencies."""

    facts: Mapping[str, Any]
    medians: Mapping[str, Figures]
    """The figures, keyed by side or, for a cost, by size."""
    ranges: Mapping[str, Mapping[str, Sequence[float]]] = field(default_factory=dict)
    """The lowest and highest value of each figure, for the sides with several windows."""
    failures: Mapping[str, str]
    run: Mapping[str, Any]

    @property
    def position(self) -> tuple[int, int]:
        """The result's identity and sort key: its cluster size (0 for a cost) and the number of its cell."""
        if "bad_day" in self.facts:
            return -2, list(BAD_DAY).index(self.facts["bad_day"])
        if "tails" in self.facts:
            return -1, 0
        if "growth" in self.facts:
            return 0, list(COSTS).index(self.facts["growth"])
        return self.facts["brokers"], TABLE_ORDER.index(self.facts["workload"])


def summarize(run: Mapping[str, Any], cells: Sequence[Cell]) -> list[Result]:
    """Reduce a run's publishable cells to their medians and ranges."""
    cells = [cell for cell in cells if KINDS & cell.facts.keys()]
    steal = [window.steal_percent for cell in cells for side in cell.windows.values() for window in side]
    if not steal:
        return []
    described = {name: run[name] for name in RUN_FIELDS}
    described |= {"steal_median": round(statistics.median(steal), 1), "steal_max": round(max(steal), 1)}
    results = []
    for cell in cells:
        medians = {side: _medians(windows) for side, windows in cell.windows.items()}
        ranges = {side: _ranges(windows) for side, windows in cell.windows.items() if len(windows) > 1}
        results.append(
            Result(facts=cell.facts, medians=medians, ranges=ranges, failures=cell.failures, run=described)
        )
    return results


def merge(published: Sequence[Result], measured: Sequence[Result]) -> list[Result]:
    """Replace published results with those of one run, in the order of the tables. A cluster size is replaced as a
    whole, so that all its rows are from one commit.
    """
    sizes = {result.facts["brokers"] for result in measured if "workload" in result.facts}
    published = [result for result in published if result.facts.get("brokers") not in sizes]
    latest = {result.position: result for result in (*published, *measured)}
    return [latest[position] for position in sorted(latest)]


def parse(path: Path) -> list[Result]:
    """Read results written with `serialize`. A missing file has none."""
    return [Result(**json.loads(line)) for line in path.read_text().splitlines()] if path.exists() else []


def serialize(results: Iterable[Result]) -> str:
    """Return one line of JSON for each result."""
    return "".join(json.dumps(asdict(result), ensure_ascii=False) + "\n" for result in results)


def _ranges(windows: Sequence[Window]) -> dict[str, list[float]]:
    return {
        name: [float(f"{end(window.value[name] for window in windows):.6g}") for end in (min, max)]
        for name in windows[0].value
    }


def _medians(windows: Sequence[Window]) -> Figures:
    """Return the medians of all windows, regardless of CPU steal, so that all sides cover the same rounds."""
    return {
        name: float(f"{statistics.median(window.value[name] for window in windows):.6g}")
        for name in windows[0].value
    }
