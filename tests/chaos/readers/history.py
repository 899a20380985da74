"""Runs real `produce` and `consume` processes through a scenario, and finds the records that a reader skipped or repeated."""

import contextlib
import signal
import subprocess
import tempfile
import threading
import time
from collections import Counter

from tests.chaos.readers.scenario import RECORDS, Scenario
from tests.chaos.readers.verdict import LAYOUT, Outcome
from tests.support.brokers.local_cluster import RPK, LocalCluster
from tests.support.waiting import WAIT_SECONDS_MAX

STALL_S = 1.5
"""A step is taken early once the reader has printed nothing for this long."""
FOLLOW_S = 45.0
"""A following reader has missed what it does not print within this time after its last record."""


class Command:
    """A process whose stdout is read byte by byte, so that nothing leaves the pipe without being counted."""

    def __init__(self, cluster: LocalCluster, *arguments: str, stdin: str = "") -> None:
        self.lines: list[str] = []
        self.is_stopped = False
        self._stderr = tempfile.TemporaryFile("w+")  # noqa: SIM115 - closed by `end`
        self.process = subprocess.Popen(
            [RPK, "topic", *arguments], env=cluster.environment, bufsize=0,
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=self._stderr,
        )  # fmt: skip
        with self.process.stdin:
            self.process.stdin.write(stdin.encode())
        self.closes_pipe = False
        self._thread = threading.Thread(target=self._read, daemon=True)
        self._thread.start()

    def _read(self) -> None:
        with self.process.stdout as pipe:
            while not self.closes_pipe and (line := pipe.readline()):
                self.lines.append(line.decode().strip())

    @property
    def is_running(self) -> bool:
        return self.process.poll() is None

    def stop(self, number: int) -> None:
        if not self.is_stopped:  # a second signal skips the commit
            self.is_stopped = True
            self.process.send_signal(number)

    def end(self) -> None:
        try:
            self.process.wait(2 * WAIT_SECONDS_MAX)
        finally:
            self.process.kill()
            self._thread.join(WAIT_SECONDS_MAX)
            if not self._stderr.closed:
                with self._stderr as file:
                    file.seek(0)
                    self.stderr = file.read()


