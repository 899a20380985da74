"""The published results: the latest medians of each cell, with the run that measured them."""

import json
import statistics
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Any

from benchmarks.comparison.run import CACHED, FSYNC
from benchmarks.comparison.workloads import WORKLOADS
from benchmarks.growth import COSTS
from benchmarks.machine import Figures, Window
from benchmarks.report import Cell

RUN_FIELDS = ("commit", "date", "arguments", "cores", "processor", "python", "is_compiled", "kafka")


@dataclass(frozen=True, slots=True, kw_only=True)
class Result:
    """One cell of the comparison at one cluster size, or one cost that grows with age."""

    facts: Mapping[str, Any]
    medians: Mapping[str, Figures]
    """The figures, keyed by side or, for a cost, by size."""
    failures: Mapping[str, str]
    run: Mapping[str, Any]

    @property
    def position(self) -> tuple[int, int]:
        """The result's identity and sort key: its cluster size (0 for a cost) and the number of its cell."""
        if "growth" in self.facts:
            return 0, list(COSTS).index(self.facts["growth"])
        return self.facts["brokers"], list(WORKLOADS).index(self.facts["workload"])


def summarize(run: Mapping[str, Any], cells: Sequence[Cell]) -> list[Result]:
    """Reduce a run's comparison and growth cells to their medians."""
    cells = [cell for cell in cells if {"workload", "growth"} & cell.facts.keys()]
    steal = [window.steal_percent for cell in cells for side in cell.windows.values() for window in side]
    if not steal:
        return []
    described = {name: run[name] for name in RUN_FIELDS}
    described |= {"steal_median": round(statistics.median(steal), 1), "steal_max": round(max(steal), 1)}
    results = []
    for cell in cells:
        medians = {side: _medians(windows) for side, windows in cell.windows.items()}
        if FSYNC in medians and WORKLOADS[cell.facts["workload"]].is_read_only:
            medians[CACHED] = medians[FSYNC]
        results.append(Result(facts=cell.facts, medians=medians, failures=cell.failures, run=described))
    return results


def merge(results: Iterable[Result]) -> list[Result]:
    """Keep the last result of each cell, in the order of the tables. All sides of a cell are from one run."""
    latest = {result.position: result for result in results}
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
