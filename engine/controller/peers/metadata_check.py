"""Compares a starting broker's metadata with its peers', before it takes part in the controller's Raft group.

A data directory that was restored from a backup is consistent in itself, but has forgotten votes and entries (ADR 16).
Until the controller leader has confirmed its log, a broker therefore queries each peer before it accepts its messages:

| response | effect |
|---|---|
| the peer has recorded a later start of this data directory | the log is untrusted, and does not vote |
| the peer knows of committed entries | no candidate without them gets this broker's vote, itself included |
| the leader lacks what this broker knows to be committed | the broker stops, with its data unchanged |

A broker whose files are a copy (ADR 73) also waits for the voters that are unreachable, and requires of a candidate
all that they have: it may have acknowledged entries that none of them knows to be committed.
"""

import asyncio
import logging
from collections.abc import Awaitable, Callable
from functools import partial

from engine.base.conditions import Kind
from engine.base.errors import OperatingError
from engine.base.tasks import TaskSet, shielded
from engine.controller.local_partitions import ControllerLog
from engine.controller.runtime import Controller
from engine.controller.tables.brokers import Broker
from engine.controller.tables.state import ClusterState
from engine.model.ids import NodeId
from engine.raft.driver import GroupManager
from engine.raft.messages import AppendResponse, HeartbeatResponse, Message, VoteRequest, VoteResponse
from engine.rpc.errors import RpcError
from engine.rpc.messages import CommittedBatch, MetadataComparison
from engine.rpc.methods import Method
from engine.rpc.network import RpcNetwork
from engine.storage.errors import StorageError
from engine.storage.readers import NotCached

_BatchBefore = Callable[[int], tuple[int, int, int] | None]
logger = logging.getLogger(__name__)

REQUEST_TIMEOUT_MS = 1_000
POLL_S = 0.1
PROCEDURE = "see docs/disaster-recovery.md#a-broker-has-newer-metadata"

METADATA_CONFLICT = Kind(
    name="metadata_conflict",
    area="broker",
    summary="broker {subject} does not start, because it has committed metadata that the cluster has lost",
    fix=f"keep its data directory, which may hold the only copy of some topics and records, and {PROCEDURE}",
    logger=logger,
    critical=True,
    explains=("nodes_down",),
    log_level=logging.ERROR,
    is_about_broker=True,
)


