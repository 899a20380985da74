"""Markdown tables of the published results."""

from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from benchmarks.comparison.run import CACHED, FSYNC, KAFKA, TOPIC_CONFIGS
from benchmarks.comparison.windows import CLIENT_CPU, CPU, PERCENTILES, RATE
from benchmarks.comparison.workloads import WORKLOADS
from benchmarks.growth import COSTS
from benchmarks.results import Result

P50, P99 = PERCENTILES[50], PERCENTILES[99]
COLUMNS = {RATE: "operations/s", CPU: "broker CPU per operation, µs", P50: "p50, ms", P99: "p99, ms"}
FIXED_RATE_SHARE_MIN = 0.95
"""At a fixed rate, a side that reaches less than this share of Kafka's rate has fallen behind."""
BUSY_CLIENT_PERCENT = 90


def number(value: float) -> str:
    """Format a number with three significant digits."""
    rounded = float(f"{value:.3g}")
    return f"{rounded:,.0f}" if abs(rounded) >= 100 else f"{rounded:g}"


def size_name(brokers: int) -> str:
    """Return the label of a cluster size in the published tables."""
    return "1 broker" if brokers == 1 else f"{brokers} replicas"


def by_size(results: Iterable[Result]) -> dict[int, list[Result]]:
    """Group the results of the comparison by number of brokers."""
    grouped: dict[int, list[Result]] = {}
    for result in results:
        grouped.setdefault(result.facts["brokers"], []).append(result)
    return grouped


def is_loss(result: Result, side: str, figure: str) -> bool:
    """Whether a bundled side is worse than default Kafka in a figure, as printed."""
    ours, theirs = result.medians.get(side, {}), result.medians.get(KAFKA, {})
    if (
        side not in (FSYNC, CACHED)
        or figure not in ours
        or figure not in theirs
        or number(ours[figure]) == number(theirs[figure])
    ):
        return False
    if figure != RATE:
        return ours[figure] > theirs[figure]
    share = FIXED_RATE_SHARE_MIN if WORKLOADS[result.facts["workload"]].has_fixed_rate else 1
    return ours[RATE] < share * theirs[RATE]


def comparison(results: Sequence[Result]) -> str:
    """Return a table for each cluster size, followed by the conditions of the runs."""
    sides = [side for side in TOPIC_CONFIGS if any(side in result.medians for result in results)]
    parts = [f"Each entry is **{' / '.join(sides)}**. {_score(results)}"]
    for brokers, group in by_size(results).items():
        rows = [
            [
                _title(result),
                *(_entry(result, sides, figure) for figure in COLUMNS),
                _warm_up(result),
            ]
            for result in group
        ]
        parts.append(_table([size_name(brokers), *COLUMNS.values(), "Kafka's warm-up"], rows))
    failures = [
        f"- Failed: {_title(result)}, {size_name(result.facts['brokers'])}, {side}: {reason.splitlines()[0]}"
        for result in results
        for side, reason in result.failures.items()
    ]
    return "\n\n".join(filter(None, [*parts, "\n".join(failures), _runs(results)]))


def summary(results: Sequence[Result]) -> str:
    """Return the README's table: every cell of the largest cluster, with default settings."""
    brokers, group = max(by_size(results).items())
    run = results[0].run
    rows = [
        [_title(result), *(_entry(result, (FSYNC, KAFKA), figure) for figure in COLUMNS)] for result in group
    ]
    introduction = (
        f"Each entry is **this broker / Apache Kafka {run['kafka']}**, with default settings on "
        f"{run['cores']} cores. This broker syncs every write to disk, and Kafka does not. Bold marks a loss."
    )
    table = _table([size_name(brokers), *COLUMNS.values()], rows)
    caveats = _score(group)
    unsteady = sum(not result.facts.get("steady") for result in group)
    if unsteady:
        caveats += (
            f" In {unsteady} of them Kafka was not steady after its warm-up, which can favor this broker."
        )
    return f"{introduction}\n\n{table}\n\n{caveats}"


def tails(result: Result) -> str:
    """Return a table of the latencies of each side."""
    figures = list(dict.fromkeys(figure for side in result.medians.values() for figure in side))
    rows = [
        [
            "this broker, fsync" if side == FSYNC else side,
            *(number(medians[figure]) if figure in medians else "" for figure in figures),
        ]
        for side, medians in result.medians.items()
    ]
    table = _table(["ms", *(figure.removesuffix(" ms") for figure in figures)], rows)
    return f"{table}\n\n{_runs([result])}"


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
    return f"{table}\n\n{_runs(results)}"


def _runs(results: Sequence[Result]) -> str:
    """Describe each run that has a result in the tables, the latest first."""
    runs: list[Mapping[str, Any]] = []
    for result in results:
        if result.run not in runs:
            runs.append(result.run)
    return "\n\n".join(map(_conditions, sorted(runs, key=lambda run: run["date"], reverse=True)))


def _conditions(run: Mapping[str, Any]) -> str:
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
    compared = [result for result in results if {FSYNC, KAFKA} <= result.medians.keys()]
    cpu, p50, p99 = (sum(is_loss(result, FSYNC, figure) for result in compared) for figure in (CPU, P50, P99))
    return (
        f"With its defaults, this broker uses more CPU than Kafka in {cpu} of {len(compared)} cases, "
        f"and has a higher p50 in {p50} and a higher p99 in {p99}."
    )


def _title(result: Result) -> str:
    return WORKLOADS[result.facts["workload"]].title


def _entry(result: Result, sides: Sequence[str], figure: str) -> str:
    if result.medians and not any(figure in figures for figures in result.medians.values()):
        return "not reported"
    texts = []
    for side in sides:
        figures = result.medians.get(side, {})
        text = number(figures[figure]) if figure in figures else "no result"
        if is_loss(result, side, figure):
            text = f"**{text}**"
        if figure == RATE and figures.get(CLIENT_CPU, 0) >= BUSY_CLIENT_PERCENT:
            text += "†"
        texts.append(text)
    return " / ".join(texts)


def _warm_up(result: Result) -> str:
    if "steady" not in result.facts:
        return "none"
    return f"{result.facts['warm_up_seconds']:.0f} s" + ("" if result.facts["steady"] else ", not steady")


def _table(header: Sequence[str], rows: Iterable[Sequence[str]]) -> str:
    lines = [f"| {' | '.join(row)} |" for row in (header, *rows)]
    return "\n".join([lines[0], "|---" * len(header) + "|", *lines[1:]])
