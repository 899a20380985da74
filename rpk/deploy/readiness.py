"""The checks behind "The cluster is ready"."""

from collections.abc import Collection
from contextlib import closing

from rpk.client import admin
from rpk.client.deadline import Deadline
from rpk.client.fan_out import fan_out
from rpk.client.kafka import client as kafka
from rpk.client.kafka.connection import Connection
from rpk.config.run import Run
from rpk.deploy.rolling import wait_healthy
from rpk.out.errors import OperationFailed, RpkError, Unhealthy

HEALTHY_S = 120.0
UNLISTED_S = 5.0
"""How long to wait for a host that the command did not start."""
REQUEST_S = 30.0


def require_healthy(run: Run, expected: Collection[str]) -> None:
    """Wait for a healthy cluster, or raise Unhealthy. `expected` are the RPC addresses of the command's hosts."""

    def others_down() -> list[str]:
        with admin.connect(run) as client:
            down = {each["internal_rpc_address"] for each in client.brokers.all() if not each.get("is_alive")}
        return sorted(down.difference(expected))

    try:
        overview = wait_healthy(run, 0, UNLISTED_S)
    except Unhealthy as error:
        if down := others_down():
            raise Unhealthy(
                f"the listed hosts are running, but the cluster is not healthy: host {', '.join(down)} is down",
                hint=f"start it; if it is lost, run rpk cluster remove-host {down[0]}",
            ) from error
        overview = wait_healthy(run, 0, HEALTHY_S)
    interpreted = (each for each in overview["conditions"] if each["kind"] == "broker_interpreted")
    if condition := next(interpreted, None):
        run.out.warning(f"{condition['summary']}; {condition['fix']}")


def reach_shards(run: Run) -> None:
    """Log in to every shard at the address that it advertises to clients. Raises OperationFailed."""
    settings = run.settings
    with kafka.connect(run) as client:
        metadata = client.metadata([])

    def cluster_at(address: str) -> object:
        connection = Connection(
            address,
            tls=settings.kafka_tls,
            sasl=settings.sasl,
            client_id=settings.client_id,
            dial_timeout_s=settings.dial_timeout_s,
            deadline=Deadline(REQUEST_S),
            debug=run.debug,
        )
        with closing(connection):
            return connection.open().metadata([]).cluster_id

    results = fan_out((broker.address for broker in metadata.brokers), cluster_at)
    if failed := {address: result for address, result in results.items() if result != metadata.cluster_id}:
        first = next(iter(failed.values()))
        raise OperationFailed(
            f"clients cannot use the brokers at {', '.join(failed)}",
            cause=str(first.as_json()["message"])
            if isinstance(first, RpkError)
            else "another cluster responds there",
            hint="open these ports in the firewall, and check advertised_kafka_api; rpk doctor has details",
        )
