"""Writes transaction markers on the broker that leads their partitions.

The transaction coordinator sends markers, locally or through `Method.WRITE_MARKERS`, and retries until each
is committed. A duplicate marker is harmless until the producer's next transaction starts, which may have the
same epoch. Markers that the network or a paused broker delays that long are recognized (`_SenderState`,
`Marker.leader_epoch`) and rejected.
"""

import asyncio
from collections.abc import Sequence
from functools import partial

from engine.base.bounded import BoundedDict
from engine.base.tasks import settle
from engine.coordinator.groups.coordinator import GroupCoordinator
from engine.model.topic_name import CONSUMER_OFFSETS
from engine.partition.manager import PartitionManager
from engine.rpc.messages import Marker, MarkerResult
from engine.rpc.methods import Method
from engine.rpc.network import Network
from engine.wire.error_codes import ErrorCode
from engine.wire.errors import RecordError

COMMIT_SECONDS_MAX = 10.0
"""The time to wait for a marker to be committed before responding REQUEST_TIMED_OUT."""

PROCESSES_MAX = 100
"""The number of earlier process ids that are remembered per sending broker."""
FENCING_VERSION = 2
"""The first transaction version whose markers carry the bumped producer epoch (KIP-890)."""


class _SenderState:
    """The process id and sequence number of one broker's marker requests, to detect reordering. Retries get a
    new number.
    """

    __slots__ = ("_number", "_process", "_superseded_processes")

    def __init__(self) -> None:
        self._process = self._number = 0
        self._superseded_processes: dict[int, None] = BoundedDict(PROCESSES_MAX)

    def rejection(self, marker: Marker) -> ErrorCode:
        """Return NONE if the marker is in order, or an error code if later markers of its broker have already
        arrived.

        STALE_BROKER_EPOCH means that the marker's process has been superseded. A delayed request of a dead
        process can be mistaken for a new process; the live one then gets this error, and chooses a new
        process id.
        """
        if marker.process != self._process:
            if marker.process in self._superseded_processes:
                return ErrorCode.STALE_BROKER_EPOCH
            self._superseded_processes[self._process] = None
            self._process, self._number = marker.process, marker.number
        if marker.number < self._number:
            return ErrorCode.REQUEST_TIMED_OUT  # the sender has already given up on this request
        self._number = marker.number
        return ErrorCode.NONE


class MarkerWriter:
    """The writer of markers to the partitions that this broker leads. Use it only from the event loop's thread."""

    def __init__(self, partitions: PartitionManager, groups: GroupCoordinator) -> None:
        self._partitions = partitions
        self._groups = groups
        self._senders: dict[int, _SenderState] = {}

    def serve(self, network: Network) -> None:
        """Start serving the marker requests of other brokers."""
        Method.WRITE_MARKERS.serve(network, self._serve_request)

    async def _serve_request(self, sender: int, markers: list[Marker]) -> list[MarkerResult]:
        order = self._senders.setdefault(sender, _SenderState())
        rejection = next((code for marker in markers if (code := order.rejection(marker))), None)
        if rejection is not None:
            return [MarkerResult(rejection)] * len(markers)
        return await self.write(markers)

    async def write(self, markers: Sequence[Marker]) -> list[MarkerResult]:
        """Write markers, and return one result per marker, in order.

        NONE: committed. INVALID_PRODUCER_EPOCH: the partition has seen a later producer epoch, so the
        transaction has ended. TRANSACTION_COORDINATOR_FENCED: another coordinator has taken over. Any other
        code: retry at the current leader.
        """
        # All are appended before the first wait: markers take effect in the order in which they were sent.
        pending = [self._append(marker) for marker in markers]
        try:
            async with asyncio.timeout(COMMIT_SECONDS_MAX):
                return [MarkerResult(await future) for future in pending]
        except TimeoutError:
            for future in pending:
                future.cancel()
        return [
            MarkerResult(
                future.result() if future.done() and not future.cancelled() else ErrorCode.REQUEST_TIMED_OUT
            )
            for future in pending
        ]

    def _append(self, marker: Marker) -> asyncio.Future[ErrorCode]:
        loop = asyncio.get_running_loop()
        done: asyncio.Future[ErrorCode] = loop.create_future()
        partition = self._partitions.leader_of_log(marker.log_id)
        if partition is None or 0 <= marker.leader_epoch < partition.leader_epoch:
            done.set_result(ErrorCode.NOT_LEADER_OR_FOLLOWER)
            return done
        try:
            end_offset = partition.append_marker(
                marker.producer_id,
                marker.producer_epoch,
                committed=marker.committed,
                coordinator_epoch=marker.coordinator_epoch,
                transaction_version=marker.transaction_version,
            )
        except RecordError as rejection:
            done.set_result(rejection.code)
        else:
            partition.when_committed(end_offset, partial(settle, done))
            if partition.topic_partition.topic == CONSUMER_OFFSETS:
                # Offsets in transactions are records of the group coordinator: the marker itself only fences.
                return loop.create_task(self._end_offsets(partition.topic_partition.partition, marker, done))
        return done

    async def _end_offsets(
        self, partition: int, marker: Marker, committed: asyncio.Future[ErrorCode]
    ) -> ErrorCode:
        epoch_end = marker.producer_epoch + (marker.transaction_version < FENCING_VERSION)
        ended = await self._groups.end_transaction(
            partition, marker.producer_id, epoch_end=epoch_end, is_commit=marker.committed
        )
        return ended or await committed
