"""The condition that deployments and the Kubernetes operator wait for before they restart a host."""

from collections.abc import Mapping

from rpk.client.admin import AdminClient
from rpk.client.fan_out import fan_out
from rpk.out.errors import NotFound, results_or_raise


def sync_delay(client: AdminClient, addresses: Mapping[str, str]) -> str | None:
    """Return why no host may restart yet, or None. `addresses` maps each host's name to its Admin API.

    Every host reports on itself, because a peer can still list a host that has just restarted as in sync.
    """
    percents = fan_out(addresses, lambda name: client.brokers.in_sync_percent(addresses[name]))
    # Releases before cluster version 22 have no probes.
    reported = {name: each for name, each in percents.items() if not isinstance(each, NotFound)}
    for name, percent in results_or_raise(reported).items():
        if percent < 100:
            return f"only {percent}% of the replicas of {name} are in sync"
    return None
