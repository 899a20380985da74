"""Single broker without listeners, for tests of request handlers."""

import asyncio
from contextlib import nullcontext
from pathlib import Path
from types import SimpleNamespace
from uuid import UUID

from engine.base.clock import SystemClock
from engine.config.address import Address, Listener
from engine.config.cluster_config import ClusterConfig
from engine.controller.balancer.announcer import Announcer
from engine.controller.balancer.replica_reconciler import ReplicaReconciler
from engine.controller.decisions.commands import RegisterBroker
from engine.controller.local_partitions import LocalPartitions, open_controller_log
from engine.controller.members.gossip import Gossip, Report
from engine.controller.tables.brokers import Endpoint
from engine.controller.tables.versions import SUPPORTED
from engine.kafka.context import AdvertisedAddress, RequestContext
from engine.kafka.dispatch import ColdApi, load_handlers
from engine.kafka.limits import KafkaLimits
from engine.kafka.permissions import UNRESTRICTED
from engine.kafka.response_queue import LargeResponseQueue
from engine.model.ids import NodeId
from engine.net.budget import MemoryBudget
from engine.partition.manager import PartitionManager
from engine.raft.fitness import Fitness
from engine.security.session import Session
from engine.storage.storage import Storage
from engine.wire import cold
from engine.wire.api_keys import ApiKey
from tests.support.brokers.standalone import NO_METADATA, standalone_controller
from tests.support.storage_config import small_wal_config
from tests.support.waiting import WAIT_SECONDS_MAX

TABLE = load_handlers()


class StubConnection:
    """The state of a connection that the Metadata handler uses."""

    stale_metadata_lookups = stale_coordinator_lookups = unsent_bytes = 0
    closed = False

    def __init__(self, permissions):
        self.permissions = permissions
        self.budget = MemoryBudget(1 << 20)
        self.on_lost = {}


class HandlerBroker:
    """Single broker without listeners. Requests and responses still pass through the codec."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self.permissions = UNRESTRICTED

    async def start(self) -> HandlerBroker:
        loop = asyncio.get_running_loop()
        clock = SystemClock()
        self.storage = await Storage.open(
            self.directory, config=small_wal_config(compaction_in_process=False), clock=clock, loop=loop
        )
        self.partitions = PartitionManager(self.storage, clock, NO_METADATA)
        self.config = ClusterConfig()
        backend = LocalPartitions(self.partitions)
        self.controller = standalone_controller(
            log=open_controller_log(self.storage, clock, loop),
            backend=backend,
            properties=lambda: self.config.values,
        )
        self.gossip = Gossip(
            None,
            clock,
            node_id=0,
            leaders=self.controller.leaders,
            report=Report,
            changed=self.controller.touch,
        )
        self.announcer = Announcer(self.controller, self.partitions, self.gossip)
        groups = SimpleNamespace(fitness=Fitness())
        backend.reconciler = ReplicaReconciler(self.controller, self.partitions, groups, self.gossip, None)
        self.partitions.on_leadership.append(backend.reconciler.leadership_changed)
        self.controller.on_cluster_config.append(self.config.replace)
        await self.controller.start(
            RegisterBroker(
                host_uuid=UUID(int=9),
                node_id=None,
                host="h",
                rack="r1",
                endpoints=(
                    Endpoint(name="inside", host="10.0.0.1", port=1),
                    Endpoint(name="out", host="x", port=2),
                ),
                cluster_uuid=UUID(int=10),
                versions=SUPPORTED,
                founding_version=SUPPORTED.latest,
            )
        )
        self.services = SimpleNamespace(
            loop=loop,
            clock=clock,
            node_id=NodeId(0),
            rack="r0",
            audit_auto_creation=nullcontext,
            controller=self.controller,
            partitions=self.partitions,
            cluster_config=self.config,
            limits=KafkaLimits(),
            throttle=None,
            remote_topics=None,
            transaction_coordinator=SimpleNamespace(refusal=lambda: "switched off"),
            advertised={
                "inside": AdvertisedAddress("10.0.0.1", 9092),
                "out": AdvertisedAddress("example", 80),
            },
            node_config=SimpleNamespace(
                data_directory=self.directory,
                kafka_api=(
                    Listener(name="", address=Address(host="0.0.0.0", port=9092)),
                    Listener(name="out", address=Address(host="0.0.0.0", port=80)),
                ),
            ),
            tasks=set(),
            large_responses=LargeResponseQueue(),
        )
        return self

    async def stop(self) -> None:
        await self.controller.close()
        await self.gossip.close()
        self.partitions.close()
        await self.storage.close()

    async def request(self, key: ApiKey, version: int, listener: str = "inside", **request: object):
        body = cold.encode_request(key, version, request)
        session = Session(host="127.0.0.1", port=1, listener=listener, tls=False)
        api = TABLE.find(key)
        assert api.versions[0] <= version <= api.versions[1]
        if isinstance(api, ColdApi):
            context = RequestContext(
                services=self.services,
                api_key=key,
                api_version=version,
                client_id="c",
                session=session,
            )
            reply = await api.handle(cold.decode_request(key, version, body), context)
            encoded = cold.encode_response(key, version, reply)
        else:
            done = asyncio.get_running_loop().create_future()
            call = SimpleNamespace(
                services=self.services,
                connection=StubConnection(self.permissions),
                session=session,
                api_key=key,
                frame=bytearray(b"head" + body),
                body_at=4,
                api_version=version,
                client_id="test",
                respond_body=done.set_result,
                close=lambda reason: done.set_exception(AssertionError(reason)),
            )
            api.handle(call)
            encoded = await asyncio.wait_for(done, WAIT_SECONDS_MAX)
        return cold.decode_response(key, version, encoded)

    async def create(self, *names: str, version: int = 7, **fields: object):
        topic = {"num_partitions": 1, "replication_factor": 1, "assignments": [], "configs": [], **fields}
        return (
            await self.request(
                ApiKey.CREATE_TOPICS,
                version,
                topics=[{"name": name, **topic} for name in names],
                timeout_ms=5000,
                validate_only=False,
            )
        ).topics
