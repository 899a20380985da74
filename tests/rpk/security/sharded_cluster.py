"""Three hosts with two shards each, on loopback addresses that no other test process uses."""

import json
import os
import subprocess
import sys

from tests.support.brokers.local_cluster import LocalCluster
from tests.support.waiting import WAIT_SECONDS_MAX

PORTS = {"kafka_api": 7100, "admin": 7200, "rpc_server": 7300}


class ShardedCluster(LocalCluster):
    def __init__(self, directory):
        super().__init__(directory)
        self._directory = directory
        self._hosts = []
        self._processes = []

    def start(self, brokers):
        high, low = divmod(os.getpid() % 60_000, 256)
        self._hosts = [f"127.{high + 1}.{low}.{index + 1}" for index in range(brokers)]
        logs = [self._start_host(index) for index in range(brokers)]
        self.wait(lambda: all("redpanda ready" in log.read_text() for log in logs), "a host does not start")
        admin = ",".join(f"{host}:{PORTS['admin']}" for host in self._hosts)
        kafka = self.addresses(*range(brokers))
        self.rpk("profile", "create", "open", "-s", f"brokers={kafka}", "-s", f"admin.hosts={admin}")
        self.wait_until_healthy("the shards do not form a cluster")
        return self

    def _start_host(self, index):
        section = {
            **{name: {"address": self._hosts[index], "port": port} for name, port in PORTS.items()},
            "seed_servers": [
                {"host": {"address": host, "port": PORTS["rpc_server"]}} for host in self._hosts
            ],
            "data_directory": str(self._directory / f"data-{index}"),
            "developer_mode": True,
            "storage_min_free_bytes": 10 * 2**20,
        }
        config, log = self._directory / f"{index}.yaml", self._directory / f"{index}.log"
        config.write_text(json.dumps({"redpanda": section}))
        argv = [sys.executable, "-m", "engine.node", "--redpanda-cfg", config, "--smp=2", "--overprovisioned"]
        with log.open("wb") as output:
            self._processes.append(
                subprocess.Popen(argv, stdin=subprocess.DEVNULL, stdout=output, stderr=output)
            )
        return log

    def addresses(self, *hosts):
        """The Kafka addresses of the first shards of these hosts."""
        return ",".join(f"{self._hosts[index]}:{PORTS['kafka_api']}" for index in hosts)

    def purge(self):
        for process in self._processes:
            process.terminate()
        for process in self._processes:
            process.wait(WAIT_SECONDS_MAX)
