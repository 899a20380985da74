"""Diagnose a cluster and return findings. Nothing here prints or depends on the command line."""

import socket
from concurrent.futures import ThreadPoolExecutor
from typing import TYPE_CHECKING, NamedTuple

from rpk.client.admin import AdminClient
from rpk.client.admin_errors import DESCRIBE_REQUIRED
from rpk.client.hosts import NO_HOSTS, Hosts
from rpk.client.http.client import start_deadline
from rpk.client.kafka.client import KafkaClient
from rpk.client.members import Member, members
from rpk.client.same_cluster import OtherCluster
from rpk.client.stopped_cluster import taken_address
from rpk.client.traffic import fetch_traffic
from rpk.cluster.health.causes import fold, warnings_of
from rpk.cluster.health.cluster_checks import (
    NAMED_MAX,
    PartitionNamer,
    cluster_findings,
    condition_findings,
    name_partitions,
)
from rpk.cluster.health.conditions import own_conditions, query_conditions
from rpk.cluster.health.finding import FATAL, NOT_CHECKED, WARNING, Finding, finding_of, merge_shards, ranked
from rpk.cluster.health.problems import join_names
from rpk.cluster.health.requests import add_details
from rpk.cluster.health.views import most_reliable_view
from rpk.config.address_sources import ADMIN, KAFKA
from rpk.config.settings import Settings, Value, is_on_this_host
from rpk.doctor import client_side
from rpk.doctor.broker_checks import BrokerChecks
from rpk.doctor.probes import SLOW_BROKER_TIMEOUT_S, Probes, probe
from rpk.doctor.topic_checks import topic_findings
from rpk.doctor.traffic_checks import traffic_advice
from rpk.out.errors import RpkError
from rpk.out.fix import setting_fix
from rpk.out.output import NOT_SHOWN

if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
    from contextlib import AbstractContextManager

    from rpk.client.admin import Json
    from rpk.doctor.local_cluster import LocalCluster
    from rpk.tune.checks.row import Row

ADDRESS_TIMEOUT_S = 5.0
"""Timeout for the requests of one check to an address that has responded."""
STORAGE_TIMEOUT_S = 20.0
"""Timeout for the brokers' object storage checks."""
CLOCK_SKEW_WARNING_S = 5.0
"""The clock skew above which a warning is reported."""
CLOCK_SKEW_FATAL_S = 3600.0
"""The clock skew above which brokers reject a client's records (message.timestamp.after.max.ms)."""
_ADMIN_CHECKS = "cluster health, the brokers' conditions, disks and clocks"


class Clients(NamedTuple):
    """A factory of clients, each with its own addresses and deadline. `timeout_s` overrides the default deadlines."""

    settings: Settings
    timeout_s: float | None = None
    debug: Callable[[str], None] = lambda _: None
    waiting: Callable[[str], AbstractContextManager[None]] = lambda _: NOT_SHOWN
    check_admin: Callable[[], None] = lambda: None
    """Raises OtherCluster if the Admin API addresses were inherited and are not known to belong to this cluster."""

    def kafka(self, seed: str, default_s: float = ADDRESS_TIMEOUT_S) -> KafkaClient:
        """Create a Kafka client that bootstraps from `seed` only."""
        settings = Settings({**self.settings.values, "brokers": Value(text=seed, source="brokers")})
        deadline = start_deadline(default_s if self.timeout_s is None else self.timeout_s)
        return KafkaClient(settings, deadline, debug=self.debug, waiting=self.waiting)

    def admin(self, host: str, default_s: float = ADDRESS_TIMEOUT_S) -> AdminClient:
        """Create a client of one broker's Admin API."""
        return self.admins([host], default_s)

    def admins(self, hosts: Sequence[str], default_s: float = ADDRESS_TIMEOUT_S) -> AdminClient:
        """Create a client of several brokers' Admin APIs."""
        deadline = start_deadline(default_s if self.timeout_s is None else self.timeout_s)
        tls = self.settings.admin_tls
        return AdminClient(
            self.settings, deadline, addresses=list(hosts), tls=tls, debug=self.debug, waiting=self.waiting
        )


