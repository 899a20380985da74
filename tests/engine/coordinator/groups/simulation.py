"""Seeded simulations of a consumer group and a streams group: one group shard, its log and model clients."""

import random
from collections import Counter
from itertools import count
from uuid import UUID

from engine.base.clock import ManualClock
from engine.coordinator.groups.config import GroupConfig
from engine.coordinator.groups.consumer import membership
from engine.coordinator.groups.consumer.messages import ConsumerHeartbeat
from engine.coordinator.groups.modern import assignment_batches
from engine.coordinator.groups.modern.partitions import NO_PARTITIONS, IdPartition
from engine.coordinator.groups.modern.topics import KnownTopic
from engine.coordinator.groups.shard import GroupShard
from engine.coordinator.groups.streams.messages import StreamsHeartbeat
from engine.coordinator.groups.streams.tasks import Role
from engine.coordinator.groups.streams.topology import InternalTopicSpec, Subtopology, Topology
from engine.wire.error_codes import ErrorCode

GROUP = "g"
TOPIC_NAMES = ("a", "b", "c")
FENCING_ERRORS = {ErrorCode.FENCED_MEMBER_EPOCH, ErrorCode.UNKNOWN_MEMBER_ID}
RETRIABLE_ERRORS = {
    ErrorCode.COORDINATOR_NOT_AVAILABLE,
    ErrorCode.NOT_COORDINATOR,
    ErrorCode.COORDINATOR_LOAD_IN_PROGRESS,
    # A crashed static member's instance id is released after one session timeout.
    ErrorCode.UNRELEASED_INSTANCE_ID,
}


class Cluster:
    """Topic metadata in which topics are created and gain partitions."""

    def __init__(self):
        self.version = 0
        self.partitions = {"a": 3}

    def set(self, name, partitions):
        self.version += 1
        self.partitions[name] = partitions

    def names(self):
        return tuple(self.partitions)

    def find(self, name):
        if name not in self.partitions:
            return None
        return KnownTopic(name, UUID(int=1 + TOPIC_NAMES.index(name)), self.partitions[name])

    def is_known(self, topic_id):
        return TOPIC_NAMES[topic_id.int - 1] in self.partitions


class Member:
    """A KIP-848 client: it revokes partitions first, acknowledges that, and then takes new ones."""

    def __init__(self, member_id, instance_id, topics):
        self.member_id = member_id
        self.instance_id = instance_id
        self.topics = topics
        self.rejoin()

    def rejoin(self):
        self.epoch = 0
        self.owned = NO_PARTITIONS
        self.assigned = NO_PARTITIONS
        self.needs_full_heartbeat = True
        self.pending_token = None

    def request(self):
        is_full = self.needs_full_heartbeat or self.epoch == 0
        return ConsumerHeartbeat(
            group_id=GROUP,
            member_id=self.member_id,
            member_epoch=self.epoch,
            instance_id=self.instance_id,
            rebalance_timeout_ms=60_000 if is_full else -1,
            topics=self.topics if is_full else None,
            owned=self.owned if is_full or self.owned != self.reported else None,
        )

    def receive(self, request, response):
        """Process the response to the last request."""
        if response.error in FENCING_ERRORS:
            self.rejoin()
        elif response.error is not ErrorCode.NONE:
            assert response.error in RETRIABLE_ERRORS, response
            self.needs_full_heartbeat = True
        else:
            assert response.member_epoch > 0
            self.epoch = response.member_epoch
            self.needs_full_heartbeat = False
            self.reported = request.owned if request.owned is not None else self.reported
            if response.assignment is not None:
                self.assigned = response.assignment

    reported = None

    def apply_assignment(self):
        """Revoke removed partitions, or else take new ones, regardless of messages in flight."""
        if self.owned - self.assigned:
            self.owned &= self.assigned
        else:
            self.owned = self.assigned


