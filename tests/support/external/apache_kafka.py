"""A real Apache Kafka (one KRaft node) for tests and benchmarks, its jars resolved by Maven coordinates."""

import os
import shutil
import signal
import socket
import subprocess
import time
import uuid
from base64 import urlsafe_b64encode
from collections.abc import Mapping, Sequence
from pathlib import Path

from tests.support.cache import locked
from tests.support.ports import free_ports

VERSION = "4.4.0"
STREAMS_VERSION = "4.4.0"

_POM = """<project xmlns="http://maven.apache.org/POM/4.0.0"><modelVersion>4.0.0</modelVersion>
<groupId>local</groupId><artifactId>apache-kafka</artifactId><version>1</version>
<dependencies><dependency><groupId>org.apache.kafka</groupId><artifactId>{artifact}</artifactId>
<version>{version}</version></dependency>{more}</dependencies></project>
"""
_LOG = """<dependency><groupId>org.slf4j</groupId><artifactId>slf4j-simple</artifactId><version>1.7.36</version></dependency>"""


USER, PASSWORD = "app", "app-secret"
SCRAM = "SCRAM-SHA-256"
ADD_SCRAM_USER = ("--add-scram", f"{SCRAM}=[name={USER},password={PASSWORD}]")
"""The `format_arguments` of a node whose `secured_listener` uses SCRAM."""


def missing() -> str | None:
    """Return the reason why Apache Kafka cannot run here, or None."""
    for tool in ("java", "mvn"):
        if shutil.which(tool) is None:
            return f"Apache Kafka needs {tool}, which is not installed"
    return None


def libraries() -> Path:
    """The folder with Kafka's jars, resolved on first use into the test cache."""
    return _resolved("apache-kafka", "kafka_2.13")


def tools_class_path() -> str:
    """Return the class path of Kafka's command line tools, such as ``org.apache.kafka.tools.AclCommand``."""
    return f"{_resolved('apache-kafka-tools', 'kafka-tools')}/*:{libraries()}/*"


def streams_class_path() -> str:
    """Return the class path of a Kafka Streams application that logs to stderr."""
    return f"{_resolved('kafka-streams', 'kafka-streams', version=STREAMS_VERSION, more=_LOG)}/*"


QUICK_JAVA = (
    "java",
    "-XX:TieredStopAtLevel=1",
    "-XX:+UseSerialGC",
    "-XX:-UsePerfData",
    "-XX:+UnlockDiagnosticVMOptions",
    "-XX:-BytecodeVerificationRemote",
)
"""A Java command for short-lived programs: it trades peak performance for a cheap start."""
STOCK_JAVA = ("java",)
"""A Java command with the default compilers and garbage collector, for benchmarks."""


def compiled(program: Path, class_path: str, directory: Path) -> str:
    """Compile a single-file Java program and return the class path to run it with."""
    return compiled_together([program], class_path, directory)


def compiled_together(programs: Sequence[Path], class_path: str, directory: Path) -> str:
    """Compile single-file Java programs in one compiler run and return the class path to run them with."""
    javac = ["javac", *(f"-J{flag}" for flag in QUICK_JAVA[1:]), "-proc:none"]
    subprocess.run([*javac, "-cp", class_path, "-d", directory, *programs], check=True, timeout=120)
    return f"{class_path}:{directory}"


def _resolved(name: str, artifact: str, *, version: str = VERSION, more: str = "") -> Path:
    with locked(name) as cache:
        home = cache / f"{name}-{version}"
        complete = home / "complete"
        if not complete.exists():
            home.mkdir(exist_ok=True)
            (home / "pom.xml").write_text(_POM.format(artifact=artifact, version=version, more=more))
            command = [
                "mvn",
                "-q",
                "-B",
                "dependency:copy-dependencies",
                f"-DoutputDirectory={home / 'libs'}",
            ]
            subprocess.run(command, cwd=home, check=True, timeout=600)
            complete.touch()
        return home / "libs"


def cluster_id() -> str:
    """Return a random cluster ID. It never starts with a dash, which the storage tool would parse as an option."""
    return "c" + urlsafe_b64encode(uuid.uuid4().bytes).decode()[1:22]


def secured_listener(directory: Path, mechanism: str = "PLAIN") -> dict[str, object]:
    """Return the settings of a SASL_SSL listener named TLS, for the files of `write_server_files`."""
    module = "plain.PlainLoginModule" if mechanism == "PLAIN" else "scram.ScramLoginModule"
    login = f'username="{USER}" password="{PASSWORD}" user_{USER}="{PASSWORD}"'
    return {
        "ssl.keystore.type": "PEM",
        "ssl.keystore.location": directory / "node.pem",
        "ssl.truststore.type": "PEM",
        "ssl.truststore.location": directory / "ca.crt",
        "sasl.enabled.mechanisms": mechanism,
        "sasl.mechanism.inter.broker.protocol": mechanism,
        f"listener.name.tls.{mechanism.lower()}.sasl.jaas.config": f"org.apache.kafka.common.security.{module} required {login};",
    }


