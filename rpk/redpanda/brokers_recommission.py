"""`rpk redpanda admin brokers recommission`."""

from rpk.client import admin
from rpk.cluster.decommission import set_decommission
from rpk.cluster.targets import TARGET_FIELDS, BrokerOrHost, find_target, remaining_shards
from rpk.config.run import current
from rpk.out.output import DONE_FIELDS

EXAMPLES = (
    ("rpk redpanda admin brokers recommission 4", "cancel a decommission in progress"),
    ("rpk redpanda admin brokers list", "verify that the broker is active again"),
)
OUTPUT = {**DONE_FIELDS, **TARGET_FIELDS}
DRY_RUN = True


def command(broker: BrokerOrHost) -> None:
    """Cancel the decommission of a broker.

    Moves in progress are reverted. Replicas that have already moved stay on their new brokers. Given a host,
    recommissions all its shards that have not been removed yet.
    """
    run = current()
    with admin.connect(run) as client:
        brokers = client.brokers.all()
        target = find_target(brokers, broker)
        client.brokers.describe(target.node)
        set_decommission(client, target, enabled=False)
    if remaining := remaining_shards(brokers, target, leaving=False):
        run.out.warning(remaining)
    run.out.done(f"Success, {target.name} has been recommissioned.", **target.fields)
