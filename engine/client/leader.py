"""Single append and read attempts at a partition's leader: directly if it is this broker, otherwise by RPC.

This module has both the client and the server side. Retries are left to `producer` and `reader`.
"""

import asyncio
from functools import partial

from engine.base.errors import OperatingError
from engine.base.tasks import settle
from engine.client.directory import Directory
from engine.partition.append_checks import CheckedBatch
from engine.partition.delayed_fetch import DelayedFetch, FetchPurgatory
from engine.partition.errors import PartitionError
from engine.partition.leadership import is_confirmed_leader
from engine.partition.manager import PartitionManager, archived_upto
from engine.partition.partition import ACKS_ALL, READ_COMMITTED, Partition
from engine.partition.record_reads import load_records
from engine.partition.timer_wheel import TimerWheel
from engine.rpc.errors import CallRefused, PeerUnknown, RpcError
from engine.rpc.messages import (
    MAYBE_APPENDED,
    NOT_APPENDED,
    AppendAtRequest,
    AppendRequest,
    AppendResult,
    CommittedRange,
    ReadRequest,
    ReadResult,
)
from engine.rpc.methods import Method
from engine.rpc.network import Network
from engine.wire.aborted import AbortedTransactions
from engine.wire.error_codes import ErrorCode
from engine.wire.errors import RecordError

PRODUCE_VERSION = 13
"""The Produce version whose validation rules apply to batches."""
READ_BYTES_MAX = 8 << 20
"""Maximum size of one read, unless its first batch alone is larger."""
WAITING_READS_MAX = 512
"""Maximum reads waiting for new records; further ones return immediately. Below the RPC `requests_max`, to
leave capacity for other requests.
"""
ROUND_TRIP_MS = 2_000
"""Time added to the RPC timeout for the network round trip."""
_NOT_SENT = (PeerUnknown, CallRefused)


