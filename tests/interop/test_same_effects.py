"""Differential test of effects: after the same history, the bundled engine and Apache Kafka hold the same log.

A chunk of seeds runs in lockstep, with one topic each, so that they share the waits for background work.
`RPK_SEED=N` replays from seed N.
"""

import random
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

import pytest

from tests.interop.histories import (
    CENTURY_MS,
    HOUR_MS,
    SEGMENT_BYTES,
    STEPS,
    UNTOUCHED,
    Configure,
    EndTransaction,
    Trim,
    Write,
    history,
    padding,
)
from tests.interop.history_client import HistoryClient
from tests.support.brokers.broker import BrokerProcess
from tests.support.external import apache_kafka
from tests.support.external.apache_kafka import ApacheKafka
from tests.support.seeds import FIRST_SEED
from tests.support.waiting import WAIT_SECONDS_MAX, wait_until

pytestmark = [pytest.mark.interop, pytest.mark.timeout(600), pytest.mark.xdist_group("same-effects")]

GATE_SEEDS, SOAK_SEEDS, CHUNK = 16, 2_000, 100
CHUNKS = [
    pytest.param(range(FIRST_SEED, FIRST_SEED + GATE_SEEDS), id="gate"),
    *(
        pytest.param(range(first, first + CHUNK), id=str(first), marks=pytest.mark.soak)
        for first in range(FIRST_SEED + GATE_SEEDS, FIRST_SEED + GATE_SEEDS + SOAK_SEEDS, CHUNK)
    ),
]
PROMPT_KAFKA = {
    "log.initial.task.delay.ms": 0,
    "log.retention.check.interval.ms": 200,
    "log.cleaner.backoff.ms": 50,
    "log.cleaner.dedupe.buffer.size": 2 << 20,
    "log.index.size.max.bytes": 4096,
    "log.segment.delete.delay.ms": 5_000,
    "transaction.state.log.num.partitions": 1,
}
CONCURRENT_STEPS = 16
SENTINEL = b"sentinel"


@pytest.fixture(scope="module")
def brokers(tmp_path_factory):
    """Clients of the bundled engine and of Apache Kafka."""
    if reason := apache_kafka.missing():
        pytest.skip(reason)
    directory = tmp_path_factory.mktemp("same-effects")
    ours = BrokerProcess(directory / "ours", cluster={"log_compaction_interval_ms": 100})
    with ours, ApacheKafka(directory / "theirs", PROMPT_KAFKA) as theirs:
        clients = (
            HistoryClient(ours.bootstrap, "segment.bytes"),
            HistoryClient(theirs.bootstrap, "internal.segment.bytes"),
        )
        with closing(clients[0]), closing(clients[1]):
            yield clients
        assert "Traceback" not in ours.log_path.read_text(errors="replace"), ours.log_tail()


class Comparison:
    """Histories that run on both brokers. One that has diverged is recorded in `differences` and dropped."""

    def __init__(self, brokers, histories):
        self.brokers = brokers
        self.histories = list(histories)
        self.differences = []

    def apply(self, step_of):
        """Apply `step_of(history)` to each history, unless it is None."""
        steps = [(each, step) for each in self.histories if (step := step_of(each)) is not None]
        with ThreadPoolExecutor(CONCURRENT_STEPS) as pool:
            results = [
                [pool.submit(broker.apply, each.topic, step) for broker in self.brokers]
                for each, step in steps
            ]
        for (each, step), pair in zip(steps, results, strict=True):
            ours, theirs = (future.result() for future in pair)
            if ours != theirs:
                self._diverged(each, {f"{step!r:.600}": (ours, theirs)})
        if any(isinstance(step, Configure) for _, step in steps):
            for broker in self.brokers:
                broker.await_configs()

    def compare(self, stage, timeout_s=0):
        """Compare the topics, allowing background work `timeout_s` to finish. Return Apache Kafka's effects."""
        deadline, effects = time.monotonic() + timeout_s, {}
        for each in list(self.histories):
            while True:
                theirs = effects[each.seed] = self.brokers[1].observe(each)
                unequal = unequal_effects(self.brokers[0].observe(each), theirs)
                if not unequal or time.monotonic() >= deadline:
                    break
                time.sleep(0.1)
            if unequal:
                self._diverged(each, {f"{name} {stage}": pair for name, pair in unequal.items()})
        return effects

    def _diverged(self, each, pairs):
        self.histories.remove(each)
        self.differences += [
            f"seed {each.seed}: {name}\n    ours   {ours}\n    theirs {theirs}"
            for name, (ours, theirs) in list(pairs.items())[:2]
        ]


