"""A deterministic simulation of transactions on three brokers, in virtual time.

The brokers run the engine's `TransactionCoordinator`, `GroupCoordinator`, `MarkerWriter` and `Partition`.
Logs are modelled as lists and replication as delayed copies. The faults are broker crashes, stalled disks, stale leaders,
lost responses, late or duplicate requests, clock jumps of an hour, and a new partition that brokers discover
at different times. Producers use both transaction protocols, upgrade from the first to the second, give up,
and fence each other.

The invariants: a read_committed consumer sees only committed transactions, and records that it has seen never
change. At the end, every transaction is atomic and has the outcome that was reported to its producer.
"""

import asyncio
from bisect import bisect_left
from collections import Counter
from itertools import count
from random import Random
from types import SimpleNamespace
from uuid import UUID

from engine.client.directory import PartitionLocation
from engine.client.errors import UnknownPartition
from engine.coordinator.groups.config import GroupConfig
from engine.coordinator.groups.coordinator import GroupCoordinator
from engine.coordinator.markers import MarkerWriter
from engine.coordinator.placement import partition_for
from engine.coordinator.transactions.config import TransactionConfig
from engine.coordinator.transactions.coordinator import TransactionCoordinator
from engine.coordinator.transactions.marking import MarkerSender
from engine.coordinator.transactions.verification import VerificationService
from engine.model.ids import TopicPartition
from engine.model.topic_config import TopicConfig
from engine.model.topic_name import CONSUMER_OFFSETS, TRANSACTION_STATE
from engine.partition.partition import Partition
from engine.partition.record_log import RecordLog
from engine.partition.recovery import restore_producers
from engine.rpc.errors import CallTimeout, PeerUnreachable
from engine.storage.errors import OffsetOutOfRange
from engine.storage.log_tail import LogTail
from engine.storage.readers import Readers
from engine.wire.error_codes import ErrorCode
from tests.simulation.exactly_once_producers import TRANSACTIONAL_IDS, Producer
from tests.support.clients.read_committed import readable
from tests.support.virtual_time import VirtualClock, run_virtually

TOPICS = {"t": 3, TRANSACTION_STATE: 2, CONSUMER_OFFSETS: 2}
PARTITIONS = tuple(TopicPartition(topic, index) for topic, size in TOPICS.items() for index in range(size))
DATA_PARTITIONS = tuple(topic_partition for topic_partition in PARTITIONS if topic_partition.topic == "t")
ADDED_PARTITION = DATA_PARTITIONS[-1]
"""The partition that is created during the run."""
NODES = (0, 1, 2)
RECOVERY_SECONDS = 100
"""The virtual time within which every transaction must end after the faults stop."""


class Log:
    """An in-memory stand-in for `engine.storage.log.Log`, with the members that `Partition` uses."""

    start_offset = local_start_offset = archive_start = recovery_offset = cleaned_offset = 0
    snapshot = on_durable = on_failure = take_snapshot = transactions = None
    damage = ()
    bases = (0,)
    unread = False
    segments_version = 0
    context = SimpleNamespace(files=SimpleNamespace(readers=Readers()))
    needs_rewrite = False
    error = None

    def __init__(self, topic_partition, log_id):
        self.partition, self.log_id = topic_partition, log_id
        self.entries = []
        """The (term, header, batch) of each batch."""
        self.end_offsets = []
        self.synced_entries = None
        """The number of durable entries while the disk is stalled; otherwise all are durable."""

    @property
    def end_offset(self):
        return self.end_offsets[-1] if self.end_offsets else 0

    @property
    def durable_offset(self):
        synced = len(self.entries) if self.synced_entries is None else self.synced_entries
        return self.end_offsets[synced - 1] if synced else 0

    @property
    def tail(self):
        queued = () if self.synced_entries is None else self.entries[self.synced_entries :]
        tail = LogTail(None, self.partition.topic)
        tail.unsynced.append(SimpleNamespace(buffers=[batch for _, _, batch in queued]))
        return tail

    def all_batches(self, start, upto, *, wait=True):
        if upto > self.end_offset:
            raise OffsetOutOfRange(upto, 0, self.end_offset)
        return self.batches(start, upto)

    def put(self, term, header, batch):
        self.entries.append((term, header, batch))
        self.end_offsets.append(header.next_offset)

    def truncate_entries(self, size):
        del self.entries[size:], self.end_offsets[size:]

    def stored_batches(self, start):
        return self.batches(start, self.end_offset)

    def batches(self, start, upto, *, wait=True):
        for _, header, batch in self.entries[bisect_left(self.end_offsets, start + 1) :]:
            if header.base_offset >= upto:
                break
            yield header, batch

    def set_config(self, _config):
        pass

    def reload_snapshot(self):
        pass


