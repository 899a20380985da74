"""Concurrent first requests to every seed and Admin API address, so that silent brokers cost one timeout."""

import time
from collections.abc import Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from typing import TYPE_CHECKING, NamedTuple

from rpk.client.admin_errors import is_withheld
from rpk.client.fan_out import THREADS_MAX
from rpk.cluster.health.finding import WARNING, Finding
from rpk.cluster.health.views import BrokerView, combine, most_reliable_view
from rpk.out.errors import RpkError

if TYPE_CHECKING:
    from rpk.client.admin import Json
    from rpk.client.kafka.connection import Connection
    from rpk.client.kafka.model import Metadata
    from rpk.doctor.checks import Clients

PROBE_TIMEOUT_S = 3.0
"""Timeout of the first request to an address."""
SLOW_BROKER_TIMEOUT_S = 20.0
"""Timeout for the conditions of a starved broker, whose response takes several loop iterations of seconds each."""
SETTLE_S = 2.0
"""How long after the first probes a cluster in transition is probed again."""
CERTIFICATE_DAYS = 30
"""A certificate that expires within this many days is reported."""
DAY_S = 86400
REFUSED = "CONNECTION_REFUSED"
RESPONSE_TIMEOUTS = ("NO_ANSWER", "TIMED_OUT")
TIMEOUTS = ("DIAL_TIMED_OUT", *RESPONSE_TIMEOUTS)
_TRANSIENT_REASONS = {
    "no_elected_controller",
    "nodes_starting",
    "leaderless_partitions",
    "under_replicated_partitions",
}


class SeedProbe(NamedTuple):
    """The response of one seed broker."""

    metadata: Metadata | None = None
    error: RpkError | None = None
    expiring: tuple[Finding, ...] = ()
    local_host: str = ""
    """This host's address on the connection."""


@dataclass(slots=True)
class AdminProbe:
    """The responses of one Admin API address, up to the first error."""

    view: BrokerView | None = None
    brokers: Sequence[Json] = ()
    node_config: Json = None
    clock_offset_s: float | None = None
    error: RpkError | None = None


class Probes(NamedTuple):
    """The probes of all configured addresses."""

    seeds: Mapping[str, SeedProbe]
    admins: Mapping[str, AdminProbe]

    @property
    def views(self) -> list[BrokerView]:
        """The health overviews that were received."""
        return [each.view for each in self.admins.values() if each.view is not None]

    @property
    def brokers(self) -> Sequence[Json]:
        """The Admin API's broker list, from the most reliable broker."""
        return self.admins[most_reliable_view(self.views).address].brokers if self.views else ()

    @property
    def slow_admins(self) -> list[str]:
        """The Admin API addresses that accepted a connection, but sent no health overview in time."""
        errors = {host: each.error for host, each in self.admins.items() if each.view is None}
        return [
            host for host, error in errors.items() if error is not None and error.name in RESPONSE_TIMEOUTS
        ]

    @property
    def withheld(self) -> dict[str, RpkError]:
        """The errors of the Admin API addresses that do not show the cluster's state to this user."""
        return {
            host: each.error for host, each in self.admins.items() if each.error and is_withheld(each.error)
        }

    def overview(self) -> Json:
        """Return the combined health overview, or None if no Admin API responded."""
        refused = sum(each.error is not None and each.error.name == REFUSED for each in self.admins.values())
        return combine(self.views, refused) if self.views else None


def probe(clients: Clients, topics: Sequence[str]) -> Probes:
    """Probe all addresses. If the cluster is in transition, probe those that did not time out once more.

    An election or a lagging follower is then over, and the cluster has noticed a broker that just stopped.
    """
    import rpk.client.http.session  # loading the libraries must not count against the timeouts
    import rpk.client.kafka.connection  # noqa: F401

    started_s = time.monotonic()
    first = _probe_all(clients, clients.settings.brokers, clients.settings.admin_addresses, topics)
    if not _is_in_transition(first):
        return first
    time.sleep(max(started_s + SETTLE_S - time.monotonic(), 0))
    seeds = [address for address, each in first.seeds.items() if not has_timed_out(each.error)]
    hosts = [address for address, each in first.admins.items() if not has_timed_out(each.error)]
    second = _probe_all(clients, seeds, hosts, topics)
    return Probes({**first.seeds, **second.seeds}, {**first.admins, **second.admins})


def has_timed_out(error: RpkError | None) -> bool:
    """Return whether a probe failed because its address was silent."""
    return error is not None and error.name in TIMEOUTS


def _is_in_transition(probes: Probes) -> bool:
    overview = probes.overview()
    if overview is None:
        return False
    errors = [each.error for each in probes.admins.values()]
    silent = sum(each is not None and each.name in (REFUSED, *TIMEOUTS) for each in errors)
    down = overview["nodes_down"]
    if silent > len(down) or overview["isolated_nodes"] or overview["broken_links"]:
        return True
    if not down:
        return not _TRANSIENT_REASONS.isdisjoint(overview["unhealthy_reasons"])
    return any(each["reason"] == "no_leader" for each in overview.get("unusable_partitions") or ())


def _probe_all(clients: Clients, seeds: Sequence[str], hosts: Sequence[str], topics: Sequence[str]) -> Probes:
    with ThreadPoolExecutor(THREADS_MAX) as pool:
        by_seed = {seed: pool.submit(_probe_seed, clients, seed, topics) for seed in dict.fromkeys(seeds)}
        by_host = {host: pool.submit(_probe_admin, clients, host) for host in dict.fromkeys(hosts)}
    return Probes(
        {seed: future.result() for seed, future in by_seed.items()},
        {host: future.result() for host, future in by_host.items()},
    )


def _probe_seed(clients: Clients, seed: str, topics: Sequence[str]) -> SeedProbe:
    with clients.kafka(seed, PROBE_TIMEOUT_S) as client:
        try:
            metadata = client.metadata(topics)
            connection = client.bootstrap()
        except RpkError as error:
            return SeedProbe(error=error)
        return SeedProbe(metadata, None, _expiring(connection), connection.local_host)


def _probe_admin(clients: Clients, host: str) -> AdminProbe:
    result = AdminProbe()
    # This request is cheap, unlike the health overview of a large cluster, so its timeout can be short.
    with clients.admin(host, PROBE_TIMEOUT_S) as client:
        try:
            result.node_config = client.brokers.node_config()
        except RpkError as error:
            result.error = error
            if error.name in (REFUSED, *TIMEOUTS):
                return result
    node_id = None if result.node_config is None else int(result.node_config["node_id"])
    with clients.admin(host) as client:
        try:
            result.view = BrokerView(host, client.cluster.health(), node_id)
            result.brokers = client.brokers.all()
            result.clock_offset_s = client.clock_offset_s(host)
        except RpkError as error:
            result.error = error
    return result


def _expiring(connection: Connection) -> tuple[Finding, ...]:
    """Report the connection's certificate if it expires soon."""
    ends_s = connection.certificate_expiry_s()
    if ends_s is None or ends_s - time.time() >= CERTIFICATE_DAYS * DAY_S:
        return ()
    days = int((ends_s - time.time()) // DAY_S)
    finding = Finding(
        "tls",
        WARNING,
        f"the certificate of {connection.address} expires in {days} days",
        time.strftime("valid until %Y-%m-%d %H:%M UTC", time.gmtime(ends_s)),
        "run rpk security rotate certificates if rpk security enable issued it; otherwise replace the broker's certificate file",
    )
    return (finding,)