def diagnose(
    clients: Clients,
    topics: Sequence[str] = (),
    local: LocalCluster | None = None,
    *,
    is_host_checked: bool = False,
    shards: bool = False,
    namer: PartitionNamer = name_partitions,
    with_advice: bool = False,
) -> list[Finding]:
    """Check the settings, every broker, the cluster's health and `topics`; return one finding per cause, fatal first.

    local: the `rpk container` cluster that the settings refer to. is_host_checked: the caller checks this host's tuning.
    shards: report each shard of a host separately. namer: describes the cluster's lists of partitions.
    with_advice: also return entries of severity ADVICE.
    """
    settings = clients.settings
    try:
        _ = settings.brokers, settings.admin_addresses, settings.kafka_tls, settings.admin_tls, settings.sasl
    except RpkError as error:
        return [finding_of(error, "settings")]
    if taken := taken_address(settings, KAFKA) or taken_address(settings, ADMIN):
        return [Finding("settings", FATAL, *taken)]
    probes = probe(clients, topics)
    uses_admin = not settings.is_default("admin.hosts")
    # Every user may read the conditions of its own topics and groups.
    limited = next(
        (host for host, error in probes.withheld.items() if error.reason == DESCRIBE_REQUIRED), None
    )
    other = _other_cluster(clients) if probes.views or limited else None
    overview = None if other else probes.overview()
    if overview and shards:
        overview["hosts"] = []
    brokers = BrokerChecks(probes, overview, local, uses_admin=uses_admin)
    admin_host = most_reliable_view(probes.views).address if overview else None
    conditions_host = None if other else admin_host or limited
    with ThreadPoolExecutor(2) as pool:
        advice = pool.submit(_advice, clients, probes) if overview and with_advice else None
        pending = pool.submit(
            _kafka_findings, clients, probes, topics, admin_host, conditions_host, brokers.unavailable
        )
        if overview:
            from_admin = _admin_findings(clients, probes, overview, namer)
        else:
            from_admin = _own_conditions(clients, conditions_host) if conditions_host else []
        from_kafka = pending.result()
    if any(
        each.area == "tls" for each in from_admin
    ):  # the cluster's own certificate findings are more specific
        from_kafka = [each for each in from_kafka if (each.area, each.severity) != ("tls", WARNING)]
    findings = [
        *brokers.findings(),
        *from_admin,
        *from_kafka,
        *(advice.result() if advice else ()),
        *_skipped_admin_checks(probes, other, uses_admin=uses_admin),
        *_unchecked_hosts(probes, is_host_checked=is_host_checked),
    ]
    return ranked(fold(merge_shards(findings, Hosts.from_overview(overview or {}))))


def _other_cluster(clients: Clients) -> OtherCluster | None:
    try:
        clients.check_admin()
    except OtherCluster as error:
        return error
    except RpkError as error:  # an unreachable address has its own finding
        clients.debug(f"cluster ids cannot be compared: {error.message}")
    return None


def _kafka_findings(
    clients: Clients,
    probes: Probes,
    topics: Sequence[str],
    admin_host: str | None,
    conditions_host: str | None,
    down: Collection[int],
) -> list[Finding]:
    """Run the client-side checks and those of `topics`."""
    completeness = {
        seed: (
            sum(partition.leader >= 0 for topic in each.metadata.topics for partition in topic.partitions),
            len(each.metadata.brokers),
        )
        for seed, each in probes.seeds.items()
        if each.metadata is not None
    }
    if not completeness:
        check = "advertised addresses, topics, groups and transactions"
        return [Finding("broker", NOT_CHECKED, check, "no request to a seed broker succeeded")]
    # Use the broker with the most complete metadata: an isolated one knows no leaders.
    seed = max(completeness, key=lambda each: completeness[each])
    with clients.kafka(seed) as client:
        findings = list(client_side.findings(clients, client, admin_host, conditions_host, down))
    with clients.kafka(seed) as client:
        findings += topic_findings(client, topics)
    advertised = {each._replace(shard_check=None) for each in findings}
    return findings + [
        each for seed in probes.seeds.values() for each in seed.expiring if each not in advertised
    ]


