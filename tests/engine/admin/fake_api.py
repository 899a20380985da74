"""Admin API server backed by fake services, for route tests."""

import asyncio
import http.client
import json
import threading
from base64 import b64encode
from collections import defaultdict
from functools import partial
from types import SimpleNamespace
from unittest.mock import AsyncMock
from uuid import UUID

from engine.admin import app as app_module
from engine.admin.services.clients import STATISTICS, ClientView, KafkaClients
from engine.admin.services.internals import (
    ArchiveView,
    ControllerLogView,
    Internals,
    LocalLogView,
    RecoveryView,
)
from engine.admin.services.log_levels import LogLevels
from engine.admin.services.operations import (
    BalancerView,
    ClusterOperations,
    DecommissionView,
    LostMajorityView,
    MoveResult,
    MoveView,
)
from engine.admin.services.roles import RoleService
from engine.admin.services.state import (
    BrokerView,
    ClusterView,
    DiskView,
    PartitionView,
)
from engine.admin.services.users import UserService
from engine.base.dry_run import is_dry_run
from engine.base.errors import ChangeRefused
from engine.config.cluster_config import ClusterConfig
from engine.config.list_edits import as_whole_values
from engine.controller.freshness import Freshness
from engine.http.hosts import KnownHosts
from engine.http.server import HttpListener, HttpServer
from engine.kafka.permissions import Authorizer
from engine.metrics.kafka import KafkaMetrics
from engine.metrics.sources import MetricsSources
from engine.security.errors import LoginFailed, LoginPostponed
from engine.security.login_policy import LoginPolicy
from engine.tiered.recovery.restore_report import RestoreReport
from engine.tiered.service import ObjectStorage
from engine.tls.listeners import BrokerTls
from tests.support.fakes.freshness import FakeFreshness

CLUSTER = UUID(int=7)


class FakeOperations:
    """Fake `ClusterOperations` that records calls and rejects those that involve broker 9."""

    def __init__(self):
        self.calls = []
        self.moving = [MoveView("kafka", "orders", 1, (1, 2), (2, 3), 100, 40)]

    async def _record(self, *what):
        if 9 in what:
            raise ChangeRefused(400, "broker 9 says no")
        self.calls.append(what)

    async def set_decommission(self, node_id, *, enabled):
        await self._record("decommission", node_id, enabled)

    async def set_maintenance(self, node_id, *, enabled):
        await self._record("maintenance", node_id, enabled)

    async def move(self, topic, partition, replicas):
        await self._record("move", topic, partition, *replicas)

    async def cancel_moves(self, moves):
        return [MoveResult(move.namespace, move.topic, move.partition, None) for move in moves]

    async def transfer(self, partition, target):
        await self._record("transfer", partition.topic, partition.partition, target)

    async def rebalance(self):
        await self._record("rebalance")

    async def set_disabled(self, topic, partition, *, disabled):
        await self._record("disable" if disabled else "enable", topic, partition)

    def majority_lost(self, dead):
        return [LostMajorityView("kafka", "orders", 1, 6, (1, 2, 3), tuple(dead))]

    async def force_recover(self, dead, partitions):
        await self._record("force", *dead, *partitions)
        return [
            MoveResult(*partition_key, "no" if partition_key[1] == "bad" else None)
            for partition_key in partitions
        ]

    def moves(self):
        return self.moving

    def decommission(self, node_id):
        if node_id == 1:
            raise ChangeRefused(400, "Node 1 is not decommissioning")
        if node_id == 7:
            raise ChangeRefused(404, "broker 7 does not exist")
        return DecommissionView(False, 1, tuple(self.moving), ("kafka/orders/0",), ("kafka/orders/1",))

    def balancer(self):
        return BalancerView("in_progress", 3, 1, (2,), ())


class FakeUsers:
    """In-memory fake of `UserService`."""

    def __init__(self):
        self.known = {"alice": ("old", "SCRAM-SHA-256")}

    def names(self):
        return sorted(self.known)

    def exists(self, name):
        return name in self.known

    async def has_password(self, name, password, address):
        return name in self.known and self.known[name][0] == password

    async def authenticate_token(self, token):
        if token == "away":
            raise LoginPostponed("the provider is away")
        if not token.startswith("token-of-"):
            raise LoginFailed("the token is not valid")
        return token.removeprefix("token-of-")

    async def create(self, name, password, mechanism):
        if name in self.known:
            raise ChangeRefused(400, f"user {name} already exists")
        self.known[name] = password, mechanism

    async def update(self, name, password, mechanism):
        if name not in self.known:
            raise ChangeRefused(404, f"user {name} does not exist")
        self.known[name] = password, mechanism

    async def delete(self, name):
        self.known.pop(name, None)


class FakeClusterView:
    """`ClusterView` backed by the attributes of a `FakeBroker`."""

    node_id = 1
    node_config = SimpleNamespace(as_flat=lambda: {"data_directory": "/d", "node_id": None})
    versions = SimpleNamespace(earliest=14, latest=15)

    def __init__(self, fake):
        self._fake = fake
        self.ready = lambda: fake.ready
        self.brokers = lambda: fake.brokers
        self.partitions = lambda: fake.partitions
        self.disk = lambda: DiskView("/d", 2**40, 2**41)
        self.refresh_disk_usage = AsyncMock()
        self.cluster_uuid = lambda: CLUSTER
        self.cluster_versions = lambda: (fake.version, 14)
        self.single_replica_topics = tuple
        self.min_insync_replicas = lambda _topic: 1
        self.set_cluster_config = fake.set_config

    def partitions_of(self, topic):
        return [item for item in self._fake.partitions if item.topic == topic]

    def partition(self, topic, index):
        return next((item for item in self.partitions_of(topic) if item.partition == index), None)

    @property
    def controller_id(self):
        return self._fake.controller_id


