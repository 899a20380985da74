"""`rpk cluster maintenance disable`."""

from rpk.client import admin
from rpk.cluster.maintenance.drain import host_status
from rpk.cluster.targets import TARGET_FIELDS, BrokerOrHost, find_host
from rpk.config.run import current
from rpk.out.output import DONE_FIELDS

EXAMPLES = (
    ("rpk cluster maintenance disable 1", "after the maintenance work"),
    ("rpk cluster maintenance status", "verify the result"),
)
OUTPUT = {**DONE_FIELDS, **TARGET_FIELDS}
DRY_RUN = True


def command(
    broker: BrokerOrHost,
) -> None:
    """Disable maintenance mode for a broker.

    Applies to all shards of the broker's host. Partition leadership is rebalanced automatically.
    Exits 0 if the broker is not in maintenance mode.
    """
    run = current()
    with admin.connect(run) as client:
        brokers = client.brokers.all()
        target = find_host(brokers, broker)
        client.brokers.describe(target.node)
        client.brokers.set_maintenance(target.node, enabled=False)
    if host_status([each for each in brokers if each["node_id"] in target.nodes])["draining"]:
        run.out.done(f"Successfully disabled maintenance mode for {target.name}.", **target.fields)
    else:
        run.out.done(f"{target.title} was not in maintenance mode; nothing was changed.", **target.fields)
