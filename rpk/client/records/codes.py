"""librdkafka's own error codes, grouped by the way that rpk handles them."""

from confluent_kafka import KafkaError

ALL_BROKERS_DOWN = KafkaError._ALL_BROKERS_DOWN
AUTHENTICATION = KafkaError._AUTHENTICATION
AUTO_OFFSET_RESET = KafkaError._AUTO_OFFSET_RESET
FATAL = KafkaError._FATAL
"""A record was refused after a fatal error. Only the next poll reports the cause."""
MAX_POLL_EXCEEDED = KafkaError._MAX_POLL_EXCEEDED
MESSAGE_TIMED_OUT = KafkaError._MSG_TIMED_OUT
PARTITION_EOF = KafkaError._PARTITION_EOF
UNKNOWN_PARTITION = KafkaError._UNKNOWN_PARTITION

UNKNOWN = frozenset((KafkaError._UNKNOWN_TOPIC, UNKNOWN_PARTITION))
PURGED = frozenset((KafkaError._PURGE_QUEUE, KafkaError._PURGE_INFLIGHT))
CORRUPT = frozenset(
    (
        KafkaError.INVALID_MSG,
        KafkaError._BAD_MSG,
        KafkaError._BAD_COMPRESSION,
        KafkaError._NOT_IMPLEMENTED,
        KafkaError._UNDERFLOW,
    )
)
"""The broker's CORRUPT_MESSAGE, and the ways in which librdkafka fails to parse a batch."""
RECOVERABLE = frozenset(
    (
        KafkaError._TRANSPORT,
        KafkaError._RESOLVE,
        KafkaError._TIMED_OUT,
        KafkaError._TIMED_OUT_QUEUE,
        KafkaError._DESTROY_BROKER,  # requests were in flight when librdkafka lost its last connection
        KafkaError._WAIT_COORD,
        ALL_BROKERS_DOWN,
        MESSAGE_TIMED_OUT,
    )
)
"""Failures that end when a broker is reachable again."""
