"""Plain, idempotent and transactional producers that write to whichever replica claims to lead."""

import asyncio
import itertools
import random
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING

from engine.partition.partition import ACKS_ALL, Partition
from engine.partition.verification import Verification
from engine.wire.batch_header import TRANSACTIONAL
from engine.wire.error_codes import ErrorCode
from engine.wire.errors import RecordError
from engine.wire.records import build_batch
from tests.simulation.cluster.model import Batch, Entry, Violation

if TYPE_CHECKING:
    from tests.simulation.cluster.history import History
    from tests.simulation.cluster.shard import Shard
    from tests.simulation.cluster.world import World

REQUEST_TIMEOUT_S = 1.0
RETRY_S = 0.1
PRODUCE_VERSION = 11
"""The last version in which a producer keeps its epoch from one transaction to the next."""


def append(partition: Partition, batch: Batch, now_ms: int, acks: int = ACKS_ALL) -> tuple[int, int]:
    """Append as the produce handler or the transaction coordinator does; return the offsets. Raises `RecordError`."""
    if batch.commits is not None:
        end = partition.append_marker(batch.producer_id, 0, committed=batch.commits, coordinator_epoch=0)
        return end - 1, end
    data = build_batch(
        batch.records,
        timestamp_ms=now_ms,
        attributes=TRANSACTIONAL if batch.transactional else 0,
        producer_id=batch.producer_id,
        producer_epoch=min(batch.producer_id, 0),
        base_sequence=batch.sequence,
    )
    if batch.transactional:
        verification = partition.verifications[batch.producer_id] = Verification(0)
        verification.confirmed = True
    try:
        appended = partition.append(data, PRODUCE_VERSION, acks)
    finally:
        partition.verifications.pop(batch.producer_id, None)
    return appended.base_offset, appended.next_offset


