"""`rpk cluster maintenance enable`."""

from typing import Annotated

from typer import Option

from rpk.client import admin
from rpk.cluster.maintenance.drain import host_status
from rpk.cluster.targets import TARGET_FIELDS, BrokerOrHost, Target, find_host
from rpk.config.run import Run, current
from rpk.out.errors import TransientError
from rpk.out.output import DONE_FIELDS
from rpk.system.polling import Polling

EXAMPLES = (
    ("rpk cluster maintenance enable 1", "before maintenance work on the host"),
    ("rpk cluster maintenance enable 1 --wait", "wait until the host leads no partitions"),
)
OUTPUT = {**DONE_FIELDS, **TARGET_FIELDS}
DRY_RUN = True
STALLED_S = 60.0
POLL_S = 0.5


def command(
    broker: BrokerOrHost,
    wait: Annotated[bool, Option("--wait", "-w", help="Wait for completion.")] = False,
) -> None:
    """Enable maintenance mode, draining a broker's partition leadership.

    Other replicas take over leadership, so producers and consumers keep working. All shards of the broker's
    host are drained. Only one host can be in maintenance mode at a time. Exits 0 if the mode is already enabled.
    """
    run = current()
    with admin.connect(run) as client:
        target = find_host(client.brokers.all(), broker)
        client.brokers.describe(target.node)
        client.brokers.set_maintenance(target.node, enabled=True)
    if wait and not client.dry_run:
        _wait_until_drained(run, target)
    run.out.done(f"Successfully enabled maintenance mode for {target.name}.", **target.fields)


def _wait_until_drained(run: Run, target: Target) -> None:
    """Raise TransientError at --timeout or, without one, after `STALLED_S` without progress."""
    seen, polling = set(), Polling(run.timeout_s(STALLED_S), POLL_S, run.is_out_of_time)
    for _ in polling:
        with admin.connect(run) as client:
            status = host_status([each for each in client.brokers.all() if each["node_id"] in target.nodes])
        if status.get("finished"):
            return
        if (
            left := (status.get("partitions"), status.get("eligible"), status.get("transferring"))
        ) not in seen:
            seen.add(left)
            polling.restart()
    raise TransientError(
        f"{target.name} is in maintenance mode, but still leads partitions",
        hint="check progress with rpk cluster maintenance status",
        name="TIMED_OUT",
    )
