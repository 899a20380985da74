"""A real broker process that tests can start, kill and restart."""

import os
import signal
import subprocess
import sys
import time
from base64 import b64encode
from collections.abc import Mapping
from pathlib import Path

import yaml

from tests.support.brokers import loop_guard
from tests.support.brokers.forked_broker import ForkedProcess, ForkServer
from tests.support.ports import free_ports

ROOT = Path(__file__).resolve().parents[3]

# Default cluster properties that keep tests fast.
FAST_TEST_PROPERTIES: dict[str, object] = {
    "auto_create_topics_enabled": True,
    "group_initial_rebalance_delay": 0,
    "group_topic_partitions": 3,
    "storage_min_free_bytes": 10 << 20,
    "log_segment_size_min": 1,
}


START_SECONDS_MAX = 120.0
"""The startup timeout, sized for a loaded machine. A broker that exits is detected immediately."""


class BrokerFailed(Exception):
    """The broker exited or timed out. The message includes the tail of its log."""


class BrokerProcess:
    """One `python -m engine.node` on free loopback ports, with its data under `directory`.

    The ports stay the same across restarts, so clients can reconnect. `prefix` is a wrapper command that
    execs the broker. Pass `forkable=False` to inspect the process's memory, limits or command line.
    With `guarded`, a blocking file operation on the event loop fails the test (`loop_guard`).
    """

    fork_server: ForkServer | None = None
    """Set for a pytest session, and never for a benchmark."""

    def __init__(
        self,
        directory: Path,
        *,
        cluster: Mapping[str, object] | None = None,
        node: Mapping[str, object] | None = None,
        environment: Mapping[str, str] | None = None,
        arguments: tuple[str, ...] = (),
        prefix: tuple[str, ...] = (),
        address: str = "127.0.0.1",
        registry: Mapping[str, object] | None = None,
        proxy: Mapping[str, object] | None = None,
        proxy_client: Mapping[str, object] | None = None,
        forkable: bool = True,
        guarded: bool = False,
    ) -> None:
        """Write the broker's configuration files.

        `registry` is the `schema_registry` section without its listener; None disables the Schema Registry.
        `proxy` and `proxy_client` configure the HTTP Proxy likewise.
        """
        self.directory = directory
        self.directory.mkdir(parents=True, exist_ok=True)
        self.address = address
        ports = free_ports(5)
        self.kafka_port, self.admin_port, self.rpc_port, self.registry_port, self.proxy_port = ports
        self.data_directory = directory / "data"
        self.log_path = directory / "broker.log"
        self.config_path = directory / "redpanda.yaml"
        self.environment = {**os.environ, "PYTHONPATH": str(ROOT), **(environment or {})}
        self._guarded = guarded
        self.arguments = arguments
        self.prefix = prefix
        self.forkable = forkable
        self.process: subprocess.Popen[bytes] | ForkedProcess | None = None
        self._log_offset = 0
        document = {
            "redpanda": {
                "data_directory": str(self.data_directory),
                "node_id": 0,
                "crash_loop_limit": 1_000_000,  # tests kill brokers on purpose
                "kafka_api": [{"address": address, "port": self.kafka_port}],
                "admin": [{"address": address, "port": self.admin_port}],
                "rpc_server": {"address": address, "port": self.rpc_port},
                **(node or {}),
            }
        }
        if registry is not None:
            listener = {"address": address, "port": self.registry_port}
            document["schema_registry"] = {"schema_registry_api": [listener], **registry}
        if proxy is not None:
            document["pandaproxy"] = {
                "pandaproxy_api": [{"address": address, "port": self.proxy_port}],
                **proxy,
            }
            document["pandaproxy_client"] = dict(proxy_client or {})
        self.config_path.write_text(yaml.safe_dump(document))
        (directory / ".bootstrap.yaml").write_text(
            yaml.safe_dump({**FAST_TEST_PROPERTIES, **(cluster or {})})
        )

    def add_listener(self, name: str, port: int, method: str = "none") -> None:
        """Add a Kafka listener whose authentication_method is `method`. Call this before starting."""
        document = yaml.safe_load(self.config_path.read_text())
        entry = {"name": name, "address": self.address, "port": port, "authentication_method": method}
        document["redpanda"]["kafka_api"].append(entry)
        self.config_path.write_text(yaml.safe_dump(document))

    def open_registry(self) -> None:
        """Let the Schema Registry accept anonymous requests although Kafka clients log in. Call this before starting."""
        document = yaml.safe_load(self.config_path.read_text())
        document["schema_registry"]["schema_registry_api"][0]["authentication_method"] = "none"
        self.config_path.write_text(yaml.safe_dump(document))

    @property
    def bootstrap(self) -> str:
        """`host:port` of the Kafka listener."""
        return f"{self.address}:{self.kafka_port}"

    @property
    def admin_url(self) -> str:
        return f"http://{self.address}:{self.admin_port}"

    @property
    def first_user_headers(self) -> dict[str, str]:
        """The HTTP Basic credentials of RP_BOOTSTRAP_USER; empty if it is not set."""
        login = self.environment.get("RP_BOOTSTRAP_USER", "")
        for mechanism in ("SCRAM-SHA-256", "SCRAM-SHA-512"):
            login = login.removesuffix(f":{mechanism}")
        return {"Authorization": f"Basic {b64encode(login.encode()).decode()}"} if login else {}

    @property
    def registry_url(self) -> str:
        return f"http://{self.address}:{self.registry_port}"

    @property
    def proxy_url(self) -> str:
        return f"http://{self.address}:{self.proxy_port}"

    @property
    def pid(self) -> int:
        assert self.process is not None
        return self.process.pid

    def start(self, timeout_seconds: float = START_SECONDS_MAX) -> BrokerProcess:
        """Start the broker and wait until it logs that it is ready. Raises BrokerFailed with the log's tail."""
        self.spawn()
        try:
            self.wait_ready(timeout_seconds)
        except BrokerFailed:
            self.kill()
            raise
        return self

    def spawn(self) -> None:
        """Start the process without waiting for it to be ready."""
        arguments = ["--redpanda-cfg", str(self.config_path), *self.arguments]
        server = self.fork_server if self.forkable and not self.prefix else None
        environment = loop_guard.guarded_environment(self.environment, always=self._guarded)
        with self.log_path.open("ab") as log:
            self._log_offset = log.tell()
            if server is not None and server.supports(self.environment):
                self.process = server.spawn(arguments, self.directory, environment, self.log_path)
                return
            self.process = subprocess.Popen(
                [*self.prefix, sys.executable, "-m", "engine.node", *arguments],
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                cwd=self.directory,
                env=environment,
                start_new_session=True,
            )

    def wait_ready(self, timeout_seconds: float) -> None:
        """Wait for the ready line of the last `spawn`. Raises BrokerFailed; the process stays as it is."""
        assert self.process is not None
        deadline = time.monotonic() + timeout_seconds
        while time.monotonic() < deadline:
            if "redpanda ready" in self.log():
                return
            if self.process.poll() is not None:
                raise BrokerFailed(f"the broker ended with {self.process.returncode}\n{self.log_tail()}")
            time.sleep(0.01)
        raise BrokerFailed(f"the broker was not ready after {timeout_seconds} s\n{self.log_tail()}")

    def log(self) -> str:
        """Return the log output since the last `spawn`."""
        if not self.log_path.exists():
            return ""
        with self.log_path.open("rb") as log:
            log.seek(self._log_offset)
            return log.read().decode(errors="replace")

    def log_tail(self, lines: int = 30) -> str:
        if not self.log_path.exists():
            return ""
        return "\n".join(self.log_path.read_text(errors="replace").splitlines()[-lines:])

    def signal(self, number: int) -> None:
        os.kill(self.pid, number)

    def kill(self) -> None:
        """Kill the broker with SIGKILL and wait for it. Does nothing if it is not running."""
        if self.process is None:
            return
        if self.process.poll() is None:
            self.process.kill()
        self.process.wait(10)

    def stop(self, timeout_seconds: float = 20) -> int:
        """Shut the broker down with SIGTERM and return its exit code. Use SIGKILL if it hangs."""
        if self.process is None:
            return 0
        if self.process.poll() is None:
            self.signal(signal.SIGTERM)
        try:
            return self.process.wait(timeout_seconds)
        except subprocess.TimeoutExpired:
            self.kill()
            raise BrokerFailed(f"no end {timeout_seconds} s after SIGTERM\n{self.log_tail()}") from None

    def settle_storage(self) -> None:
        """Restart cleanly, so that everything stored so far is in its segment and covered by a checkpoint.

        Call it before damaging the files of a running or killed broker. Otherwise the result depends on whether
        a periodic checkpoint came first.
        """
        assert self.stop() == 0, self.log_tail()
        self.start()

    def rss_bytes(self) -> int:
        """Resident memory of the broker."""
        assert not isinstance(self.process, ForkedProcess), "pass forkable=False to measure memory"
        for line in Path(f"/proc/{self.pid}/status").read_text().splitlines():
            if line.startswith("VmRSS:"):
                return int(line.split()[1]) * 1024
        raise BrokerFailed("the broker is gone")

    def __enter__(self) -> BrokerProcess:
        return self.start()

    def __exit__(self, *_: object) -> None:
        self.kill()
