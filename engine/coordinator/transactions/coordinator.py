"""The public interface of a broker's transaction coordinator.

It routes each request to the shard of the transactional id's partition. Errors are returned in the responses,
not raised. `__transaction_state` is created when the first producer needs it. Use it only from the event
loop's thread.
"""

from collections import Counter
from collections.abc import Awaitable, Callable, Mapping

from msgspec.structs import replace

from engine.base.clock import Clock
from engine.base.errors import OperatingError
from engine.base.tasks import TaskSet
from engine.coordinator.conditions import NO_PRODUCER_IDS
from engine.coordinator.errors import CoordinatorError
from engine.coordinator.expiry import ConfirmedExpiry
from engine.coordinator.partition_runtime import PartitionRuntime
from engine.coordinator.placement import partition_for
from engine.coordinator.ports import InternalTopic
from engine.coordinator.runtime import CoordinatorRuntime
from engine.coordinator.transactions.config import TransactionConfig
from engine.coordinator.transactions.messages import (
    AddRequest,
    EndRequest,
    InitRequest,
    MarkerOutcome,
    MarkersWritten,
    ProducerResponse,
    TransactionView,
    WriteMarkers,
)
from engine.coordinator.transactions.shard import TransactionShard
from engine.model.ids import TopicPartition
from engine.wire.error_codes import ErrorCode

MarkerSender = Callable[[WriteMarkers, int], Awaitable[Mapping[TopicPartition, MarkerOutcome]]]
"""Writes (markers, coordinator epoch), and returns the outcome for each partition."""