class Replica:
    """One broker's replica of a partition, which also acts as the `Group` of its `Partition`."""

    unrecoverable = False
    core = SimpleNamespace(lost_log=False)

    def __init__(self, quorum, node):
        self.quorum, self.node = quorum, node
        self.log = Log(quorum.topic_partition, quorum.log_id)
        self.term = self.high_watermark = 0
        self.open()

    @property
    def leader(self):
        return self.quorum.leader

    def open(self):
        """Create the `Partition` from the log, as at broker startup."""
        world = self.quorum.world
        self.partition = Partition(
            self.quorum.topic_partition,
            UUID(int=self.quorum.log_id),
            self.log,
            TopicConfig(),
            leader_epoch=0,
            clock=world.clock,
            producers=restore_producers(self.log, world.clock),
            replicated=True,
        )
        self.high_watermark = 0
        self.committed_headers = []
        """The batches below the high watermark before it last fell back; their markers stay in effect."""
        self.partition.join(self)
        self.partition.on_leadership = lambda _partition: world.nodes[self.node].leadership_changed(
            self.quorum.topic_partition
        )

    def refusal(self, _size):
        return None

    def append(self, batch, header):
        self.log.put(self.term, header, batch)
        self.quorum.schedule_replication(self)

    def call_later(self, seconds, callback, *arguments):
        self.quorum.world.loop.call_later(seconds, callback, *arguments)

    def commit(self, offset):
        offset = min(offset, self.log.end_offset)
        if offset > self.high_watermark:
            self.high_watermark = offset
            self.partition.group_committed(offset)
        self.partition.check_invariants()

    def known_committed(self):
        """Return the headers of all batches that this process has seen committed."""
        headers = [header for header, _ in self.log.batches(0, self.partition.high_watermark)]
        return max(headers, self.committed_headers, key=len)

    def lose_unsynced(self):
        """Step down and roll back to the durable offset, as after a write to a full disk."""
        if self.quorum.leader == self.node:
            self.quorum.leader = None
        self.committed_headers = self.known_committed()
        self.log.truncate_entries(self.log.synced_entries)
        self.high_watermark = min(self.high_watermark, self.log.end_offset)
        self.partition.group_rewound(self.high_watermark)
        self.partition.group_data_lost(self.log.end_offset)
        self.partition.group_stepped_down()
        self.partition.check_invariants()

    def follow(self, leader):
        """Truncate and append until the log matches the leader's."""
        if self.partition.leads:
            self.partition.group_stepped_down()
        own_entries, leader_entries = self.log.entries, leader.log.entries
        common = min(len(own_entries), len(leader_entries))
        while common and own_entries[common - 1][2] is not leader_entries[common - 1][2]:
            common -= 1
        if common < len(own_entries):
            self.log.truncate_entries(common)
            assert self.log.end_offset >= self.high_watermark, "committed records are lost"
            self.partition.group_truncated(self.log.end_offset)
        for term, header, batch in leader_entries[common:]:
            self.log.put(term, header, batch)
            self.partition.group_appended(header, batch)
        self.term = leader.term
        self.commit(leader.high_watermark)


