"""`rpk redpanda admin brokers decommission`."""

from typing import Annotated

from typer import Option

from rpk.client import admin
from rpk.client.admin import Json
from rpk.client.hosts import Hosts
from rpk.cluster.decommission import set_decommission, wait_until_removed
from rpk.cluster.maintenance.drain import host_status
from rpk.cluster.targets import TARGET_FIELDS, BrokerOrHost, Target, find_target, remaining_shards
from rpk.config.durations import parse_duration
from rpk.config.run import current
from rpk.out.errors import NotFound, OperationFailed
from rpk.out.output import DONE_FIELDS

DESTRUCTIVE = True
EXAMPLES = (
    ("rpk redpanda admin brokers decommission 4", "move its replicas to other brokers and remove it"),
    ("rpk redpanda admin brokers decommission-status 4", "check progress"),
    ("rpk cluster brokers decommission 10.0.0.4 --force", "remove all shards of a host that is down"),
)
OUTPUT = {**DONE_FIELDS, **TARGET_FIELDS}
DRY_RUN = True


def command(
    broker: BrokerOrHost,
    force: Annotated[
        bool,
        Option(
            "--force",
            "--skip-liveness-check",
            help="Proceed even if the broker is down or in maintenance mode.",
        ),
    ] = False,
    wait: Annotated[bool, Option("--wait", "-w", help="Wait until the broker is removed.")] = False,
    wait_timeout: Annotated[
        str, Option("--wait-timeout", metavar="DURATION", help="Maximum time to wait; 0 for no limit.")
    ] = "0",
    poll_interval: Annotated[str, Option("--poll-interval", hidden=True)] = "5s",
) -> None:
    """Decommission a broker.

    Moves the broker's replicas to other brokers and removes it from the cluster, after which you can stop its
    process. Returns immediately. A broker that is down or in maintenance mode requires --force.

    Given a host, decommissions all its shards, or none if one of them cannot leave. A broker ID selects one shard.
    """
    run = current()
    limit_s = parse_duration(wait_timeout, option_name="--wait-timeout")
    pause_s = parse_duration(poll_interval, option_name="--poll-interval")
    with admin.connect(run) as client:
        brokers = client.brokers.all()
        target = find_target(brokers, broker)
        if not force:
            _require_serving(brokers, target)
        set_decommission(client, target, enabled=True)
    if remaining := remaining_shards(brokers, target, leaving=True):
        run.out.warning(remaining)
    follow = f"rpk {'cluster' if target.host else 'redpanda admin'} brokers decommission-status "
    follow += broker if target.host else str(target.node)
    if wait and not run.options.dry_run:
        wait_until_removed(run, target, follow=follow, limit_s=limit_s, pause_s=pause_s)
        run.out.done(f"{target.title} is decommissioned.", **target.fields)
        return
    run.out.done(
        f"Success, {target.name} decommission started. Use `{follow}` to follow it.", **target.fields
    )


def _require_serving(brokers: list[Json], target: Target) -> None:
    own = [each for each in brokers if each["node_id"] in target.nodes]
    if not own:
        raise NotFound(f"{target.name} does not exist")
    if down := [each["node_id"] for each in own if not each.get("is_alive")]:
        subject = Hosts([target.host] if target.host else ()).subject(down)
        raise OperationFailed(f"{subject} down", hint="use --force to decommission it anyway")
    if host_status(own).get("draining"):
        raise OperationFailed(
            f"{target.name} is in maintenance mode",
            hint=f"run rpk cluster maintenance disable {target.node}, or use --force",
        )
