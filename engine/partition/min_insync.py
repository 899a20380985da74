"""acks=all when `min.insync.replicas` exceeds a majority, or when followers have full disks.

A Raft commit only means that a majority has stored a record. If a topic requires more, a batch is rejected
while too few replicas are in sync, and acknowledged once enough have it. If full follower disks leave too few
replicas, a batch is rejected as if the leader's disk were full; with acks=0 or 1, only once they have no room
left (`follower_room`). Only such partitions have a `MinInsyncWaiters`.
"""

from collections.abc import Sequence
from functools import partial
from typing import TYPE_CHECKING

from engine.partition.commit_queue import CommitCallback, CommitQueue
from engine.raft.quorum import majority
from engine.storage.reserve import PROTECTED_FROM_CLIENTS, protected_share
from engine.wire.error_codes import ErrorCode
from engine.wire.errors import RecordCause, RecordError

if TYPE_CHECKING:
    from engine.partition.follower_room import FollowerRoom
    from engine.partition.partition import Partition

SMALLEST_MAJORITY = 2
"""The smallest majority of a replicated group. `min.insync.replicas` up to this value needs no extra check."""


class MinInsyncWaiters:
    """Produce requests that wait for `min.insync.replicas` copies. Loop thread only; bounded by the requests
    in flight.
    """

    __slots__ = ("_partition", "_waiting", "room")

    def __init__(self, partition: Partition) -> None:
        self._partition = partition
        self._waiting = CommitQueue()
        self.room: FollowerRoom | None = None
        """The shard's account of full disks, set once there is one."""

    def required(self) -> int:
        """Return the number of replicas that must have a batch, or 0 if a commit is enough.

        As in Kafka, it is capped at the replication factor.
        """
        group = self._partition.group
        if group is None:
            return 0
        voters = len(group.configuration.voters)
        required = min(self._partition.config.min_insync_replicas, voters)
        return required if required > majority(voters) else 0

    def check(self) -> None:
        """Refuse a batch with acks=all that too few replicas could have.

        Raises `RecordError`: KAFKA_STORAGE_ERROR if full disks are the reason, NOT_ENOUGH_REPLICAS if too few are in sync.
        """
        self.check_space(self.required())
        reason = self.shortage()
        if reason is not None:
            raise RecordError(ErrorCode.NOT_ENOUGH_REPLICAS, reason, cause=RecordCause.TOO_FEW_REPLICAS)

    def check_space(self, required: int = 0) -> None:
        """Raise KAFKA_STORAGE_ERROR if full disks leave less than a majority, or fewer than `required` replicas."""
        reason = self.shortage_of_space(required)
        if reason is not None:
            raise RecordError(ErrorCode.KAFKA_STORAGE_ERROR, reason)

    def reserve_space(self, size: int) -> None:
        """Account for a batch with acks=0 or 1. Raises KAFKA_STORAGE_ERROR if no majority could store it."""
        reason, group = self.shortage_of_space(), self._partition.group
        if reason is not None and not (group and self.room and self.room.reserve(group, size)):
            raise RecordError(ErrorCode.KAFKA_STORAGE_ERROR, reason, cause=RecordCause.FOLLOWERS_FULL)

    def shortage(self) -> str | None:
        """Describe the shortage of in-sync replicas, or return None if there are enough."""
        required, group = self.required(), self._partition.group
        if not required or group is None or not self._partition.leads:
            return None
        voters = group.configuration.voters
        in_sync = sum(node in voters for node in group.followers.in_sync())
        if in_sync >= required:
            return None
        return f"{in_sync} of {len(voters)} replicas are in sync; min.insync.replicas requires {required}"

    def shortage_of_space(self, required: int = 0) -> str | None:
        """Describe the full disks that leave too few replicas able to store records, or return None."""
        group = self._partition.group
        if group is None or not self._partition.leads:
            return None
        full = group.followers.with_full_disks()
        if not full or protected_share(self._partition.topic_partition.topic) < PROTECTED_FROM_CLIENTS:
            return None
        voters = group.configuration.voters
        writable = sum(group.followers.takes_records(node) for node in voters)
        needed = required or majority(len(voters))
        if writable >= needed:
            return None
        disks = (
            f"disk of broker {full[0]} is"
            if len(full) == 1
            else f"disks of brokers {_format_nodes(full)} are"
        )
        return f"the {disks} full: {writable} of {len(voters)} replicas can accept records, {needed} required"

    def fail_if_disks_full(self) -> None:
        """Fail the requests whose batches cannot reach enough replicas because disks are full."""
        group, partition = self._partition.group, self._partition
        if group is None or self.shortage_of_space(self.required()) is None:
            return
        # The batches are written, and commit once the followers have room above their floor.
        copied = group.followers.offset_on_replicas(majority(len(group.configuration.voters)))
        partition.waiters.committed.fail_beyond(copied, ErrorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND)
        self._waiting.fail(ErrorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND)

    def add(self, offset: int, callback: CommitCallback) -> None:
        """Call `callback` with NONE once all offsets below `offset` are committed on enough replicas, or with
        an error.
        """
        if self.required():
            self._await_copies(offset, callback, ErrorCode.NONE)
        else:
            # A majority is enough now, but it shrinks if a voter is removed before the commit.
            self._partition.when_committed(offset, partial(self._await_copies, offset, callback))

    def _await_copies(self, offset: int, callback: CommitCallback, code: ErrorCode) -> None:
        group = self._partition.group
        if code is not ErrorCode.NONE or group is None or not self.required():
            callback(code)
            return
        self._waiting.add(offset, callback)
        group.on_follower_progress = self.check_waiting
        self.check_waiting()

    def fail(self, code: ErrorCode) -> None:
        """Fail all waiting requests with `code`, because this replica can no longer learn their outcome."""
        self._waiting.fail(code)

    def check_waiting(self) -> None:
        """Complete the requests that enough replicas have. Fail the rest if too few are in sync or leadership
        was lost.
        """
        partition = self._partition
        group, waiting = partition.group, self._waiting
        if not len(waiting):
            return
        required = self.required()
        replicated = partition.high_watermark
        if required and group is not None:
            replicated = min(replicated, group.followers.offset_on_replicas(required))
        waiting.advance(replicated)
        if len(waiting) and (not partition.leads or self.shortage() is not None):
            # The batches are written, and may be committed; an idempotent producer's retry is answered as a duplicate.
            waiting.fail(ErrorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND)
        if not len(waiting) and group is not None:
            group.on_follower_progress = None


def _format_nodes(nodes: Sequence[int]) -> str:
    return f"{', '.join(map(str, nodes[:-1]))} and {nodes[-1]}"
