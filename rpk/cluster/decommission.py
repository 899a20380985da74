"""The requests that decommission a broker or a host."""

from __future__ import annotations

from typing import TYPE_CHECKING

from rpk.client.hosts import id_ranges
from rpk.out.errors import NotFound, OperationFailed

if TYPE_CHECKING:
    from rpk.client.admin import AdminClient, Json
    from rpk.cluster.targets import Target


def set_decommission(client: AdminClient, target: Target, *, enabled: bool) -> None:
    """Start or cancel the decommission of all brokers of the target."""
    if target.host is None:
        (client.brokers.decommission if enabled else client.brokers.recommission)(target.node)
        return
    try:
        client.brokers.set_host_decommission(target.host.host_id, enabled=enabled)
    except NotFound:
        _require_removed(client, target)
        raise


def decommission_status(client: AdminClient, target: Target) -> Json:
    """Return the progress of the target's decommission."""
    if target.host is not None:
        try:
            return client.brokers.host_decommission_status(target.host.host_id)
        except NotFound:  # the cluster remembers removed brokers, but not their hosts
            _require_removed(client, target)
    return client.brokers.decommission_status(target.node)


def _require_removed(client: AdminClient, target: Target) -> None:
    """Raise if the host that was not found is a member: the responding broker then lacks the route."""
    if members := [each["node_id"] for each in client.brokers.all() if each["node_id"] in target.nodes]:
        raise OperationFailed(
            f"the cluster did not accept {target.name} as a whole, as earlier releases do not",
            hint=f"finish the upgrade, or run the command for each of its brokers: {id_ranges(members)}",
        )
