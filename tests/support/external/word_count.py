"""A driver for the Kafka Streams application tests/interop/programs/WordCount.java, which also verifies its counts."""

import random
import subprocess
import time
from collections import Counter, defaultdict
from collections.abc import Iterable
from pathlib import Path

from confluent_kafka import Consumer, KafkaError, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource, NewTopic

from tests.support.external import apache_kafka

PROGRAM = Path(__file__).parents[2] / "interop" / "programs" / "WordCount.java"
WORDS = [f"word-{number}" for number in range(40)]
PARTITIONS = 4
SESSION_TIMEOUT_MS = 6_000
COUNT_TIMEOUT_S = 240.0
"""The timeout for counting all input. It is long because the application is slow to detect a lost instance."""


def compile_program(directory: Path) -> str:
    """Compile WordCount.java and return its class path."""
    return apache_kafka.compiled(PROGRAM, apache_kafka.streams_class_path(), directory)


def _configure(admin: AdminClient, group: str, session_timeout_ms: int, standbys: int) -> None:
    """Set the streams group configs that members of a classic group set on the client."""
    configs = {"streams.session.timeout.ms": session_timeout_ms, "streams.num.standby.replicas": standbys}
    entries = [
        ConfigEntry(name, str(value), incremental_operation=AlterConfigOpType.SET)
        for name, value in configs.items()
    ]
    resource = ConfigResource(ConfigResource.Type.GROUP, group, incremental_configs=entries)
    admin.incremental_alter_configs([resource])[resource].result(60)


