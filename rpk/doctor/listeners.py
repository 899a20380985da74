"""Checks of the brokers' advertised Kafka addresses: whether each responds, and as which broker."""

import time
from contextlib import suppress
from typing import TYPE_CHECKING, NamedTuple

from rpk.client.deadline import Deadline
from rpk.client.kafka.configs import BROKER
from rpk.client.kafka.diagnose import advertised_error
from rpk.client.kafka.single_attempt import SingleAttemptClient
from rpk.cluster.health.causes import UNRESPONSIVE
from rpk.cluster.health.finding import FATAL, WARNING, Finding, finding_of
from rpk.config.settings import is_on_this_host
from rpk.doctor.survey import Configs, error_text, named_brokers
from rpk.out.errors import RpkError
from rpk.out.wording import counted

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from rpk.client.kafka.client import KafkaClient
    from rpk.client.kafka.connection import Connection
    from rpk.client.kafka.model import Broker, Metadata

CONNECT_TIMEOUT_S = 2.0
CERTIFICATE_DAYS = 30
"""A certificate that expires within this many days is reported."""
DAY_S = 86400
BROKER_KEYS = (
    "process.roles",
    "zookeeper.connect",
    "socket.request.max.bytes",
    "auto.leader.rebalance.enable",
    "offsets.topic.replication.factor",
    "leader.replication.throttled.rate",
    "follower.replication.throttled.rate",
)
"""The broker configs that the client-side checks use."""
_STOPPED = ("CONNECTION_REFUSED", "CONNECTION_CLOSED", "NO_ANSWER", "TIMED_OUT")
_OTHER_PRODUCT = ("NOT_KAFKA", "HTTP_PEER", "ADMIN_PORT")
_SETTING = "advertised_kafka_api in redpanda.yaml (Apache Kafka: advertised.listeners)"


class Probe(NamedTuple):
    """The result of connecting to a broker's advertised address."""

    broker: Broker
    error: RpkError | None = None
    cluster_id: str | None = None
    configs: Configs | RpkError | None = None
    """The response to a request for this broker's configs. Any other broker rejects it as INVALID_REQUEST."""
    certificate_expiry_s: float | None = None
    connection: Connection | None = None

    @property
    def is_other_broker(self) -> bool:
        """Whether the peer denied being this broker."""
        return isinstance(self.configs, RpkError) and self.configs.name == "INVALID_REQUEST"

    @property
    def may_be_stopped(self) -> bool:
        """Whether the failure is one that a broker's restart causes."""
        return self.error is not None and (
            self.error.name in _STOPPED or self.error.name.startswith("CONNECTION")
        )

    def is_other_cluster(self, metadata: Metadata) -> bool:
        """Return whether the peer reported a different cluster id."""
        return bool(self.cluster_id and metadata.cluster_id and self.cluster_id != metadata.cluster_id)

    def is_usable(self, metadata: Metadata) -> bool:
        """Return whether requests to this address reach the broker, as far as is known."""
        return self.error is None and not self.is_other_broker and not self.is_other_cluster(metadata)


def probe(client: KafkaClient, metadata: Metadata, broker: Broker, timeout_s: float) -> Probe:
    """Connect to a broker's advertised address and identify the peer. The caller closes the connection."""
    connection, settings = client.new_connection(broker.address), client.settings
    connection.deadline = Deadline(timeout_s)
    try:
        connection.open(
            give_up_after_s=CONNECT_TIMEOUT_S if settings.is_default("globals.dial_timeout") else timeout_s
        )
        expiry_s = connection.certificate_expiry_s()
        cluster_id = connection.metadata(()).cluster_id
    except RpkError as error:
        connection.close()
        return Probe(broker, error)
    configs: Configs | RpkError | None = None
    with suppress(RpkError):  # the listener works, even if it does not reveal which broker it is
        name, peer = (
            str(broker.node_id),
            SingleAttemptClient(client, metadata, {broker.node_id: connection}, timeout_s),
        )
        found = peer.configs.describe(BROKER, [name], keys=BROKER_KEYS).get(name)
        configs = {each.name: each.value for each in found} if isinstance(found, list) else found
    return Probe(broker, None, cluster_id, configs, expiry_s, connection)