class MetadataCheck:
    """Client and server of `Method.COMPARE_METADATA`. Event loop thread only."""

    def __init__(
        self,
        network: RpcNetwork,
        controller: Controller,
        log: ControllerLog,
        groups: GroupManager,
        read_copy: Callable[[], Awaitable[ClusterState | None]],
    ) -> None:
        """`read_copy` returns the metadata of the last run; the log is not replayed before there is a leader."""
        self._network = network
        self._controller = controller
        self._log = log
        self._groups = groups
        self._read_copy = read_copy
        self._copy: asyncio.Future[ClusterState | None] | None = None
        self._requests = TaskSet()
        self._in_flight: set[int] = set()
        self._queried: set[int] = set()
        """The peers whose query has ended, with or without a response, since they last connected."""
        self._responded: set[int] = set()
        self._committed = (-1, 0)
        """The term and end offset of the newest batch that a peer knows to be committed."""
        self._is_confirmed = False
        """Whether a leader has all that this broker knows to be committed."""
        self._conflicts: set[int] = set()
        self._age, self._process = 0, ""
        self.on_older_copy: Callable[[int], None] = lambda _recorded_age: None
        self.on_conflict: Callable[[str], None] = lambda _message: None

    def serve(self) -> None:
        """Register the RPC handler, and store the committed offset from now on. Call before joining the group."""
        Method.COMPARE_METADATA.serve(self._network, self._handle)
        self._controller.on_records.append(self._records_applied)

    def begin(self, age: int, process: str) -> None:
        """Start to filter the group's messages. `age` and `process` are those of this start."""
        self._age, self._process = age, process
        self._groups.admits_controller_message = self._admits
        self._network.on_up.append(self._queried.discard)
        self._requests.spawn(self._run())

    async def close(self) -> None:
        await self._requests.stop()

    # ---- the starting broker

    def _other_voters(self) -> set[int]:
        group = self._log.partition.group
        voters = () if group is None else group.configuration.voters
        node_id = self._controller.node_id
        return {voter for voter in voters if voter != node_id} if node_id in voters else set()

    def _own_end(self) -> tuple[int, int]:
        group = self._log.partition.group
        return (-1, 0) if group is None else (group.core.log.last_term, group.core.log.end.offset)

    async def _run(self) -> None:
        """Query the voters until this broker leads, or has a confirmed log with all that was committed."""
        while not self._log.leading and not (self._is_confirmed and self._own_end() >= self._committed):
            if not self._is_confirmed:
                for peer in sorted(self._other_voters() - self._responded):
                    self._query(peer)
            await asyncio.sleep(POLL_S)
        self._is_confirmed = True
        self._groups.admits_controller_message = None

    def _admits(self, message: Message) -> bool:
        """Return whether the controller's group may process the message. A dropped one is sent again."""
        group, sender = self._log.partition.group, message.sender
        assert group is not None
        if isinstance(message, (AppendResponse, HeartbeatResponse)) or message.term < group.term:
            return True
        if not isinstance(message, (VoteRequest, VoteResponse)):
            if not self._is_confirmed:
                self._query(sender)
            return self._is_confirmed
        if not self._is_confirmed and sender not in self._responded:
            self._query(sender)
            return False
        candidate = self._own_end()
        if isinstance(message, VoteRequest):
            candidate = message.last_term, message.last.offset
        unreachable = set() if self._groups.storage.lost.is_copy else self._queried
        has_queried_all = self._is_confirmed or self._other_voters() <= unreachable | self._responded
        return has_queried_all and candidate >= self._committed

    def _query(self, peer: int) -> None:
        if peer not in self._in_flight:
            self._in_flight.add(peer)
            self._requests.spawn(self._compare_with(peer))

    async def _compare_with(self, peer: int) -> None:
        try:
            committed = await self._when_cached(self._committed_batch)
            response = await Method.COMPARE_METADATA.call(
                self._network, peer, committed, timeout_ms=REQUEST_TIMEOUT_MS
            )
        except RpcError as error:
            logger.debug("cannot compare the metadata with broker %d: %r", peer, error)
        else:
            self._responded.add(peer)
            if not self._is_confirmed:
                self._apply(peer, response)
        finally:
            self._in_flight.discard(peer)
            self._queried.add(peer)

    def _apply(self, peer: int, response: MetadataComparison) -> None:
        if response.age >= self._age and response.process != self._process:
            self.on_older_copy(response.age)
        committed = (
            (-1, 0) if response.committed is None else (response.committed.term, response.committed.end)
        )
        self._committed = max(self._committed, committed)
        if self._groups.storage.lost.is_copy:
            self._committed = max(self._committed, response.end)
        if response.agrees:
            # The leader decides from here on, even if another peer has committed more.
            self._is_confirmed, self._committed = True, committed
        elif response.agrees is not None:
            self.on_conflict(
                f"this broker has committed cluster metadata that the controller leader, broker {peer}, lacks: the "
                "other brokers were restored from a backup, or recovered without this one. Nothing was changed "
                f"here, and this data directory may hold the only copy of some topics and records; {PROCEDURE}"
            )

    async def _when_cached[T](self, read: Callable[[_BatchBefore], T]) -> T:
        """Return `read(batch_before)` once the batches that it needs are cached, or have proved unreadable."""
        readers = self._log.partition.log.context.files.readers
        try:
            return await readers.when_cached(self, partial(read, self._batch_before))
        except StorageError, OSError:
            return read(self._cached_batch_before)

    def _cached_batch_before(self, end: int) -> tuple[int, int, int] | None:
        try:
            return self._batch_before(end)
        except NotCached:
            return None

    def _committed_batch(self, batch_before: _BatchBefore) -> CommittedBatch | None:
        """Return the last batch that this broker knows to be committed, if its log still has it."""
        group = self._log.partition.group
        if group is None:
            return None
        end = max(group.store.committed_offset, self._log.committed)
        batch = batch_before(end)
        return None if batch is None else CommittedBatch(*batch, known_term=group.term)

    def _batch_before(self, end: int) -> tuple[int, int, int] | None:
        """Return the term, end offset and CRC of the batch that holds `end - 1`, or None if it cannot be read."""
        log = self._log.partition.log
        if not log.local_start_offset < end <= log.durable_offset:
            return None
        try:
            header, _ = next(log.batches(end - 1, log.durable_offset, wait=False))
        except StorageError, OSError, StopIteration:
            return None
        return header.leader_epoch, header.next_offset, header.crc

    # ---- its peers

    def _records_applied(self, _records: object) -> None:
        group = self._log.partition.group
        if group is not None and group.error is None:
            group.store.save_committed(self._log.committed)
        for node in self._conflicts & set(self._controller.state.brokers.removed):
            self._resolved(node)

    async def _handle(self, sender: int, theirs: CommittedBatch | None) -> MetadataComparison:
        broker = await self._recorded(NodeId(sender))
        agrees, committed = await self._when_cached(
            lambda batch_before: (self._agrees(theirs, batch_before), self._committed_batch(batch_before))
        )
        if agrees is False:
            self._conflicts.add(sender)
            METADATA_CONFLICT.report(
                str(sender), "the other brokers were restored from a backup, or recovered without it"
            )
        elif agrees or theirs is None:
            self._resolved(sender)
        group = self._log.partition.group
        return MetadataComparison(
            age=0 if broker is None else broker.age,
            process="" if broker is None else broker.process,
            committed=committed,
            agrees=agrees,
            end=(-1, 0) if group is None or group.core.lost_log else self._own_end(),
        )

    def _resolved(self, node: int) -> None:
        self._conflicts.discard(node)
        METADATA_CONFLICT.clear(str(node))

    def _agrees(self, theirs: CommittedBatch | None, batch_before: _BatchBefore) -> bool | None:
        """Return whether this log has the peer's committed batch. Only a current leader is sure to, so others return None."""
        log, group = self._log.partition.log, self._log.partition.group
        # Not `ControllerLog.leading`: a new leader serves only once the starting brokers have accepted its first entry.
        if (
            group is None
            or group.core.leading is None
            or (theirs is not None and theirs.known_term > group.term)
        ):
            return None
        if theirs is None or theirs.end <= log.local_start_offset:
            return True
        if theirs.end > group.core.log.end.offset:
            return False
        if group.store.busy:  # until the truncation ends, the files differ from the Raft log
            return None
        # The term alone proves nothing: a restored broker may have voted in it a second time.
        own = batch_before(theirs.end)
        return None if own is None else own == (theirs.term, theirs.end, theirs.crc)

    async def _recorded(self, node: NodeId) -> Broker | None:
        """Return the newest record of a broker that this one has."""
        states = [self._controller.state]
        if self._controller.started:
            self._copy = None
        else:
            self._copy = self._copy or asyncio.ensure_future(self._read_copy())
            try:
                states += filter(None, [await shielded(self._copy)])
            except (OperatingError, OSError) as error:
                logger.debug("cannot read the copy of the metadata: %s", error)
        known = (state.brokers.by_id[node] for state in states if node in state.brokers.by_id)
        return max(known, key=lambda broker: broker.age, default=None)