class TransactionCoordinator:
    """The coordinator of transactional ids. Call `start` before use, and `close` before closing the underlying log."""

    def __init__(
        self,
        *,
        topic: InternalTopic,
        config: TransactionConfig,
        clock: Clock,
        next_producer_id: Callable[[], Awaitable[int]],
        write_markers: MarkerSender,
        refusal: Callable[[], str | None] = lambda: None,
        confirm_metadata: Callable[[], Awaitable[bool]] | None = None,
    ) -> None:
        """`next_producer_id` allocates an unused producer id, and may raise `OperatingError`.
        `confirm_metadata` returns whether the config is current, before ids expire.
        """
        self.config = config
        self.refusal = refusal
        """Returns a message for clients if producers cannot start using transactions now, else None.
        Initialized producers continue.
        """
        self.runtime = CoordinatorRuntime(
            name="transaction coordinator",
            topic=topic,
            new_shard=lambda: self._expiry.guard(TransactionShard(self.config, clock)),
            clock=clock,
            on_effect=self._begin_markers,
            needs_history=lambda _key: False,  # each record has the whole state of its id
        )
        self._topic = topic
        self._next_producer_id = next_producer_id
        self._write_markers = write_markers
        self._marker_tasks = TaskSet()
        self._expiry: ConfirmedExpiry[TransactionShard] = ConfirmedExpiry(
            confirm_metadata, self.runtime.step_all
        )
        self.start = self.runtime.start
        self.loaded = self.runtime.loaded
        self.locate = self.runtime.locate

    def configure(self, config: TransactionConfig) -> None:
        """Apply a new configuration."""
        self.config = config
        for runtime in self.runtime.partitions.values():
            runtime.shard.configure(config)

    async def close(self) -> None:
        """Fail pending requests with NOT_COORDINATOR, and complete pending writes. The next coordinator
        writes outstanding markers.
        """
        self.runtime.step_all(TransactionShard.store_completions)
        await self.runtime.close()
        await self._expiry.stop()
        await self._marker_tasks.stop()

    # --- requests ------------------------------------------------------------------------------------------------

    def partition_of(self, transactional_id: str) -> int | None:
        """Return the partition of an id, or None if this broker does not know the topic yet."""
        count = self._topic.partition_count()
        return partition_for(transactional_id, count) if count else None

    async def find(self, transactional_id: str) -> ErrorCode:
        """Return NONE if this broker coordinates the id, else the FindCoordinator error code."""
        try:
            await self.runtime.find_or_create(transactional_id)
        except CoordinatorError as error:
            # A loading coordinator is still the right one; later requests get COORDINATOR_LOAD_IN_PROGRESS.
            if error.code is not ErrorCode.COORDINATOR_LOAD_IN_PROGRESS:
                return ErrorCode.COORDINATOR_NOT_AVAILABLE
        return ErrorCode.NONE

    async def init(self, request: InitRequest) -> ProducerResponse:
        """Process an InitProducerId, and respond once the producer's new epoch is stored."""
        try:
            runtime = await self.runtime.find_or_create(request.transactional_id)
            return await self._request_with_producer_id(runtime, runtime.shard.init, request)
        except CoordinatorError as error:
            return ProducerResponse(error=error.code)

    async def add(self, request: AddRequest) -> ErrorCode:
        """Process an AddPartitionsToTxn or AddOffsetsToTxn, and respond once the partitions are stored.

        The caller has checked that they exist.
        """
        try:
            runtime = self.runtime.find(request.transactional_id)
            if runtime is None:
                return ErrorCode.INVALID_PRODUCER_ID_MAPPING
            return await runtime.request(ErrorCode, runtime.shard.add, request)
        except CoordinatorError as error:
            return error.code

    async def end(self, request: EndRequest) -> ProducerResponse:
        """Process an EndTxn, and respond once the decision is stored, before the markers are written."""
        try:
            runtime = self.runtime.find(request.transactional_id)
            if runtime is None:
                return ProducerResponse(error=ErrorCode.INVALID_PRODUCER_ID_MAPPING)
            return await self._request_with_producer_id(runtime, runtime.shard.end, request)
        except CoordinatorError as error:
            return ProducerResponse(error=error.code)

    async def _request_with_producer_id[ProducerRequestT: (InitRequest, EndRequest)](
        self,
        runtime: PartitionRuntime[TransactionShard],
        step: Callable[[int, ProducerRequestT], None],
        request: ProducerRequestT,
    ) -> ProducerResponse:
        """Run a request on the shard, and repeat it with a new producer id if it needs one. Raises
        `CoordinatorError`.
        """
        response = await runtime.request(ProducerResponse, step, request)
        if not response.needs_producer_id:
            return response
        try:
            new_producer_id = await self._next_producer_id()
        except OperatingError as error:
            NO_PRODUCER_IDS.report("", f"cannot get a producer id for a transactional producer: {error}")
            return ProducerResponse(error=ErrorCode.COORDINATOR_NOT_AVAILABLE)
        return await runtime.request(
            ProducerResponse, step, replace(request, fresh_producer_id=new_producer_id)
        )

    def verify(self, request: AddRequest) -> Mapping[TopicPartition, ErrorCode]:
        """Return NONE for each partition that is in the producer's ongoing transaction, and an error code for
        the others.
        """
        try:
            runtime = self.runtime.find(request.transactional_id)
        except CoordinatorError as error:
            return dict.fromkeys(request.partitions, error.code)
        if runtime is None:
            return dict.fromkeys(request.partitions, ErrorCode.INVALID_PRODUCER_ID_MAPPING)
        return runtime.shard.verify(request)

    def describe(self, transactional_id: str) -> TransactionView | ErrorCode:
        """Return the DescribeTransactions result for one id."""
        try:
            runtime = self.runtime.find(transactional_id)
        except CoordinatorError as error:
            return error.code
        view = None if runtime is None else runtime.shard.view(transactional_id)
        return ErrorCode.TRANSACTIONAL_ID_NOT_FOUND if view is None else view

    def states(self) -> Mapping[str, int]:
        """Return the number of transactional ids in each state, for metrics."""
        return Counter(state.title for shard in self.runtime.serving() for state in shard.states())

    @property
    def timeouts(self) -> int:
        """The number of transactions that timed out on the currently loaded shards, for metrics."""
        return sum(shard.timeouts for shard in self.runtime.serving())

    # --- markers -------------------------------------------------------------------------------------------------

    def _begin_markers(self, runtime: PartitionRuntime[TransactionShard], effect: object) -> None:
        """Start writing the markers that a shard requested. The shard is notified of the outcome, even after
        an exception.
        """
        if not isinstance(effect, WriteMarkers):
            raise TypeError(f"not an effect of transactions: {effect!r}")

        async def write() -> None:
            outcomes: Mapping[TopicPartition, MarkerOutcome] = {}
            try:
                outcomes = await self._write_markers(effect, runtime.log.leader_epoch)
            finally:
                runtime.step(runtime.shard.marked, MarkersWritten(request=effect, outcomes=outcomes))

        self._marker_tasks.spawn(write(), name=f"markers of {effect.transactional_id}")