def listener_findings(probes: Sequence[Probe], metadata: Metadata, bootstrap: str) -> Iterator[Finding]:
    """Report each address that does not lead to its broker, and expiring certificates. Does no I/O."""
    by_address: dict[str, list[Probe]] = {}
    for each in probes:
        by_address.setdefault(each.broker.address, []).append(each)
    local = [each for each in probes if _is_local_only(each.broker, bootstrap)]
    if local:
        yield _local_only(local, metadata, bootstrap)
    for sharing in by_address.values():
        first = sharing[0]
        # A proxy may serve several brokers at one address; it then responds as each of them.
        if len(sharing) > 1 and not all(isinstance(each.configs, dict) for each in sharing):
            yield _shared_address(sharing)
        elif first not in local and not first.is_usable(metadata):
            yield _unusable(
                first, metadata, bootstrap, others_respond=any(each.error is None for each in probes)
            )._replace(shard_check=("listener", first.broker.node_id))
        if first.certificate_expiry_s is not None:
            yield from _expiring(first.broker, first.certificate_expiry_s)


def _is_local_only(broker: Broker, bootstrap: str) -> bool:
    is_local = is_on_this_host(broker.address) or broker.host in ("0.0.0.0", "::")
    return is_local and not is_on_this_host(bootstrap) and broker.address != bootstrap


def _local_only(probes: Sequence[Probe], metadata: Metadata, bootstrap: str) -> Finding:
    works_here = all(each.is_usable(metadata) for each in probes)
    brokers, address = named_brokers(each.broker.node_id for each in probes), probes[0].broker.address
    return Finding(
        "listeners",
        WARNING if works_here else FATAL,
        f"clients on other hosts cannot reach {brokers}: the advertised address {address} is local",
        f"a client that bootstraps from {bootstrap} then connects to its own host",
        f"set {_SETTING} to an address that clients can reach, and restart the broker",
    )


def _shared_address(sharing: Sequence[Probe]) -> Finding:
    owners = [each.broker.node_id for each in sharing if isinstance(each.configs, dict)]
    others = [each.broker.node_id for each in sharing if each.broker.node_id not in owners]
    return Finding(
        "listeners",
        FATAL,
        f"{named_brokers(each.broker.node_id for each in sharing)} advertise the same address, {sharing[0].broker.address}",
        f"{named_brokers(owners)} responds there, so clients cannot reach {named_brokers(others)}"
        if owners
        else "clients can reach at most one of them",
        f"on {named_brokers(others)}: set {_SETTING} to the broker's own address, and restart it",
        explains=("duplicate_advertised_address",),
    )


def _unusable(result: Probe, metadata: Metadata, bootstrap: str, *, others_respond: bool) -> Finding:
    node, address, error = result.broker.node_id, result.broker.address, result.error
    if error is not None and error.name not in _OTHER_PRODUCT:
        return _unreachable(result, error, metadata, bootstrap, others_respond=others_respond)
    if error is not None:
        peer, evidence = "a server that is not a Kafka broker", error_text(error)
    elif result.is_other_cluster(metadata):
        peer = "another cluster"
        evidence = f"its cluster id is {result.cluster_id}, but that of {bootstrap} is {metadata.cluster_id}"
    else:
        peer = "another broker"
        evidence = result.configs.cause or "" if isinstance(result.configs, RpkError) else ""
    return Finding(
        "listeners",
        FATAL,
        f"broker {node} advertises {address}, which leads to {peer}",
        evidence,
        f"on broker {node}: set {_SETTING} to its own address and restart it, or correct the DNS name, "
        "port mapping or load balancer behind that address",
    )


def _unreachable(
    result: Probe, error: RpkError, metadata: Metadata, bootstrap: str, *, others_respond: bool
) -> Finding:
    node, address = result.broker.node_id, result.broker.address
    led = sum(each.leader == node for topic in metadata.topics for each in topic.partitions)
    if result.may_be_stopped and others_respond:
        return Finding(
            "listeners",
            FATAL if led else WARNING,
            f"cannot reach broker {node} at its advertised address {address}",
            f"{error_text(error)}; it leads {counted(led, 'partition')}",
            f"if broker {node} is stopped or frozen, restart it; if it is up (rpk cluster health), "
            f"set {_SETTING} to an address that this host can reach",
            kinds=(UNRESPONSIVE,),
            nodes=(node,),
        )
    if error.retryable and address != bootstrap:
        error = advertised_error(node, address, bootstrap, error)
    return finding_of(error, "listeners")


def _expiring(broker: Broker, expiry_s: float) -> Iterator[Finding]:
    days = int((expiry_s - time.time()) // DAY_S)
    if days < CERTIFICATE_DAYS:
        yield Finding(
            "tls",
            WARNING,
            f"the certificate of {broker.address} expires in {days} days",
            time.strftime("valid until %Y-%m-%d %H:%M UTC", time.gmtime(expiry_s)),
            "run rpk security rotate certificates if rpk security enable issued it; otherwise replace the broker's certificate file",
            shard_check=("certificate expiry", broker.node_id),
        )
