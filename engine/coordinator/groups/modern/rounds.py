"""Batches the changes to a group into rounds, with at most one write per group in flight.

Requests and timeouts that arrive during a write are queued. They are then applied to one draft, which is
written atomically as the next round. Every decision therefore depends only on records that are committed or
in the same batch, and no response is sent before its write commits. If the write fails, the whole draft is
discarded.
"""

from collections import deque
from collections.abc import Callable
from typing import Any

from msgspec import Struct

from engine.coordinator.groups.modern.group import GroupDraft
from engine.coordinator.groups.modern.records import NEVER, GroupEpoch, GroupEpochKey
from engine.coordinator.groups.purposes import Round, StepCallbacks
from engine.coordinator.groups.shard_state import ShardState
from engine.wire.error_codes import ErrorCode

WAITING_STEPS_MAX = 20_000
"""The maximum number of steps queued behind a group's write. Further steps are rejected."""


class Step[DraftT: GroupDraft[Any, Any, Any]](Struct, frozen=True):
    """The callbacks that process one request or timeout within a round."""

    decide: Callable[[DraftT], Callable[[], None]]
    """Changes the draft, and returns the callback to run once the change is committed."""
    on_error: Callable[[ErrorCode], None]
    """Called instead of that callback if the step is rejected, or if its write fails or times out."""
    conclude: Callable[[DraftT], None] | None = None
    """Called after `decide` of all steps in the round, for changes that depend on all of them."""


class _StepQueue[DraftT: GroupDraft[Any, Any, Any]]:
    """The steps queued behind a group's in-flight write."""

    def __init__(self) -> None:
        self.steps: deque[Step[DraftT]] = deque()
        self.is_overdue = False
        """Whether the write has timed out. Steps are rejected until its outcome is known."""


class Rounds[DraftT: GroupDraft[Any, Any, Any]]:
    """The scheduler of rounds for one group type in one shard."""

    def __init__(
        self,
        state: ShardState,
        new_draft: Callable[[str], DraftT],
        after_write: Callable[[Round], None],
        before_write: Callable[[DraftT], None] = lambda _draft: None,
    ) -> None:
        """Take the callbacks of a group type.

        `new_draft` creates a draft of the stored group. `before_write` is called after all steps of a round, before
        the write. `after_write` is called when the write's outcome is known, before the responses are sent.
        """
        self._before_write = before_write
        self._state = state
        self._new_draft = new_draft
        self._after_write = after_write
        self._queues: dict[str, _StepQueue[DraftT]] = {}

    def is_busy(self, group_id: str) -> bool:
        """Return whether the group has a write in flight."""
        return group_id in self._queues

    def submit(self, group_id: str, step: Step[DraftT]) -> None:
        """Run a step now, or queue it for the next round if the group has a write in flight."""
        queue = self._queues.get(group_id)
        if queue is None:
            if self._state.is_write_queue_full:
                step.on_error(ErrorCode.COORDINATOR_NOT_AVAILABLE)
            else:
                self._run(group_id, (step,))
        elif queue.is_overdue or len(queue.steps) >= WAITING_STEPS_MAX:
            step.on_error(ErrorCode.COORDINATOR_NOT_AVAILABLE)
        else:
            queue.steps.append(step)

    def _run(self, group_id: str, steps: tuple[Step[DraftT], ...]) -> None:
        draft = self._new_draft(group_id)
        outcomes = tuple(StepCallbacks(step.decide(draft), step.on_error) for step in steps)
        for step in steps:
            if step.conclude is not None:
                step.conclude(draft)
        self._record_emptied_time(draft)
        self._before_write(draft)
        if not draft.records:
            for outcome in outcomes:
                outcome.on_committed()
            return
        self._queues[group_id] = _StepQueue()
        self._state.write(
            Round(
                group_id=group_id,
                outcomes=outcomes,
                reassigned_members=frozenset(draft.reassigned_members),
                written=self.written,
                overdue=self.overdue,
            ),
            draft.records,
        )

    def _record_emptied_time(self, draft: DraftT) -> None:
        """Record the time at which the last member left, from which offset retention counts."""
        group = draft.group
        if draft.records and group.epoch and not group.members and group.emptied_ms == NEVER:
            emptied = GroupEpoch(
                epoch=group.epoch, topics_hash=group.topics_hash, emptied_ms=self._state.now_ms()
            )
            draft.put(GroupEpochKey(group.group_id), emptied)

    def written(self, finished_round: Round, error: ErrorCode, *, has_timed_out: bool) -> None:
        """Complete a round whose write was committed or failed with `error`, and start the next.

        `has_timed_out` means that the write had timed out, so its requests have already been failed.
        """
        queue = self._queues.pop(finished_round.group_id)
        self._after_write(finished_round)
        if not has_timed_out:
            for outcome in finished_round.outcomes:
                if error is ErrorCode.NONE:
                    outcome.on_committed()
                else:
                    outcome.on_error(error)
        if self.is_busy(finished_round.group_id):  # a callback has started another round
            for step in queue.steps:
                self.submit(finished_round.group_id, step)
        elif queue.steps:
            self._run(finished_round.group_id, tuple(queue.steps))

    def overdue(self, overdue_round: Round) -> None:
        """Fail the requests of a round whose write timed out, and all requests queued after it."""
        queue = self._queues[overdue_round.group_id]
        queue.is_overdue = True
        steps, queue.steps = queue.steps, deque()
        for outcome in overdue_round.outcomes:
            outcome.on_error(ErrorCode.COORDINATOR_NOT_AVAILABLE)
        for step in steps:
            step.on_error(ErrorCode.COORDINATOR_NOT_AVAILABLE)
