"""The published results: the medians of each cell, with the run that measured them."""

import json
import statistics
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Any

from benchmarks.comparison.run import CACHED, FSYNC
from benchmarks.comparison.workloads import PUBLISHED, WORKLOADS
from benchmarks.growth import COSTS
from benchmarks.machine import Figures, Window
from benchmarks.report import Cell

RUN_FIELDS = ("commit", "date", "arguments", "cores", "processor", "python", "is_compiled", "kafka")
KINDS = {"workload", "growth", "tails"}
"""A cell is published if it has one of these facts."""
TABLE_ORDER = list(dict.fromkeys([*PUBLISHED, *WORKLOADS]))


@dataclass(frozen=True, slots=True, kw_only=True)
class Result:
    """One cell of the comparison at one cluster size, one cost that grows with age, or the tail latencies."""

    facts: Mapping[str, Any]
    medians: Mapping[str, Figures]
    """The figures, keyed by side or, for a cost, by size."""
    failures: Mapping[str, str]
    run: Mapping[str, Any]

    @property
    def position(self) -> tuple[int, int]:
        """The result's identity and sort key: its cluster size (0 for a cost) and the number of its cell."""
        if "tails" in self.facts:
            return -1, 0
        if "growth" in self.facts:
            return 0, list(COSTS).index(self.facts["growth"])
        return self.facts["brokers"], TABLE_ORDER.index(self.facts["workload"])


def summarize(run: Mapping[str, Any], cells: Sequence[Cell]) -> list[Result]:
    """Reduce a run's comparison, growth and tails cells to their medians."""
    cells = [cell for cell in cells if KINDS & cell.facts.keys()]
    steal = [window.steal_percent for cell in cells for side in cell.windows.values() for window in side]
    if not steal:
        return []
    described = {name: run[name] for name in RUN_FIELDS}
    described |= {"steal_median": round(statistics.median(steal), 1), "steal_max": round(max(steal), 1)}
    results = []
    for cell in cells:
        medians = {side: _medians(windows) for side, windows in cell.windows.items()}
        if FSYNC in medians and "workload" in cell.facts and WORKLOADS[cell.facts["workload"]].is_read_only:
            medians[CACHED] = medians[FSYNC]
        results.append(Result(facts=cell.facts, medians=medians, failures=cell.failures, run=described))
    return results


def merge(published: Sequence[Result], measured: Sequence[Result]) -> list[Result]:
    """Replace published results with those of one run, in the order of the tables. The comparison is replaced as a
    whole, so that all its rows are from one commit.
    """
    if any("workload" in result.facts for result in measured):
        published = [result for result in published if "workload" not in result.facts]
    latest = {result.position: result for result in (*published, *measured)}
    return [latest[position] for position in sorted(latest)]


def parse(path: Path) -> list[Result]:
    """Read results written with `serialize`. A missing file has none."""
    return [Result(**json.loads(line)) for line in path.read_text().splitlines()] if path.exists() else []


def serialize(results: Iterable[Result]) -> str:
    """Return one line of JSON for each result."""
    return "".join(json.dumps(asdict(result), ensure_ascii=False) + "\n" for result in results)


def _medians(windows: Sequence[Window]) -> Figures:
    """Return the medians of all windows, regardless of CPU steal, so that all sides cover the same rounds."""
    return {
        name: float(f"{statistics.median(window.value[name] for window in windows):.6g}")
        for name in windows[0].value
    }
