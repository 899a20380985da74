"""How far a replica's log and votes can be trusted, and every way in which that changes (ADR 16). Pure.

Initial voters start complete, and every other log starts learning. An untrusted log never catches up: it is
replaced by a new one. An election makes any log complete, because it defines the group's log from then on.
"""

from enum import Enum


class Integrity(Enum):
    """The state of one replica's log."""

    COMPLETE = "complete"
    """It has every entry that it acknowledged, and every vote that it cast."""
    UNVERIFIED = "unverified"
    """A crash may have lost the end of the write-cached log. It counts for commits; its votes are restricted."""
    LEARNING = "learning"
    """It started empty, and copies the leader's log. Whatever the configuration says, it acts as a learner, because
    an earlier replica on this node may have made promises.
    """
    UNTRUSTED = "untrusted"
    """Any entry or vote may be missing or wrong. It accepts no entries, and is kept as a possible last copy."""

    def after(self, event: Event) -> Integrity:
        """Return the state after `event`; one without a transition changes nothing."""
        return TRANSITIONS.get((self, event), self)


class Event(Enum):
    """A cause of a change of `Integrity`."""

    CRASHED = "crashed"
    """The broker did not shut down cleanly, and the log uses write caching."""
    LOSS_DETECTED = "loss detected"
    CAUGHT_UP = "caught up"
    """The mark that the leader wrote for this replica is committed, and durable here."""
    ELECTED = "elected"
    NO_ORIGINAL_LEFT = "no original left"
    """The log is a copy, and no other replica has an original, complete log; see `copied_logs`."""


TRANSITIONS = {
    (Integrity.COMPLETE, Event.CRASHED): Integrity.UNVERIFIED,
    (Integrity.COMPLETE, Event.LOSS_DETECTED): Integrity.UNTRUSTED,
    (Integrity.UNVERIFIED, Event.LOSS_DETECTED): Integrity.UNTRUSTED,
    (Integrity.UNVERIFIED, Event.CAUGHT_UP): Integrity.COMPLETE,
    (Integrity.UNVERIFIED, Event.ELECTED): Integrity.COMPLETE,
    (Integrity.LEARNING, Event.LOSS_DETECTED): Integrity.UNTRUSTED,
    (Integrity.LEARNING, Event.CAUGHT_UP): Integrity.COMPLETE,
    (Integrity.UNTRUSTED, Event.NO_ORIGINAL_LEFT): Integrity.UNVERIFIED,
    # Only if no healthy copy exists; see `salvage`.
    (Integrity.UNTRUSTED, Event.ELECTED): Integrity.COMPLETE,
    (Integrity.LEARNING, Event.ELECTED): Integrity.COMPLETE,
}


class Replacement(Enum):
    """The reason to replace an untrusted log by an empty one. The value is shown to the operator."""

    REDUNDANT = "it may have lost records or votes, and a majority of the replicas is intact"
    OUTDATED = "compaction has removed tombstones that it may never have received"
    WAIVED = "it may have lost records or votes, and the partition continues from another replica"
    DIVERGED = "it has committed records that the other replicas lost"

    @property
    def may_be_last_copy(self) -> bool:
        """Whether the log may hold acknowledged records that no other replica has."""
        return self in (Replacement.WAIVED, Replacement.DIVERGED)
