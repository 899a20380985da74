"""The requests that decommission a broker or a host."""

import math
from contextlib import suppress
from typing import TYPE_CHECKING

from rpk.client import admin
from rpk.cluster.partitions import move_progress
from rpk.out.errors import NotFound, TransientError
from rpk.system.polling import Polling

if TYPE_CHECKING:
    from rpk.client.admin import AdminClient, Json
    from rpk.cluster.targets import Target
    from rpk.config.run import Run


def set_decommission(client: AdminClient, target: Target, *, enabled: bool) -> None:
    """Start or cancel the decommission of all brokers of the target."""
    if target.host is None:
        (client.brokers.decommission if enabled else client.brokers.recommission)(target.node)
    else:
        client.brokers.set_host_decommission(target.host.host_id, enabled=enabled)


def decommission_status(client: AdminClient, target: Target) -> Json:
    """Return the progress of the target's decommission."""
    if target.host is not None:
        with suppress(NotFound):  # the cluster remembers removed brokers, but not their hosts
            return client.brokers.host_decommission_status(target.host.host_id)
    return client.brokers.decommission_status(target.node)


def wait_until_removed(
    run: Run,
    target: Target,
    *,
    pause_s: float,
    follow: str = "",
    limit_s: float = 0,
    stalled_s: float = math.inf,
) -> None:
    """Wait until the target has left the cluster.

    Raises TransientError after `limit_s`, or --timeout if that is 0, or after `stalled_s` without progress. `follow` is the
    command that the error recommends.
    """
    polling = Polling(limit_s or math.inf, pause_s, lambda: not limit_s and run.is_out_of_time(pause_s))
    with move_progress.showing_progress(run, f"moving replicas off {target.name}") as progress:
        for _ in polling:
            with admin.connect(run) as client:
                status = decommission_status(client, target)
            if status["finished"]:
                return
            progress.update(status.get("partitions") or (), status.get("replicas_left", 0))
            if progress.idle_s > stalled_s:
                break
        progress.explain()
        raise TransientError(
            f"{target.name} is still being decommissioned",
            hint=f"check progress with {follow or f'rpk cluster brokers decommission-status {target.node}'}",
        )