class PartitionLeaders:
    """Routes appends and reads to partition leaders. Event loop thread only; close it before the partitions."""

    def __init__(self, directory: Directory, partitions: PartitionManager, network: Network) -> None:
        loop = asyncio.get_running_loop()
        self._directory = directory
        self._partitions = partitions
        self._network = network
        self._waiting_reads = FetchPurgatory(loop, TimerWheel(loop), WAITING_READS_MAX)

    def serve(self) -> None:
        """Register the RPC handlers for other brokers' requests."""
        Method.APPEND_RECORDS.serve(self._network, self._handle_append)
        Method.READ_RECORDS.serve(self._network, self._handle_read)
        Method.APPEND_AT.serve(self._network, self._handle_append_at)
        Method.COMMITTED_RANGE.serve(self._network, self._handle_committed_range)

    def close(self) -> None:
        """Complete the reads that are waiting for records."""
        self._waiting_reads.finish_all()

    # --- appends

    async def append(self, topic: str, partition: int, batch: bytearray, timeout_ms: int) -> AppendResult:
        """Have the leader append a batch and wait until it is acknowledged as with acks=all.

        Raises `UnknownPartition`; every other failure is in the result.
        """
        location = self._directory.find(topic, partition)
        local = self._partitions.get(topic, partition)
        if local is not None:
            return await self._append_locally(
                local, bytearray(batch), timeout_ms
            )  # copied, since the append modifies it
        unreachable = await self._unreachable_reason(location.leader)
        if unreachable:
            return AppendResult(ErrorCode.NOT_LEADER_OR_FOLLOWER, NOT_APPENDED, unreachable)
        request = AppendRequest(location.log_id, timeout_ms, batch)
        try:
            return await Method.APPEND_RECORDS.call(
                self._network, location.leader, request, timeout_ms=timeout_ms + ROUND_TRIP_MS
            )
        except RpcError as error:
            offset = NOT_APPENDED if isinstance(error, _NOT_SENT) else MAYBE_APPENDED
            return AppendResult(ErrorCode.NETWORK_EXCEPTION, offset, str(error).encode())

    async def _handle_append(self, _sender: int, request: AppendRequest) -> AppendResult:
        local = self._partitions.leader_of_log(request.log_id)
        if local is None:
            return AppendResult(
                ErrorCode.NOT_LEADER_OR_FOLLOWER, NOT_APPENDED, b"the broker does not lead the partition"
            )
        return await self._append_locally(local, memoryview(request.batch), request.timeout_ms)

    async def append_at(
        self, topic: str, partition: int, batch: bytearray, offset: int, timeout_ms: int
    ) -> AppendResult:
        """Append a batch only if it gets `offset`. Otherwise the result has OFFSET_OUT_OF_RANGE."""
        location = self._directory.find(topic, partition)
        local = self._partitions.get(topic, partition)
        if local is not None:
            return await self._append_locally(local, bytearray(batch), timeout_ms, offset)
        unreachable = await self._unreachable_reason(location.leader)
        if unreachable:
            return AppendResult(ErrorCode.NOT_LEADER_OR_FOLLOWER, NOT_APPENDED, unreachable)
        request = AppendAtRequest(location.log_id, offset, timeout_ms, batch)
        try:
            return await Method.APPEND_AT.call(
                self._network, location.leader, request, timeout_ms=timeout_ms + ROUND_TRIP_MS
            )
        except RpcError as error:
            base_offset = NOT_APPENDED if isinstance(error, _NOT_SENT) else MAYBE_APPENDED
            return AppendResult(ErrorCode.NETWORK_EXCEPTION, base_offset, str(error).encode())

    async def _handle_append_at(self, _sender: int, request: AppendAtRequest) -> AppendResult:
        local = self._partitions.leader_of_log(request.log_id)
        if local is None:
            return AppendResult(
                ErrorCode.NOT_LEADER_OR_FOLLOWER, NOT_APPENDED, b"the broker does not lead the partition"
            )
        return await self._append_locally(
            local, memoryview(request.batch), request.timeout_ms, request.offset
        )

    async def _append_locally(
        self,
        partition: Partition,
        batch: memoryview | bytearray,
        timeout_ms: int,
        offset: int | None = None,
    ) -> AppendResult:
        """Append to a local partition. If `offset` is given, the batch must get exactly that offset."""
        records: memoryview | bytearray | CheckedBatch = batch
        uploads = self._partitions.uploads if partition.config.in_cloud else None
        if (
            partition.config.admission
            and not partition.config.is_importing
            and self._partitions.admit is not None
        ):
            records = await self._partitions.admit(partition, batch, PRODUCE_VERSION, object())
        elif uploads is not None or partition.needs_worker(batch):
            records, check = partition.deferred_check(batch, PRODUCE_VERSION)
            await self._partitions.worker.run(object(), lambda buffer: check(buffer.decompress))
            if uploads is not None:
                records = await uploads.store(partition.log.log_id, records, timeout_ms / 1000)
        if offset is not None and partition.leads and partition.end_offset != offset:
            reason = b"the next record gets offset %d" % partition.end_offset
            return AppendResult(ErrorCode.OFFSET_OUT_OF_RANGE, NOT_APPENDED, reason)
        try:
            appended = partition.append(records, PRODUCE_VERSION, ACKS_ALL)
        except RecordError as refusal:
            return AppendResult(refusal.code, NOT_APPENDED, refusal.message.encode())
        done: asyncio.Future[ErrorCode] = asyncio.get_running_loop().create_future()
        partition.when_acknowledged(appended.next_offset, ACKS_ALL, partial(settle, done))
        try:
            async with asyncio.timeout(timeout_ms / 1000):
                code = await done
        except TimeoutError:
            code = ErrorCode.REQUEST_TIMED_OUT
        return AppendResult(code, appended.base_offset, b"")

    # --- reads

    async def committed_range(self, topic: str, partition: int, timeout_ms: int) -> CommittedRange:
        """Return the committed offset range, which includes every acknowledged record.

        Raises `UnknownPartition`; every other failure is in the result.
        """
        location = self._directory.find(topic, partition)
        local = self._partitions.get(topic, partition)
        if local is not None:
            return await self._local_committed_range(local, timeout_ms)
        if await self._unreachable_reason(location.leader):
            return CommittedRange(ErrorCode.NOT_LEADER_OR_FOLLOWER, -1, -1)
        try:
            return await Method.COMMITTED_RANGE.call(
                self._network,
                location.leader,
                (location.log_id, timeout_ms),
                timeout_ms=timeout_ms + ROUND_TRIP_MS,
            )
        except RpcError:
            return CommittedRange(ErrorCode.NETWORK_EXCEPTION, -1, -1)

    async def _handle_committed_range(self, _sender: int, request: tuple[int, ...]) -> CommittedRange:
        log_id, timeout_ms = request
        local = self._partitions.leader_of_log(log_id)
        if local is None:
            return CommittedRange(ErrorCode.NOT_LEADER_OR_FOLLOWER, -1, -1)
        return await self._local_committed_range(local, timeout_ms)

    @staticmethod
    async def _local_committed_range(partition: Partition, timeout_ms: int) -> CommittedRange:
        """Return a local partition's committed range after confirming leadership.

        A newly elected leader does not yet know the commit point, and a deposed one may not know that it was
        replaced.
        """
        try:
            async with asyncio.timeout(timeout_ms / 1000):
                leads = partition.leads and await is_confirmed_leader(partition)
        except TimeoutError:
            return CommittedRange(ErrorCode.REQUEST_TIMED_OUT, -1, -1)
        if not leads:
            return CommittedRange(ErrorCode.NOT_LEADER_OR_FOLLOWER, -1, -1)
        return CommittedRange(ErrorCode.NONE, partition.log_start_offset, partition.high_watermark)

    async def read(
        self, topic: str, partition: int, offset: int, *, max_bytes: int, wait_ms: int
    ) -> ReadResult:
        """Read whole batches, starting with the one that contains `offset`. At the log end, wait up to
        `wait_ms`.

        Raises `UnknownPartition`; every other failure is in the result.
        """
        location = self._directory.find(topic, partition)
        request = ReadRequest(location.log_id, offset, max_bytes, wait_ms)
        local = self._partitions.get(topic, partition)
        if local is not None:
            return await self._read_locally(local, request)
        unreachable = await self._unreachable_reason(location.leader)
        if unreachable:
            return _read_error(ErrorCode.NOT_LEADER_OR_FOLLOWER, unreachable)
        try:
            return await Method.READ_RECORDS.call(
                self._network, location.leader, request, timeout_ms=wait_ms + ROUND_TRIP_MS
            )
        except RpcError as error:
            return _read_error(ErrorCode.NETWORK_EXCEPTION, str(error).encode())

    async def _handle_read(self, _sender: int, request: ReadRequest) -> ReadResult:
        local = self._partitions.leader_of_log(request.log_id)
        if local is None:
            return _read_error(ErrorCode.NOT_LEADER_OR_FOLLOWER, b"the broker does not lead the partition")
        return await self._read_locally(local, request)

    async def _read_locally(self, partition: Partition, request: ReadRequest) -> ReadResult:
        if (
            request.wait_ms
            and partition.readable_upto(READ_COMMITTED) <= request.offset <= partition.end_offset
        ):
            await self._wait(partition, request)
        if not partition.leads:
            return _read_error(ErrorCode.NOT_LEADER_OR_FOLLOWER, b"the broker no longer leads the partition")
        data, next_offset = b"", request.offset
        bytes_max = min(request.max_bytes, READ_BYTES_MAX)
        try:
            if request.offset < archived_upto(partition):
                archived = await self._partitions.read_archived(partition, request.offset, bytes_max)
                if archived is not None:
                    data = await self._partitions.worker.run(object(), lambda _buffer: archived.committed())
                    next_offset = archived.batches.next_offset
                    return ReadResult(ErrorCode.NONE, next_offset, partition.high_watermark, data)
            log_read = await load_records(self, partition, request.offset, bytes_max, READ_COMMITTED)
            if log_read is not None:
                aborted = AbortedTransactions(
                    partition.aborted_transactions(request.offset, log_read.next_offset)
                )
                # Files are read, and checksums compared, off the loop.
                data = await self._partitions.worker.run(
                    object(), lambda _buffer: aborted.filter_out(log_read.checked())
                )
                next_offset = log_read.next_offset
                await partition.log.make_durable(next_offset)
        except PartitionError as error:
            return _read_error(error.code, error.message.encode())
        except (OperatingError, OSError) as error:
            return _read_error(ErrorCode.KAFKA_STORAGE_ERROR, str(error).encode())
        return ReadResult(ErrorCode.NONE, next_offset, partition.high_watermark, data)

    async def _wait(self, partition: Partition, request: ReadRequest) -> None:
        waiting = _WaitingRead(request.offset)
        if self._waiting_reads.park(waiting, (partition,), request.wait_ms):
            try:
                await waiting.done
            finally:
                self._waiting_reads.cancel(waiting)

    async def _unreachable_reason(self, leader: int) -> bytes:
        """Return why the leader cannot be called now, or empty bytes if it can."""
        if leader < 0:
            return b"the partition has no leader"
        if not await self._network.has_route(leader):
            return b"broker %d, which leads the partition, cannot be reached" % leader
        return b""


class _WaitingRead(DelayedFetch):
    """A read that waits for new records at the end of the log."""

    __slots__ = ("_offset", "done")

    def __init__(self, offset: int) -> None:
        super().__init__()
        self._offset = offset
        self.done: asyncio.Future[None] = asyncio.get_running_loop().create_future()

    def enough(self, partition: Partition) -> bool:
        return partition.readable_upto(READ_COMMITTED) > self._offset

    def finish(self) -> None:
        settle(self.done, None)


def _read_error(code: ErrorCode, reason: bytes) -> ReadResult:
    return ReadResult(code, -1, -1, reason)
