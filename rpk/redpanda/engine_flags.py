"""The engine flags that `rpk redpanda start` passes through to the broker."""

from collections.abc import Iterable, Sequence

from rpk.config.keys import suggestion
from rpk.out.errors import UsageError

BUNDLED_FLAGS = ("default-log-level", "logger-log-level", "shard-port-stride")

SEASTAR_FLAGS = (
    "abort-on-seastar-bad-alloc",
    "aio-fsync",
    "allow-cpus-in-remote-numa-nodes",
    "blocked-reactor-notify-ms",
    "blocked-reactor-report-format-oneline",
    "blocked-reactor-reports-per-minute",
    "dump-memory-diagnostics-on-alloc-failure-kind",
    "enable-glibc-exception-scaling-workaround",
    "force-aio-syscalls",
    "heapprof",
    "hugepages",
    "idle-poll-time-us",
    "io-flow-ratio-threshold",
    "io-latency-goal-ms",
    "kernel-page-cache",
    "linux-aio-nowait",
    "log-to-stdout",
    "log-to-syslog",
    "log-with-color",
    "logger-ostream-type",
    "logger-stdout-timestamps",
    "max-io-requests",
    "max-networking-io-control-blocks",
    "max-task-backlog",
    "mbind",
    "network-stack",
    "no-handle-interrupt",
    "num-io-groups",
    "num-io-queues",
    "poll-aio",
    "poll-mode",
    "reactor-backend",
    "relaxed-dma",
    "reserve-io-control-blocks",
    "task-quota-ms",
    "thread-affinity",
    "well-known-io",
)
"""Flags of Redpanda's engine. The bundled engine accepts them and logs that they have no effect."""


def reject_unknown(args: Sequence[str], command_flags: Iterable[str]) -> None:
    """Raise UsageError for the first extra argument that is neither an engine flag nor its value.

    command_flags: the command's own flags, used for suggestions.
    """
    takes_value = False
    for arg in args:
        if not arg.startswith("-"):
            if not takes_value:
                raise UsageError(
                    f"unexpected argument {arg!r}", hint='"rpk redpanda start -h" shows the usage'
                )
            takes_value = False
            continue
        name, equals, _ = arg.partition("=")
        known = name.removeprefix("--")
        if known not in BUNDLED_FLAGS and known not in SEASTAR_FLAGS:
            near = suggestion(
                known, [*(flag.lstrip("-") for flag in command_flags), *BUNDLED_FLAGS, *SEASTAR_FLAGS]
            )
            raise UsageError(
                f'unknown flag {name} for "rpk redpanda start"',
                hint=(f"did you mean --{near}? " if near else "")
                + "Put engine-specific flags in rpk.additional_start_flags",
                name="UNKNOWN_FLAG",
            )
        takes_value = not equals
