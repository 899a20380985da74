"""The in-memory state of a classic group: its members, protocols and generation.

The caller passes in the time, and identifies parked (waiting) requests by token. `rebalance.py` and
`membership.py` drive the group.
"""

from collections import Counter
from collections.abc import Iterable, Iterator

from engine.base.errors import invariant
from engine.coordinator.groups.classic.consumer_protocol import CONSUMER_PROTOCOL_TYPE, subscribed_topics
from engine.coordinator.groups.classic.member import Member, MemberProtocol
from engine.coordinator.groups.classic.states import GroupState, check_transition
from engine.coordinator.groups.records import StoredGroup, StoredMember


class Group:
    """The in-memory state of a classic group, on the shard that owns its offsets partition.

    Invariants: `leader_id` is a member, or None if there are no members. `parked_joins` counts the members
    whose `join_token` is set. `static_members` maps each instance id to the one member that has it. Every
    member of a Stable group has an assignment, which may be empty.
    """

    def __init__(self, group_id: str, now_ms: int) -> None:
        self.group_id = group_id
        self.state = GroupState.EMPTY
        self.previous_state = GroupState.EMPTY
        self.state_timestamp_ms = now_ms
        self.generation = 0
        self.deleted_topics: set[str] = set()
        """Subscribed topics that were deleted during this generation."""
        self.protocol_type: str | None = None
        self.protocol_name: str | None = None
        self.leader_id: str | None = None
        self.members: dict[str, Member] = {}
        self.static_members: dict[str, str] = {}
        self.pending_members: set[str] = set()
        """Member ids that were issued with MEMBER_ID_REQUIRED and have not rejoined yet."""
        self.pending_syncs: set[str] = set()
        """Members of the new generation that have not sent SyncGroup."""
        self.parked_joins = 0
        self.new_member_added = False
        """Whether a member arrived since the initial delay was last extended."""
        self.initial_delay_left_ms = 0
        """The time by which the initial delay may still be extended."""
        self.assignment_write: int | None = None
        """The id (`Write.number`) of the in-flight write of this generation's assignment."""
        self.subscribed_topics: frozenset[str] | None = None
        """Topics the members consume, or None when that is not known."""
        self.was_stored = False
        """Whether the log has had a record of the group since this broker loaded it. As in Kafka, such a
        group remains until the next cleanup, even after its last offset was deleted.
        """
        self.is_suspended = False
        """Whether the group is frozen while its conversion to a consumer group (KIP-848) is being written."""
        self._protocol_support: Counter[str] = Counter()

    # --- state ---------------------------------------------------------------------------------------------------

    def transition(self, state: GroupState, now_ms: int) -> None:
        """Change to `state` at wall time `now_ms`."""
        check_transition(self.state, state)
        self.previous_state, self.state = self.state, state
        self.state_timestamp_ms = now_ms

    @property
    def is_initial_rebalance(self) -> bool:
        """Whether this is the first rebalance of an empty group, which only the initial delay can end."""
        return self.state is GroupState.PREPARING_REBALANCE and self.previous_state is GroupState.EMPTY

    @property
    def has_all_joined(self) -> bool:
        return len(self.members) <= self.parked_joins and not self.pending_members

    @property
    def rebalance_timeout_ms(self) -> int:
        """The longest rebalance timeout of any member."""
        return max((member.rebalance_timeout_ms for member in self.members.values()), default=0)

    @property
    def uses_consumer_protocol(self) -> bool:
        """Whether the members are consumers, whose subscriptions can be read."""
        return self.protocol_type == CONSUMER_PROTOCOL_TYPE

    @property
    def leader(self) -> Member | None:
        """The member that computes the assignment."""
        return self.members[self.leader_id] if self.leader_id is not None else None

    # --- members -------------------------------------------------------------------------------------------------

    def add(self, member: Member) -> None:
        """Add a new member. The first member becomes the leader."""
        invariant(member.member_id not in self.members, f"{member.member_id} is already a member")
        if not self.members:
            self.protocol_type = member.protocol_type
        if member.group_instance_id is not None:
            invariant(
                member.group_instance_id not in self.static_members,
                "the instance id already belongs to a member",
            )
            self.static_members[member.group_instance_id] = member.member_id
        if self.leader_id is None:
            self.leader_id = member.member_id
        self.members[member.member_id] = member
        self._add_protocol_support(member.protocols)
        self.pending_members.discard(member.member_id)

    def remove(self, member_id: str) -> Member | None:
        """Remove a member or pending member id, and return the member, if any. Its parked requests must be
        completed first.
        """
        self.pending_members.discard(member_id)
        self.pending_syncs.discard(member_id)
        member = self.members.pop(member_id, None)
        if member is None:
            return None
        invariant(not member.is_parked, f"{member_id} was dropped while it had a parked request")
        self._remove_protocol_support(member.protocols)
        if member.group_instance_id is not None:
            self.static_members.pop(member.group_instance_id, None)
        if self.leader_id == member_id:
            self.leader_id = next(iter(self.members), None)
        return member

    def update(
        self,
        member: Member,
        protocols: tuple[MemberProtocol, ...],
        rebalance_timeout_ms: int,
        session_timeout_ms: int,
    ) -> None:
        self._remove_protocol_support(member.protocols)
        self._add_protocol_support(protocols)
        member.protocols = protocols
        member.rebalance_timeout_ms = rebalance_timeout_ms
        member.session_timeout_ms = session_timeout_ms

    def rename_static(self, group_instance_id: str, new_member_id: str) -> Member:
        """Give the static member a new id, keeping its position, assignment and leadership."""
        old_member_id = self.static_members[group_instance_id]
        member = self.members[old_member_id]
        invariant(not member.is_parked, f"{old_member_id} was replaced while it had a parked request")
        member.member_id = new_member_id
        # Rebuilt rather than popped and added: the order of members decides who leads next.
        self.members = {entry.member_id: entry for entry in self.members.values()}
        self.static_members[group_instance_id] = new_member_id
        if self.leader_id == old_member_id:
            self.leader_id = new_member_id
        if old_member_id in self.pending_syncs:
            self.pending_syncs.discard(old_member_id)
            self.pending_syncs.add(new_member_id)
        return member

    def park_join(self, member: Member, token: int) -> int | None:
        """Park a JoinGroup. Return the token of the request that it replaces, to which the caller must respond."""
        replaced = member.join_token
        member.join_token = token
        if replaced is None:
            self.parked_joins += 1
        return replaced

    def unpark_join(self, member: Member) -> int | None:
        """Unpark the member's JoinGroup and return its token, to which the caller must respond."""
        token, member.join_token = member.join_token, None
        if token is not None:
            self.parked_joins -= 1
        return token

    # --- protocols -----------------------------------------------------------------------------------------------

    def _add_protocol_support(self, protocols: Iterable[MemberProtocol]) -> None:
        self._protocol_support.update({protocol.name for protocol in protocols})

    def _remove_protocol_support(self, protocols: Iterable[MemberProtocol]) -> None:
        for name in {protocol.name for protocol in protocols}:
            self._protocol_support[name] -= 1
            if not self._protocol_support[name]:
                del self._protocol_support[name]

    def _candidates(self) -> Iterator[str]:
        return (name for name, count in self._protocol_support.items() if count == len(self.members))

    def supports(self, protocol_type: str, protocols: Iterable[MemberProtocol]) -> bool:
        """Return whether a member that offers `protocols` is compatible with the group."""
        if self.state is GroupState.EMPTY:
            return bool(protocol_type) and any(True for _ in protocols)
        if self.protocol_type != protocol_type:
            return False
        return any(self._protocol_support[protocol.name] == len(self.members) for protocol in protocols)

    def select_protocol(self) -> str:
        """Return the protocol that all members support and most prefer. The first vote wins a tie."""
        candidates = frozenset(self._candidates())
        votes = Counter(
            # A client may name a protocol "", so compare with None.
            vote
            for member in self.members.values()
            if (vote := member.vote(candidates)) is not None
        )
        invariant(votes, f"the members of {self.group_id!r} have no protocol in common")
        return votes.most_common(1)[0][0]

    # --- generations ---------------------------------------------------------------------------------------------

    def elect_joined_leader(self) -> bool:
        """Make sure that the leader has rejoined, electing another member if it has not. False if none has rejoined."""
        leader = self.leader
        if leader is None:
            return False
        if leader.join_token is not None:
            return True
        for member in self.members.values():
            if member.join_token is not None:
                self.leader_id = member.member_id
                return True
        return False

    def begin_generation(self, now_ms: int) -> None:
        """Start the next generation: CompletingRebalance, or Empty if there are no members."""
        self.generation += 1
        self.deleted_topics.clear()
        self.assignment_write = None
        self.pending_syncs.clear()
        if self.members:
            self.protocol_name = self.select_protocol()
            self.subscribed_topics = self._compute_subscribed_topics()
            self.transition(GroupState.COMPLETING_REBALANCE, now_ms)
        else:
            self.protocol_name = None
            self.subscribed_topics = self._compute_subscribed_topics()
            self.transition(GroupState.EMPTY, now_ms)

    def _compute_subscribed_topics(self) -> frozenset[str] | None:
        if not self.uses_consumer_protocol:
            return None
        if not self.members:
            return frozenset()
        topics: set[str] = set()
        for member in self.members.values():
            subscribed = subscribed_topics(member.metadata(self.protocol_name))
            if subscribed is None:
                return None
            topics |= subscribed
        return frozenset(topics)

    def is_subscribed_to(self, topic: str) -> bool:
        """Return whether a member subscribes to `topic`. Consumers with unreadable subscriptions count as
        subscribed.
        """
        if self.subscribed_topics is not None:
            return topic in self.subscribed_topics
        return self.uses_consumer_protocol

    # --- storing -------------------------------------------------------------------------------------------------

    def stored(self, assignments: dict[str, bytes] | None = None) -> StoredGroup:
        """Return the group's stored form, optionally with `assignments` (by member id) instead of the current ones."""
        return StoredGroup(
            protocol_type=self.protocol_type or "",
            generation=self.generation,
            protocol_name=self.protocol_name,
            leader=self.leader_id,
            state_timestamp_ms=self.state_timestamp_ms,
            members=tuple(
                StoredMember(
                    member_id=member.member_id,
                    group_instance_id=member.group_instance_id,
                    client_id=member.client_id,
                    client_host=member.client_host,
                    rebalance_timeout_ms=member.rebalance_timeout_ms,
                    session_timeout_ms=member.session_timeout_ms,
                    subscription=member.metadata(self.protocol_name),
                    assignment=(
                        member.assignment if assignments is None else assignments.get(member.member_id, b"")
                    ),
                )
                for member in self.members.values()
            ),
        )

    @classmethod
    def from_stored(cls, group_id: str, stored: StoredGroup) -> Group:
        """Restore a group from its stored form."""
        group = cls(group_id, stored.state_timestamp_ms)
        group.generation = stored.generation
        for entry in stored.members:
            if entry.member_id in group.members or entry.group_instance_id in group.static_members:
                continue
            group.add(
                Member(
                    member_id=entry.member_id,
                    group_instance_id=entry.group_instance_id,
                    client_id=entry.client_id,
                    client_host=entry.client_host,
                    rebalance_timeout_ms=entry.rebalance_timeout_ms,
                    session_timeout_ms=entry.session_timeout_ms,
                    protocol_type=stored.protocol_type,
                    protocols=(MemberProtocol(stored.protocol_name or "", entry.subscription),),
                    assignment=entry.assignment,
                )
            )
        group.protocol_type = stored.protocol_type or None
        if group.members:
            group.protocol_name = stored.protocol_name
            if stored.leader in group.members:
                group.leader_id = stored.leader
            group.state = group.previous_state = GroupState.STABLE
        group.subscribed_topics = group._compute_subscribed_topics()
        return group
