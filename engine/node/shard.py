"""One shard: starts its components bottom-up and stops them in reverse order.

Order: HTTP ports → data directory (recovery) → cluster (network, Raft groups, controller replay,
registration) → coordinators → Kafka listeners → ready → HTTP library, lazily. Each step returns fully
constructed components and pushes their cleanup, so that a failed or cancelled start stops whatever was
started. Everything runs on the loop thread.
"""

import asyncio
import logging
import socket
from collections.abc import Callable, Collection, Coroutine, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import partial

from engine.admin.services.reset_admin import AdminReset
from engine.admin.services.users import NewUser, bootstrap_user, create_bootstrap_user, with_first_superuser
from engine.audit.http import ADMIN, SCHEMA_REGISTRY, HttpAudit
from engine.base.errors import InvariantError
from engine.base.tasks import settle
from engine.client.client import Client
from engine.client.directory import ControllerDirectory
from engine.config.cluster_config import ClusterConfig
from engine.config.node_config import NodeConfig
from engine.config.open_start import is_open_start
from engine.config.property import PropertyValue
from engine.controller.decisions.lockout import (
    AUTHENTICATION_PROPERTIES,
    missing_superuser_warning,
)
from engine.controller.local_partitions import LocalPartitions
from engine.controller.members.identity import host_uuid
from engine.controller.tables.brokers import ShardPlace
from engine.controller.tables.topics import TopicMetadata
from engine.coordinator.groups.coordinator import GroupCoordinator
from engine.coordinator.internal_topic import ReplicatedTopic
from engine.coordinator.known_topics import ControllerTopics, create_topics
from engine.http.server import HttpServer
from engine.kafka.forwarding import Forwarder
from engine.lakehouse.startup import Tables
from engine.metrics.host import HostMetrics
from engine.metrics.sources import MetricsSources
from engine.model.topic_name import CONSUMER_OFFSETS
from engine.net.descriptors import DESCRIPTORS
from engine.node.admin import serve_admin
from engine.node.arguments import Arguments
from engine.node.audit import start_audit, watch_audit_config
from engine.node.cluster import Cluster
from engine.node.cluster_monitor import ClusterMonitor
from engine.node.config_cache import read_cache, write_cache
from engine.node.find_cluster import find_cluster
from engine.node.first_properties import BootstrapProperties, read_first_properties, with_enforced_acls
from engine.node.host_clock import host_clock
from engine.node.host_monitor import HostMonitor
from engine.node.housekeeping import Housekeeping
from engine.node.http_listeners import bind_admin, bind_proxy, bind_registry
from engine.node.kafka_server import group_configs, kafka_listeners, start_kafka
from engine.node.local_parts import LocalParts
from engine.node.memory import PRODUCER_STATE_BYTES, MemoryPlan
from engine.node.mode_defaults import (
    ModeChange,
    has_record,
    keep_admin_api_open,
    mode_defaults,
    read_record,
    record_defaults,
    reset_defaults,
)
from engine.node.old_peers import refuse_old_peers
from engine.node.proxy import serve_proxy
from engine.node.recovery_mode import RecoveryModePartitions
from engine.node.registration import BrokerIdentity
from engine.node.registry import ShardRegistry
from engine.node.settings import group_config, storage_config, transform_settings
from engine.node.shards.directories import mark_decommissioned
from engine.node.stop_stack import StopStack
from engine.node.transactions import start_transactions
from engine.node.validation import stored_membership
from engine.partition.producer_limit import ProducerLimit
from engine.security.login_policy import KAFKA_ENABLE_AUTHORIZATION, LoginPolicy
from engine.storage import layout
from engine.storage.disk import Disk
from engine.storage.reserve import ReservedDisk
from engine.storage.storage import Storage
from engine.tiered.broker import BrokerServices
from engine.tiered.service import ObjectStorage
from engine.tls.listeners import BrokerTls
from engine.transforms.manager import TransformManager

logger = logging.getLogger(__name__)

HTTP_STOP_SECONDS_MAX = 2.0


