"""Sets up a shard's Kafka API: handler services, listeners, and the cluster properties that configure them."""

import asyncio
import logging
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from functools import partial

from engine.client.client import Client
from engine.client.directory import ControllerDirectory
from engine.config.node_config import NodeConfig
from engine.controller.runtime import Controller
from engine.controller.tables.acls import AclAdded, AclRemoved
from engine.controller.tables.quotas import QuotaRemoved, QuotaSet
from engine.controller.tables.records import Record
from engine.controller.tables.roles import RoleChanged, RoleRemoved
from engine.controller.tables.snapshot import SnapshotPart
from engine.controller.tables.users import CredentialRemoved, CredentialSet
from engine.coordinator.groups.coordinator import GroupCoordinator
from engine.coordinator.share.dead_letters import DeadLetters
from engine.coordinator.share.leader import ShareLeader
from engine.coordinator.share.store import ShareStateStore
from engine.kafka.connection import KafkaConnection
from engine.kafka.context import AdvertisedAddress, Services
from engine.kafka.dispatch import load_handlers
from engine.kafka.fetch_session import FetchSessionCache
from engine.kafka.login import Logins
from engine.kafka.permissions import Authorizer
from engine.kafka.quotas import ClientQuotas
from engine.kafka.throttle import NodeThrottle, make_throttle, node_throttle
from engine.metrics.kafka import KafkaMetrics
from engine.model.group_config import with_share_defaults
from engine.model.topic_name import CONSUMER_OFFSETS
from engine.net.connection import ConnectionOwner, FrameConnection
from engine.net.server import Listener, Server
from engine.net.shared import NetShared
from engine.node.cluster import Cluster
from engine.node.local_parts import LocalParts
from engine.node.settings import authorization_rules, kafka_limits, login_rules, net_limits, token_rules
from engine.node.stop_stack import StopStack
from engine.node.transactions import Transactions
from engine.partition.delayed_fetch import FetchPurgatory
from engine.partition.timer_wheel import TimerWheel
from engine.tls.listeners import BrokerTls

logger = logging.getLogger(__name__)

DRAIN_SECONDS_MAX = 10.0
AUTHORIZATION_RECORDS = (AclAdded, AclRemoved, RoleChanged, RoleRemoved, SnapshotPart)
"""Controller records that invalidate cached authorization decisions."""


@dataclass(frozen=True, slots=True, kw_only=True)
class KafkaServer:
    """The running Kafka API, as returned by `start_kafka`."""

    services: Services
    server: Server
    logins: Logins
    quotas: ClientQuotas
    addresses: tuple[tuple[str, int], ...]
    """Bound listener addresses, in the order of redpanda.yaml."""


def kafka_listeners(config: NodeConfig, tls: BrokerTls) -> list[Listener]:
    """Return the configured Kafka listeners. Raises `ConfigError` for certificates that cannot be loaded."""
    return [
        Listener(
            name=entry.name,
            host=entry.address.host,
            port=entry.address.port,
            tls=tls.listener("kafka", config.kafka_api_tls, entry.name),
        )
        for entry in config.kafka_api
    ]


async def start_kafka(
    local: LocalParts,
    cluster: Cluster,
    client: Client,
    coordinator: GroupCoordinator,
    transactions: Transactions,
    listeners: Sequence[Listener],
    stops: StopStack,
) -> KafkaServer:
    """Serve clients. Raises `OSError` naming the listener that cannot be opened."""
    controller = cluster.controller
    logins = Logins(users=lambda: controller.users, rules=login_rules(local.config, local.cluster_config))
    services = _services(local, cluster, coordinator, transactions, logins)
    services.share_groups = _share_groups(local, cluster, client, services)
    shared = NetShared(services.loop, net_limits(local.cluster_config, local.memory))
    quotas = ClientQuotas(lambda: controller.quotas, local.clock.monotonic)
    _watch_limits(local, controller, services, shared, quotas)

    def connect(listener: str, shared: NetShared, owner: ConnectionOwner) -> FrameConnection:
        return KafkaConnection(listener, shared, owner, services)

    server = Server(shared, connect)
    _watch_authentication(local, controller, logins, server)
    _watch_acls(local, controller, services.authorizer)
    stops.push("Kafka listeners", partial(_stop, server, services))
    await server.start(listeners)
    local.tls.end_plain["kafka"] = server.end_plain
    bound = server.addresses
    services.advertised = {
        entry.name: AdvertisedAddress(entry.address.host, entry.address.port or bound[entry.name][1])
        for entry in local.config.advertised_kafka_api
    }
    return KafkaServer(
        services=services,
        server=server,
        logins=logins,
        quotas=quotas,
        addresses=tuple(bound[entry.name] for entry in listeners),
    )


