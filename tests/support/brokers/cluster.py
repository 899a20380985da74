"""Several broker processes that form one cluster."""

import json
import time
import urllib.error
import urllib.request
from collections.abc import Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import yaml
from confluent_kafka import KafkaException
from confluent_kafka.admin import AdminClient, NewTopic

from tests.support.brokers.broker import BrokerProcess
from tests.support.waiting import wait_until

SHARD_PORT_STRIDE = 10_000


def create_topic(cluster: ClusterProcesses, name: str, partitions: int, config: Mapping[str, str]) -> None:
    """Create a topic with three replicas, retrying because the controller leader may change on a loaded host."""
    admin = AdminClient({"bootstrap.servers": cluster.bootstrap})

    def is_there() -> bool:
        try:
            admin.create_topics([NewTopic(name, partitions, 3, config=dict(config))])[name].result(60)
        except KafkaException as error:
            return bool(error.args[0].name() == "TOPIC_ALREADY_EXISTS")
        return True

    wait_until(is_there)


class ClusterProcesses:
    """A cluster whose initial brokers have node IDs 0 to `count` - 1, and are the seed servers of brokers
    added later.
    """

    def __init__(
        self,
        directory: Path,
        count: int = 3,
        *,
        cluster: Mapping[str, object] | None = None,
        prefix: tuple[str, ...] = (),
        racks: Sequence[str] = (),
        environment: Mapping[str, str] | None = None,
        registry: Mapping[str, object] | None = None,
        proxy: Mapping[str, object] | None = None,
        shards: int = 1,
    ) -> None:
        """Configure the initial brokers. `racks` is indexed by node ID; `registry` and `proxy` are passed to
        `BrokerProcess`. With two `shards`, each broker is a host, and its node ID is that of its first shard.
        """
        self._shards = shards
        self._registry = registry
        self._proxy = proxy
        self._directory = directory
        self._prefix = prefix
        self._environment = environment
        self._joined: dict[int, int] = {}
        self._cluster = dict(cluster or {})
        self.brokers = [
            self._create_broker(at, {"node_id": at, "rack": racks[at] if racks else None})
            for at in range(count)
        ]
        self._seeds = [{"host": self._listener(broker)} for broker in self.brokers]
        for broker in self.brokers:
            self._set_seed_servers(broker)

    def _create_broker(self, at: int, node: Mapping[str, object]) -> BrokerProcess:
        address = "127.0.0.1"
        arguments: tuple[str, ...] = ()
        if self._shards > 1:
            # The second shard's ports lie above the range of `free_ports`, on an address that nothing else uses.
            address = f"127.0.2.{at + 1}"
            arguments = (
                f"--smp={self._shards}",
                "--overprovisioned",
                f"--shard-port-stride={SHARD_PORT_STRIDE}",
            )
        return BrokerProcess(
            self._directory / f"node-{at}",
            cluster=self._cluster,
            node=node,
            prefix=self._prefix,
            environment=self._environment,
            registry=self._registry,
            proxy=self._proxy,
            address=address,
            arguments=arguments,
            forkable=self._shards == 1,
        )

    @staticmethod
    def _listener(broker: BrokerProcess) -> dict[str, object]:
        return {"address": broker.address, "port": broker.rpc_port}

    def _set_seed_servers(self, broker: BrokerProcess) -> None:
        document = yaml.safe_load(broker.config_path.read_text())
        document["redpanda"]["seed_servers"] = self._seeds
        document["redpanda"]["advertised_rpc_api"] = self._listener(broker)
        broker.config_path.write_text(yaml.safe_dump(document))

    def start(self) -> ClusterProcesses:
        """Start all initial brokers at once and wait until each is ready."""
        with ThreadPoolExecutor(len(self.brokers)) as pool:
            for started in [pool.submit(broker.start) for broker in self.brokers]:
                started.result()
        return self

    def __enter__(self) -> ClusterProcesses:
        return self.start()

    def __exit__(self, *_error: object) -> None:
        self.stop()

    def make_joiner(self) -> BrokerProcess:
        """Configure a broker that will join the cluster, without starting it."""
        broker = self._create_broker(len(self.brokers), {"node_id": None})
        self._set_seed_servers(broker)
        self.brokers.append(broker)
        return broker

    def add(self) -> BrokerProcess:
        """Start a broker without a node ID that joins through the seed servers."""
        broker = self.make_joiner()
        broker.start()
        at = len(self.brokers) - 1
        node_config = self.admin("/v1/node_config", at=at)
        assert isinstance(node_config, dict)
        self._joined[at] = int(node_config["node_id"])
        return broker

    def node_id(self, at: int) -> int:
        """Return the node ID of `brokers[at]`. For an initial broker it equals the index."""
        return self._joined.get(at, at)

    @property
    def bootstrap(self) -> str:
        """The comma-separated Kafka addresses of all brokers."""
        return ",".join(broker.bootstrap for broker in self.brokers)

    def stop(self) -> None:
        """Kill all running brokers."""
        for broker in self.brokers:
            broker.kill()

    def admin(self, path: str, *, at: int = 0, method: str = "GET", body: object = None) -> object:
        """Send an Admin API request to `brokers[at]`, retrying on 503 (leader election in progress).

        If the broker requires a login, the request is sent as the first user.
        """
        deadline = time.monotonic() + 30
        headers: dict[str, str] = {}
        while True:
            try:
                return self._admin(path, at, method, body, headers)
            except urllib.error.HTTPError as error:
                if error.code == 401 and not headers and (headers := self.brokers[at].first_user_headers):
                    continue
                if error.code != 503 or time.monotonic() > deadline:
                    raise
                time.sleep(0.2)

    def _admin(self, path: str, at: int, method: str, body: object, headers: dict[str, str]) -> object:
        request = urllib.request.Request(
            f"{self.brokers[at].admin_url}{path}",
            method=method,
            headers=headers,
            data=None if body is None else json.dumps(body).encode(),
        )
        with urllib.request.urlopen(request, timeout=20) as response:
            text = response.read()
        return json.loads(text) if text.strip() else None

    def wait_healthy(self, *, at: int = 0, brokers: int | None = None, seconds: float = 30) -> None:
        """Wait until broker `at` reports a healthy cluster, with `brokers` members if given."""
        deadline = time.monotonic() + seconds
        while True:
            health = self.admin("/v1/cluster/health_overview", at=at)
            assert isinstance(health, dict)
            if health["is_healthy"] and (brokers is None or len(health["all_nodes"]) == brokers):
                return
            assert time.monotonic() < deadline, health
            time.sleep(0.1)