class WordCount:
    """A WordCount application with its topics, instances and expected counts."""

    def __init__(
        self,
        directory: Path,
        class_path: str,
        bootstrap: str,
        name: str,
        protocol: str,
        *,
        standbys: int = 0,
        is_static: bool = False,
        session_timeout_ms: int = SESSION_TIMEOUT_MS,
        purge_interval_ms: int = 30_000,
    ) -> None:
        """Create the topics. `class_path` comes from `compile_program`, `protocol` is the group protocol,
        `standbys` is the number of standby replicas, and `is_static` gives each instance a `group.instance.id`.
        """
        directory.mkdir(parents=True, exist_ok=True)
        self.name = name
        self.sent: Counter[str] = Counter()
        self._directory = directory
        settings = {"group.protocol": protocol, "repartition.purge.interval.ms": purge_interval_ms}
        if protocol == "classic":
            settings |= {"session.timeout.ms": session_timeout_ms, "num.standby.replicas": standbys}
        self._settings = [f"{key}={value}" for key, value in settings.items()]
        self._instances: dict[int, subprocess.Popen[bytes]] = {}
        self._class_path = class_path
        self._is_static = is_static
        self.move_to(bootstrap)
        admin = AdminClient({"bootstrap.servers": bootstrap, "log_level": 0})
        topics = [NewTopic(topic, PARTITIONS) for topic in (f"{name}-in", f"{name}-out")]
        for future in admin.create_topics(topics).values():
            future.result(60)
        if protocol == "streams":
            _configure(admin, name, session_timeout_ms, standbys)

    def move_to(self, bootstrap: str) -> None:
        """Use this cluster for the input, the counts and the instances that start from now on."""
        self._bootstrap = bootstrap
        self._producer = Producer(
            {"bootstrap.servers": bootstrap, "enable.idempotence": True, "log_level": 0}
        )

    def log(self, instance: int) -> Path:
        """Return the path of the instance's log, which spans restarts."""
        return self._directory / f"instance-{instance}.log"

    def start(self, instance: int) -> None:
        """Start an instance, reusing its state directory."""
        identity = [f"group.instance.id=instance-{instance}"] if self._is_static else []
        with self.log(instance).open("ab") as log:
            self._instances[instance] = subprocess.Popen(
                [
                    *apache_kafka.QUICK_JAVA,
                    "-Xmx192m",
                    "-cp",
                    self._class_path,
                    "WordCount",
                    self._bootstrap,
                    self.name,
                    str(self._directory / f"state-{instance}"),
                    f"{self.name}-in",
                    f"{self.name}-out",
                    *self._settings,
                    *identity,
                ],
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
            )

    def kill(self, instance: int) -> None:
        """Kill an instance with SIGKILL."""
        process = self._instances.pop(instance)
        process.kill()
        process.wait(20)

    def shut_down(self, instance: int) -> None:
        """Stop an instance gracefully, with SIGTERM."""
        self._instances[instance].terminate()
        self._instances[instance].wait(120)
        del self._instances[instance]

    def stop(self) -> None:
        """Kill all instances that run."""
        for instance in tuple(self._instances):
            self.kill(instance)

    def send(self, lines: int, rng: random.Random) -> None:
        """Send lines of one to five words."""
        for _ in range(lines):
            words = rng.choices(WORDS, k=rng.randrange(1, 6))
            self.sent.update(words)
            self._producer.produce(f"{self.name}-in", " ".join(words))
            self._producer.poll(0)

    def flush(self) -> None:
        """Wait until all input is acknowledged."""
        assert self._producer.flush(COUNT_TIMEOUT_S) == 0

    def wait_for_first_count(self) -> None:
        """Wait for the first committed count."""
        deadline = time.monotonic() + COUNT_TIMEOUT_S
        reader = _Reader(self._bootstrap, f"{self.name}-out")
        try:
            while not reader.counts:
                assert time.monotonic() < deadline, self._logs()
                reader.read()
        finally:
            reader.close()

    def wait_counted(self) -> None:
        """Wait until all input is counted, and assert that each word was counted exactly once per occurrence."""
        self.flush()
        deadline = time.monotonic() + COUNT_TIMEOUT_S
        reader = _Reader(self._bootstrap, f"{self.name}-out")
        try:
            while sum(map(len, reader.counts.values())) < self.sent.total():
                reader.read()
                left = {
                    word: (len(reader.counts[word]), count)
                    for word, count in self.sent.items()
                    if len(reader.counts[word]) != count
                }
                assert time.monotonic() < deadline, (left, self._logs())
            reader.read()
        finally:
            reader.close()
        wrong = {
            word: counts
            for word, counts in reader.counts.items()
            if counts != list(range(1, self.sent[word] + 1))
        }
        assert not wrong, {word: _first_wrong(counts) for word, counts in wrong.items()}

    def _logs(self) -> str:
        logs = sorted(self._directory.glob("instance-*.log"))
        return "\n".join(f"{log.name}:\n{log.read_text(errors='replace')[-3000:]}" for log in logs)


def _first_wrong(counts: Iterable[int]) -> object:
    wrong = (pair for pair in enumerate(counts, 1) if pair[0] != pair[1])
    return next(wrong, "too few or too many")


class _Reader:
    """A read_committed consumer that collects the successive counts of each word."""

    def __init__(self, bootstrap: str, topic: str) -> None:
        self.counts: defaultdict[str, list[int]] = defaultdict(list)
        self._consumer = Consumer(
            {
                "bootstrap.servers": bootstrap,
                "group.id": "reader",
                "isolation.level": "read_committed",
                "enable.partition.eof": True,
                "log_level": 0,
            }
        )
        self._consumer.assign([TopicPartition(topic, at, 0) for at in range(PARTITIONS)])

    def read(self) -> None:
        """Read to the end of every partition, for at most five seconds."""
        at_end: set[int] = set()
        deadline = time.monotonic() + 5
        while len(at_end) < PARTITIONS and time.monotonic() < deadline:
            for message in self._consumer.consume(1000, timeout=0.2):
                error = message.error()
                if error is None:
                    self.counts[message.key().decode()].append(int(message.value()))
                elif error.code() == KafkaError._PARTITION_EOF:
                    at_end.add(message.partition())

    def close(self) -> None:
        self._consumer.close()
