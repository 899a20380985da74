"""Decides which Admin API requests a fenced broker serves, and forwards the others to the controller leader.

A 503 would not do: brokers do not know each other's Admin API addresses, and clients do not resend a POST.
"""

import re

from starlette.responses import Response
from starlette.types import Receive, Scope

from engine.controller.runtime import Controller
from engine.http.fence import READ_METHODS, Forward, Need
from engine.http.paths import with_path

_REPAIRS = re.compile(r"/v1/(debug/faults(/.*)?|config/log_level/.*)")
_DIAGNOSTICS = re.compile(
    r"/(public_)?metrics|/v1/("
    r"(status|debug|broker|raft)/.*|node_config|loggers|maintenance|cluster_view|cluster_config/schema"
    r"|cluster/(health_overview|slow_disks|uuid|conditions(/history)?)|partitions(/local_summary)?"
    r"|brokers(/\d+)?"  # across a broken link, the leader would list this broker as down
    r"|security/(report|clients|tls(/mode)?))"
)


def need_of(method: str, path: str) -> Need:
    """Classify a request for the fence."""
    if _REPAIRS.fullmatch(path):
        return Need.NOTHING
    if method not in READ_METHODS:
        return Need.CURRENT
    return Need.NOTHING if _DIAGNOSTICS.fullmatch(path) else Need.UNFENCED


class Forwarder:
    """A `Forward` that accounts for the paths that mean "this broker"."""

    def __init__(self, controller: Controller, forward: Forward) -> None:
        self._controller = controller
        self._forward = forward

    async def __call__(self, scope: Scope, receive: Receive) -> Response | None:
        if scope["path"].startswith("/v1/security/tls"):  # this broker's keys
            return None
        if scope["path"] == "/v1/maintenance":
            scope = with_path(scope, f"/v1/brokers/{self._controller.node_id}/maintenance")
        return await self._forward(scope, receive)
