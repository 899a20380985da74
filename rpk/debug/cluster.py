"""Cluster data for a debug bundle: Admin API reports, and topics and groups from the Kafka API."""

from typing import TYPE_CHECKING

from rpk.client.kafka.configs import BROKER, TOPIC
from rpk.client.kafka.model import EARLIEST, LATEST
from rpk.out.errors import NotFound, RpkError, UsageError

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator

    from rpk.client.admin import AdminClient
    from rpk.client.kafka.client import KafkaClient
    from rpk.config.run import Run

BROKER_TIMEOUT_S = 10.0
"""Timeout of a request to one broker."""
CONDITIONS = "conditions"


def parse_partitions(text: str) -> list[tuple[str, str, int]]:
    """Parse `[ns/]topic/P,...` into (namespace, topic, partition) tuples. Raises UsageError."""
    *names, numbers = text.split("/")
    indexes = numbers.split(",")
    if (
        len(names) not in (1, 2)
        or not all(names)
        or not all(each.isascii() and each.isdigit() for each in indexes)
    ):
        raise UsageError(f"--partition {text} is not [NS/]TOPIC/P,...", hint="for example orders/0,1")
    namespace, topic = ["kafka", *names][-2:]
    return [(namespace, topic, int(each)) for each in indexes]


def broker(run: Run, address: str) -> AdminClient:
    """Return an Admin API client for one broker, with a timeout of at most `BROKER_TIMEOUT_S`."""
    from rpk.client.admin import connect_to

    return connect_to(run, [address], min(BROKER_TIMEOUT_S, run.timeout_s(BROKER_TIMEOUT_S)))


def responses[K](
    run: Run, address: str, keys: Iterable[K], send: Callable[[AdminClient, K], object]
) -> Iterator[tuple[K, object]]:
    """Yield each key with its response or error. Stop after a retryable error, such as an unresponsive broker."""
    for key in keys:
        with broker(run, address) as client:
            try:
                yield key, send(client, key)
            except RpkError as error:
                yield key, error
                if error.retryable:
                    return


def reports(run: Run, address: str, *, per_broker: bool) -> Iterator[tuple[str, object]]:
    """Yield the name and the response or error of each cluster-wide report, or of each per-broker one."""
    from rpk.client.admin_api.diagnostics import BROKER_REPORTS, CLUSTER_REPORTS

    names = BROKER_REPORTS if per_broker else CLUSTER_REPORTS
    for name, response in responses(run, address, [*names, CONDITIONS], _report):
        if name == CONDITIONS and isinstance(response, NotFound):
            continue  # Redpanda
        if (
            name == CONDITIONS
            and per_broker
            and isinstance(response, dict)
            and not response["unchecked_nodes"]
        ):
            continue  # a broker that reaches all others repeats the cluster-wide report
        yield name, response


def _report(client: AdminClient, name: str) -> object:
    if name == CONDITIONS:
        return client.cluster.conditions(client.addresses[0])
    return client.diagnostics.report(name)


def kafka(client: KafkaClient) -> Iterator[tuple[str, object]]:
    """Yield the name and the response or error of each Kafka API request."""
    metadata = client.metadata()
    yield "metadata", metadata
    topics = [topic.name for topic in metadata.topics if topic.error is None]
    topic_partitions = [(topic.name, each.index) for topic in metadata.topics for each in topic.partitions]
    requests: dict[str, Callable[[], object]] = {
        "topic_configs": lambda: client.configs.describe(TOPIC, topics),
        "broker_configs": lambda: client.configs.describe(
            BROKER, [str(each.node_id) for each in metadata.brokers]
        ),
        "log_start_offsets": lambda: client.offsets.list(dict.fromkeys(topic_partitions, EARLIEST)),
        "high_watermarks": lambda: client.offsets.list(dict.fromkeys(topic_partitions, LATEST)),
        "groups": lambda: client.groups.describe([each.name for each in client.groups.list()[0]]),
    }
    for name, send in requests.items():
        try:
            yield name, send()
        except RpkError as error:
            yield name, error