def _admin_findings(clients: Clients, probes: Probes, overview: Json, namer: PartitionNamer) -> list[Finding]:
    """Report cluster health, the brokers' conditions, stopped transforms and clock skew."""
    host = most_reliable_view(probes.views).address
    slow = probes.slow_admins

    def connect(address: str) -> AdminClient:
        return clients.admin(address, SLOW_BROKER_TIMEOUT_S if address in slow else ADDRESS_TIMEOUT_S)

    with (
        clients.admin(host, STORAGE_TIMEOUT_S) as for_details,
        clients.admin(host, STORAGE_TIMEOUT_S) as for_transforms,
        ThreadPoolExecutor(2) as pool,
    ):
        conditions = pool.submit(query_conditions, connect, probes.views, slow)
        transforms = pool.submit(_transforms, for_transforms)
        add_details(for_details, overview)
    overview["conditions"], not_checked = conditions.result()
    offsets_s = {
        host: each.clock_offset_s for host, each in probes.admins.items() if each.clock_offset_s is not None
    }
    return [
        *cluster_findings(overview, probes.brokers, namer),
        *transforms.result(),
        *_clocks(offsets_s, {view.address: view.node_id for view in probes.views}),
        *(Finding("conditions", NOT_CHECKED, each["check"], each["reason"]) for each in not_checked),
    ]


def _own_conditions(clients: Clients, host: str) -> list[Finding]:
    """Report the conditions of the topics and groups that this user may describe."""
    try:
        with clients.admin(host) as client:
            active, gaps = own_conditions(client)
    except RpkError as error:
        return [Finding("conditions", NOT_CHECKED, "the brokers' conditions", error.message)]
    return [
        *condition_findings(active, NO_HOSTS),
        *(Finding("conditions", NOT_CHECKED, each["check"], each["reason"]) for each in gaps),
    ]


def _advice(clients: Clients, probes: Probes) -> list[Finding]:
    """Name wasteful clients on the brokers that show their traffic to this user."""
    brokers = [Member(view.node_id, view.address) for view in probes.views if view.node_id is not None]
    if not brokers:
        return []
    with clients.admins([each.address for each in brokers]) as client:
        # Look for brokers that the settings omit, unless that would wait for a silent one again.
        if len(probes.admins) == len(brokers) < len(probes.brokers):
            try:
                brokers = members(client, probe_down_brokers=False)
            except RpkError as error:
                client.debug(f"client traffic: {error.message}")
        traffic = fetch_traffic(client, brokers)
    for node, failure in traffic.errors.items():
        clients.debug(f"client traffic of broker {node}: {failure.message}")
    return traffic_advice(traffic.rows)