class Quorum:
    """The replicas of one partition, following Raft's rules with instantaneous elections."""

    def __init__(self, world, topic_partition, log_id):
        self.world, self.topic_partition, self.log_id = world, topic_partition, log_id
        self.leader, self.term = None, 0
        self.replicas = {node: Replica(self, node) for node in NODES}
        self.end_offsets = {}
        """The durable offset of each replica, as known to the leader."""

    def alive(self):
        return [self.replicas[node] for node in NODES if self.world.nodes[node].can_sync]

    def elect(self):
        """Elect a replica that is at least as up to date as a majority. The old leader may learn of it only later."""

        def position(replica):
            return (replica.log.entries[-1][0] if replica.log.entries else 0, replica.log.end_offset)

        alive = self.alive()
        eligible = [
            replica for replica in alive if sum(position(other) <= position(replica) for other in alive) >= 2
        ]
        if len(alive) < 2 or not eligible:
            return
        chosen = self.world.random.choice(eligible)
        self.term += 1
        self.leader = chosen.node
        if chosen.partition.leads:
            chosen.partition.group_stepped_down()
        chosen.term = self.term
        voter = next(
            replica for replica in alive if replica is not chosen and position(replica) <= position(chosen)
        )
        voter.follow(chosen)
        self.end_offsets = {chosen.node: chosen.log.end_offset, voter.node: chosen.log.end_offset}
        chosen.commit(chosen.log.end_offset)
        chosen.partition.group_became_leader(self.term)
        chosen.partition.check_invariants()
        self.schedule_replication(chosen)

    def schedule_replication(self, leader):
        for node in NODES:
            if node != leader.node:
                self.world.call_after_random_delay(
                    0.02, self.replicate, leader, leader.term, self.replicas[node]
                )

    def replicate(self, leader, term, follower):
        nodes = self.world.nodes
        if term != self.term or leader.node != self.leader:
            return  # deposed
        if not nodes[leader.node].is_up or not nodes[follower.node].can_sync:
            return
        follower.follow(leader)
        self.end_offsets[leader.node] = leader.log.durable_offset
        self.end_offsets[follower.node] = follower.log.durable_offset
        committed = sorted(self.end_offsets.values())[-2]
        if committed > leader.high_watermark:
            leader.commit(committed)
            self.schedule_replication(leader)  # propagate the new high watermark


class Network:
    """A stand-in for `RpcNetwork` that delays requests, sometimes past their timeout, and loses responses."""

    def __init__(self, world, node_id):
        self.world = world
        self.identity = SimpleNamespace(node_id=node_id)
        self.requests = {}

    def on_request(self, method, handler, *, for_guests=False):
        self.requests[method] = handler

    def is_up(self, _node_id):
        return True

    async def call(self, node_id, method, payload, *, timeout_ms):
        data = bytearray().join(payload)
        faults, loop = self.world.faults, self.world.loop
        await asyncio.sleep(self.world.random.uniform(0, 0.01))
        peer = self.world.nodes[node_id]
        if not peer.is_up:
            raise PeerUnreachable(f"node {node_id} is down")
        if faults.happens(faults.late):
            self.world.call_after_random_delay(10, self._deliver, peer, method, data)
            await asyncio.sleep(min(timeout_ms / 1000, 1))
            raise CallTimeout("no response")
        response = await self._deliver(peer, method, data)
        if faults.happens(faults.late):
            await asyncio.sleep(self.world.random.uniform(0, timeout_ms / 1000))
        if faults.happens(faults.lost) or not peer.is_up:
            raise PeerUnreachable("the connection broke")
        assert loop.is_running()
        return memoryview(b"".join(response))

    def _deliver(self, peer, method, data):
        """Run the peer's handler in its own task, so that it continues even if the caller has timed out."""
        return self.world.spawn(peer.network.requests[method](self.identity.node_id, memoryview(data)))


