"""Markdown tables of the published results."""

import math
from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from benchmarks.comparison.run import FSYNC, KAFKA, KAFKA_FSYNC, SHARDED, TOPIC_CONFIGS
from benchmarks.comparison.windows import CLIENT_CPU, CPU, PERCENTILES, RATE
from benchmarks.comparison.workloads import WORKLOADS
from benchmarks.growth import COSTS
from benchmarks.results import BAD_DAY, Result

P50, P99 = PERCENTILES[50], PERCENTILES[99]
COLUMNS = {RATE: "operations/s", CPU: "CPU, µs", P50: "p50, ms", P99: "p99, ms"}
FIXED_RATE_SHARE_MIN = 0.95
"""At a fixed rate, a side that reaches less than this share of Kafka's rate has fallen behind."""
BUSY_CLIENT_PERCENT = 90
WIN, TIE, LOSS, INCONCLUSIVE = "win", "tie", "loss", "inconclusive"
RANGE_FACTOR_MAX = 2
"""A range whose ends differ by more than this factor is too wide for an overlap to show a tie."""
NOT_STEADY = " (Kafka not steady: not compared)"
HEADLINES = (
    ("one-record batches to 99 partitions with TLS, three brokers", "keyed_tls", 3, RATE, "batches/s"),
    ("large batches with TLS, one broker", "bulk_produce", 1, RATE, "MiB/s"),
    ("median write latency at 1,000 records/s with TLS, one broker", "paced", 1, P50, "ms"),
    ("median write latency at 1,000 records/s with TLS, three brokers", "paced", 3, P50, "ms"),
)
"""The README's rows from the comparison: title, workload, number of brokers, figure and unit."""
FAULT_HEADLINES = {
    "power_cut": "a default client's longest write after the controller loses power, one trial",
    "hung_disk": "a default client's longest write while the controller's disk hangs, one trial",
}
FAULT_TIE_SHARE = 0.05
"""A single trial has no range, so waits that differ by at most this share are a tie."""
WAITS = {"confluent": "longest write", "raw": "broker's share"}
REPLAY_FIGURES = {"write p50": (P50, "ms"), "write p99": (P99, "ms"), "replay": (RATE, "MiB/s")}
BETTER = {WIN: "this broker", TIE: "tie", LOSS: "Kafka", INCONCLUSIVE: INCONCLUSIVE, None: "not compared"}
MARKS = {TIE: "≈", INCONCLUSIVE: "?"}


def number(value: float) -> str:
    """Format a number with three significant digits."""
    rounded = float(f"{value:.3g}")
    return f"{rounded:,.0f}" if abs(rounded) >= 100 else f"{rounded:g}"


def size_name(brokers: int) -> str:
    """Return the label of a cluster size in the published tables."""
    return "1 broker" if brokers == 1 else f"{brokers} replicas"


def by_size(results: Iterable[Result]) -> dict[int, list[Result]]:
    """Group the results of the comparison by number of brokers, the largest first."""
    grouped: dict[int, list[Result]] = {}
    for result in results:
        grouped.setdefault(result.facts["brokers"], []).append(result)
    return dict(sorted(grouped.items(), reverse=True))


def verdict(result: Result, side: str, figure: str) -> str | None:
    """Compare a bundled side with default Kafka. Ranges that overlap, as printed, are a tie, unless one is too wide.

    Return None if either side failed, or Kafka was not steady.
    """
    if side in (KAFKA, KAFKA_FSYNC) or not {side, KAFKA} <= result.medians.keys() or _is_unsteady(result):
        return None
    if figure == RATE and WORKLOADS[result.facts["workload"]].has_fixed_rate:
        return (
            LOSS if result.medians[side][RATE] < FIXED_RATE_SHARE_MIN * result.medians[KAFKA][RATE] else TIE
        )
    (low, high), (kafka_low, kafka_high) = (_range(result, each, figure) for each in (side, KAFKA))
    if low <= kafka_high and kafka_low <= high:
        is_wide = high > RANGE_FACTOR_MAX * low or kafka_high > RANGE_FACTOR_MAX * kafka_low
        return INCONCLUSIVE if is_wide else TIE
    return WIN if (low > kafka_high) == (figure == RATE) else LOSS


def medians(results: Sequence[Result]) -> str:
    """Return a table for each cluster size with the medians of both systems' defaults, and its score."""
    parts = []
    for brokers, group in by_size(results).items():
        rows = [
            [
                _title(result),
                *(_median(result, side, figure) for figure in COLUMNS for side in (FSYNC, KAFKA)),
            ]
            for result in group
        ]
        header = [title for name in COLUMNS.values() for title in (name, "Kafka")]
        parts += [_table([size_name(brokers), *header], rows), _score(group)]
    return "\n\n".join(parts)


