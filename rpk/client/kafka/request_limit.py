"""Explains a request above a broker's size limit. The broker closes the connection without a response."""

from typing import TYPE_CHECKING

from rpk.client.kafka.configs import BROKER
from rpk.out.errors import RpkError, result_or_raise

if TYPE_CHECKING:
    from rpk.client.kafka.client import KafkaClient

COMMAND = "rpk cluster config set kafka_request_max_bytes BYTES"
HINT = (
    f"send smaller records or batches, or raise the limit: {COMMAND} (Apache Kafka: socket.request.max.bytes)"
)
_KEY = "socket.request.max.bytes"


def request_limit(client: KafkaClient, node: int) -> int | None:
    """Return the largest request that a broker is configured to accept; None if it does not tell this user."""
    try:
        configs = result_or_raise(client.configs.describe(BROKER, [str(node)], keys=[_KEY])[str(node)])
    except RpkError:
        return None
    text = next((each.value or "" for each in configs if each.name == _KEY), "")
    return int(text) if text.isdecimal() else None


def describe_excess(size_bytes: int, node: int, limit: int) -> str:
    """Describe a request with `size_bytes` of records that is above the limit."""
    return (
        f"the request takes at least {size_bytes} bytes, and broker {node} disconnects above {limit} "
        f"(kafka_request_max_bytes, or {_KEY})"
    )