class Producers:
    """All producers of one partition."""

    def __init__(self, world: World, history: History) -> None:
        self._history = history
        self._world = world
        self._random = random.Random(world.random.getrandbits(32))
        self._numbers = itertools.count(1)
        self._keys = self._random.choice((3, 8, 30))
        self._pause_s = self._random.choice((0.4, 0.8, 1.6))
        self.tasks: list[asyncio.Task] = []
        self.stopping = False

    def start(self, count: int) -> None:
        """Start up to four producers of random kinds."""
        transactional = partial(self.run_idempotent, transactional=True)
        kinds = (
            self.run_plain,
            partial(self.run_idempotent, transactional=False),
            transactional,
            transactional,
        )
        self.tasks += [self._world.spawn(run()) for run in self._random.sample(kinds, count)]

    def _records(self) -> tuple:
        choice = self._random.choice
        return tuple(
            (
                b"k%d" % self._random.randrange(self._keys),
                choice((None, b"v%d" % next(self._numbers), b"v%d" % next(self._numbers) + b"." * 40)),
            )
            for _ in range(choice((1, 1, 2, 4)))
        )

    async def run_plain(self) -> None:
        while not self.stopping:
            await self.send(Batch(self._records()))
            await self._pause()

    async def burst(self) -> None:
        """Send a few batches with acks=all or acks=1, without waiting for the responses."""
        for _ in range(self._random.randint(1, 4)):
            if not self.stopping:
                request = self.send(Batch(self._records()), self._random.choice((ACKS_ALL, ACKS_ALL, 1)))
                self.tasks.append(self._world.spawn(request))
                await asyncio.sleep(self._random.uniform(0, 0.1))

    async def run_idempotent(self, *, transactional: bool) -> None:
        producer_id, sequence = next(self._numbers), 0
        while not self.stopping:
            in_sequence = True
            for _ in range(self._random.randint(1, 3)):
                batch = Batch(self._records(), producer_id, sequence, transactional)
                sequence += len(batch.records)
                if not (in_sequence := await self.deliver(batch)):
                    break
                await self._pause()
            if transactional:
                commits = in_sequence and self._random.random() < 0.5
                await self.deliver(Batch(producer_id=producer_id, commits=commits))
            if not in_sequence or self._random.random() < 0.1:
                producer_id, sequence = next(self._numbers), 0

    async def _pause(self) -> None:
        await asyncio.sleep(self._random.uniform(0, self._pause_s))

    async def deliver(self, batch: Batch) -> bool:
        """Retry until the batch is acknowledged; False if earlier batches of its producer were lost."""
        while (code := await self.send(batch)) is not ErrorCode.NONE:
            if code is ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER:
                if not self._history.has_lost_entries():
                    raise Violation(f"sequence: producer {batch.producer_id} is out of order without a loss")
                return False
            if code is ErrorCode.REQUEST_TIMED_OUT and batch.producer_id < 0:
                batch = replace(batch)  # without idempotence, the retry is a second write
            await asyncio.sleep(RETRY_S)
        return True

    async def send(self, batch: Batch, acks: int = ACKS_ALL) -> ErrorCode:
        """Send one request."""
        world = self._world
        leaders = self._history.leaders()
        if not leaders:
            return ErrorCode.LEADER_NOT_AVAILABLE
        shard = self._random.choice(leaders)
        response = world.loop.create_future()

        def respond(code: ErrorCode) -> None:
            if not response.done():
                response.set_result(code)

        world.loop.call_later(REQUEST_TIMEOUT_S, respond, ErrorCode.REQUEST_TIMED_OUT)
        shard.process.run(world.loop.call_soon, self._handle, shard, batch, acks, respond)
        return await response

    def _handle(self, shard: Shard, batch: Batch, acks: int, respond) -> None:
        world, partition, process = self._world, self._history.replica(shard), shard.process
        if partition is None or not partition.leads or self._history.has_ended:
            respond(ErrorCode.NOT_LEADER_OR_FOLLOWER)
            return
        term, end = partition.leader_epoch, partition.end_offset
        try:
            offset, next_offset = append(partition, batch, world.clock.wall_ms(), acks)
        except RecordError as error:
            respond(error.code)
            return
        log = self._history.model.logs[term]
        while partition.group is None and log and log[-1].offset >= end:  # a full disk rolled them back
            if (lost := log.pop()) in self._history.model.acknowledged and not self._history.is_lossy:
                raise Violation(f"lost: {shard} rolled back {lost}")
        entry = (
            None
            if batch.commits is not None
            else next((logged for logged in log if logged.batch is batch), None)
        )
        if entry is not None and entry.offset != offset and not self._history.is_lossy:
            raise Violation(f"duplicate: {shard} put a retry of {entry} at {offset}")
        if offset >= end:
            entry = Entry(batch, term, offset, next_offset, world.clock.wall_ms())
            log.append(entry)
        elif entry is None:
            raise Violation(f"false duplicate: {shard} took a new batch for the one at {offset}")

        # A retry may have been committed under other voters or settings.
        promised = world.checks.copies_required(partition, acks) if offset >= end else 1

        def record(entry: Entry) -> None:
            is_synced = partition.log.durable_offset >= next_offset
            if acks == ACKS_ALL or not (
                is_synced or partition.leads
            ):  # a deposed leader may rely on a commit
                self._history.model.acknowledged.setdefault(entry, max(term, partition.leader_epoch))
                world.counts["acknowledged"] += 1
                copies = min(promised, world.checks.copies_required(partition, acks))
                world.checks.check_acknowledged(self._history, shard, partition, entry, copies)
            elif not is_synced:
                raise Violation(f"not durable: {shard} acknowledges {entry} with acks=1 before its sync")

        def acknowledge(entry: Entry, code: ErrorCode) -> None:
            if process.alive:
                try:
                    if code is ErrorCode.NONE:
                        record(entry)
                except Violation as violation:
                    world.loop.fail(violation)
                respond(code)

        partition.when_acknowledged(next_offset, acks, partial(acknowledge, entry))
