"""The flags that `rpk benchmark produce` and `rpk benchmark end-to-end` share, and their validation."""

import os
from collections.abc import Callable
from typing import Annotated

from typer import Option

from rpk.benchmark.model import STAMP, TOPIC_PREFIX, TopicPlan, Workload
from rpk.benchmark.search import RATE_MAX
from rpk.client.kafka.config_changes import pairs
from rpk.config.durations import parse_duration
from rpk.config.flag_values import duration_option, size_option
from rpk.config.run import current
from rpk.out.errors import UsageError

_REDPANDA_TOPIC = "rpk-benchmark-topic"
_SHARED_HELP = """

With --rate, records are sent on a fixed schedule, and latency counts from the time each record was due. With
--max-p99, the command searches for the highest rate that stays within that latency. With neither, each client
sends a record when its previous one is acknowledged.

The command creates its own topic and deletes it at the end, also after Ctrl-C. It never deletes a topic that it
did not create. It warns if the client was the limit, and exits with status 1 if records failed, went missing
or could not be sent in time, or if no rate met --max-p99.
"""


def _seconds(text: str, flag: str) -> float:
    """Parse a duration. A plain number means seconds, as in Redpanda's rpk."""
    return parse_duration(f"{text}s" if text.isdecimal() else text, option_name=flag)


def _check_range(flag: str, value: int | None, lowest: int, highest: int, unit: str = "") -> None:
    if value is not None and not lowest <= value <= highest:
        raise UsageError(f"{flag} must be between {lowest} and {highest}{unit}, got {value}{unit}")


def _check_metrics_path(path: str) -> None:
    """Check that the metrics file is writable, so that a bad path fails before the test rather than after it."""
    directory = os.path.dirname(path) or "."
    if not os.path.isdir(directory):
        raise UsageError(f"the directory of --metrics-json {path} does not exist")
    if not path or os.path.isdir(path):
        raise UsageError(f"--metrics-json needs a file name, got {path!r}")
    if not os.access(path if os.path.exists(path) else directory, os.W_OK):
        raise UsageError(f"--metrics-json {path} is not writable")


def benchmark_command(description: str, *, end_to_end: bool) -> Callable[..., None]:
    """Build the function of a benchmark command, whose help starts with `description`."""

    def command(
        *,
        rate: Annotated[
            int | None,
            Option(
                "--rate", help="Records per second from all clients; with --max-p99, the highest rate to try."
            ),
        ] = None,
        max_p99: Annotated[
            str | None,
            Option(
                "--max-p99", metavar="DURATION", help="Search for the highest rate within this p99 latency."
            ),
        ] = None,
        duration: Annotated[
            str | None,
            Option(
                "--duration",
                metavar="DURATION",
                help="Time to measure (default: 60s, or 10s per search step).",
            ),
        ] = None,
        warmup: Annotated[
            str | None,
            Option(
                "--warmup",
                metavar="DURATION",
                help="Unmeasured load first (default: 10s, or 2s per search step).",
            ),
        ] = None,
        record_size: Annotated[
            int,
            Option(
                "--record-size",
                metavar="SIZE",
                parser=size_option("--record-size"),
                help="Size of each value, such as 1KiB.",
            ),
        ] = 100,
        clients: Annotated[
            int, Option("--clients", help="Number of producers, each with its own connections.")
        ] = 16,
        acks: Annotated[
            int, Option("--acks", help="Required acknowledgements: -1 (all in-sync replicas) or 1 (leader).")
        ] = -1,
        linger: Annotated[
            int,
            Option(
                "--linger",
                metavar="DURATION",
                parser=duration_option("--linger", "ms", minimum=0),
                help="Time a producer waits to fill a batch, such as 5ms.",
            ),
        ] = 0,
        topic: Annotated[
            str | None, Option("--topic", help="Topic name (default: rpk-benchmark- and a random suffix).")
        ] = None,
        partitions: Annotated[
            int, Option("--partitions", "-p", help="Number of partitions of the new topic.")
        ] = 18,
        replicas: Annotated[
            int | None,
            Option(
                "--replicas",
                "-r",
                help="Replication factor of the new topic (default: 3, or the number of brokers if lower).",
            ),
        ] = None,
        topic_config: Annotated[
            list[str] | None,
            Option(
                "--topic-config",
                "-c",
                metavar="KEY=VALUE",
                help="Set a config of the new topic (repeatable).",
            ),
        ] = None,
        use_existing_topic: Annotated[
            bool,
            Option(
                "--use-existing-topic", help="Write to the existing --topic, and keep it and the records."
            ),
        ] = False,
        wait_leadership_balanced: Annotated[
            bool,
            Option(
                "--wait-leadership-balanced/--no-wait-leadership-balanced",
                help="Wait up to 30s for an even spread of partition leaders.",
            ),
        ] = True,
        metrics_json: Annotated[
            str | None,
            Option("--metrics-json", metavar="FILE", help="Also write throughput and errors to this file."),
        ] = None,
        reset_topic: Annotated[bool, Option("--reset-topic", hidden=True)] = False,
        dry_run: Annotated[
            bool, Option("--dry-run", help="Validate the topic and show the plan without sending records.")
        ] = False,
    ) -> None:
        run = current()
        _check_range("--rate", rate, 1, RATE_MAX)
        _check_range("--record-size", record_size, STAMP.size if end_to_end else 1, 100 << 20, " bytes")
        _check_range("--clients", clients, 1, 256)
        _check_range("--linger", linger, 0, 10_000, " ms")
        if acks not in (-1, 1):
            raise UsageError(
                f"invalid --acks {acks}", hint="use -1 or 1: latency is measured by acknowledgements"
            )
        if not use_existing_topic:
            _check_range("--partitions", partitions, 1, 100_000)
            _check_range("--replicas", replicas, 1, 0x7FFF)
        elif reset_topic or topic_config:
            flag = "--reset-topic" if reset_topic else "--topic-config"
            raise UsageError(f"--use-existing-topic cannot be combined with {flag}")
        if metrics_json is not None:
            _check_metrics_path(metrics_json)
        searching = max_p99 is not None
        workload = Workload(
            end_to_end=end_to_end,
            rate=rate,
            max_p99_s=None if max_p99 is None else parse_duration(max_p99, option_name="--max-p99"),
            record_bytes=record_size,
            clients=clients,
            acks=acks,
            linger_ms=linger,
            warmup_s=_seconds(warmup or ("2s" if searching else "10s"), "--warmup"),
            duration_s=_seconds(duration or ("10s" if searching else "60s"), "--duration"),
        )
        for flag, seconds in (("--duration", workload.duration_s), ("--max-p99", workload.max_p99_s)):
            if seconds == 0:
                raise UsageError(f"{flag} must be greater than 0")
        if reset_topic:
            run.out.no_effect("--reset-topic", "a benchmark never deletes a topic that it did not create")
        plan = TopicPlan(
            name=topic or (_REDPANDA_TOPIC if use_existing_topic else TOPIC_PREFIX + os.urandom(4).hex()),
            generated=not topic and not use_existing_topic,
            existing=use_existing_topic,
            partitions=partitions,
            replicas=replicas,
            configs=pairs(topic_config or (), "--topic-config"),
            wait_balanced=wait_leadership_balanced,
        )
        from rpk.benchmark.session import run_benchmark

        run_benchmark(run, workload, plan, metrics_json, dry_run=dry_run)

    command.__doc__ = description + _SHARED_HELP
    return command
