"""``python -m tests.chaos --minutes 60 --seed 7``: inject faults into three real brokers and check the
history. Needs root.

The summary is printed and, with the event log, written to the run's directory, which is kept if there was a
violation.
"""

import argparse
import json
import os
import random
import shutil
import sys
import tempfile
import time
from collections.abc import Mapping
from pathlib import Path

from confluent_kafka import KafkaException
from confluent_kafka.admin import AdminClient, NewTopic

from engine.model.topic_name import STATE_TOPICS
from tests.chaos import isolation
from tests.chaos.compacted import FAST_COMPACTION, CompactedLoad
from tests.chaos.compacted import TOPIC as COMPACTED_TOPIC
from tests.chaos.faults import FAULTS
from tests.chaos.history import high_watermarks
from tests.chaos.ledger import Ledger
from tests.chaos.movers import CopyWorkload
from tests.chaos.nemesis import Nemesis
from tests.chaos.replicas import all_differences
from tests.chaos.summary import render, tabulate
from tests.chaos.verdict import find_violations
from tests.chaos.workload import Workload, committed_offsets, log_clients, read_log
from tests.chaos.world import World

TOPIC = "chaos"
PARTITIONS = 6
EXIT_VIOLATIONS = 1
TOPIC_CONFIG = {
    "retention.ms": "-1",
    "segment.bytes": str(32 << 20),
    # Wall clocks jump by hours in this test, and timestamp validation is not under test.
    "message.timestamp.after.max.ms": str(10 * 365 * 86_400_000),
}


