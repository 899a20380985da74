"""Markdown tables of the published results."""

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from benchmarks.comparison.run import CACHED, FSYNC, KAFKA, KAFKA_FSYNC, TOPIC_CONFIGS
from benchmarks.comparison.windows import CLIENT_CPU, CPU, PERCENTILES, RATE
from benchmarks.comparison.workloads import WORKLOADS
from benchmarks.growth import COSTS
from benchmarks.results import BAD_DAY, Result

P50, P99 = PERCENTILES[50], PERCENTILES[99]
COLUMNS = {RATE: "operations/s", CPU: "broker CPU per operation, µs", P50: "p50, ms", P99: "p99, ms"}
FIXED_RATE_SHARE_MIN = 0.95
"""At a fixed rate, a side that reaches less than this share of Kafka's rate has fallen behind."""
BUSY_CLIENT_PERCENT = 90
WIN, TIE, LOSS = "win", "tie", "loss"
NOT_STEADY = " (Kafka not steady: not compared)"
HEADLINES = (
    ("write throughput with TLS, three brokers", "keyed_tls", 3, RATE, "batches/s"),
    ("write throughput with TLS, one broker", "keyed_tls", 1, RATE, "batches/s"),
    ("median write latency at 1,000 records/s, three brokers", "paced", 3, P50, "ms"),
)
"""The README's rows from the comparison: title, workload, number of brokers, figure and unit."""
BETTER = {WIN: "this broker", TIE: "tie", LOSS: "Kafka", None: "not compared"}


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
    """Compare a bundled side with default Kafka. Ranges that overlap, as printed, are a tie.

    Return None if either side failed, or Kafka was not steady.
    """
    if side not in (FSYNC, CACHED) or not {side, KAFKA} <= result.medians.keys() or _is_unsteady(result):
        return None
    if figure == RATE and WORKLOADS[result.facts["workload"]].has_fixed_rate:
        return (
            LOSS if result.medians[side][RATE] < FIXED_RATE_SHARE_MIN * result.medians[KAFKA][RATE] else TIE
        )
    (low, high), (kafka_low, kafka_high) = (_range(result, each, figure) for each in (side, KAFKA))
    if low <= kafka_high and kafka_low <= high:
        return TIE
    return WIN if (low > kafka_high) == (figure == RATE) else LOSS


def comparison(results: Sequence[Result]) -> str:
    """Return a table for each cluster size, with its score and the conditions of its run."""
    parts = []
    for brokers, group in by_size(results).items():
        rows = [
            [
                "" if at else _title(result),
                f"{side}, warmed for {result.facts.get('warm_up_seconds', 0):.0f} s"
                if side == KAFKA
                else side,
                *(_value(result, side, figure) + _spread(result, side, figure) for figure in COLUMNS),
            ]
            for result in group
            for at, side in enumerate(
                each for each in TOPIC_CONFIGS if each != KAFKA_FSYNC or each in result.medians
            )
        ]
        parts += [
            _table([size_name(brokers), "side", *COLUMNS.values()], rows),
            _score(group),
            conditions(group),
        ]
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
    rows += [_hung_disk_row(result) for result in results if result.facts.get("bad_day") == "hung_disk"]
    run = results[0].run
    return _table([f"on {run['cores']} cores", "this broker", f"Apache Kafka {run['kafka']}", "better"], rows)


def _hung_disk_row(result: Result) -> list[str]:
    ours, kafka = (result.medians.get(side) for side in (FSYNC, KAFKA))
    waits = [_wait(each, "confluent") if each else "no result" for each in (ours, kafka)]
    outcome = None
    if ours and kafka:
        shorter = min(ours, kafka, key=lambda figures: figures["confluent s"])
        if not _is_lower_bound(shorter, "confluent"):
            outcome = TIE if waits[0] == waits[1] else WIN if shorter is ours else LOSS
    return ["longest write while the controller's disk hangs, one trial", *waits, BETTER[outcome]]