class History:
    """One scenario on a healthy cluster. Its public methods without a result are the scenario's steps."""

    def __init__(self, cluster: LocalCluster, scenario: Scenario, name: str) -> None:
        self._cluster, self._scenario, self._name = cluster, scenario, name
        self._traits, self._topics = scenario.traits, [f"{name}-0"]
        self._producers: list[Command] = []
        self._readers: list[Command] = []
        self._trimmed: set[str] = set()
        self._victim = "0"

    def run(self) -> list[str]:
        """Return what is wrong."""
        try:
            return self._run()
        finally:
            for command in (*self._producers, *self._readers):
                command.process.kill()
                command.end()

    def _run(self) -> list[str]:
        self._create(self._topics[0], self._scenario.partitions)
        if "transaction" in self._traits:
            self._abort_a_transaction()
        self._produce(RECORDS).end()
        reader = self._consume()
        for point, step in self._scenario.steps:
            self._wait(
                lambda point=point: len(reader.lines) >= point, STALL_S if reader.lines or not point else 5
            )
            getattr(self, step)()
            if "range" not in self._traits or step in ("add_partition", "start"):
                self._produce(12)
        for producer in self._producers:
            producer.end()
        is_cut_short = reader.is_stopped or reader.closes_pipe
        # A range is resolved at the start, and a later run drains a group.
        due = self._acknowledged(self._producers[:1] if "range" in self._traits else self._producers)
        if "range" not in self._traits:
            self._wait(lambda: due <= self._delivered().keys(), FOLLOW_S)
            for each in self._readers:
                each.stop(signal.SIGTERM)
        for each in self._readers:
            each.end()
        overdue = due - self._delivered().keys()
        if "group" in self._traits:
            self._consume("range").end()
        return Outcome(
            is_group="group" in self._traits,
            is_cut_short=is_cut_short,
            acknowledged=self._acknowledged(self._producers),
            trimmed=self._trimmed,
            overdue=overdue,
            delivered=self._delivered(),
            ends=[(each.process.returncode, each.stderr) for each in self._readers],
        ).faults()

    def _acknowledged(self, producers: list[Command]) -> set[str]:
        return {line for each in producers for line in each.lines} - self._trimmed

    def _delivered(self) -> Counter[str]:
        return Counter(line for each in self._readers for line in list(each.lines))

    def _wait(self, condition, stall_s: float) -> None:
        """Wait for a condition, for the readers' exit, or until they have printed nothing for `stall_s`."""
        count, since = -1, 0.0
        while not condition() and any(each.is_running for each in self._readers):
            if (now := self._delivered().total()) != count:
                count, since = now, time.monotonic()
            elif time.monotonic() - since > stall_s:
                return
            time.sleep(0.005)

    def _create(self, topic: str, partitions: int) -> None:
        self._cluster.rpk("topic", "create", topic, "-p", str(partitions), "-r", str(self._scenario.brokers))

    def _produce(self, count: int) -> Command:
        number = len(self._producers)
        flags = (
            ("--transactional-id", f"{self._name}-{number}")
            if "transaction" in self._traits and not number
            else ()
        )
        lines = "".join(f"{number}-{index} {number}-{index}\n" for index in range(count))
        topic = self._topics[-1]
        producer = Command(
            self._cluster, "produce", topic, "-f", r"%k %v\n", "-o", LAYOUT, *flags, stdin=lines
        )
        self._producers.append(producer)
        return producer

    def _abort_a_transaction(self) -> None:
        flags = ("-f", r"%k %v\n", "--transactional-id", self._name)
        self._cluster.rpk(
            "topic", "produce", self._topics[0], *flags, stdin="a aborted\nmalformed\n", expected=1
        )

    def _consume(self, *more_traits: str) -> Command:
        flags = {
            "group": ("-g", self._name),
            "exec": ("--exec", "cat && sleep 0.05"),
            "regex": ("--regex",),
            "range": ("-o", ":end"),
            "transaction": (),
        }
        words = [word for trait in dict.fromkeys((*self._traits, *more_traits)) for word in flags[trait]]
        topic = f"{self._name}-.*" if "regex" in self._traits else self._topics[0]
        self._readers.append(Command(self._cluster, "consume", topic, "-f", LAYOUT, *words))
        return self._readers[-1]

    # ---- steps

    def pause(self) -> None:
        self._cluster.rpk("container", "pause", self._victim)

    def resume(self) -> None:
        self._cluster.rpk("container", "resume", self._victim)
        self._cluster.wait_until_healthy("the cluster does not recover from a pause")

    def kill(self) -> None:
        self._cluster.rpk("container", "kill", self._victim)

    def start(self) -> None:
        self._cluster.rpk("container", "start")
        self._cluster.wait_until_healthy("the cluster does not recover from a restart")

    def move_leader(self) -> None:
        target = (self._cluster.leader(self._topics[0], 0) + 1) % self._scenario.brokers
        # A follower that has just returned may refuse.
        self._cluster.rpk(
            "cluster", "partitions", "transfer-leadership", self._topics[0], "-p", f"0:{target}", expected=None
        )  # fmt: skip

    def add_partition(self) -> None:
        self._cluster.rpk("topic", "add-partitions", self._topics[-1], "--num", "3")

    def create_topic(self) -> None:
        self._topics.append(f"{self._name}-{len(self._topics)}")
        self._create(self._topics[-1], 2)

    def trim(self) -> None:
        """Delete the start of a partition. A reader that was among its records reads them all, or fails."""
        topic = self._topics[0]
        rows = self._cluster.rpk("topic", "consume", topic, "-p", "0", "-o", ":end", "-f", LAYOUT).stdout
        if doomed := rows.splitlines()[:5]:
            self._trimmed.update(doomed)
            start = int(doomed[-1].split()[-1]) + 1
            self._cluster.rpk("topic", "trim-prefix", topic, "-p", "0", "-o", str(start), "--yes")

    def join(self) -> None:
        self._consume()

    def signal(self) -> None:
        with contextlib.suppress(ProcessLookupError):
            self._readers[0].stop(signal.SIGTERM)

    def close_pipe(self) -> None:
        self._readers[0].closes_pipe = True