def options(arguments: list[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python -m tests.chaos", description=__doc__)
    parser.add_argument("--seed", type=int, default=int.from_bytes(os.urandom(3), "big"))
    parser.add_argument("--minutes", type=float, default=float(os.environ.get("CHAOS_MINUTES", "60")))
    parser.add_argument(
        "--once", action="store_true", help="every fault once and short, instead of by the clock"
    )
    parser.add_argument("--faults", default=",".join(FAULTS), help="only these, by comma")
    parser.add_argument("--rate", type=float, default=1500, help="records a second")
    parser.add_argument(
        "--directory", type=Path, help="for disks, logs and the history; default: a temporary one"
    )
    parser.add_argument("--keep", action="store_true", help="keep the directory though nothing was broken")
    return parser.parse_args(arguments)


def run_isolated(parsed: argparse.Namespace) -> int:
    """Run the test inside the isolated namespaces and return the exit status."""
    isolation.settle()
    directory: Path = parsed.directory
    began = time.monotonic()
    events = (directory / "events.log").open("a", buffering=1)

    def say(text: str) -> None:
        line = f"{time.monotonic() - began:8.2f} {text}"
        print(line, flush=True)
        events.write(f"{time.strftime('%H:%M:%S')} {line}\n")

    log_clients(directory / "clients.log")
    world = World(directory, seed=parsed.seed, cluster=FAST_COMPACTION)
    try:
        world.heal()
        world.wait_ready(90)
        ledger = Ledger(PARTITIONS)
        admin = AdminClient({"bootstrap.servers": world.bootstrap, "log_level": 0})
        topic = NewTopic(TOPIC, PARTITIONS, 3, config=TOPIC_CONFIG)
        admin.create_topics([topic])[TOPIC].result(60)
        say(f"seed {parsed.seed}, {world.bootstrap}")
        rng = random.Random(parsed.seed)
        workload = Workload(world.bootstrap, TOPIC, ledger, records_per_second=parsed.rate, seed=parsed.seed)
        nemesis = Nemesis(world, ledger, rng, say)
        faults = parsed.faults.split(",")
        with (
            workload,
            CopyWorkload(world.bootstrap) as movers,
            CompactedLoad(world, parsed.seed) as compacted,
        ):
            nemesis.wait_for_acks()
            if parsed.once:
                nemesis.each_once(faults, seconds_max=1.0)
            else:
                nemesis.until(time.monotonic() + 60 * parsed.minutes, faults)
            say("the last faults are healed")
            nemesis.healthy()
            log = {}

            def ends() -> Mapping[int, int]:
                try:
                    log.update(read_log(world.bootstrap, TOPIC, PARTITIONS, ledger))
                except (AssertionError, KafkaException) as error:
                    ledger.add_violation("no recovery", f"the log cannot be read: {error}")
                return {partition: len(records) for partition, records in log.items()}

            workload.stop(ends)
            moves = movers.finish()
            compaction = compacted.finish()
            say(compacted.summary)
        minutes = (time.monotonic() - began) / 60
        packets = world.switch.counts()
        committed_ends = {}
        try:
            committed_ends = high_watermarks(world.bootstrap)
        except (AssertionError, KafkaException) as error:
            ledger.add_violation("no recovery", f"the end offsets cannot be listed: {error}")
        nemesis.healthy()
        violations = (
            find_violations(ledger, log, committed_offsets(world.bootstrap, TOPIC, PARTITIONS))
            if log
            else dict(ledger.violations)
        )
        violations.update(moves | compaction)
        killed = sum(worker.killed for worker in movers.workers)
        say(
            f"read and judged, with {movers.sent:,} records moved in transactions; {killed} silent workers were killed"
        )
        for host in world.hosts:
            code = host.broker.stop(60)
            if code:
                world.ended.append(f"broker {host.number} stopped with {code}")
        data = [host.broker.data_directory for host in world.hosts]
        if problems := list(all_differences(data, committed_ends, {COMPACTED_TOPIC, *STATE_TOPICS})):
            violations["replicas differ"] = problems
        say(f"compared the replicas of {', '.join(committed_ends)}")
        if problems := list(world.broker_errors()):
            violations["brokers complain"] = problems
        text = render(ledger, nemesis.rounds, violations, minutes, packets)
        (directory / "summary.txt").write_text(text + "\n")
        (directory / "summary.json").write_text(
            json.dumps(
                {
                    "seed": parsed.seed,
                    "minutes": minutes,
                    "acked": ledger.acked_count,
                    "faults": tabulate(ledger, nemesis.rounds),
                    "violations": violations,
                    "client_errors": workload.errors,
                    "packets": packets,
                },
                indent=1,
            )
        )
        print("\n" + text, flush=True)
        if violations and data:
            for host in world.hosts:
                shutil.copytree(host.disk / "data", directory / f"data-{host.number}", dirs_exist_ok=True)
        return EXIT_VIOLATIONS if violations else 0
    finally:
        world.close()


def main(arguments: list[str]) -> int:
    """Re-execute this module in isolated namespaces, relay its output, and clean up."""
    parsed = options(arguments)
    if os.environ.get(isolation.INSIDE):
        return run_isolated(parsed)
    if reason := isolation.missing():
        print(f"not here: {reason}", file=sys.stderr)
        return 77
    directory = parsed.directory or Path(tempfile.mkdtemp(prefix="chaos-"))
    directory.mkdir(parents=True, exist_ok=True)
    argv = [f"--seed={parsed.seed}", f"--minutes={parsed.minutes}", f"--faults={parsed.faults}"]
    argv += [
        f"--rate={parsed.rate}",
        f"--directory={directory.resolve()}",
        *(["--once"] if parsed.once else []),
    ]
    process = isolation.isolated("tests.chaos", argv)
    try:
        assert process.stdout is not None
        for line in process.stdout:
            print(line, end="", flush=True)
        status = process.wait()
    finally:
        process.kill()
        process.wait()
    for image in directory.glob("*.ext4"):
        image.unlink()
    if status:
        kinds = f" --faults {parsed.faults}" if parsed.faults != ",".join(FAULTS) else ""
        length = "--once" if parsed.once else f"--minutes {parsed.minutes:g}"
        print(f"\nstatus {status}; again: python -m tests.chaos --seed {parsed.seed} {length}{kinds}")
        print(f"events, broker logs and data: {directory}")
    elif not (parsed.keep or parsed.directory):
        shutil.rmtree(directory)
    return status


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
