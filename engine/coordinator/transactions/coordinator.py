"""The transaction coordinator of one broker: its public face.

Hands each request to the shard of the transactional id's partition, and answers it with a value: errors are part of the
answers, nothing is raised. `__transaction_state` is made when the first producer needs it. Loop thread only.
"""

import asyncio
import logging
from collections import Counter
from collections.abc import Awaitable, Callable, Mapping
from contextlib import suppress
from dataclasses import replace
from functools import partial
from typing import TypeVar

from engine.base.clock import Clock
from engine.base.errors import OperatingError
from engine.base.tasks import end_tasks
from engine.coordinator.errors import CoordinatorError
from engine.coordinator.partition_runtime import PartitionRuntime
from engine.coordinator.ports import InternalTopic
from engine.coordinator.runtime import CoordinatorRuntime
from engine.coordinator.transactions.config import TransactionConfig
from engine.coordinator.transactions.messages import (
    AddRequest,
    EndRequest,
    InitRequest,
    Marked,
    MarkersWritten,
    ProducerAnswer,
    TransactionView,
    WriteMarkers,
)
from engine.coordinator.transactions.shard import TransactionShard
from engine.model.ids import TopicPartition
from engine.wire.error_codes import ErrorCode

_log = logging.getLogger(__name__)

HOLD_SECONDS_MAX = 0.1
"""How long `add` waits for the previous transaction to complete."""

PairRequestT = TypeVar("PairRequestT", InitRequest, EndRequest)

MarkerSender = Callable[[WriteMarkers, int], Awaitable[Mapping[TopicPartition, Marked]]]
"""(markers to write, the coordinator's epoch) → what became of each."""