def _services(
    local: LocalParts,
    cluster: Cluster,
    coordinator: GroupCoordinator,
    transactions: Transactions,
    logins: Logins,
) -> Services:
    loop = asyncio.get_running_loop()
    timers = TimerWheel(loop)
    controller = cluster.controller
    return Services(
        loop=loop,
        clock=local.clock,
        node_id=controller.node_id,
        rack=local.config.rack,
        dispatch=load_handlers(),
        partitions=cluster.partitions,
        timers=timers,
        purgatory=FetchPurgatory(loop, timers),
        fetch_sessions=FetchSessionCache(local.clock.monotonic),
        controller=controller,
        coordinator=coordinator,
        transaction_coordinator=transactions.coordinator,
        transactions=transactions.verification,
        markers=transactions.markers,
        cluster_config=local.cluster_config,
        node_config=local.config,
        metrics=KafkaMetrics(),
        transfer_leadership=cluster.peer_requests.transfer,
        quorum=cluster.peer_requests.quorum,
        fetch_log_ranges=cluster.peer_requests.ends,
        logins=logins,
        authorizer=Authorizer(
            acls=lambda: controller.acls,
            is_outdated=lambda: controller.freshness.has_outdated_access,
            roles_of=lambda principal: controller.roles.of(principal),
            rules=authorization_rules(local.cluster_config),
        ),
    )


def group_configs(local: LocalParts, controller: Controller, group_id: str) -> Mapping[str, str]:
    """Return a group's config overrides, including the cluster's share group defaults."""
    return with_share_defaults(controller.group_configs.get(group_id, {}), local.cluster_config.overrides)


def _share_groups(local: LocalParts, cluster: Cluster, client: Client, services: Services) -> ShareLeader:
    """Create the component that delivers the records of locally led partitions to share group members."""
    controller = cluster.controller
    directory = ControllerDirectory(controller)
    store = ShareStateStore(
        cluster.network,
        services.coordinator,
        lambda partition: directory.find(CONSUMER_OFFSETS, partition).leader,
    )
    store.serve()
    return ShareLeader(
        partitions=cluster.partitions,
        purgatory=services.purgatory,
        store=store,
        dead_letters=DeadLetters(
            client,
            lambda topic: len(metadata.partitions) if (metadata := controller.topics.get(topic)) else 0,
            lambda topic: metadata.configs if (metadata := controller.topics.get(topic)) else {},
        ),
        clock=local.clock,
        configs_of=partial(group_configs, local, controller),
    )


def _watch_limits(
    local: LocalParts, controller: Controller, services: Services, shared: NetShared, quotas: ClientQuotas
) -> None:
    """Apply the connection limits and client quotas, now and after each change."""
    node: NodeThrottle | None = None

    def apply_limits(_overrides: object = None, _version: object = None) -> None:
        nonlocal node
        shared.limits = net_limits(local.cluster_config, local.memory)
        limits = kafka_limits(local.cluster_config)
        if services.limits != limits:
            services.limits = limits
            node = node_throttle(limits, local.clock.monotonic())
        services.throttle = make_throttle(node, quotas)

    def apply_quotas(records: Sequence[Record]) -> None:
        if any(isinstance(record, QuotaSet | QuotaRemoved | SnapshotPart) for record in records):
            quotas.changed()
            services.throttle = make_throttle(node, quotas)

    apply_limits()
    controller.on_cluster_config.append(apply_limits)
    controller.on_records.append(apply_quotas)


def _watch_authentication(local: LocalParts, controller: Controller, logins: Logins, server: Server) -> None:
    """Apply changes of the authentication settings and users to open connections."""

    def connections() -> list[KafkaConnection]:
        return [connection for connection in server.connections if isinstance(connection, KafkaConnection)]

    def rules_changed(_overrides: object, _version: object) -> None:
        logins.apply(login_rules(local.config, local.cluster_config), connections())
        logins.tokens.apply(token_rules(local.cluster_config))

    def records_applied(records: Sequence[Record]) -> None:
        if any(isinstance(record, CredentialRemoved | CredentialSet | SnapshotPart) for record in records):
            logins.users_changed(connections())

    logins.tokens.apply(token_rules(local.cluster_config))
    controller.on_cluster_config.append(rules_changed)
    controller.on_records.append(records_applied)
    if logins.rules.listeners and not controller.users.by_name:
        logger.warning("authentication is required but no user exists: run rpk security user create NAME")


def _watch_acls(local: LocalParts, controller: Controller, authorizer: Authorizer) -> None:
    """Apply changes of the ACLs, roles and superusers to the authorizer."""

    def rules_changed(_overrides: object, _version: object) -> None:
        authorizer.apply(authorization_rules(local.cluster_config))

    def records_applied(records: Sequence[Record]) -> None:
        if any(isinstance(record, AUTHORIZATION_RECORDS) for record in records):
            authorizer.acls_changed()

    controller.on_cluster_config.append(rules_changed)
    controller.on_records.append(records_applied)


async def _stop(server: Server, services: Services) -> None:
    """Stop accepting, and drain requests in flight for at most `DRAIN_SECONDS_MAX`."""
    if services.logins is not None:
        await services.logins.close()
    drain = asyncio.ensure_future(server.drain(DRAIN_SECONDS_MAX))
    await asyncio.sleep(0)
    # Complete delayed requests now, or the drain would wait for them.
    services.purgatory.finish_all()
    if services.share_groups is not None:
        await services.share_groups.close()
    await services.coordinator.close()
    await services.transaction_coordinator.close()
    await drain
    for task in tuple(services.tasks):
        task.cancel()
    if services.tasks:
        await asyncio.wait(tuple(services.tasks), timeout=1)