def comparison(results: Sequence[Result]) -> str:
    """Return a table for each cluster size with the medians and ranges of all sides."""
    parts = []
    for brokers, group in by_size(results).items():
        rows = [
            [
                "" if at else f"`{result.facts['workload']}`" + (NOT_STEADY if _is_unsteady(result) else ""),
                f"{side}, warmed for {result.facts.get('warm_up_seconds', 0):.0f} s"
                if side == KAFKA
                else side,
                *(_value(result, side, figure) + _spread(result, side, figure) for figure in COLUMNS),
            ]
            for result in group
            for at, side in enumerate(
                each for each in TOPIC_CONFIGS if each not in (SHARDED, KAFKA_FSYNC) or each in result.medians
            )
        ]
        parts.append(_table([size_name(brokers), "side", *COLUMNS.values()], rows))
    return "\n\n".join(parts)


def summary(results: Sequence[Result]) -> str:
    """Return the README's table: the headline figures that were measured, and which system is better in each."""
    rows = []
    for title, workload, brokers, figure, unit in HEADLINES:
        for result in results:
            if (result.facts.get("workload"), result.facts.get("brokers")) == (workload, brokers):
                sides = [result.medians.get(side) for side in (FSYNC, KAFKA)]
                values = [f"{number(each[figure])} {unit}" if each else "no result" for each in sides]
                rows.append([title, *values, BETTER[verdict(result, FSYNC, figure)]])
    rows += [_fault_row(result) for result in results if result.facts.get("bad_day") in FAULT_HEADLINES]
    run = results[0].run
    return _table([f"on {run['cores']} cores", "this broker", f"Apache Kafka {run['kafka']}", "better"], rows)


def _fault_row(result: Result) -> list[str]:
    ours, kafka = (result.medians.get(side) for side in (FSYNC, KAFKA))
    waits = [_wait(each, "confluent") if each else "no result" for each in (ours, kafka)]
    outcome = None
    if ours and kafka:
        shorter = min(ours, kafka, key=lambda figures: figures["confluent s"])
        if not _is_lower_bound(shorter, "confluent"):
            is_tie = math.isclose(ours["confluent s"], kafka["confluent s"], rel_tol=FAULT_TIE_SHARE)
            outcome = TIE if is_tie else WIN if shorter is ours else LOSS
    return [FAULT_HEADLINES[result.facts["bad_day"]], *waits, BETTER[outcome]]


def bad_day(results: Sequence[Result]) -> str:
    """Return a table of the live latency during a replay, and the longest wait for a write during each fault."""
    rows, has_lower_bound = [], False
    for result in results:
        event, sides = result.facts["bad_day"], [result.medians.get(side) for side in (FSYNC, KAFKA)]
        title, missing = BAD_DAY[event], ["no result", "not measured" if event == "restart" else "no result"]
        if event == "replay":
            title += NOT_STEADY if _is_unsteady(result) else ""
            figures = {
                name: [each and f"{number(each[figure])} {unit}" for each in sides]
                for name, (figure, unit) in REPLAY_FIGURES.items()
            }
        else:
            title += (
                f" with {result.facts['partitions']:,} partitions"
                if event == "restart"
                else f" for {result.facts['seconds']:g} s"
            )
            figures = {
                name: [each and _wait(each, client) for each in sides] for client, name in WAITS.items()
            }
            has_lower_bound |= any(
                _is_lower_bound(each, client) for each in sides if each for client in WAITS
            )
        for at, (name, values) in enumerate(figures.items()):
            cells = [str(value or absent) for value, absent in zip(values, missing, strict=True)]
            rows.append(["" if at else title, name, *cells])
    return _table(["event", "figure", "this broker", "Kafka"], rows) + (
        '\n\n"Over" marks a write that still waited when the fault ended.' if has_lower_bound else ""
    )


def _wait(figures: Mapping[str, float], client: str) -> str:
    seconds = figures[f"{client} s"]
    return f"over {int(seconds)} s" if _is_lower_bound(figures, client) else f"{number(round(seconds, 2))} s"


def _is_lower_bound(figures: Mapping[str, float], client: str) -> bool:
    return bool(figures[f"{client} cut off"]) and figures[f"{client} s"] >= 1