class FakeStorage:
    """Fake tiered storage that records each call and whether it was a dry run."""

    def __init__(self):
        self.mounting = None
        self.calls = []

    async def restore_report(self):
        return RestoreReport()

    async def record(self, names):
        self.calls.append((names, is_dry_run()))

    reset_archives = record


class FakeTls:
    def __init__(self):
        self.modes, self.after_s = dict.fromkeys(("kafka", "admin", "rpc"), "open"), None

    async def status(self):
        return {"doors": self.modes, "reopens_at": self.after_s}

    async def set_modes(self, modes, after_s):
        self.modes, self.after_s = {**self.modes, **modes}, after_s


class FakeBroker:
    """Admin API server over fake shard state, listening on a real socket in its own thread."""

    def __init__(self):
        self.config = ClusterConfig()
        self.refusal = None
        self.partitions = [
            PartitionView("kafka", "orders", 0, 1, (1,), 5, internal=False),
            PartitionView("kafka", "orders", 1, -1, (1,), 6, internal=False),
            PartitionView("kafka", "__consumer_offsets", 0, 1, (1,), 7, internal=True),
        ]
        self.controller_id = 1
        self.brokers = [
            BrokerView(1, UUID(int=9), None, "127.0.0.1", 33145, 1, alive=True, recovery_mode=False)
        ]
        self.archived = ArchiveView(
            "full", size_bytes=800, segments=3, end_offset=8, since_segment_ms=5, remote_only_bytes=500
        )
        self.slow = False
        self.config_changes = []
        self.version = 14
        self.ready = True
        self.storage = FakeStorage()
        self.tls = FakeTls()
        self.actions = FakeOperations()
        self.users = FakeUsers()
        self.authorizer = Authorizer()
        self.roles = None

    def controller_log(self):
        return ControllerLogView(0, 41, 41, 42)

    def recovery(self):
        return RecoveryView(2, 1, 500)

    def isolated(self):
        return False

    async def connected(self):
        known = ClientView("", "User:alice", "SCRAM-SHA-256", True, "10.0.0.1", "app", "librdkafka 2")
        recent = dict.fromkeys(STATISTICS, 0)
        return [
            (known, 2, 0, recent),
            (known._replace(principal="User:ANONYMOUS", mechanism="", tls=False), 0, 7, recent),
        ]

    def traffic(self):
        return {"window_seconds": 60.0, "rows": []}

    async def archive(self, topic, partition):
        return self.archived

    def local_log(self, topic, partition):
        return LocalLogView(1000, 2, 5, 9) if partition == 0 else None

    async def set_config(self, upserts, removes, edits):
        if self.slow:
            await asyncio.sleep(60)
        if self.refusal is not None:
            raise self.refusal
        self.config_changes.append((upserts, removes, edits))
        lists, emptied = as_whole_values(edits, self.config.overrides)
        overrides = {**self.config.overrides, **upserts, **lists}
        for name in (*removes, *emptied):
            overrides.pop(name, None)
        if overrides != self.config.overrides:
            self.config.replace(overrides, self.config.version + 1)
        return self.config.version

    def services(self):
        instances = {
            ClusterView: FakeClusterView(self),
            ClusterConfig: self.config,
            ClusterOperations: self.actions,
            UserService: self.users,
            LoginPolicy: LoginPolicy(self.config),
            Authorizer: self.authorizer,
            RoleService: self.roles,
            LogLevels: LogLevels(3600),
            Internals: self,
            Freshness: FakeFreshness(),
            KafkaClients: self,
            ObjectStorage: self.storage,
            BrokerTls: self.tls,
            MetricsSources: MetricsSources(kafka=KafkaMetrics(), version="0.1.0"),
        }
        return defaultdict(lambda: None, instances)

    def start(self):
        started = threading.Event()

        async def main():
            self.loop = asyncio.get_running_loop()
            self.done = asyncio.Event()
            server = HttpServer(
                "Admin API", KnownHosts(allowed=lambda: self.config.get("http_allowed_hosts"))
            )
            server.bind([HttpListener(name="", host="127.0.0.1", port=0)])
            self.port = server.addresses[0][1]
            server.serve_lazily(partial(app_module.build_app, self.services()))
            started.set()
            await self.done.wait()
            await server.stop(2)

        self.thread = threading.Thread(target=lambda: asyncio.run(main()))
        self.thread.start()
        started.wait(10)

    def stop(self):
        self.loop.call_soon_threadsafe(self.done.set)
        self.thread.join(10)
        assert not self.thread.is_alive()

    def call(self, method, path, body=None, **headers):
        connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=10)
        try:
            data = body if body is None or isinstance(body, bytes) else json.dumps(body)
            connection.request(method, path, data, {"Content-Type": "application/json", **headers})
            response = connection.getresponse()
            text = response.read()
            is_json = response.headers.get("content-type") == "application/json"
            return response.status, json.loads(text) if is_json else text.decode()
        finally:
            connection.close()


def basic(user, password):
    return {"Authorization": "Basic " + b64encode(f"{user}:{password}".encode()).decode()}
