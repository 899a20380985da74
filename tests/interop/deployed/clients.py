"""The client versions that applications have deployed, and how to build the driver of each.

Every driver has the same command line, for a topic with three partitions:

- `produce BOOTSTRAP TOPIC CODEC` sends the lines `TIMESTAMP KEY VALUE` of its input, partitioned by key.
- `consume BOOTSTRAP TOPIC GROUP` reads in a group, from the earliest offset and with read_committed if it can.
- `seek BOOTSTRAP TOPIC TIMESTAMP` reads every partition from that time on.

The last two print `PARTITION,OFFSET,TIMESTAMP,KEY,VALUE`, with key and value in hex, until their input ends.
"""

import shutil
import subprocess
import sys
from dataclasses import dataclass
from importlib import metadata
from pathlib import Path

import pytest

from tests.support.cache import conda_environment, locked
from tests.support.external import apache_kafka, maven
from tests.support.external.packages import go_module_with, node_modules

HERE = Path(__file__).parent
GZIP = ("none", "gzip")
BEFORE_ZSTD = (*GZIP, "snappy", "lz4")
ALL_CODECS = (*BEFORE_ZSTD, "zstd")


@dataclass(frozen=True)
class Client:
    """A version of a library. Its limits are its own: the tests check that it has them with Apache Kafka too."""

    library: str
    version: str
    codecs: tuple[str, ...]
    delivers_aborted: bool = False
    """Whether it delivers the aborted records of compressed batches despite read_committed."""
    delivers_markers: bool = False
    seeks_by_time: bool = True
    resets_offsets: bool = True
    """Whether it can start without a committed offset. Otherwise it needs ListOffsets v0, which Kafka 4.0 removed."""
    parses_empty_batches: bool = True
    """Whether it reads consecutive batches without records, which only Apache Kafka returns."""
    passes_trailing_markers: bool = True
    """Whether it advances past a fetch of only markers. Otherwise it repeats the fetch until a record follows."""
    passes_trailing_gaps: bool = True
    """Whether it advances to a batch's last offset. Otherwise it refetches a gap until a record follows it."""

    def __str__(self):
        return f"{self.library}-{self.version}"

    def build(self, directory):
        """Install the library on first use, build its driver in `directory`, and return the command."""
        return _BUILDERS[self.library](self.version, directory)


_NO_TRANSACTIONS = {"delivers_aborted": True, "delivers_markers": True}
_KAFKA_GO = {**_NO_TRANSACTIONS, "parses_empty_batches": False}
CLIENTS = (
    Client("sarama", "1.23.1", BEFORE_ZSTD),
    Client("sarama", "1.37.2", BEFORE_ZSTD),
    Client("sarama", "1.62.0", ALL_CODECS),
    Client("kafka-go", "0.3.4", BEFORE_ZSTD, **_KAFKA_GO, passes_trailing_gaps=False),
    Client("kafka-go", "0.4.38", BEFORE_ZSTD, **_KAFKA_GO),
    Client("kafka-go", "0.4.51", BEFORE_ZSTD, **_KAFKA_GO),
    Client("java", "2.3.0", ALL_CODECS),
    Client("java", "3.2.3", ALL_CODECS),
    Client("java", apache_kafka.VERSION, ALL_CODECS),
    Client("librdkafka", "1.3.0", BEFORE_ZSTD, delivers_aborted=True, resets_offsets=False),
    Client("librdkafka", "1.9.2", ALL_CODECS),
    Client("librdkafka", metadata.version("confluent-kafka"), ALL_CODECS),
    Client("kafka-python", "1.4.6", GZIP, **_NO_TRANSACTIONS),
    Client("kafka-python", "2.0.2", GZIP, **_NO_TRANSACTIONS),
    Client("kafka-python", metadata.version("kafka-python"), (*GZIP, "zstd")),
    Client(
        "kafkajs",
        "1.11.0",
        GZIP,
        seeks_by_time=False,
        passes_trailing_markers=False,
        passes_trailing_gaps=False,
    ),
    Client("kafkajs", "1.16.0", GZIP),
    Client("kafkajs", "2.2.4", GZIP),
)


def _go(module, version, source, directory):
    (directory / "client.go").write_text(source)
    shutil.copy(HERE / "driver.go", directory)
    home = go_module_with(f"{module.rpartition('/')[2]}-{version}", f"{module}@v{version}")
    command = ["go", "build", "-mod=mod", "-o", directory / "driver", *directory.glob("*.go")]
    with locked(home.name):  # the first build adds the modules of the codecs
        subprocess.run(command, cwd=home, check=True, timeout=600)
    return [directory / "driver"]


def _sarama(version, directory):
    current = "github.com/IBM/sarama"
    module = current if int(version.split(".")[1]) >= 40 else "github.com/Shopify/sarama"
    return _go(module, version, (HERE / "sarama.go").read_text().replace(current, module), directory)


def _kafka_go(version, directory):
    return _go("github.com/segmentio/kafka-go", version, (HERE / "kafka_go.go").read_text(), directory)


def _java(version, directory):
    if reason := apache_kafka.missing():
        pytest.skip(reason)
    jars = maven.jars(f"org.apache.kafka:kafka-clients:{version}", maven.LOG_TO_STDERR)
    class_path = apache_kafka.compiled(HERE / "Driver.java", f"{jars}/*", directory)
    return [*apache_kafka.QUICK_JAVA, "-Xmx256m", "-cp", class_path, "Driver"]


def _python(package, version, driver):
    if version == metadata.version(package):
        return [sys.executable, HERE / driver]
    python = conda_environment("python-3.7", "python=3.7", "pip") / "python"
    if not python.exists():
        pytest.skip("micromamba could not install Python 3.7")
    with locked(package) as cache:
        home = cache / f"{package}-{version}"
        if not (home / "complete").exists():
            install = ["install", "--quiet", "--only-binary=:all:", "--upgrade", f"--target={home}"]
            subprocess.run([python, "-m", "pip", *install, f"{package}=={version}"], check=True, timeout=300)
            (home / "complete").touch()
    return ["env", f"PYTHONPATH={home}", python, HERE / driver]


def _kafkajs(version, _directory):
    return ["node", HERE / "kafkajs.mjs", node_modules(f"kafkajs-{version}", f"kafkajs@{version}")]


_BUILDERS = {
    "sarama": _sarama,
    "kafka-go": _kafka_go,
    "java": _java,
    "librdkafka": lambda version, _: _python("confluent-kafka", version, "librdkafka_driver.py"),
    "kafka-python": lambda version, _: _python("kafka-python", version, "kafka_python_driver.py"),
    "kafkajs": _kafkajs,
}