def tails(result: Result) -> str:
    """Return a table of the latencies of each side."""
    unsteady = {KAFKA, KAFKA_FSYNC}.difference(result.facts.get("steady_sides", ()))
    figures = list(dict.fromkeys(figure for side in result.medians.values() for figure in side))
    rows = [
        [
            "this broker, fsync"
            if side == FSYNC
            else side + (" (not steady: do not compare)" if side in unsteady else ""),
            *(number(medians[figure]) if figure in medians else "" for figure in figures),
        ]
        for side, medians in result.medians.items()
    ]
    return _table(["ms", *(figure.removesuffix(" ms") for figure in figures)], rows)


def growth(results: Sequence[Result]) -> str:
    """Return a table of each figure at the usual size and at ten times that size."""
    rows = []
    for result in results:
        usual, tenfold = result.medians.values()
        for figure in usual:
            factor = f"{tenfold[figure] / usual[figure]:.1f}" if usual[figure] > 0 else ""
            values = [number(usual[figure]), number(tenfold[figure]), factor]
            rows.append(
                [
                    COSTS[result.facts["growth"]].title,
                    next(iter(result.medians)),
                    figure,
                    *values,
                ]
            )
    table = _table(["cost", "usual size", "figure", "usual", "ten times", "factor"], rows)
    return f"{table}\n\n{conditions(results)}"


def conditions(results: Sequence[Result]) -> str:
    """Describe each commit and machine that has a result in the tables, the latest first, with its commands."""
    runs: dict[str, list[Mapping[str, Any]]] = {}
    for result in sorted(results, key=lambda each: each.run["date"], reverse=True):
        runs.setdefault(_environment(result.run), []).append(result.run)
    parts = []
    for environment, group in runs.items():
        commands = dict.fromkeys(f'make bench ARGS="{" ".join(run["arguments"])}"\n' for run in group)
        median, highest = (max(run[name] for run in group) for name in ("steal_median", "steal_max"))
        parts.append(
            f"{environment} CPU steal in a window: median at most {median:.1f} %, highest {highest:.1f} %.\n\n"
            f"```sh\n{''.join(commands)}```"
        )
    return "\n\n".join(parts)


def _environment(run: Mapping[str, Any]) -> str:
    modules = "compiled modules" if run["is_compiled"] else "no compiled modules"
    return (
        f"`{run['commit']}`, {run['date']}: {run['cores']} cores ({run['processor']}), "
        f"{run['python']} with {modules}, Apache Kafka {run['kafka']}."
    )


def _score(results: Sequence[Result]) -> str:
    compared = [result for result in results if verdict(result, FSYNC, CPU)]
    if not compared:
        return "No row can be compared."
    scores = []
    for figure, name in {CPU: "CPU", P50: "p50", P99: "p99"}.items():
        counts = Counter(verdict(result, FSYNC, figure) for result in compared)
        undecided = f" ({counts[INCONCLUSIVE]} inconclusive)" if counts[INCONCLUSIVE] else ""
        scores.append(f"{counts[WIN]} / {counts[TIE]} / {counts[LOSS]} in {name}{undecided}")
    return f"In the {len(compared)} compared loads, this broker's default wins / ties / loses {', '.join(scores)}."


def _is_unsteady(result: Result) -> bool:
    return KAFKA in result.medians and not result.facts.get("steady")


def _title(result: Result) -> str:
    return WORKLOADS[result.facts["workload"]].title + (NOT_STEADY if _is_unsteady(result) else "")


def _range(result: Result, side: str, figure: str) -> list[float]:
    ends = result.ranges[side][figure] if side in result.ranges else [result.medians[side][figure]] * 2
    return [float(f"{end:.3g}") for end in ends]


def _spread(result: Result, side: str, figure: str) -> str:
    return f" ({'-'.join(map(number, _range(result, side, figure)))})" if side in result.ranges else ""


def _value(result: Result, side: str, figure: str) -> str:
    return MARKS.get(verdict(result, side, figure) or "", "") + _median(result, side, figure)


def _median(result: Result, side: str, figure: str) -> str:
    if side not in result.medians:
        return "no result"
    text = number(result.medians[side][figure])
    return (f"**{text}**" if verdict(result, side, figure) == LOSS else text) + (
        "†" if figure == RATE and result.medians[side][CLIENT_CPU] >= BUSY_CLIENT_PERCENT else ""
    )


def _table(header: Sequence[str], rows: Iterable[Sequence[str]]) -> str:
    lines = [f"| {' | '.join(row)} |" for row in (header, *rows)]
    return "\n".join([lines[0], "|---" * len(header) + "|", *lines[1:]])
