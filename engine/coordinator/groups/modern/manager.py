"""The base class of the managers of consumer and streams groups: loading, member timeouts and deletion."""

from abc import ABC, abstractmethod
from collections.abc import Callable, Iterator, Mapping
from functools import partial
from typing import Any

from engine.coordinator.groups.modern.group import GroupDraft, ModernGroup
from engine.coordinator.groups.modern.member import MemberState
from engine.coordinator.groups.modern.member_timers import MemberTimers
from engine.coordinator.groups.modern.rounds import Rounds, Step
from engine.coordinator.groups.shard_state import ShardState
from engine.coordinator.groups.timer_key import TimerKey
from engine.wire.error_codes import ErrorCode

TIMER_RETRY_MS = 1_000
"""The delay before retrying a member timeout whose write failed."""


def no_op() -> None:
    """Do nothing: the completion callback of a step that has no request waiting."""


class ModernGroups[GroupT: ModernGroup[Any, Any], DraftT: GroupDraft[Any, Any, Any]](ABC):
    """The manager of a shard's groups of one type. Each group has at most one write in flight (see `Rounds`)."""

    _state: ShardState
    _groups: Mapping[str, GroupT]
    _timers: MemberTimers
    _rounds: Rounds[DraftT]

    def __contains__(self, group_id: str) -> bool:
        """Return whether the id belongs to a group of this type, including one whose first write is in flight."""
        return group_id in self._groups or self._rounds.is_busy(group_id)

    def __iter__(self) -> Iterator[GroupT]:
        """Iterate over the groups, which the caller must not modify."""
        return iter(self._groups.values())

    def loaded(self) -> None:
        """Finish loading: give every member a full session timeout for its first heartbeat."""
        for group_id, group in self._groups.items():
            for member_id in group.members:
                self._timers.update_timers(group_id, member_id)

    def _submit_heartbeat(self, group_id: str, member_id: str, step: Step[DraftT]) -> None:
        group = self._groups.get(group_id)
        if group is not None and member_id in group.members:
            self._timers.restart_session(group_id, member_id)
        self._state.monitor.active(group_id)
        self._rounds.submit(group_id, step)

    def timeout(self, key: TimerKey) -> None:
        """Remove a member whose session or revocation timer expired, unless the timer is restarted before the
        step runs.
        """

        def decide(draft: DraftT) -> Callable[[], None]:
            group = draft.group
            is_expired = key not in self._state.timers and key.member_id in group.members
            is_revoking = group.current_assignment(key.member_id).state is MemberState.UNREVOKED_PARTITIONS
            if is_expired and (is_revoking or key.kind is not self._timers.revocation_kind):
                self._remove_expired_member(draft, key)
            return no_op

        self._rounds.submit(
            key.group_id, Step(decide, lambda _code: self._state.set_timer(key, TIMER_RETRY_MS))
        )

    @abstractmethod
    def _remove_expired_member(self, draft: DraftT, key: TimerKey) -> None: ...

    def delete(self, token: int, group_id: str, delete_offsets: Callable[[int, str], None]) -> None:
        """Process DeleteGroups for one group, which must be empty. `delete_offsets` finishes and responds."""
        on_error = partial(self._state.reply, token)

        def on_committed() -> None:
            if self._state.group_for_write(group_id) is None:
                on_error(ErrorCode.COORDINATOR_NOT_AVAILABLE)
            else:
                delete_offsets(token, group_id)

        def decide(draft: DraftT) -> Callable[[], None]:
            if draft.group.members:
                return partial(on_error, ErrorCode.NON_EMPTY_GROUP)
            draft.clear()
            return on_committed

        self._rounds.submit(group_id, Step(decide, on_error))

    def _delete_if_empty(self, group_id: str) -> None:
        def decide(draft: DraftT) -> Callable[[], None]:
            if not draft.group.members:
                draft.clear()
            return no_op

        self._rounds.submit(group_id, Step(decide, lambda _code: None))
