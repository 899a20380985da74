"""Runs the checks that look at a cluster as its clients do."""

import time
from contextlib import ExitStack, suppress
from typing import TYPE_CHECKING

from rpk.client.fan_out import fan_out
from rpk.client.kafka.single_attempt import SingleAttemptClient
from rpk.cluster.health.finding import Finding, finding_of
from rpk.doctor import listeners, operation_checks, replication_checks, topic_settings
from rpk.doctor.group_checks import check_groups
from rpk.doctor.http_checks import check_proxies, check_registry
from rpk.doctor.survey import REQUEST_TIMEOUT_S, Survey, not_checked
from rpk.doctor.transaction_checks import check_transactions
from rpk.group.recorded import recorded_by_group
from rpk.out.errors import RpkError
from rpk.security.state import tls_of

if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Iterable, Iterator, Mapping

    from rpk.client.kafka.client import KafkaClient
    from rpk.client.kafka.model import Broker, Metadata
    from rpk.doctor.checks import Clients
    from rpk.doctor.listeners import Probe
    from rpk.group.history import Recorded

FAILOVER_S = 2.0
"""How long a broker that has just stopped may still appear as a leader."""


def findings(
    clients: Clients,
    client: KafkaClient,
    admin_host: str | None,
    conditions_host: str | None,
    down: Collection[int],
) -> list[Finding]:
    """Run all client-side checks. Findings about expiring certificates have the area "tls".

    admin_host: a responding Admin API of the same cluster, if any. conditions_host: one that shows this user at
    least its own conditions. down: the brokers to skip.
    """
    timeout_s = REQUEST_TIMEOUT_S if clients.timeout_s is None else clients.timeout_s
    with ExitStack() as stack:
        try:
            metadata = client.metadata()
            bootstrap = client.bootstrap().address
        except RpkError as error:
            return [finding_of(error, "broker")]
        metadata, probes = _probe_listeners(client, metadata, down, timeout_s, stack)
        usable = {each.broker.node_id: each for each in probes if each.is_usable(metadata)}
        connections = {node: each.connection for node, each in usable.items() if each.connection is not None}
        survey = Survey(
            SingleAttemptClient(client, metadata, connections, timeout_s),
            {node: each.configs for node, each in usable.items() if isinstance(each.configs, dict)},
        )
        results = list(listeners.listener_findings(probes, metadata, bootstrap))
        if not usable:
            return [
                *results,
                not_checked("listeners", "topics, groups and transactions", "no broker is reachable"),
            ]
        replicas = {node for each in survey.partitions.values() for node in each.replicas}
        absent = len({*down, *replicas, *(each.node_id for each in metadata.brokers)} - usable.keys())
        checks: list[tuple[str, str, Callable[[], Iterable[Finding]]]] = [
            ("topic", "topic settings", lambda: _topics(clients, survey, admin_host, is_whole=not absent)),
            ("transactions", "open transactions", lambda: check_transactions(survey)),
            (
                "schema registry",
                "the Schema Registry",
                lambda: check_registry(clients.settings, timeout_s, absent, clients.debug),
            ),
        ]
        if admin_host is not None:
            brokers = [each.broker for each in usable.values()]
            is_secured = any(each.tls is not None or each.sasl is not None for each in connections.values())
            checks += [
                (
                    "http proxy",
                    "the HTTP Proxy",
                    lambda: check_proxies(brokers, timeout_s, is_secured=is_secured),
                ),
                ("operations", "unfinished operations", lambda: _operations(clients, survey, admin_host)),
            ]
        # Last, because it may take long enough for the metadata to become stale.
        checks.append(("groups", "consumer groups", lambda: _groups(clients, survey, conditions_host)))
        for area, subject, check in checks:
            try:
                results.extend(check())
            except RpkError as error:
                survey.omit(area, subject, error)
        if absent or len(survey.client.reachable) < len(usable):
            survey.omit(
                "groups", "groups and partitions on unreachable brokers", "their brokers do not respond"
            )
        return results + survey.omissions


