"""The stored state of a member: its subscription and its current assignment."""

from dataclasses import dataclass
from enum import IntEnum

from msgspec import Struct

from engine.coordinator.groups.classic.member import MemberProtocol

JOINING_EPOCH = 0
"""The epoch with which a member joins or rejoins."""
LEAVING_EPOCH = -1
STATIC_LEAVING_EPOCH = -2
"""The epoch with which a static member leaves temporarily. Its assignment stays reserved for one session timeout."""


class MemberState(IntEnum):
    """A member's reconciliation state (KIP-848). The values are stored."""

    STABLE = 0
    """The member has its full assignment for its epoch."""
    UNREVOKED_PARTITIONS = 1
    """The member must revoke partitions, and has not acknowledged that yet."""
    UNRELEASED_PARTITIONS = 2
    """The member waits for partitions that other members have not revoked yet."""


@dataclass(frozen=True, slots=True, kw_only=True)
class ClassicMember:
    """The additional metadata of a member that uses the classic protocol."""

    session_timeout_ms: int
    protocols: tuple[MemberProtocol, ...]


class Subscription(Struct, frozen=True, kw_only=True):
    """A member's metadata and subscription."""

    instance_id: str | None = None
    rack_id: str | None = None
    client_id: str = ""
    client_host: str = ""
    topics: frozenset[str] = frozenset()
    """The subscribed topic names, which need not exist."""
    regex: str | None = None
    rebalance_timeout_ms: int = -1
    """The time that the member may take to revoke partitions."""
    assignor: str | None = None
    classic: ClassicMember | None = None
    """None if the member uses the consumer protocol."""


@dataclass(frozen=True, slots=True, kw_only=True)
class CurrentAssignment[Item]:
    """A member's epoch and current assignment of partitions or tasks.

    No item is in `assigned` or `revoking` of two members.
    """

    epoch: int = JOINING_EPOCH
    previous_epoch: int = JOINING_EPOCH
    """The epoch before `epoch`. It is still accepted, because the response with the new epoch may have been lost."""
    state: MemberState = MemberState.STABLE
    assigned: frozenset[Item] = frozenset()
    revoking: frozenset[Item] = frozenset()
    """Items pending revocation. No other member gets them until it is acknowledged."""

    @property
    def held(self) -> frozenset[Item]:
        """The items that are assigned or pending revocation."""
        return self.assigned | self.revoking if self.revoking else self.assigned