def bad_day(results: Sequence[Result]) -> str:
    """Return a table of the live latency during a replay, and the longest wait for a write during each fault."""
    rows, has_lower_bound = [], False
    for result in results:
        title, sides = BAD_DAY[result.facts["bad_day"]], [result.medians.get(side) for side in (FSYNC, KAFKA)]
        if result.facts["bad_day"] == "replay":
            title += NOT_STEADY if _is_unsteady(result) else ""
            rows.append(
                [title, "live p50 / p99", *(_replay(each) if each else "no result" for each in sides)]
            )
        elif result.facts["bad_day"] == "restart":
            title += f" with {result.facts['partitions']:,} partitions"
            rows.append([title, "longest wait", _waits(sides[0]), "not measured"])
        else:
            title += f" for {result.facts['seconds']:g} s"
            rows.append([title, "longest wait", *map(_waits, sides)])
            has_lower_bound |= any(
                _is_lower_bound(each, client) for each in sides if each for client in ("raw", "confluent")
            )
    return (
        f"{_table(['on a bad day', 'writes', 'this broker', 'Kafka'], rows)}\n\n"
        "A wait is **the broker's share / what a default librdkafka producer sees**, in a single trial."
        + (' "Over" marks a write that still waited when the fault ended.' if has_lower_bound else "")
    )


def _replay(figures: Mapping[str, float]) -> str:
    return f"{number(figures[P50])} / {number(figures[P99])} ms, replaying {number(figures[RATE])} MiB/s"


def _waits(figures: Mapping[str, float] | None) -> str:
    return f"{_wait(figures, 'raw')} / {_wait(figures, 'confluent')}" if figures else "no result"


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
    table = _table(["ms", *(figure.removesuffix(" ms") for figure in figures)], rows)
    return f"{table}\n\n{conditions([result])}"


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
    """Describe each run that has a result in the tables, the latest first."""
    runs: list[Mapping[str, Any]] = []
    for result in results:
        if result.run not in runs:
            runs.append(result.run)
    return "\n\n".join(map(_run_conditions, sorted(runs, key=lambda run: run["date"], reverse=True)))


def _run_conditions(run: Mapping[str, Any]) -> str:
    modules = "compiled modules" if run["is_compiled"] else "no compiled modules"
    return (
        f"{_origin(run)}: {run['cores']} cores ({run['processor']}), {run['python']} with {modules}, "
        f"Apache Kafka {run['kafka']}. "
        f"CPU steal in a window: median {run['steal_median']:.1f} %, highest {run['steal_max']:.1f} %.\n\n"
        f'```sh\nmake bench ARGS="{" ".join(run["arguments"])}"\n```'
    )


def _origin(run: Mapping[str, Any]) -> str:
    return f"`{run['commit']}`, {run['date']}"


def _score(results: Sequence[Result]) -> str:
    compared = [result for result in results if verdict(result, FSYNC, CPU)]
    if not compared:
        return "No row can be compared."
    scores = []
    for figure, name in {CPU: "CPU", P50: "p50", P99: "p99"}.items():
        counts = Counter(verdict(result, FSYNC, figure) for result in compared)
        scores.append(f"{counts[WIN]} / {counts[TIE]} / {counts[LOSS]} in {name}")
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
    if side not in result.medians:
        return "no result"
    text = number(result.medians[side][figure])
    return {LOSS: f"**{text}**", TIE: f"≈{text}"}.get(verdict(result, side, figure) or "", text) + (
        "†" if figure == RATE and result.medians[side][CLIENT_CPU] >= BUSY_CLIENT_PERCENT else ""
    )


def _table(header: Sequence[str], rows: Iterable[Sequence[str]]) -> str:
    lines = [f"| {' | '.join(row)} |" for row in (header, *rows)]
    return "\n".join([lines[0], "|---" * len(header) + "|", *lines[1:]])