def _skipped_admin_checks(
    probes: Probes, other: OtherCluster | None, *, uses_admin: bool
) -> Iterator[Finding]:
    """Name the checks that need an Admin API of this cluster, or credentials for it, if they could not run."""
    if other is not None:
        if uses_admin:
            finding = "the cluster's health was not checked"
            yield Finding("admin api", WARNING, finding, other.message, other.fix)
        else:
            yield Finding("admin api", NOT_CHECKED, _ADMIN_CHECKS, other.message, other.fix)
    elif probes.views:
        if error := probes.admins[most_reliable_view(probes.views).address].error:
            check = "disks, clocks, object storage and transforms"
            yield Finding("admin api", NOT_CHECKED, check, error.message, error.fix)
    elif error := next(iter(probes.withheld.values()), None):
        is_user = error.reason == DESCRIBE_REQUIRED
        check = "cluster health, disks, clocks, object storage and transforms" if is_user else _ADMIN_CHECKS
        yield Finding("admin api", NOT_CHECKED, check, error.message, error.fix)
    elif uses_admin:
        yield Finding("admin api", NOT_CHECKED, _ADMIN_CHECKS, "no request to the Admin API succeeded")
    else:
        reason = f"no Admin API responds at {', '.join(probes.admins)}; Apache Kafka has none"
        yield Finding(
            "admin api",
            NOT_CHECKED,
            _ADMIN_CHECKS,
            reason,
            setting_fix("if the cluster has one, set {}", "admin.hosts=HOST:9644"),
        )


def _unchecked_hosts(probes: Probes, *, is_host_checked: bool) -> Iterator[Finding]:
    """Name the brokers' hosts whose tuning is not checked: all, except possibly this one."""
    seeds = probes.seeds.values()
    brokers = [broker for each in seeds if each.metadata is not None for broker in each.metadata.brokers]
    own = {socket.gethostname(), *(each.local_host for each in seeds)}
    hosts = sorted(
        {
            each.host
            for each in brokers
            if not (is_host_checked and (each.host in own or is_on_this_host(each.address)))
        }
    )
    if hosts:
        yield Finding(
            "host",
            NOT_CHECKED,
            f"the tuning of {join_names(hosts, limit=NAMED_MAX)}",
            "only the host that runs rpk doctor is checked, if it has a redpanda.yaml",
            "run rpk redpanda check on each production host",
        )


def _transforms(client: AdminClient) -> list[Finding]:
    """Report data transforms that are stuck on a record or cannot run."""
    from rpk.wasm.deployed import list_transforms, partition_errors

    try:
        transforms = list_transforms(client)
    except RpkError as error:  # disabled, unsupported or not authorized
        client.debug(f"data transforms: {error.message}")
        return []
    return [
        Finding(
            "transforms",
            WARNING,
            f"transform {each['name']} stopped",
            errors[0] + (f"; and {len(errors) - 1} more partitions" if len(errors) > 1 else ""),
            "if a record failed, use rpk transform deploy with code that handles it, or with --on-error skip; "
            "if its input was deleted, rpk transform resume continues without it",
            explains=warnings_of("transforms"),
        )
        for each in transforms
        if (errors := partition_errors(each))
    ]


def _clocks(clock_offset_s: dict[str, float], node_at: dict[str, int | None]) -> Iterator[Finding]:
    """Report brokers whose clock differs from this host's."""
    skewed = {
        host: seconds for host, seconds in clock_offset_s.items() if abs(seconds) > CLOCK_SKEW_WARNING_S
    }
    for host, seconds in skewed.items():
        direction = "ahead of" if seconds > 0 else "behind"
        node = node_at.get(host)
        yield Finding(
            "clock",
            FATAL if seconds < -CLOCK_SKEW_FATAL_S else WARNING,
            f"the clock of {host} is {abs(seconds):.0f} s {direction} the clock of this host",
            "measured from its HTTP responses"
            + (
                "; brokers reject records that are more than an hour ahead"
                if seconds < -CLOCK_SKEW_FATAL_S
                else ""
            ),
            "on this host and on the broker's: timedatectl set-ntp true, then timedatectl timesync-status or chronyc tracking",
            shard_check=None if node is None else ("clock", node),
        )


def host_findings(rows: Iterable[Row], *, fixable: bool) -> Iterator[Finding]:
    """Report the failed rows of `rpk redpanda check`. `fixable`: the rows describe this host, so tuners can fix them."""
    for row in rows:
        if row.passed is False:
            severity = FATAL if row.severity == FATAL else WARNING
            yield Finding("host", severity, row.mismatch, fix=row.fix if fixable else str(row.fix))
