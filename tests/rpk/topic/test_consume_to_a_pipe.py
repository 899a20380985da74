"""The commits and warnings of `consume -g | reader`. The pipe is real; the clock, the reader and the group are simulated."""

import os
import random
import select
import signal
import sys
from contextlib import suppress
from types import SimpleNamespace

import pytest

from rpk.client.kafka.model import LATEST
from rpk.client.records.leader_epochs import Position
from rpk.client.records.source import Records, Start
from rpk.out.errors import TransientError
from rpk.topic import record_streams
from rpk.topic.consume import delivered, group, output, session
from rpk.topic.offsets import END, START, OffsetRange
from tests.support.seeds import chunks

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="only Linux reports a pipe's unread bytes")

PARTITIONS = [("a", 0), ("a", 1), ("b", 0)]


class Record(tuple):
    def topic(self):
        return self[0]

    def partition(self):
        return self[1]

    def offset(self):
        return self[2]

    def leader_epoch(self):
        return 0


class Member:
    """A group consumer that is assigned `PARTITIONS`, and its monitor and cluster.

    Other partitions belong to a member that commits after it.
    """

    group, heartbeat_s, batch_records, problem, topic_ids = "g", 3.0, 1, None, frozenset("abc")

    def __init__(self, records, sleep):
        self.records, self.pending, self.sleep = records, list(records), sleep
        self.committed = {}
        self.joining, self.revoking = PARTITIONS, []
        self.paused = set()
        self.cluster = self

    def all_offsets(self, keys, position):
        return dict.fromkeys(
            keys, Position(len(self.records) // len(PARTITIONS) if position == LATEST else 0)
        )

    def fetch_commits(self, keys):
        return self.all_offsets(keys, LATEST) if self.committed else {}

    def _nothing(self, *_, **__):
        return None

    add = prepare_to_wait = poll = timeout_error = current_ids = _nothing

    def positions(self):
        return {}

    def lost_topics(self, ids):
        return {}

    def subscribe(self, topics, on_assign, on_revoke, **_):
        self.on_assign, self.on_revoke = on_assign, on_revoke

    def finish(self, keys):
        self.paused.update(keys)

    def commit(self, offsets, *, wait):
        self.committed |= offsets

    def has_committed(self, record):
        return record[2] < self.committed.get(record[:2], Position(0)).offset

    def fetch(self, timeout_s):
        if keys := self.joining:
            self.joining = []
            self.paused -= set(keys)
            self.pending = [each for each in self.pending if each[:2] not in keys]
            self.pending += [
                each for each in self.records if each[:2] in keys and not self.has_committed(each)
            ]
            self.on_assign(keys)
            return [Start(key, self.committed.get(key, Position(0))) for key in keys]
        if self.revoking:
            self.joining, self.revoking = self.revoking, []
            self.on_revoke(self.joining)
            return []
        batch, self.pending = self.pending[: self.batch_records], self.pending[self.batch_records :]
        self.sleep(0.01 if batch else timeout_s)
        batch = [each for each in batch if each[:2] not in self.paused]
        return [Records(batch, {each[:2]: Position(each[2] + 1, 0) for each in batch})] if batch else []


class Pipeline:
    """One run of a consumer and its reader. Each event is (seconds, method name, arguments)."""

    def __init__(self, events, *, count=30, width=20, eager=False):
        """eager: the reader takes everything at once."""
        self.events = sorted(events, key=lambda event: event[0])
        self.width, self.eager = width, eager
        self.records = [Record((*key, offset)) for offset in range(count // 3) for key in PARTITIONS]
        self.member = Member(self.records, self.sleep)
        self.now_s, self.signal_number, self.data = 0.0, 0, b""
        self.warnings, self.error = [], None

    def read(self, size=1 << 20):
        if not self.reader.closed:
            self.data += self.reader.read(size) or b""

    def crash(self):
        self.reader.close()

    def terminate(self):
        self.signal_number = signal.SIGTERM

    def rebalance(self, keys):
        self.member.revoking = keys

    def sleep(self, seconds):
        self.now_s += 5 * seconds  # fewer iterations in long waits
        assert self.now_s < 2000, "the consumer does not exit"
        while self.events and self.events[0][0] <= self.now_s:
            _, name, *arguments = self.events.pop(0)
            getattr(self, name)(*arguments)
        if self.eager:
            self.read()

    def render(self, records):
        return "".join("{} {} {}".format(*each).ljust(self.width - 1) + "\n" for each in records).encode()

    def was_read(self):
        lines = map(str.split, self.data.decode().split("\n")[:-1])
        return {(topic, int(partition), int(offset)) for topic, partition, offset in lines}

    def committed(self):
        return set(filter(self.member.has_committed, self.records))

    def _simulate_waits(self, patch):
        has_reader = record_streams.OutputStream.has_reader

        def has_reader_after(output, wait_s=0.0):
            self.sleep(wait_s)
            return has_reader(output)

        def wait_writable(fd, wait_s):
            poll = select.poll()
            poll.register(fd, select.POLLOUT)
            self.sleep(0 if poll.poll(0) else wait_s)
            return bool(poll.poll(0))

        patch.setattr(record_streams.OutputStream, "has_reader", has_reader_after)
        patch.setattr(record_streams, "wait_writable", wait_writable)
        for module in (delivered, group, output, session, record_streams):
            patch.setattr(module, "time", SimpleNamespace(monotonic=lambda: self.now_s))

    def run(self, *, drain=True, others=(), **limits):
        read_fd, write_fd = os.pipe2(os.O_NONBLOCK)
        with (
            open(read_fd, "rb", buffering=0) as self.reader,
            open(write_fd, "w") as stdout,
            pytest.MonkeyPatch.context() as patch,
        ):
            self._simulate_waits(patch)
            out = SimpleNamespace(stdout=stdout, stderr=stdout, warning=self.warnings.append, notice=str)
            run = SimpleNamespace(out=out)
            printer = output.RecordPrinter(self.render, group="g")
            stream = printer.output(run, self)
            reading = group.GroupSession(
                session.Context(out, self.member, lambda: bool(self.signal_number)),
                self.member,
                [*PARTITIONS, *others],
                session.Selection(**limits),
                stream,
                offsets=OffsetRange(START, END if drain else None),
                commit_each=False,
            )
            with suppress(BrokenPipeError, TransientError):  # the latter is a timeout during a rebalance
                printer.read(run, reading, stream, self)
            reading.finish()
            try:
                reading.report_unread()
            except TransientError as error:
                self.error = error
        return self


@pytest.mark.parametrize(("drain", "crash_s"), [(False, 900), (True, 290)])
def test_a_slow_job_that_fails_commits_no_unread_record(drain, crash_s):
    pipeline = Pipeline([(1, "read", 60), (crash_s, "crash")]).run(drain=drain)
    assert pipeline.committed() <= pipeline.was_read()
    assert (len(pipeline.warnings), pipeline.error) == (1, None)


@pytest.mark.parametrize("events", [[(1, "read", 60), (290, "read", 1), (580, "read")], [(290, "read")]])
def test_a_slow_reader_gets_its_records_committed(events):
    pipeline = Pipeline(events).run()
    assert (len(pipeline.committed()), pipeline.warnings, pipeline.error) == (30, [], None)


@pytest.mark.parametrize(
    ("events", "options", "fails", "exit_s"),
    [
        pytest.param([], {}, True, 300, id="reader-waits-for-the-exit"),
        pytest.param([], {"others": [("c", 0)]}, True, 300, id="members-wait-for-each-other"),
        pytest.param([(1, "read", 100)], {}, True, 300, id="reader-stops"),
        pytest.param([(1, "read", 99), (50, "terminate")], {"drain": False}, False, 52, id="signal"),
        pytest.param([(1, "read", 100)], {"total_s": 50}, True, 50, id="timeout"),
    ],
)
def test_the_end_of_the_wait_leaves_an_open_pipe_uncommitted(events, options, fails, exit_s):
    pipeline = Pipeline(events).run(**options)
    assert pipeline.committed() <= pipeline.was_read()
    assert (pipeline.error is not None, len(pipeline.warnings)) == (fails, int(not fails))
    assert exit_s <= pipeline.now_s < exit_s + 5  # simulated time


def random_pipeline(rng):
    width = rng.choice([20, 700, 6000])
    span_s = rng.choice([1, 5, 40])
    events = [(rng.uniform(0, span_s), "read", rng.randint(1, 12 * width)) for _ in range(rng.randrange(8))]
    for _ in range(rng.randrange(3)):
        events.append((rng.uniform(0, span_s), "rebalance", rng.sample(PARTITIONS, rng.randint(1, 3))))
    end_s = rng.uniform(0, 2 * span_s)
    signalled, crashed = (end_s, "terminate"), (end_s + rng.uniform(0, 4), "crash")
    events += rng.choice([[signalled], [crashed], [signalled, crashed], [(400, "crash")]])
    return Pipeline(events, count=rng.choice([3, 30, 150]), width=width, eager=rng.random() < 0.15)


@pytest.mark.parametrize("first_seed", chunks(200, 100))
def test_every_record_that_is_committed_was_read(first_seed):
    for seed in range(first_seed, first_seed + 100):
        rng = random.Random(seed)
        selected = rng.choice([lambda _: True, lambda record: record[2] % 3 != 1])
        pipeline = random_pipeline(rng).run(
            drain=rng.random() < 0.5,
            predicate=selected,
            records=rng.choice([0, 0, 17]),
            total_s=rng.choice([0, 0, 3, 20]),
        )
        assert set(filter(selected, pipeline.committed())) <= pipeline.was_read(), seed