class ApacheKafka:
    """A combined broker and controller on loopback, with its data under `directory`.

    For a multi-node cluster, `controllers` maps each node ID to its controller port, and all nodes share the
    ID `cluster`. Benchmarks must pass `java=STOCK_JAVA`.
    """

    def __init__(
        self,
        directory: Path,
        settings: Mapping[str, object] | None = None,
        heap: str = "1g",
        *,
        node_id: int = 1,
        controllers: Mapping[int, int] | None = None,
        cluster: str | None = None,
        java: Sequence[str] = QUICK_JAVA,
        format_arguments: Sequence[str] = (),
    ) -> None:
        self.directory = directory
        directory.mkdir(parents=True, exist_ok=True)
        self.kafka_port, controller_port = free_ports(2)
        controllers = controllers or {node_id: controller_port}
        controller = controllers[node_id]
        voters = ",".join(f"{node}@127.0.0.1:{port}" for node, port in controllers.items())
        self.heap = heap
        self.java = java
        self.format_arguments = format_arguments
        self.cluster = cluster or cluster_id()
        self.log_path = directory / "kafka.log"
        self.environment = dict(os.environ)
        self.taskset: tuple[str, ...] = ()
        properties: dict[str, object] = {
            "process.roles": "broker,controller",
            "node.id": node_id,
            "controller.quorum.voters": voters,
            "listeners": f"PLAINTEXT://127.0.0.1:{self.kafka_port},CONTROLLER://127.0.0.1:{controller}",
            "advertised.listeners": f"PLAINTEXT://127.0.0.1:{self.kafka_port}",
            "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT",
            "controller.listener.names": "CONTROLLER",
            "log.dirs": directory / "data",
            "offsets.topic.replication.factor": 1,
            "offsets.topic.num.partitions": 3,
            "transaction.state.log.replication.factor": 1,
            "transaction.state.log.min.isr": 1,
            "share.coordinator.state.topic.replication.factor": 1,
            "share.coordinator.state.topic.min.isr": 1,
            "group.initial.rebalance.delay.ms": 0,
            # Assign partitions in the heartbeat that changes the group, not later on another thread.
            "group.consumer.assignment.interval.ms": 0,
            "group.consumer.assignor.offload.enable": "false",
            "group.share.assignment.interval.ms": 0,
            "group.share.assignor.offload.enable": "false",
            "group.streams.initial.rebalance.delay.ms": 0,
            "group.streams.assignment.interval.ms": 0,
            "group.streams.assignor.offload.enable": "false",
            "auto.create.topics.enable": "false",
            **(settings or {}),
        }
        self.properties = directory / "server.properties"
        self.properties.write_text("".join(f"{key}={value}\n" for key, value in properties.items()))
        self.process: subprocess.Popen[bytes] | None = None

    @property
    def bootstrap(self) -> str:
        """`host:port` of the Kafka listener."""
        return f"127.0.0.1:{self.kafka_port}"

    def add_listener(self, name: str, port: int, protocol: str) -> None:
        """Add a listener with a protocol such as SASL_SSL. Call this before starting.

        Per-listener settings start with ``listener.name.`` and the lowercase name.
        """
        lines = []
        for line in self.properties.read_text().splitlines():
            if line.startswith(("listeners=", "advertised.listeners=")):
                line += f",{name}://127.0.0.1:{port}"
            elif line.startswith("listener.security.protocol.map="):
                line += f",{name}:{protocol}"
            lines.append(line)
        self.properties.write_text("\n".join(lines) + "\n")

    def _java(self, main: str, *arguments: str) -> list[str]:
        classpath = f"{libraries()}/*"
        return [
            *self.taskset,
            *self.java,
            f"-Xms{self.heap}",
            f"-Xmx{self.heap}",
            "-cp",
            classpath,
            main,
            *arguments,
        ]

    def start(self, timeout_seconds: float = 90) -> ApacheKafka:
        """Start the broker, formatting its storage on first use, and wait until it accepts connections."""
        if not (self.directory / "data" / "meta.properties").exists():
            command = self._java(
                "kafka.tools.StorageTool",
                "format",
                *("-t", self.cluster),
                *("-c", str(self.properties)),
                *("--feature", "share.version=1"),
                *self.format_arguments,
            )
            subprocess.run(command, check=True, capture_output=True, timeout=120)
        with self.log_path.open("ab") as log:
            self.process = subprocess.Popen(
                self._java("kafka.Kafka", str(self.properties)),
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                env=self.environment,
                start_new_session=True,
            )
        deadline = time.monotonic() + timeout_seconds
        while time.monotonic() < deadline:
            if self.process.poll() is not None:
                break
            with socket.socket() as probe:
                probe.settimeout(1)
                if probe.connect_ex(("127.0.0.1", self.kafka_port)) == 0:
                    return self
            time.sleep(0.1)
        self.kill()
        raise RuntimeError(
            f"Apache Kafka did not start:\n{self.log_path.read_text(errors='replace')[-4000:]}"
        )

    def kill(self) -> None:
        """Kill the broker with SIGKILL and wait for it."""
        if self.process is not None:
            if self.process.poll() is None:
                os.killpg(self.process.pid, signal.SIGKILL)
            self.process.wait(20)

    def __enter__(self) -> ApacheKafka:
        return self.start()

    def __exit__(self, *_: object) -> None:
        self.kill()