@dataclass(frozen=True, slots=True, kw_only=True)
class Serving:
    """The node id and addresses of a started shard."""

    node_id: int
    kafka_addresses: Sequence[tuple[str, int]]
    """Bound listener addresses, in the order of redpanda.yaml."""
    admin_addresses: Sequence[tuple[str, int]]


class Shard:
    """A broker with all its components. Call `start` and `stop` once each, on the loop that created it."""

    def __init__(
        self,
        config: NodeConfig,
        arguments: Arguments,
        *,
        memory: MemoryPlan,
        disk: Disk,
        started: float,
        place: ShardPlace | None = None,
    ) -> None:
        """`place` is the shard's position on its host; None for the only shard."""
        loop = asyncio.get_running_loop()
        loop.set_exception_handler(self._loop_exception)
        self.failed: asyncio.Future[Exception] = loop.create_future()
        """Resolved with the error after a fatal failure."""
        self.is_decommissioned: Callable[[], bool] = lambda: False
        """Returns whether this broker knows that it was removed from the cluster, also after `stop`."""
        self._config = config
        self._arguments = arguments
        self._memory = memory
        self._disk = disk
        self._started = started
        self._place = place
        self._serving = False
        self._stops = StopStack()

    # ---- starting

    async def start(self) -> Serving:
        """Start all components. Raises `OperatingError` or OSError, after which `stop` must still be called."""
        stops = self._stops
        cached = read_cache(self._config.data_directory)
        bootstrap_values = read_first_properties(self._config, cached, mode_defaults(self._arguments.mode))
        first_user = bootstrap_user()
        cluster_config = ClusterConfig()
        cluster_config.replace(bootstrap_values if cached is None else cached, 0)
        tls = BrokerTls(self._config, self._disk, lambda: str(cluster_config.get("tls_min_version")))
        stops.push("TLS", tls.close)
        await refuse_old_peers(self._config, self._disk, tls)
        listeners = kafka_listeners(self._config, tls)
        admin, registry, proxy = self._bind_http(cluster_config, tls)
        local = await self._open_data_directory(cluster_config, tls)
        cluster = await self._start_cluster(local, bootstrap_values, first_user)
        client = self._start_client(local, cluster)
        audit = start_audit(local, cluster.controller, client)
        stops.push("audit log", audit.close)
        coordinator = self._start_coordinator(local, cluster)
        transactions = start_transactions(local, cluster, coordinator, self._fail)
        stops.push("transaction coordinator", transactions.coordinator.close)
        transforms = TransformManager(
            controller=cluster.controller,
            partitions=cluster.partitions,
            client=client,
            clock=local.clock,
            settings=lambda: transform_settings(self._config, cluster_config, self._memory),
        )
        housekeeping = Housekeeping(
            storage=local.storage,
            partitions=cluster.partitions,
            cluster_config=cluster_config,
            authority=cluster.deletion_authority,
        )
        housekeeping.start()
        stops.push("housekeeping", housekeeping.stop)
        producer_limit = ProducerLimit(
            cluster.partitions,
            lambda: min(cluster_config.integer("max_concurrent_producer_ids"), self._memory.producer_states),
            cluster.partitions.producers.count,
        )
        producer_limit.start()
        stops.push("producer limit", producer_limit.stop)
        # Pushed again, so that the Admin API stops before the components that it uses.
        stops.push("Admin API", partial(admin.stop, HTTP_STOP_SECONDS_MAX))
        kafka = await start_kafka(local, cluster, client, coordinator, transactions, listeners, stops)
        schemas = ShardRegistry(local, cluster.controller, client)
        stops.push("schema checks", schemas.close)
        schemas.check_records(kafka.services, transforms)
        schemas.serve_transforms(transforms, kafka)
        watch_audit_config(local, cluster.controller, audit, kafka.services)
        transforms.start()
        stops.push("transforms", transforms.close)
        broker = BrokerServices(
            node_config=local.config,
            cluster_config=cluster_config,
            clock=local.clock,
            disk=local.disk,
            storage=local.storage,
            controller=cluster.controller,
            partitions=cluster.partitions,
            network=cluster.network,
            shard_count=local.shard_count,
        )
        tables = Tables(
            config=cluster_config,
            storage=local.storage,
            controller=cluster.controller,
            partitions=cluster.partitions,
            network=cluster.network,
            client=client,
            schemas=schemas.store,
            shard_count=local.shard_count,
        )
        object_storage = ObjectStorage(broker, coordinator, kafka.services, client, cluster.trims, tables)
        object_storage.start()
        stops.push("object storage", object_storage.close)
        tables.start()
        stops.push("tables", tables.close)
        cluster.controller.on_cluster_config.append(
            lambda _overrides, _version: transforms.schedule_reconcile()
        )
        stops.push("leaderships", cluster.resign)  # while clients are still served
        policy = LoginPolicy(cluster_config, self._config.kafka_methods)
        reset = AdminReset(cluster.controller, policy, self._config.data_directory)
        reset.start()
        stops.push("administrator's reset", reset.stop)
        metrics = serve_admin(
            admin,
            local,
            cluster,
            kafka,
            transforms=transforms,
            object_storage=object_storage,
            audit=HttpAudit(audit, ADMIN),
            disk=self._disk,
            versions=self._arguments.versions,
            started=self._started,
            ready=lambda: self._serving,
            stops=stops,
        )
        metrics.tables = tables.samples
        metrics.producers = producer_limit.sample
        for name, monitor in (
            (
                "host monitor",
                HostMonitor(
                    self._memory.limit_bytes,
                    kafka.server.describe_connections,
                    kafka.server.turns.traffic.take_costliest,
                    lambda: {
                        kafka.server.describe_memory(): kafka.server.memory_bytes,
                        "the state of idempotent producers": producer_limit.sample().entries
                        * PRODUCER_STATE_BYTES,
                    },
                ),
            ),
            ("cluster monitor", ClusterMonitor(cluster, cluster_config)),
        ):
            monitor.start()
            stops.push(name, monitor.stop)
        self._serving = True
        cluster.mark_serving()
        tls.start()
        if registry is not None:
            metrics.registry = schemas.serve(
                registry, kafka, HttpAudit(audit, SCHEMA_REGISTRY), cluster.network
            )
            stops.push("Schema Registry", partial(registry.stop, HTTP_STOP_SECONDS_MAX))
        # Only now, because the audit log must see forwarded requests.
        forwarder = Forwarder(kafka.services, cluster.network)
        kafka.services.forward_to_leader = forwarder.forward_to_leader
        metrics.proxy = serve_proxy(proxy, local, cluster, client, kafka, forwarder, audit, stops)
        if self._place is not None:
            await self._share_metrics(metrics, self._place)
        return Serving(
            node_id=cluster.controller.node_id,
            kafka_addresses=kafka.addresses,
            admin_addresses=admin.addresses,
        )

    async def _share_metrics(self, metrics: MetricsSources, place: ShardPlace) -> None:
        from engine.admin.services.metric_families import sample_families  # a single shard loads it lazily

        metrics.host = HostMetrics(
            partial(sample_families, metrics),
            host=f"{place.host_id.hex}-{self._arguments.supervisor_pid}",
            index=place.index,
            shards=self._arguments.host_shards,
            bytes_max=self._memory.limit_bytes // 4,
        )
        self._stops.push("host metrics", metrics.host.close)
        await metrics.host.start()

    def _bind_http(
        self, cluster_config: ClusterConfig, tls: BrokerTls
    ) -> tuple[HttpServer, HttpServer | None, HttpServer | None]:
        """Bind the ports of the Admin API, the Schema Registry and the HTTP Proxy, without serving yet."""
        admin = bind_admin(self._config, cluster_config, tls)
        tls.end_plain["admin"] = admin.end_plain
        self._stops.push("Admin API", partial(admin.stop, HTTP_STOP_SECONDS_MAX))
        registry = bind_registry(self._config, cluster_config, tls)
        if registry is not None:
            self._stops.push("Schema Registry", partial(registry.stop, HTTP_STOP_SECONDS_MAX))
        proxy = bind_proxy(self._config, cluster_config, tls)
        if proxy is not None:
            self._stops.push("HTTP Proxy", partial(proxy.stop, HTTP_STOP_SECONDS_MAX))
        return admin, registry, proxy

    async def _open_data_directory(self, cluster_config: ClusterConfig, tls: BrokerTls) -> LocalParts:
        directory = self._config.data_directory
        disk = ReservedDisk(self._disk, str(directory / layout.RESERVE))
        clock = host_clock(disk, directory)
        storage = await Storage.open(
            directory,
            config=storage_config(cluster_config, self._memory),
            clock=clock,
            loop=asyncio.get_running_loop(),
            disk=disk,
        )
        self._stops.push("storage", storage.close)
        DESCRIPTORS.start(storage.context.files)
        self._stops.push("descriptor budget", DESCRIPTORS.stop)
        return LocalParts(
            config=self._config,
            cluster_config=cluster_config,
            tls=tls,
            memory=self._memory,
            clock=clock,
            disk=disk,
            storage=storage,
            shard_count=len(self._arguments.host_shards),
        )

    async def _start_cluster(
        self, local: LocalParts, first_start: Mapping[str, PropertyValue], first_user: NewUser | None
    ) -> Cluster:
        config, cluster_config = local.config, local.cluster_config
        own_uuid = host_uuid(local.disk, config.data_directory)
        identity = BrokerIdentity(
            host_uuid=own_uuid,
            host=socket.gethostname(),
            place=self._place,
            versions=self._arguments.versions,
            protocol_version=self._arguments.protocol_version,
        )
        if stored_membership(config.data_directory) is None:
            # Before joining, so that a new member is never taken for an upgraded one.
            record_defaults(local.disk, config, mode_defaults(self._arguments.mode))
        discovered = await find_cluster(local, identity, self._stops)
        backend_type = RecoveryModePartitions if config.recovery_mode_enabled else LocalPartitions
        cluster = Cluster(local, identity, discovered, backend_type)
        self.is_decommissioned = cluster.is_decommissioned
        cluster.controller.on_records.append(
            lambda _: (
                mark_decommissioned(self._config.data_directory) if cluster.is_decommissioned() else None
            )
        )
        self._stops.push("Raft groups", cluster.close_groups)
        self._stops.push("controller", cluster.close_controller)
        self._stops.push("leaderships", cluster.resign)
        await cluster.open()
        controller = cluster.controller
        controller.on_cluster_config.append(partial(_cluster_config_changed, local, cluster))
        controller.writer.on_failure = self._fail
        await cluster.start()
        cluster.expelled.add_done_callback(lambda done: self._fail(done.result()))
        is_new = not controller.cluster_config_version and not controller.topics
        is_founding = is_new and bool(discovered.membership.founders)
        await self._apply_mode(local, cluster, is_founding=is_founding)
        if is_founding and not controller.users.by_name:
            first_start = with_enforced_acls(first_start, config.kafka_methods)
        if is_founding and (first_start or first_user):
            begin = partial(create_bootstrap_user, controller, first_user)
            properties = with_first_superuser(first_start, first_user, config.kafka_methods)
            first_properties = BootstrapProperties(controller, properties, begin)
            self._stops.push("first cluster properties", first_properties.close)
            await first_properties.wait()
        if not controller.cluster_config_version:
            # The cluster has no properties yet, so drop the values from the cache or redpanda.yaml. Keep only
            # the switches that require authentication or authorization: another bootstrap broker may be about
            # to set them.
            switches = (*AUTHENTICATION_PROPERTIES, KAFKA_ENABLE_AUTHORIZATION)
            cluster_config.replace({name: True for name in switches if first_start.get(name) is True}, 0)
        elif warning := missing_superuser_warning(cluster_config.overrides, controller.users.by_name.keys()):
            logger.warning("%s", warning)
        cluster_config.node_id = controller.node_id
        cluster_config.replace(cluster_config.overrides, cluster_config.version)
        cluster.configure()
        cluster_config.mark_started()
        local.tls.identity = lambda: (
            None if controller.cluster_uuid is None else (controller.cluster_uuid, own_uuid)
        )
        return cluster

    async def _apply_mode(self, local: LocalParts, cluster: Cluster, *, is_founding: bool) -> None:
        """Record the properties that the start mode chooses or, in production mode, reset the recorded ones."""
        config, defaults = local.config, mode_defaults(self._arguments.mode)
        controller, disk, directory = cluster.controller, local.disk, config.data_directory
        if is_founding:
            record_defaults(disk, config, defaults)
        elif not has_record(directory):
            if is_open_start():
                await self._change_mode(keep_admin_api_open(controller, disk, config, defaults))
            else:
                with suppress(OSError):  # a full disk must not prevent the start
                    record_defaults(disk, config, defaults)
        elif config.production_mode and self._arguments.mode != "dev-container":
            await self._change_mode(
                reset_defaults(controller, disk, directory, read_record(directory), defaults)
            )

    async def _change_mode(self, work: Coroutine[object, object, None]) -> None:
        change = ModeChange(work)
        self._stops.push("properties of the mode", change.close)
        await change.wait()

    def _start_client(self, local: LocalParts, cluster: Cluster) -> Client:
        directory = ControllerDirectory(cluster.controller)
        client = Client(directory, cluster.partitions, cluster.network, local.clock)
        self._stops.push("internal client", client.close)
        return client

    def _start_coordinator(self, local: LocalParts, cluster: Cluster) -> GroupCoordinator:
        controller = cluster.controller

        def topics_deleted(topics: Sequence[TopicMetadata]) -> None:
            coordinator.topics_deleted([topic.name for topic in topics], {topic.topic_id for topic in topics})

        async def known_topics() -> Collection[str]:
            await controller.catch_up()
            return controller.topics.keys()

        coordinator = GroupCoordinator(
            topic=ReplicatedTopic(CONSUMER_OFFSETS, controller, cluster.partitions, local.clock),
            config=group_config(local.cluster_config),
            clock=local.clock,
            known_topics=known_topics,
            topics=ControllerTopics(controller),
            configs_of=partial(group_configs, local, controller),
            create_topics=partial(create_topics, controller),
            confirm_metadata=controller.freshness.confirm,
        )
        coordinator.runtime.on_failure = self._fail
        controller.on_topics_deleted.append(topics_deleted)
        controller.on_cluster_config.append(
            lambda _overrides, _version: coordinator.configure(group_config(local.cluster_config))
        )
        coordinator.start()
        self._stops.push("coordinator", coordinator.close)
        return coordinator

    # ---- running

    def _fail(self, error: Exception) -> None:
        settle(self.failed, error)

    def _loop_exception(self, loop: asyncio.AbstractEventLoop, context: dict[str, object]) -> None:
        error = context.get("exception")
        if isinstance(error, InvariantError):
            self._fail(error)
        if isinstance(error, BaseException):
            logger.error("%s", context.get("message"), exc_info=error)
        else:
            loop.default_exception_handler(context)

    # ---- stopping

    async def stop(self) -> bool:
        """Stop accepting, drain requests in flight and close storage; return whether the shutdown was clean."""
        self._serving = False
        return await self._stops.close()


def _cluster_config_changed(
    local: LocalParts, cluster: Cluster, overrides: Mapping[str, object], version: int
) -> None:
    """Apply new cluster properties to storage and the cluster; higher layers have their own callbacks."""
    cluster_config, storage = local.cluster_config, local.storage
    node_id = cluster.controller.node_id
    cluster_config.node_id = node_id if node_id >= 0 else None
    cluster_config.replace(overrides, version)
    write = partial(write_cache, local.disk, local.config.data_directory, dict(overrides), version)
    storage.spawn(lambda: storage.in_background(write))
    storage.config = storage_config(cluster_config, local.memory)
    cluster.configure()