def unequal_effects(ours, theirs):
    """Return (ours, theirs) by name. Of two lists, only the items that the other lacks are shown."""
    unequal = {f"lookup of {time}": wrong for time, wrong in ours.wrong_lookups.items()}
    for name, mine in ours.log.items():
        other = theirs.log[name]
        if isinstance(mine, list) and mine != other:
            unequal[name] = [r for r in mine if r not in other], [r for r in other if r not in mine]
        elif mine != other:
            unequal[name] = mine, other
    return unequal


def compact_twice(comparison, old_ms):
    """Wait for two compaction passes over the fully compacted topics: the second removes expired tombstones."""
    sentinels = Write(((SENTINEL, b"1", old_ms), (SENTINEL, b"2", old_ms)), 0, old_ms, old_ms)
    seal = padding(random.Random(0), old_ms)
    for _ in range(2):
        for step in (sentinels, seal, seal):
            comparison.apply(lambda each, step=step: step if each.is_fully_compacted else None)
        for each in comparison.histories:
            for broker in comparison.brokers if each.is_fully_compacted else ():
                wait_until(
                    lambda broker=broker, each=each: broker.keys(each.topic).count(SENTINEL) == 1,
                    f"compaction of {each.topic}",
                )


def await_retention(brokers, topic, old_ms):
    """Wait until retention has deleted a record that was written after all others, so that it has seen them too."""
    for broker in brokers:
        broker.create({topic: {"retention.ms": "1000"}})
        broker.apply(topic, Write(((None, b"", old_ms),), 0, old_ms, old_ms))
    for broker in brokers:
        wait_until(lambda broker=broker: broker.start_offset(topic) == 1, "retention")


@pytest.mark.parametrize("seeds", CHUNKS)
def test_histories_leave_the_same_log(brokers, seeds):
    now_ms = int(time.time() * 1000)
    histories = [history(seed, now_ms) for seed in seeds]
    for broker in brokers:
        broker.close()  # a thread could inherit an earlier chunk's connection, idle past the broker's limit
        configs = UNTOUCHED | {broker.segment_config: str(SEGMENT_BYTES)}
        broker.create({each.topic: configs for each in histories})
    comparison = Comparison(brokers, histories)

    for number in range(STEPS):
        comparison.apply(lambda each, number=number: each.steps[number])
    before = comparison.compare("after the writes")

    for producer in range(2):
        comparison.apply(lambda each, number=producer: EndTransaction(number, (each.seed + number) % 2 == 0))
    accept_old = {"message.timestamp.before.max.ms": str(CENTURY_MS)}
    comparison.apply(lambda each: Configure(each.cleanup | accept_old))
    compact_twice(comparison, now_ms - 4 * HOUR_MS)
    await_retention(brokers, f"witness-{seeds[0]}", now_ms - 4 * HOUR_MS)
    after = comparison.compare("after the cleanup", WAIT_SECONDS_MAX)
    comparison.apply(lambda each: Trim(each.seed % 7 / 7) if each.is_fully_compacted else None)
    comparison.compare("after a trim into sparse batches")

    for broker in brokers:
        broker.delete(each.topic for each in histories)
    assert not comparison.differences, "\n".join(comparison.differences)
    # Lookups are checked against the log's records, because Apache Kafka's can return a trimmed record, and find
    # nothing behind a segment without timestamps, or a record without one. Otherwise it must follow the same rule.
    untrimmed = (each for each in before.values() if not each.log["start"])
    assert not [pair for each in untrimmed for pair in each.wrong_lookups.values() if pair[0][1] != -1]
    records = "records, isolation 0"
    shortened = [seed for seed in seeds if set(before[seed].log[records]) - set(after[seed].log[records])]
    assert len(shortened) > len(seeds) / 4, "too few cleanups removed anything for a comparison"
