"""The condition that deployments and the Kubernetes operator wait for before they restart a host."""

from collections.abc import Mapping

from rpk.client.admin import AdminClient
from rpk.client.fan_out import fan_out
from rpk.out.errors import results_or_raise


def sync_delay(client: AdminClient, addresses: Mapping[str, str]) -> str | None:
    """Return why no host may restart yet, or None. `addresses` maps each host's name to its Admin API.

    Every host reports on itself, because a peer can still list a host that has just restarted as in sync.
    """
    percents = fan_out(addresses, lambda name: client.brokers.in_sync_percent(addresses[name]))
    for name, percent in results_or_raise(percents).items():
        if percent < 100:
            return f"only {percent}% of the replicas of {name} are in sync"
    return None
