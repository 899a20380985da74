"""The commits and warnings of `consume -g | reader`. The pipe is real; the clock, the reader and the group are simulated."""

import os
import random
import re
import select
import signal
import sys
from contextlib import suppress
from types import SimpleNamespace

import pytest

from rpk.client.kafka.model import LATEST
from rpk.config.run import Options
from rpk.out.errors import TransientError
from rpk.topic import consume_group, consume_offsets, consume_output, consume_session, record_streams
from tests.support.seeds import chunks

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="only Linux reports a pipe's unread bytes")

PARTITIONS = [("a", 0), ("a", 1), ("b", 0)]
NEVER = float("inf")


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
    """A group consumer that is assigned `PARTITIONS`. Other partitions belong to a member that commits after it."""

    heartbeat_s, deleted, starts_at_end, batch_records = 3.0, 0, False, 1

    def __init__(self, records, sleep):
        self.records, self.pending, self.sleep = records, list(records), sleep
        self.committed, self.reached = {}, {}
        self.joining, self.revoking = PARTITIONS, []
        self.paused = set()

    def offsets_at(self, keys, position):
        return dict.fromkeys(keys, len(self.records) // len(PARTITIONS) if position == LATEST else 0)

    def committed_offsets(self, keys):
        return self.offsets_at(keys, LATEST) if self.committed else {}

    def find_read_replicas(self, keys):
        pass

    def prepare_to_wait(self, must_wait):
        pass

    def subscribe(self, topics, on_assign, on_revoke, **_):
        self.on_assign, self.on_revoke = on_assign, on_revoke

    def finish(self, keys):
        self.paused.update(keys)

    def commit(self, offsets, *, wait):
        self.committed |= offsets

    def note_delivered(self, key, offset, epoch):
        pass

    def has_committed(self, record):
        return record[2] < self.committed.get(record[:2], 0)

    def check_overdue(self):
        pass

    def fetch(self, timeout_s):
        if keys := self.joining:
            self.joining = []
            self.paused -= set(keys)
            self.pending = [each for each in self.pending if each[:2] not in keys]
            self.pending += [
                each for each in self.records if each[:2] in keys and not self.has_committed(each)
            ]
            self.on_assign({key: self.committed.get(key, 0) for key in keys})
        elif self.revoking:
            self.joining, self.revoking = self.revoking, []
            self.on_revoke(self.joining)
            return []
        batch, self.pending = self.pending[: self.batch_records], self.pending[self.batch_records :]
        self.sleep(0.01 if batch else timeout_s)
        return [each for each in batch if each[:2] not in self.paused]


class Pipeline:
    """One run of a consumer and its reader. Each event is (seconds, method name, arguments)."""

    def __init__(self, events, *, count=30, width=20, eager=False):
        """eager: the reader takes everything at once."""
        self.events = sorted(events, key=lambda event: event[0])
        self.width, self.eager = width, eager
        self.records = [Record((*key, offset)) for offset in range(count // 3) for key in PARTITIONS]
        self.member = Member(self.records, self.sleep)
        self.now_s, self.signal_number, self.data = 0.0, 0, b""
        self.warnings = []
        """Each with the records that had been read by then."""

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
        for module in (consume_group, consume_offsets, consume_output, consume_session, record_streams):
            patch.setattr(module, "time", SimpleNamespace(monotonic=lambda: self.now_s))

    def run(self, *, drain=True, others=(), **limits):
        read_fd, write_fd = os.pipe2(os.O_NONBLOCK)
        with (
            open(read_fd, "rb", buffering=0) as self.reader,
            open(write_fd, "w") as stdout,
            pytest.MonkeyPatch.context() as patch,
        ):
            self._simulate_waits(patch)
            out = SimpleNamespace(stdout=stdout, stderr=stdout)
            out.warning = lambda text: self.warnings.append((text, self.was_read()))
            run = SimpleNamespace(out=out, options=Options(), environment={})
            patch.setattr("rpk.config.run._current", [run])
            selection = consume_session.Selection(cancelled=lambda: bool(self.signal_number), **limits)
            printer = consume_output.RecordPrinter(self.render, None, selection, group="g")
            output = printer.output(run, self)
            session = consume_group.GroupSession(
                self.member,
                selection,
                [*PARTITIONS, *others],
                out,
                output,
                group="g",
                drain=drain,
                commit_each=False,
            )
            with suppress(BrokenPipeError, TransientError):  # the latter is a timeout during a rebalance
                printer.read(run, session, self, output=output)
            session.finish()
        return self

    def counts(self):
        return [int(re.search(r"committing (\d+) record", text)[1]) for text, _ in self.warnings]


@pytest.mark.parametrize(("drain", "crash_s"), [(False, 900), (True, 290)])
def test_a_slow_job_that_fails_commits_no_unread_record(drain, crash_s):
    pipeline = Pipeline([(1, "read", 60), (crash_s, "crash")]).run(drain=drain)
    assert pipeline.committed() <= pipeline.was_read()
    assert not pipeline.warnings


def test_each_read_restarts_the_idle_time():
    pipeline = Pipeline([(1, "read", 60), (290, "read", 1), (580, "read")]).run()
    assert (len(pipeline.committed()), pipeline.warnings) == (30, [])


@pytest.mark.parametrize(
    ("events", "options", "unread", "exit_s"),
    [
        pytest.param([], {}, 30, 10, id="reader-waits-for-the-exit"),
        pytest.param([], {"others": [("c", 0)]}, 30, 10, id="members-wait-for-each-other"),
        pytest.param([(1, "read", 100)], {}, 25, 300, id="reader-stops"),
        pytest.param([(1, "read", 99), (50, "terminate")], {"drain": False}, 26, 52, id="signal"),
        pytest.param([(1, "read", 100)], {"total_s": 50}, 25, 50, id="timeout"),
        pytest.param([(1, "read", 100), (50, "rebalance", PARTITIONS[:1])], {}, 25, 52, id="rebalance"),
    ],
)
def test_the_end_of_the_wait_commits_an_open_pipe_with_one_warning(events, options, unread, exit_s):
    pipeline = Pipeline(events).run(**options)
    assert (len(pipeline.committed()), pipeline.counts()) == (30, [unread])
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
def test_every_record_is_read_delivered_again_or_counted_in_a_warning(first_seed):
    for seed in range(first_seed, first_seed + 100):
        rng = random.Random(seed)
        selected = rng.choice([lambda _: True, lambda record: record[2] % 3 != 1])
        pipeline = random_pipeline(rng).run(
            drain=rng.random() < 0.5,
            predicate=selected,
            records=rng.choice([0, 0, 17]),
            total_s=rng.choice([0, 0, 3, 20]),
        )
        committed = set(filter(selected, pipeline.committed()))
        lost = committed - pipeline.was_read()
        if not pipeline.warnings:
            assert not lost, seed
            continue
        assert not pipeline.eager, seed
        text, read_by_then = pipeline.warnings[-1]
        seek = {(topic, int(index)): int(at) for topic, index, at in re.findall(r"(\w)/(\d)=(\d+)", text)}
        restored = {each for each in committed if each[2] >= seek.get(each[:2], NEVER)}
        assert lost <= restored, seed
        assert not restored & read_by_then, seed
        if lost:  # otherwise the reader caught up, and later records were committed too
            assert pipeline.counts()[-1] == len(restored), seed
