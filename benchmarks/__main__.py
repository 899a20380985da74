"""`python -m benchmarks`: run the selected benchmarks (cells), print their results and save the run."""

import argparse
import sys
from collections.abc import Callable, Iterator
from dataclasses import asdict, replace
from functools import partial
from pathlib import Path

from benchmarks import growth
from benchmarks.cells import (
    bootstrap,
    cli,
    cli_sleeps,
    cli_start,
    cluster_file,
    console,
    console_latency,
    failover,
    many_shards,
    migration,
    object_storage,
    on_write,
    partitions,
    producer_tool,
    replay,
    restart,
    slow_flushes,
    startup,
    tails,
    transforms,
)
from benchmarks.comparison.run import compare
from benchmarks.comparison.schedule import Plan
from benchmarks.comparison.workloads import PUBLISHED, WORKLOADS
from benchmarks.machine import describe
from benchmarks.report import Cell, render, save

CELLS: dict[str, Callable[[int], Iterator[Cell]]] = {
    "startup": startup.start_up,
    "bootstrap": bootstrap.from_a_clone,
    "cli_start": cli_start.start_up,
    "cli": cli.command_line,
    "cli_sleeps": cli_sleeps.time_asleep,
    "plan": cluster_file.large_plan,
    "console": console.in_a_browser,
    "console_latency": console_latency.distant_cluster,
    "failover": failover.leader_kills,
    "producer_tool": producer_tool.on_the_local_disk,
    "limited_volume": producer_tool.on_a_limited_volume,
    "slow_flushes": slow_flushes.beside_cached_writes,
    "partitions": partitions.many_partitions,
    "transforms": transforms.transformed,
    "on_write": on_write.masked,
    "migration": migration.compare_with_mirror_maker,
    "object_storage": object_storage.object_storage,
}
GROUPS = {
    "comparison": list(WORKLOADS),
    "published": list(PUBLISHED),
    "bad_day": ["replay", *failover.FAULT_SECONDS, "restart"],
    "growth": list(growth.COSTS),
}
NAMES = [*WORKLOADS, *CELLS, *GROUPS["bad_day"], "tails", "many_shards", *growth.COSTS]


def _cell_names(text: str) -> list[str]:
    names = [name for word in text.split(",") for name in GROUPS.get(word, [word])]
    if unknown := [name for name in names if name not in NAMES]:
        raise argparse.ArgumentTypeError(f"unknown cell {unknown[0]}; use {', '.join([*GROUPS, *NAMES])}")
    return list(dict.fromkeys(names))


def _count(text: str) -> int:
    if not text.isdecimal() or int(text) < 1:
        raise argparse.ArgumentTypeError(f"{text!r} is not a positive integer")
    return int(text)


def _counts(text: str) -> list[int]:
    return list(dict.fromkeys(map(_count, text.split(","))))


def _seconds(text: str) -> float:
    if not text.replace(".", "", 1).isdecimal() or float(text) < 0.1:
        raise argparse.ArgumentTypeError(f"{text!r} is not a number of seconds, at least 0.1")
    return float(text)


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(prog="make bench", description="Measure the broker and rpk.")
    groups = "; ".join(f"{group} (or any of {', '.join(names)})" for group, names in GROUPS.items())
    add = parser.add_argument
    add(
        "--cells",
        type=_cell_names,
        default=NAMES,
        help=f"comma list of {groups}; {', '.join(CELLS)}, tails, many_shards",
    )
    add("--rounds", type=_count, default=3, help="windows of each side, alternating (%(default)s)")
    add("--output", type=Path, default="build/bench/latest.json", help="saved after each cell (%(default)s)")
    add("--tail-seconds", type=_seconds, default=600.0, help="of each side in tails (%(default)s)")
    add("--fault-seconds", type=_seconds, help="of each fault in bad_day (30 for slow_disk, otherwise 75)")
    add("--restart-partitions", type=_count, default=3000, metavar="N", help="in restart (%(default)s)")
    add("--shards", type=_count, default=16, help="per host in many_shards, 10 partitions each (%(default)s)")
    add = parser.add_argument_group("comparison").add_argument
    add("--brokers", type=_counts, default="1,3", help="cluster sizes, also the replica counts (%(default)s)")
    add("--window", type=_seconds, default=3.0, help="seconds of a window (%(default)s)")
    add(
        "--warm-up",
        type=_seconds,
        default=60.0,
        help="most seconds that Kafka warms up in a cell; up to five times that in some (%(default)s)",
    )
    add("--time-limit", type=_seconds, help="shorten the warm-ups to finish in about this many seconds")
    add("--kafka-fsync", action="store_true", help="also measure Kafka with flush.messages=1")
    add = parser.add_argument_group("growth: the usual sizes, each also measured at ten times").add_argument
    for name, cost in growth.COSTS.items():
        flag = f"--{cost.unit}"
        add(flag, dest=name, type=_count, default=cost.usual, metavar="N", help=f"of {name} (%(default)s)")
    return parser