class Topic:
    """A stand-in for one broker's `InternalTopic`."""

    def __init__(self, node, name):
        self.node, self.name = node, name

    def partition_count(self):
        return TOPICS[self.name]

    async def create(self):
        return TOPICS[self.name]

    def open(self, partition):
        led_partition = self.node.get(self.name, partition)
        return (
            None
            if led_partition is None
            else RecordLog(led_partition, self.node.world.clock, self.node.world.loop)
        )

    def on_leadership(self, listener):
        self.node.listeners.append((self.name, listener))


class Node:
    """A broker, which also acts as the `PartitionManager` and `Directory` of its coordinators."""

    def __init__(self, world, node_id):
        self.world, self.node_id = world, node_id
        self.is_up = self.is_stalled = False
        self.listeners = []

    @property
    def can_sync(self):
        """Whether the broker can vote and acknowledge appends."""
        return self.is_up and not self.is_stalled

    def start(self):
        world, self.is_up, self.listeners = self.world, True, []
        self.network = Network(world, self.node_id)
        self.groups = GroupCoordinator(
            topic=Topic(self, CONSUMER_OFFSETS), config=GroupConfig(), clock=world.clock
        )
        self.markers = MarkerWriter(self, self.groups)
        self.markers.serve(self.network)
        self.transactions = TransactionCoordinator(
            topic=Topic(self, TRANSACTION_STATE),
            config=TransactionConfig(),
            clock=world.clock,
            next_producer_id=world.next_producer_id,
            write_markers=MarkerSender(self.network, self, self.markers).write,
        )
        self.verification = VerificationService(self.network, self.transactions, self)
        self.verification.serve()
        self.groups.start()
        self.transactions.start()

    def kill(self):
        """Stop the broker abruptly, like SIGKILL."""
        self.is_up = False
        self.listeners = []
        for coordinator in (self.groups, self.transactions):
            for runtime in coordinator.runtime.partitions.values():
                runtime.stop()
        self.transactions._marker_tasks.cancel()
        for quorum in self.world.quorums.values():
            quorum.replicas[self.node_id].partition.leads = False

    def restart(self):
        for quorum in self.world.quorums.values():
            quorum.replicas[self.node_id].open()
        self.start()

    def leadership_changed(self, topic_partition):
        for name, listener in self.listeners:
            if name == topic_partition.topic:
                listener(topic_partition.partition)

    # `PartitionManager`

    def knows(self, topic_partition):
        """Return whether this broker's metadata includes the partition yet."""
        return (
            topic_partition != ADDED_PARTITION or self.world.loop.time() >= self.world.added_at[self.node_id]
        )

    def get(self, topic, index):
        if not self.knows(TopicPartition(topic, index)):
            return None
        partition = self.world.quorums[TopicPartition(topic, index)].replicas[self.node_id].partition
        return partition if partition.leads and self.is_up else None

    def leader_of_log(self, log_id):
        return self.get(*PARTITIONS[log_id])

    # `Directory`

    def find(self, topic, partition):
        if not self.knows(TopicPartition(topic, partition)):
            raise UnknownPartition(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, "not yet")
        quorum = self.world.quorums[TopicPartition(topic, partition)]
        return PartitionLocation(quorum.log_id, self.world.leader_of(quorum.topic_partition), quorum.term)


class Faults:
    """The fault probabilities of a run. Setting `disabled` disables all faults."""

    def __init__(self, random):
        self.random = random
        self.lost = random.choice((0.0, 0.05, 0.2))
        self.late = random.choice((0.0, 0.05, 0.2))
        self.elections = random.choice((0.0, 0.2, 1.0))
        self.deaths = random.choice((0.0, 0.1, 0.3))
        self.rival_producers = random.choice((0.0, 0.0, 0.1))
        self.clock_jumps = random.choice((0.0, 0.2))
        self.disabled = False

    def happens(self, probability):
        return not self.disabled and self.random.random() < probability