class World:
    """A consumer group's coordinator and clients, with faults that the seed determines."""

    CONVERGENCE = (40, 2, 5)
    """The number of fault-free rounds, heartbeats per member and round, and seconds between rounds."""

    def __init__(self, seed, **config):
        self.random = random.Random(seed)
        self.clock = ManualClock()
        self.cluster = Cluster()
        self.config = GroupConfig(consumer_session_timeout_ms=45_000, write_timeout_ms=5_000, **config)
        self.tokens = count(1)
        self.ids = count(1)
        self.members = []
        self.log = []
        self.restart()

    def restart(self):
        """Fail over to a new coordinator, losing uncommitted writes and pending responses."""
        self.shard = GroupShard(self.config, self.clock, lambda: UUID(int=next(self.ids)), self.cluster)
        for key, value in self.log:
            self.shard.replay(key, value)
        self.shard.loaded()
        self.writes = []
        self.full_heartbeats = Counter()
        self.excused = set()
        """Members exempt from the exclusive ownership check after consecutive lost heartbeat responses (ADR 37)."""
        self.waiting = {}

    # --- events ----------------------------------------------------------------------------------------------

    def flush_output(self, *, may_lose_responses=False):
        """Collect the shard's writes and deliver its responses, dropping some if `may_lose_responses`."""
        ready = self.shard.take_ready()
        self.writes += ready.writes
        for token, response in ready.replies:
            member, request = self.waiting.pop(token, (None, None))
            if member is None or member.pending_token != token:
                continue  # the client has closed that connection and retried
            member.pending_token = None
            if may_lose_responses and self.random.random() < 0.3:
                member.needs_full_heartbeat = True
            else:
                member.receive(request, response)

    def heartbeat(self, member, *, may_lose_responses=False):
        member.needs_full_heartbeat = member.needs_full_heartbeat or member.pending_token is not None
        is_repeated = may_lose_responses and self.random.random() < 0.2
        for attempt in range(1 + is_repeated):
            member.needs_full_heartbeat = member.needs_full_heartbeat or attempt > 0
            self.send(
                member, member.request(), self.shard.consumer.heartbeat, may_lose_responses=may_lose_responses
            )

    def send(self, member, request, handler, *, may_lose_responses):
        streak = self.full_heartbeats[member.member_id] + 1 if getattr(request, "is_full", False) else 0
        self.full_heartbeats[member.member_id] = streak
        if streak > membership.FULL_HEARTBEATS_MAX:
            self.excused.add(member.member_id)
        token = next(self.tokens)
        self.waiting[token] = member, request
        member.pending_token = token
        handler(token, request)
        self.flush_output(may_lose_responses=may_lose_responses)

    def write(self, *, fails=False, may_lose_responses=False):
        if not self.writes:
            return
        write = self.writes.pop(0)
        if fails:
            self.shard.write_failed(write.number, ErrorCode.NOT_COORDINATOR)
        else:
            for key, value in write.records:
                self.log.append((key, value))
                self.shard.replay(key, value)
            self.shard.written(write.number)
        self.flush_output(may_lose_responses=may_lose_responses)

    def draw_instance_id(self):
        """Return an instance id that no running member has, or None for a dynamic member."""
        instance_id = self.random.choice([None, None, "s1", "s2"])
        return None if any(other.instance_id == instance_id for other in self.members) else instance_id

    def join(self):
        instance_id = self.draw_instance_id()
        topics = frozenset(self.random.choice([("a",), ("a", "b"), ("a", "b", "c")]))
        self.members.append(Member(f"m{next(self.ids)}", instance_id, topics))

    def leave(self, member, *, gracefully):
        self.members.remove(member)
        if gracefully and member.epoch > 0:
            epoch = -1 if member.instance_id is None else self.random.choice([-1, -2])
            request = ConsumerHeartbeat(
                group_id=GROUP,
                member_id=member.member_id,
                member_epoch=epoch,
                instance_id=member.instance_id,
            )
            self.shard.consumer.heartbeat(next(self.tokens), request)
            self.flush_output()

    def pass_time(self, seconds):
        self.clock.advance(seconds)
        self.shard.run_timers()
        self.flush_output()

    def random_event(self):
        chance = self.random.random()
        member = self.random.choice(self.members) if self.members else None
        if member is None or (chance < 0.05 and len(self.members) < 6):
            self.join()
        elif chance < 0.5:
            self.heartbeat(member, may_lose_responses=True)
        elif chance < 0.7:
            self.write(fails=self.random.random() < 0.1, may_lose_responses=True)
        elif chance < 0.9:
            member.apply_assignment()
        elif chance < 0.93:
            self.leave(member, gracefully=self.random.random() < 0.7)
        elif chance < 0.95:
            self.pass_time(self.random.choice([1, 6, 20]))
        elif chance < 0.97:
            name = self.random.choice(TOPIC_NAMES)
            self.cluster.set(name, self.cluster.partitions.get(name, 0) + self.random.randint(1, 3))
        elif chance < 0.98:
            self.restart()
        elif chance < 0.99:
            member.rejoin()

    # --- invariants ------------------------------------------------------------------------------------------

    def check_owners(self):
        """Assert that no two current members own the same partition."""
        group = self.shard.consumer_groups.groups.get(GROUP)
        owners = {}
        for member in self.members:
            if group is None or member.member_id not in group.members:
                continue  # removed; its next heartbeat will be rejected
            if member.member_id in self.excused:
                continue
            for partition in member.owned:
                assert partition not in owners, f"{partition} of {owners[partition]} and {member.member_id}"
                owners[partition] = member.member_id
        if group is not None:
            held = [partition for current in group.current.values() for partition in current.held]
            assert len(held) == len(set(held)), "the log gives a partition to two members"

    def check_all_partitions_are_owned(self):
        subscribed = frozenset().union(*(member.topics for member in self.members))
        expected = {
            IdPartition(topic.topic_id, number)
            for topic in map(self.cluster.find, subscribed)
            if topic is not None
            for number in range(topic.partitions)
        }
        assert sorted(partition for member in self.members for partition in member.owned) == sorted(expected)

    def run(self, events):
        """Inject random events, checking ownership after each, and then let the group converge."""
        for _ in range(events):
            self.random_event()
            self.check_owners()
        if not self.members:
            self.join()
        self.converge()

    def converge(self):
        """Run without faults until the remaining members have reconciled."""
        rounds, heartbeats, seconds = self.CONVERGENCE
        for _ in range(rounds):
            for member in tuple(self.members):
                for _ in range(heartbeats):
                    self.heartbeat(member)
                    while self.writes:
                        self.write()
                    member.apply_assignment()
                    self.check_owners()
            self.pass_time(seconds)
            while self.writes:
                self.write()


