"""`rpk container slow-disk`."""

from typing import Annotated

from typer import Argument, Option

from rpk.config.run import current
from rpk.container import faults, selection
from rpk.container.cluster import DEFAULT_NAME, command_line
from rpk.out.errors import UsageError

EXAMPLES = (
    ("rpk container slow-disk 2 --delay 200ms", "add 200 ms to every fsync on broker 2"),
    ("rpk container slow-disk 2 --delay 0", "remove the delay"),
)
OUTPUT = selection.OUTPUT
COMPLETIONS = selection.COMPLETIONS
DRY_RUN = True
DELAY_MS_MAX = 60_000


def command(
    brokers: Annotated[list[str], Argument(metavar="BROKER-ID... | all", help="Which brokers.")],
    delay: Annotated[
        str, Option("--delay", metavar="DURATION", help="Delay added to each fsync, up to 1m; 0 removes it.")
    ] = "200ms",
    name: selection.Name = DEFAULT_NAME,
) -> None:
    """Simulate a slow disk on brokers of the local cluster.

    Delays every fsync; reads and writes to the page cache are unaffected. With three replicas, a write to a slow leader
    is acknowledged once both followers have it. With one replica, every acknowledgement is delayed.

    rpk container status shows the fault; rpk container heal or a restart clears it.
    """
    from rpk.config.durations import parse_duration

    run = current()
    delay_ms = round(parse_duration(delay) * 1000)
    if not 0 <= delay_ms <= DELAY_MS_MAX:
        raise UsageError(f"--delay must be between 0 and 1m, not {delay}", hint="for example --delay 200ms")
    selection.do_each(
        run,
        name,
        brokers,
        lambda cluster, node: faults.change(run, cluster, node, "slow_disk", {"delay_ms": delay_ms}),
        f"Added {delay_ms} ms to every fsync on {{brokers}}; undo with {command_line(name, 'heal')}."
        if delay_ms
        else "Removed the fsync delay from {brokers}.",
    )