class World:
    """The simulated cluster, fully determined by its seed."""

    def __init__(self, loop, seed, *, stalls=True):
        self.loop, self.random = loop, Random(seed)
        self.disk_random = Random(f"disks {seed}")
        self.stall = self.disk_random.choice((0.0, 0.4)) if stalls else 0.0
        """The probability of a stalled disk. Its separate generator leaves runs without stalls unchanged."""
        self.clock = VirtualClock(loop)
        self.faults = Faults(self.random)
        added_at = self.random.choice((0, self.random.uniform(5, 14)))
        self.added_at = {node: added_at + self.random.uniform(0, 3) for node in NODES}
        self.tasks = set()
        self.errors = []
        self.producer_ids, self.numbers = count(1000), count(1)
        self.nodes = {node: Node(self, node) for node in NODES}
        self.quorums = {
            topic_partition: Quorum(self, topic_partition, log_id)
            for log_id, topic_partition in enumerate(PARTITIONS)
        }
        self.acknowledged_outcomes, self.requested_outcomes, self.acknowledged_records, self.offsets = (
            {},
            {},
            {},
            {},
        )
        """By transaction number: the acknowledged outcome, the requested outcome, the acknowledged records,
        and the (group, offset) that it commits.
        """
        self.previous_reads = {}
        self.counts = Counter()

    # --- shared helpers

    def call_after_random_delay(self, seconds_max, callback, *arguments):
        self.loop.call_later(self.random.uniform(0, seconds_max), callback, *arguments)

    def spawn(self, work):
        task = self.loop.create_task(work)
        self.tasks.add(task)
        task.add_done_callback(self._done)
        return task

    def _done(self, task):
        self.tasks.discard(task)
        if not task.cancelled() and task.exception() is not None:
            self.errors.append(task.exception())

    async def next_producer_id(self):
        await asyncio.sleep(0)
        return next(self.producer_ids)

    def leader_of(self, topic_partition):
        leader = self.quorums[topic_partition].leader
        return leader if leader is not None and self.nodes[leader].is_up else -1

    def coordinator_of(self, key, topic=TRANSACTION_STATE):
        """Return the node ID of the coordinator for `key`, or -1 if there is none."""
        return self.leader_of(TopicPartition(topic, partition_for(key, TOPICS[topic])))

    # --- faults

    async def _inject_faults(self):
        faults, random = self.faults, self.random
        while not faults.disabled:
            await asyncio.sleep(random.uniform(0, 1))
            if faults.happens(faults.elections):
                random.choice(list(self.quorums.values())).elect()
            is_whole = all(node.can_sync for node in self.nodes.values())
            if is_whole and not faults.disabled and self.disk_random.random() < self.stall:
                self.spawn(self._stall_disk(self.nodes[self.disk_random.choice(NODES)]))
            elif faults.happens(faults.deaths) and is_whole:
                self.spawn(self._crash_and_restart(random.choice(list(self.nodes.values()))))
            if faults.happens(faults.rival_producers):
                self.spawn(Producer(self, random.choice(TRANSACTIONAL_IDS)).run())
            if faults.happens(faults.clock_jumps):
                self.clock.jump(random.choice((-3600, 3600)))  # an operator sets the clock
            self.check_random_read()

    async def _stall_disk(self, node):
        """Let a broker lead without syncing, until its writes succeed, fail for lack of space, or it crashes."""
        replicas = [quorum.replicas[node.node_id] for quorum in self.quorums.values()]
        self.counts["stalls"] += 1
        node.is_stalled = True
        for replica in replicas:
            replica.log.synced_entries = len(replica.log.entries)
        await asyncio.sleep(self.disk_random.uniform(0.05, 3))
        ending = self.disk_random.choice(("resumed", "full", "crashed"))
        ahead = [replica for replica in replicas if replica.high_watermark > replica.log.durable_offset]
        self.counts[f"{ending} while ahead of its disk"] += bool(ahead)
        for replica in replicas:
            log = replica.log
            if ending == "crashed":
                log.truncate_entries(self.disk_random.randint(log.synced_entries, len(log.entries)))
            elif ending == "full" and log.durable_offset < log.end_offset:
                replica.lose_unsynced()
            log.synced_entries = None
        node.is_stalled = False
        if ending == "crashed":
            await self._crash_and_restart(node)
        else:
            self._elect_missing_leaders()

    async def _crash_and_restart(self, node):
        self.counts["deaths"] += 1
        node.kill()
        await asyncio.sleep(self.random.uniform(0.1, 2))
        self._elect_missing_leaders()
        await asyncio.sleep(self.random.uniform(0, 5))
        node.restart()
        self._elect_missing_leaders()

    def _elect_missing_leaders(self):
        for quorum in self.quorums.values():
            if quorum.leader is None or not self.nodes[quorum.leader].is_up:
                quorum.elect()
            if quorum.leader is not None:
                quorum.schedule_replication(quorum.replicas[quorum.leader])

    # --- readers

    def read(self, topic_partition, node):
        """Return (transaction, record) for each record that a read_committed consumer gets from `node`."""
        partition = self.quorums[topic_partition].replicas[node].partition
        upto = partition.last_stable_offset
        aborted = [
            (replica.first_offset, replica.producer_id) for replica in partition.aborted_transactions(0, upto)
        ]
        data = b"".join(batch for _, batch in partition.log.batches(0, upto))
        return [tuple(map(int, record.value.split(b"."))) for record in readable(data, 0, aborted)]

    def check_random_read(self):
        """Read a random partition from a random broker and check the result against earlier reads."""
        topic_partition, node = self.random.choice(DATA_PARTITIONS), self.random.choice(NODES)
        if not self.nodes[node].is_up:
            return
        self._check_stable_offset(topic_partition, node)
        records, before = self.read(topic_partition, node), self.previous_reads.get(topic_partition, [])
        shorter = min(len(records), len(before))
        assert records[:shorter] == before[:shorter], f"{topic_partition}: previously read records changed"
        for number, _ in records[shorter:]:
            assert self.requested_outcomes.get(number), (
                f"{topic_partition}: transaction {number} is readable, but no commit was requested"
            )
        if len(records) > len(before):
            self.previous_reads[topic_partition] = records

    def _check_stable_offset(self, topic_partition, node):
        """Check that the last stable offset does not pass a transaction whose marker is above this replica's
        high watermark.
        """
        replica = self.quorums[topic_partition].replicas[node]
        partition, first = replica.partition, {}
        for header in replica.known_committed():
            if header.is_control:
                first.pop(header.producer_id, None)
            elif header.is_transactional:
                first.setdefault(header.producer_id, header.base_offset)
        upto = min((*first.values(), partition.high_watermark))
        assert partition.last_stable_offset <= upto, (
            f"{topic_partition}: the last stable offset passed an open transaction"
        )

    # --- running and checking

    async def run(self, seconds):
        """Inject faults for `seconds`, wait for all transactions to end, and check the outcome."""
        for node in self.nodes.values():
            node.start()
        self._elect_missing_leaders()
        producers = [self.spawn(Producer(self, name).run()) for name in TRANSACTIONAL_IDS]
        fault_injector = self.spawn(self._inject_faults())
        await asyncio.sleep(seconds)
        self.faults.disabled = True
        _, stuck = await asyncio.wait([fault_injector, *producers], timeout=RECOVERY_SECONDS)
        assert not stuck or self.errors, "a producer is stuck waiting for a response"
        end = self.loop.time() + RECOVERY_SECONDS
        while not self._is_idle() and self.loop.time() < end and not self.errors:
            await asyncio.sleep(1)
            self._elect_missing_leaders()
        if self.errors:
            raise self.errors[0]
        self.check()

    async def close(self):
        """Stop all brokers and cancel all tasks."""
        for node in self.nodes.values():
            node.kill()
        for task in asyncio.all_tasks() - {asyncio.current_task()}:
            task.cancel()
        await asyncio.sleep(0.1)

    def _is_idle(self):
        """Return whether all brokers are up, all replicas have caught up and no transaction is open.

        Transactional offset commits do not hold back the last stable offset, so the group coordinators are
        queried for them.
        """
        return (
            all(node.can_sync for node in self.nodes.values())
            and all(
                replica.partition.last_stable_offset
                == replica.partition.high_watermark
                == quorum.replicas[quorum.leader].log.end_offset
                for quorum in self.quorums.values()
                for replica in quorum.replicas.values()
            )
            and not any(
                response.error or response.unstable
                for response in map(self._fetch_offsets, TRANSACTIONAL_IDS)
            )
        )

    def _fetch_offsets(self, name):
        return self.nodes[self.coordinator_of(name, CONSUMER_OFFSETS)].groups.fetch_offsets(name)

    def check(self):
        """Check that no transaction is open, and that each is atomic and has the outcome reported to its producer."""
        for topic_partition, quorum in self.quorums.items():
            for replica in quorum.replicas.values():
                assert replica.partition.last_stable_offset == replica.log.end_offset, (
                    f"{topic_partition}: the last stable offset is stuck"
                )
        readable_records = {}
        for topic_partition in DATA_PARTITIONS:
            records = self.read(topic_partition, 0)
            assert records == self.read(topic_partition, 1) == self.read(topic_partition, 2)
            assert records[: len(self.previous_reads.get(topic_partition, []))] == self.previous_reads.get(
                topic_partition, []
            )
            assert len(set(records)) == len(records), f"{topic_partition}: duplicate records"
            for number, record in records:
                readable_records.setdefault(number, set()).add((topic_partition, record))
        for number, committed in self.acknowledged_outcomes.items():
            assert not committed or self.acknowledged_records[number] <= readable_records.get(
                number, set()
            ), f"records of transaction {number} are lost"
            assert committed or number not in readable_records, (
                f"transaction {number} was aborted, but is readable"
            )
        for number, records in readable_records.items():
            assert self.requested_outcomes.get(number), (
                f"transaction {number} is readable, but no commit was requested"
            )
            assert self.acknowledged_records[number] <= records, (
                f"transaction {number} is only partly readable"
            )
        self._check_offsets(readable_records)
        self.counts["committed"] += len(readable_records)

    def _check_offsets(self, readable_records):
        """Check that each group has the offset of its last committed transaction. Producers commit the
        transaction number as the offset.
        """
        for name in TRANSACTIONAL_IDS:
            own_entries = [number for number, (owner, _) in self.offsets.items() if owner == name]
            committed_numbers = [
                number
                for number in own_entries
                if self.acknowledged_outcomes.get(number) or number in readable_records
            ]
            response = self._fetch_offsets(name)
            offsets = [replica.offset for replica in response.offsets.values()]
            assert not response.unstable, f"an offset of {name} is still unstable"
            if committed_numbers or offsets:
                assert offsets, f"the offsets of {name} are lost"
                assert offsets[0] in own_entries, f"no producer committed offset {offsets[0]}"
                assert offsets[0] >= max(committed_numbers, default=0), (
                    f"offset {max(committed_numbers)} of {name} is lost: {offsets}"
                )
                assert self.acknowledged_outcomes.get(offsets[0]) is not False, (
                    f"offset {offsets[0]} was aborted"
                )


def simulate(seed, seconds=15, *, stalls=True):
    """Run the simulation for one seed and return its event counts."""

    async def main(loop):
        world = World(loop, seed, stalls=stalls)
        try:
            await world.run(seconds)
        finally:
            await world.close()
        return world.counts

    return run_virtually(main, seed)