TOPOLOGY = Topology(
    epoch=0,
    subtopologies=(
        Subtopology(subtopology_id="0", sources=("a",), changelogs=(InternalTopicSpec(name="kept"),)),
        Subtopology(subtopology_id="1", sources=("b",)),
    ),
)


class StreamThread(Member):
    """A stream thread of the Java client, which reports its owned tasks when they change and after each error."""

    def __init__(self, member_id, process_id, instance_id=None):
        self.process_id = process_id
        self.offsets = None
        super().__init__(member_id, instance_id, frozenset())

    def request(self):
        is_joining = self.epoch == 0
        owned = self.owned if is_joining or self.needs_full_heartbeat or self.owned != self.reported else None
        return StreamsHeartbeat(
            group_id=GROUP,
            member_id=self.member_id,
            member_epoch=self.epoch,
            instance_id=self.instance_id,
            rebalance_timeout_ms=60_000 if is_joining else -1,
            topology=TOPOLOGY if is_joining else None,
            process_id=self.process_id if is_joining else None,
            offsets=self.offsets if is_joining else None,
            owned=owned,
        )

    def apply_assignment(self):
        if self.owned - self.assigned:
            self.owned &= self.assigned
        elif self.pending_token is None and not self.needs_full_heartbeat:
            self.owned = self.assigned


class StreamsWorld(World):
    def __init__(self, seed, initial_delay_ms=0):
        super().__init__(seed, initial_rebalance_delay_ms=initial_delay_ms)
        self.cluster.partitions = {"a": 3, "b": 2}
        find = self.cluster.find
        # The changelog topic has as many partitions as its source topic.
        self.cluster.find = lambda name: (
            KnownTopic("kept", find("a").topic_id, find("a").partitions) if name == "kept" else find(name)
        )

    def join(self):
        self.members.append(
            StreamThread(f"m{next(self.ids)}", self.random.choice("pqr"), self.draw_instance_id())
        )

    def heartbeat(self, member, *, may_lose_responses=False):
        member.needs_full_heartbeat = member.needs_full_heartbeat or member.pending_token is not None
        self.send(
            member, member.request(), self.shard.streams.heartbeat, may_lose_responses=may_lose_responses
        )

    def leave(self, member, *, gracefully):
        self.members.remove(member)
        if gracefully and member.epoch > 0:
            epoch = -1 if member.instance_id is None else self.random.choice([-1, -2, -2])
            request = StreamsHeartbeat(
                group_id=GROUP, member_id=member.member_id, member_epoch=epoch, instance_id=member.instance_id
            )
            self.shard.streams.heartbeat(next(self.tokens), request)
            self.flush_output()

    def check_owners(self):
        group = self.shard.streams.describe(GROUP)
        member_ids = {other.member_id for other in group.members}
        owners = {}
        for member in self.members:
            for task in member.owned if member.member_id in member_ids else ():
                ownership_key = task[1:] if task.role is Role.ACTIVE else (member.process_id, *task[1:])
                for key in {ownership_key, (member.process_id, *task[1:])}:
                    assert key not in owners, f"{key} of {owners[key]} and {member.member_id}"
                    owners[key] = member.member_id


def defer_all_assignments(monkeypatch):
    """Make even the smallest groups batch their target assignments."""
    monkeypatch.setattr(assignment_batches, "SMALL_GROUP_MEMBERS", 0)
    monkeypatch.setattr(assignment_batches, "BATCH_DIVISOR", 0.1)
