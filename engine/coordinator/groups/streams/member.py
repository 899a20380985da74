"""The stored metadata of a streams group's member."""

from dataclasses import dataclass


@dataclass(frozen=True, slots=True, kw_only=True)
class StreamsMember:
    """One stream thread of an application."""

    instance_id: str | None = None
    client_id: str = ""
    client_host: str = ""
    rack_id: str | None = None
    rebalance_timeout_ms: int = -1
    """The time that the member may take to revoke tasks."""
    topology_epoch: int = 0
    process_id: str = ""
    """The member's process. Its threads share a state directory, so at most one of them may hold a task."""
    endpoint: tuple[str, int] | None = None
    """The host and port for interactive queries."""
    tags: tuple[tuple[str, str], ...] = ()