def _probe_listeners(
    client: KafkaClient,
    metadata: Metadata,
    down: Collection[int],
    timeout_s: float,
    stack: ExitStack,
) -> tuple[Metadata, list[Probe]]:
    """Probe the brokers concurrently. If one may be restarting, return the metadata after its failover."""

    def probe_all(brokers: Iterable[Broker]) -> dict[Broker, Probe]:
        results = fan_out(brokers, lambda each: listeners.probe(client, metadata, each, timeout_s))
        probes = {
            broker: listeners.Probe(broker, result) if isinstance(result, RpkError) else result
            for broker, result in results.items()
        }
        for each in probes.values():
            if each.connection is not None:
                stack.callback(each.connection.close)
        return probes

    started_s = time.monotonic()
    probes = probe_all(each for each in metadata.brokers if each.node_id not in down)
    stopped = [broker for broker, each in probes.items() if each.may_be_stopped]
    if stopped and len(stopped) < len(probes):
        if (left_s := FAILOVER_S - (time.monotonic() - started_s)) > 0:  # otherwise a timeout has passed
            time.sleep(left_s)
            probes |= probe_all(stopped)
        client.renew(timeout_s)
        with suppress(RpkError):  # the first metadata still explains the failure
            metadata = client.metadata()
    return metadata, [each for broker, each in probes.items() if broker in metadata.brokers]


def _groups(clients: Clients, survey: Survey, admin_host: str | None) -> Iterator[Finding]:
    recorded: Mapping[str, list[Recorded]] = {}
    # Without conditions, only the samples can show restarts, and nothing shows refusals.
    if admin_host is not None:
        with suppress(RpkError), clients.admin(admin_host) as admin:
            recorded = recorded_by_group(admin.cluster.conditions(admin_host)["conditions"])
    with clients.waiting("consumer groups"):
        yield from check_groups(survey, recorded)


def _topics(clients: Clients, survey: Survey, admin_host: str | None, *, is_whole: bool) -> Iterator[Finding]:
    """Check topic settings, placement and, without an Admin API, replication. `is_whole`: no broker is absent."""
    metadata, is_apache_kafka = survey.metadata, survey.is_apache_kafka
    configs = survey.configs(
        [each.name for each in metadata.topics],
        (*topic_settings.TOPIC_KEYS, *replication_checks.THROTTLED_REPLICAS),
    )
    if not survey.broker_configs:
        survey.omit("config", "broker configs", "the brokers do not show them to this user")
    yield from topic_settings.setting_findings(
        metadata, configs, survey.broker_configs, is_apache_kafka=is_apache_kafka
    )
    placement = list(topic_settings.one_rack(metadata, configs, is_apache_kafka=is_apache_kafka))
    if admin_host is None:
        yield from replication_checks.replication_findings(
            replication_checks.read_replication(survey, configs)
        )
        yield from placement
        if is_whole and is_apache_kafka:
            is_on = all(
                each.get("auto.leader.rebalance.enable") != "false" for each in survey.broker_configs.values()
            )
            yield from topic_settings.leader_imbalance(metadata, is_balancer_on=is_on, is_apache_kafka=True)
        return
    uneven = list(topic_settings.leader_imbalance(metadata, is_balancer_on=False, is_apache_kafka=False))
    if (placement or uneven) and not _has_conditions(clients, admin_host):
        yield from placement
        with clients.admin(admin_host) as admin:
            if (
                is_whole
                and admin.config.lookup("enable_leader_balancer").get("enable_leader_balancer") is False
            ):
                yield from uneven


def _operations(clients: Clients, survey: Survey, admin_host: str) -> Iterator[Finding]:
    steps = operation_checks.rollout_steps(clients.settings.path, survey.metadata.cluster_id)
    with clients.admin(admin_host) as admin:
        tls_status = None
        try:
            tls_status = tls_of(admin, admin_host)
        except RpkError as error:
            survey.omit("security", "the listeners' TLS modes", error)
        yield from operation_checks.rollout_findings(steps, tls_status)
        unfinished = [
            *operation_checks.broker_findings(admin.brokers.all()),
            *operation_checks.move_findings(admin.partitions.moves()),
            *operation_checks.restart_findings(admin.config.status()),
        ]
    if unfinished and not _has_conditions(clients, admin_host):
        yield from unfinished


def _has_conditions(clients: Clients, admin_host: str) -> bool:
    """Return whether the brokers report operations and placement themselves. They know how long each has lasted."""
    with clients.admin(admin_host) as admin:
        try:
            admin.cluster.conditions(admin_host)
        except RpkError as error:
            return error.retryable
    return True