def _guarded(name: str, cells: Callable[[], Iterator[Cell]]) -> Iterator[Cell]:
    try:
        yield from cells()
    except Exception as error:  # noqa: BLE001  # reported as a cell; the other cells still run
        yield Cell(name, failures={name: f"{type(error).__name__}: {error}"})


def _tails(seconds: float, warm_up_seconds: float, output: Path) -> Iterator[Cell]:
    """Run the tails cell, tag its result for `publish`, and write its plot to the directory of `output`."""
    for cell in tails.steady_load(seconds, warm_up_seconds, output.with_name("tails.svg")):
        yield replace(cell, facts={**cell.facts, "tails": seconds})


def _run(arguments: argparse.Namespace, plan: Plan) -> Iterator[Cell]:
    yield from _guarded("comparison", partial(compare, plan))
    for name in arguments.cells:
        if name in CELLS:
            yield from _guarded(name, partial(CELLS[name], arguments.rounds))
        elif name == "tails":
            yield from _guarded(
                name, partial(_tails, arguments.tail_seconds, arguments.warm_up, arguments.output)
            )
        elif name == "replay":
            yield from _guarded(name, partial(replay.from_disk, arguments.rounds, arguments.warm_up))
        elif name in failover.FAULT_SECONDS:
            yield from _guarded(name, partial(failover.lasting_fault, name, arguments.fault_seconds))
        elif name == "restart":
            yield from _guarded(name, partial(restart.under_load, arguments.restart_partitions))
        elif name == "many_shards":
            yield from _guarded(name, partial(many_shards.three_hosts, arguments.shards))
        elif name in growth.COSTS:
            yield from _guarded(name, partial(growth.measure_growth, name, getattr(arguments, name)))


def main() -> int:
    """Run the benchmarks. Exit with 2 for an invalid argument, and 1 if a cell failed. A missed target is no failure."""
    arguments = _parser().parse_args()
    plan = Plan(
        cells=[name for name in WORKLOADS if name in arguments.cells],
        brokers=arguments.brokers,
        rounds=arguments.rounds,
        window_seconds=arguments.window,
        warm_up_seconds=arguments.warm_up,
        has_kafka_fsync=arguments.kafka_fsync,
        limit_seconds=arguments.time_limit,
    )
    run = {**describe(), **asdict(plan), "arguments": sys.argv[1:]}
    done: list[Cell] = []
    for cell in _run(arguments, plan):
        done.append(cell)
        save(run, done, arguments.output)
        sys.stdout.write(render([cell]) + "\n")
        sys.stdout.flush()
    if missed := [miss for cell in done for miss in cell.missed_targets]:
        sys.stdout.write("\nMissed targets:\n" + "".join(f"  {miss}\n" for miss in missed))
    if failed := [cell.name for cell in done if cell.failures]:
        sys.stderr.write("\nFailed cells:\n" + "".join(f"  {name}\n" for name in failed))
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
