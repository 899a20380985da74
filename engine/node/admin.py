"""Creates the services of the Admin API and the sources of the metrics from a shard's parts."""

from collections.abc import Callable, Iterable
from functools import partial
from typing import TYPE_CHECKING, Any

from engine.admin.services.clients import KafkaClients
from engine.admin.services.condition_history import ConditionHistory
from engine.admin.services.conditions import ClusterConditions
from engine.admin.services.faults import FaultInjector
from engine.admin.services.group_lag import GroupLag
from engine.admin.services.internals import Internals
from engine.admin.services.log_levels import LogLevels
from engine.admin.services.loop_delay import LoopDelay
from engine.admin.services.operations import ClusterOperations
from engine.admin.services.roles import RoleService
from engine.admin.services.samples import Sampler
from engine.admin.services.security_report import SecurityReport
from engine.admin.services.self_test import SelfTest
from engine.admin.services.slow_disks import SlowDisks
from engine.admin.services.state import ClusterView
from engine.admin.services.transforms import TransformService
from engine.admin.services.users import UserService
from engine.audit.http import HttpAudit
from engine.base.conditions import TABLE as CONDITIONS
from engine.base.line_writer import STDERR
from engine.base.version import VERSION
from engine.controller.tables.versions import VersionRange
from engine.http.server import HttpServer
from engine.http.traffic import counted
from engine.metrics.sources import MetricsSources
from engine.node.cluster import Cluster
from engine.node.http_forwarding import ADMIN, HttpForwarder
from engine.node.kafka_server import KafkaServer
from engine.node.local_parts import LocalParts
from engine.node.stop_stack import StopStack
from engine.security.login_policy import LoginPolicy
from engine.storage.disk import Disk
from engine.tiered.service import ObjectStorage
from engine.tls.joins import BrokerJoins
from engine.transforms.manager import TransformManager

if TYPE_CHECKING:
    from starlette.types import ASGIApp


def serve_admin(
    server: HttpServer,
    local: LocalParts,
    cluster: Cluster,
    kafka: KafkaServer,
    *,
    transforms: TransformManager,
    object_storage: ObjectStorage,
    audit: HttpAudit,
    disk: Disk,
    versions: VersionRange,
    started: float,
    ready: Callable[[], bool],
    stops: StopStack,
) -> MetricsSources:
    """Start the services and serve the Admin API. `disk` is the one that fault injection slows; `started` is monotonic time."""
    config, cluster_config = local.config, local.cluster_config
    controller, network, gossip, partitions = (
        cluster.controller,
        cluster.network,
        cluster.gossip,
        cluster.partitions,
    )
    faults = FaultInjector(network, kafka.server, disk, allowed=config.developer_mode)
    stops.push("faults", faults.end)
    self_test = SelfTest(network, controller, config.data_directory, cluster_config)
    self_test.serve()
    stops.push("self-test", self_test.end)
    loop_delay = LoopDelay()
    loop_delay.start()
    stops.push("loop delay", loop_delay.stop)
    slow_disks = SlowDisks(local.storage, controller, network)
    slow_disks.serve()
    history = ConditionHistory(disk, config.data_directory, local.clock, controller, cluster_config)
    history.start(started)
    stops.push("condition history", history.stop)
    conditions = ClusterConditions(controller, network, kafka.services.authorizer, history.ended)
    conditions.serve()
    sampler = Sampler(kafka.services, local.storage, cluster.groups, faults)
    lag = GroupLag(controller, partitions, cluster.peer_requests, cluster_config, kafka.services.coordinator)
    metrics = MetricsSources(
        kafka=kafka.services.metrics,
        version=VERSION,
        started=started,
        memory_limit_bytes=local.memory.limit_bytes,
        rpc=network.metrics,
        node_status=gossip.metrics,
        partitions=sampler.partitions,
        groups=lag.samples,
        group_metrics=lag.shown,
        refresh=lag.refresh,
        topics=sampler.topics,
        cluster=sampler.cluster,
        replication=sampler.replication,
        quotas=kafka.quotas.delays,
        disk=sampler.disk,
        flush=sampler.flush,
        loop_delays=loop_delay.delays,
        certificates=local.tls.samples,
        log_lines_dropped=lambda: STDERR.dropped,
        events=sampler.events,
        faults=sampler.faults,
        conditions=CONDITIONS.counts,
        transactions=kafka.services.transaction_coordinator.states,
        transforms=transforms.samples,
        object_storage=object_storage.sample,
        aggregate=lambda: cluster_config.boolean("aggregate_metrics"),
    )
    policy = LoginPolicy(cluster_config, config.kafka_methods)
    services = (
        cluster_config,
        controller.freshness,
        faults,
        local.tls,
        metrics,
        object_storage,
        self_test,
        slow_disks,
        conditions,
        BrokerJoins(controller, local.tls, lambda: network.secrets.cluster),
        ClusterOperations(
            controller=controller,
            controller_log=cluster.log,
            cluster_config=cluster_config,
            gossip=gossip,
            partitions=partitions,
            autobalancer=cluster.autobalancer,
            leader_tasks=cluster.leader_tasks,
            peer_requests=cluster.peer_requests,
            balancer_requests=cluster.balancer_requests,
            unsafe_recovery=cluster.unsafe_recovery,
        ),
        ClusterView(
            controller=controller,
            gossip=gossip,
            network=network,
            node_config=config,
            cluster_config=cluster_config,
            versions=versions,
            ready=ready,
            disk_usage=lambda: local.storage.space.usage,
            refresh_disk_usage=local.storage.space.refresh_for_report,
        ),
        Internals(controller, cluster.log, partitions, cluster.groups, gossip, object_storage.last_uploads),
        KafkaClients(kafka.server, kafka.services),
        LogLevels(config.verbose_logging_timeout_sec_max),
        RoleService(controller),
        SecurityReport(kafka.services, kafka.addresses, kafka.logins, local.tls, policy),
        policy,
        kafka.services.authorizer,
        TransformService(transforms, controller, network, partitions, local.clock),
        UserService(controller, kafka.logins.passwords, kafka.logins.tokens, policy),
    )
    forwarder = HttpForwarder(ADMIN, controller.freshness, network, local.tls.rpc.listener, {})
    build = counted(
        partial(_build_app, services, audit, cluster, forwarder), kafka.server.turns.traffic, "admin"
    )
    server.serve_lazily(forwarder.serving(build))
    return metrics


def _build_app(
    services: Iterable[object], audit: HttpAudit, cluster: Cluster, forwarder: HttpForwarder
) -> ASGIApp:
    from engine.admin.app import build_app  # loads starlette, which must not delay startup
    from engine.admin.forwarding import Forwarder

    by_type: dict[type, Any] = {type(service): service for service in services}
    by_type[Forwarder] = Forwarder(cluster.controller, forwarder.forward)
    return build_app(by_type, audit)
