"""`rpk cluster maintenance enable`."""

from __future__ import annotations

import time
from typing import Annotated

from typer import Option

from rpk.client import admin
from rpk.cluster.maintenance.drain import host_status, set_maintenance
from rpk.cluster.targets import TARGET_FIELDS, BrokerOrHost, find_host
from rpk.config.run import current
from rpk.out.output import DONE_FIELDS

EXAMPLES = (
    ("rpk cluster maintenance enable 1", "before maintenance work on the host"),
    ("rpk cluster maintenance enable 1 --wait", "wait until the host leads no partitions"),
)
OUTPUT = {**DONE_FIELDS, **TARGET_FIELDS}
DRY_RUN = True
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
        set_maintenance(client, target, enabled=True)
        while wait and not client.dry_run:
            shards = [each for each in client.brokers.all() if each["node_id"] in target.nodes]
            if host_status(shards).get("finished"):
                break
            time.sleep(POLL_S)
    run.out.done(f"Successfully enabled maintenance mode for {target.name}.", **target.fields)