class TransactionCoordinator:
    """Build it, `start` it, ask it; `close` it before the log beneath it."""

    def __init__(
        self,
        *,
        topic: InternalTopic,
        config: TransactionConfig,
        clock: Clock,
        next_producer_id: Callable[[], Awaitable[int]],
        write_markers: MarkerSender,
        refusal: Callable[[], str | None] = lambda: None,
    ) -> None:
        """`next_producer_id`: one that nobody has; may raise `OperatingError`. `refusal`: see there."""
        self.config = config
        self.refusal = refusal
        """Why producers cannot begin with transactions now, in words for them; None if they can. Those that have, go on."""
        self.runtime = CoordinatorRuntime(
            name="transaction coordinator",
            topic=topic,
            new_shard=lambda: TransactionShard(self.config, clock),
            clock=clock,
            on_effect=self._begin_markers,
            needs_history=lambda _key: False,  # each record has all that is known of its id
        )
        self._next_producer_id = next_producer_id
        self._write_markers = write_markers
        self._marking: set[asyncio.Task[None]] = set()
        self.start = self.runtime.start
        self.loaded = self.runtime.loaded
        self.locate = self.runtime.locate

    def configure(self, config: TransactionConfig) -> None:
        """Apply a new configuration."""
        self.config = config
        for runtime in self.runtime.partitions.values():
            runtime.shard.configure(config)

    async def close(self) -> None:
        """Answer pending requests with NOT_COORDINATOR and complete pending writes. The next coordinator writes the markers."""
        await self.runtime.close()
        await end_tasks(*self._marking)

    # --- requests ------------------------------------------------------------------------------------------------

    async def find(self, transactional_id: str) -> ErrorCode:
        """FindCoordinator: NONE if this broker coordinates the id, else the error code."""
        try:
            await self.runtime.find_or_create(transactional_id)
        except CoordinatorError as error:
            # A loading coordinator is still the right one; later requests get COORDINATOR_LOAD_IN_PROGRESS.
            if error.code is not ErrorCode.COORDINATOR_LOAD_IN_PROGRESS:
                return ErrorCode.COORDINATOR_NOT_AVAILABLE
        return ErrorCode.NONE

    async def init(self, request: InitRequest) -> ProducerAnswer:
        """InitProducerId; answers when the producer's new epoch is stored."""
        try:
            runtime = await self.runtime.find_or_create(request.transactional_id)
            return await self._ask_for_pair(runtime, runtime.shard.init, request)
        except CoordinatorError as error:
            return ProducerAnswer(error=error.code)

    async def add(self, request: AddRequest, *, waits: bool = True) -> ErrorCode:
        """AddPartitionsToTxn and AddOffsetsToTxn; answers when the partitions are stored. The caller has checked that they exist.

        `waits`: hold the request briefly instead of answering CONCURRENT_TRANSACTIONS, after which clients back off for 20 ms or more.
        """
        try:
            runtime = self.runtime.find(request.transactional_id)
            if runtime is None:
                return ErrorCode.INVALID_PRODUCER_ID_MAPPING
            code = await runtime.ask(ErrorCode, runtime.shard.add, request)
            if code is not ErrorCode.CONCURRENT_TRANSACTIONS or not waits:
                return code
            with suppress(TimeoutError):
                async with asyncio.timeout(HOLD_SECONDS_MAX):
                    await runtime.ask(ErrorCode, runtime.shard.when_settled, request.transactional_id)
            return await runtime.ask(ErrorCode, runtime.shard.add, request)
        except CoordinatorError as error:
            return error.code

    async def end(self, request: EndRequest) -> ProducerAnswer:
        """EndTxn; answers when the decision is stored, which is before the partitions have their markers."""
        try:
            runtime = self.runtime.find(request.transactional_id)
            if runtime is None:
                return ProducerAnswer(error=ErrorCode.INVALID_PRODUCER_ID_MAPPING)
            return await self._ask_for_pair(runtime, runtime.shard.end, request)
        except CoordinatorError as error:
            return ProducerAnswer(error=error.code)

    async def _ask_for_pair(
        self,
        runtime: PartitionRuntime[TransactionShard],
        step: Callable[[int, PairRequestT], None],
        request: PairRequestT,
    ) -> ProducerAnswer:
        """The shard's answer; asked again with a new producer id if it needs one. Raises `CoordinatorError`."""
        answer = await runtime.ask(ProducerAnswer, step, request)
        if not answer.needs_producer_id:
            return answer
        try:
            fresh = await self._next_producer_id()
        except OperatingError as error:
            _log.warning("cannot get a producer id for %r: %s", request.transactional_id, error)
            return ProducerAnswer(error=ErrorCode.COORDINATOR_NOT_AVAILABLE)
        return await runtime.ask(ProducerAnswer, step, replace(request, fresh_producer_id=fresh))

    def verify(self, request: AddRequest) -> Mapping[TopicPartition, ErrorCode]:
        """Whether each partition is in the producer's ongoing transaction."""
        try:
            runtime = self.runtime.find(request.transactional_id)
        except CoordinatorError as error:
            return dict.fromkeys(request.partitions, error.code)
        if runtime is None:
            return dict.fromkeys(request.partitions, ErrorCode.INVALID_PRODUCER_ID_MAPPING)
        return runtime.shard.verify(request)

    def describe(self, transactional_id: str) -> TransactionView | ErrorCode:
        """DescribeTransactions for one id."""
        try:
            runtime = self.runtime.find(transactional_id)
        except CoordinatorError as error:
            return error.code
        view = None if runtime is None else runtime.shard.view(transactional_id)
        return ErrorCode.TRANSACTIONAL_ID_NOT_FOUND if view is None else view

    def states(self) -> Mapping[str, int]:
        """State → the transactional ids in it, for metrics."""
        return Counter(
            known.state.title
            for shard in self.runtime.serving()
            for known in shard.table.transactions.values()
        )

    @property
    def timeouts(self) -> int:
        """Transactions aborted because they took too long, since this broker coordinates their ids; for metrics."""
        return sum(shard.timeouts for shard in self.runtime.serving())

    # --- markers -------------------------------------------------------------------------------------------------

    def _begin_markers(self, runtime: PartitionRuntime[TransactionShard], effect: object) -> None:
        """Write the markers a shard asks for; it hears of the outcome, whatever that is."""
        if not isinstance(effect, WriteMarkers):
            raise TypeError(f"not an effect of transactions: {effect!r}")

        async def write() -> None:
            outcomes: Mapping[TopicPartition, Marked] = {}
            try:
                outcomes = await self._write_markers(effect, runtime.log.leader_epoch)
            finally:
                runtime.step(partial(runtime.shard.marked, MarkersWritten(request=effect, outcomes=outcomes)))

        task = asyncio.get_running_loop().create_task(write(), name=f"markers of {effect.transactional_id}")
        self._marking.add(task)
        task.add_done_callback(self._marking.discard)
