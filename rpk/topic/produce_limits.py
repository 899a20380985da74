"""The check of a destination topic for `produce`, `copy` and the console: what it rejects, and what it deletes."""

import time
from collections.abc import Callable, Mapping, Sequence, Sized
from dataclasses import dataclass
from typing import TYPE_CHECKING

import cramjam
from kafka.record import MemoryRecordsBuilder

from engine.model.topic_config import SCHEMA_CHECKS
from engine.model.topic_name import INTERNAL_TOPICS
from engine.wire.compression import RATIO_EXEMPT_BYTES, decompression_limit, describe_limit
from rpk.client.kafka.configs import TOPIC, Config
from rpk.client.kafka.permissions import require_permission
from rpk.out.errors import AuthError, OperationFailed, RpkError, result_or_raise

if TYPE_CHECKING:
    from rpk.client.kafka.client import KafkaClient
    from rpk.client.records.producer import OutgoingRecord

BATCH_HEADER_BYTES = 61
_UNLIMITED = (1 << 63) - 1


def topic_configs(client: KafkaClient, name: str) -> dict[str, Config]:
    """Return the effective configs of a topic. Raises RpkError."""
    described = client.configs.describe(TOPIC, [name])[name]
    return {config.name: config for config in result_or_raise(described)}


def batch_bytes(records: Sequence[OutgoingRecord], codec: str) -> int:
    """Return the size of one batch of the records. Compressed, it is close to librdkafka's but not identical."""
    builder = MemoryRecordsBuilder(2, 0, _UNLIMITED)
    for record in records:
        builder.append(0, record.get("key"), record.get("value"), list(record.get("headers") or ()))
    builder.close()
    body = bytes(builder.buffer())[BATCH_HEADER_BYTES:]
    codecs: dict[str, Callable[[bytes], Sized]] = {
        "gzip": cramjam.gzip.compress,
        "snappy": cramjam.snappy.compress_raw,
        "lz4": cramjam.lz4.compress,
        "zstd": cramjam.zstd.compress,
    }
    compress = codecs.get(codec, bytes)
    return BATCH_HEADER_BYTES + min(len(body), len(compress(body)))


@dataclass(frozen=True, slots=True)
class TopicLimits:
    """The configs of topic `name`; one that is absent sets no limit. `codec` is the producer's compression."""

    name: str
    configs: Mapping[str, str]
    codec: str = "none"
    unchecked: str | None = None
    """Why `configs` is empty, if the user may not describe them."""

    @classmethod
    def of(cls, name: str, configs: Mapping[str, Config], codec: str = "none") -> TopicLimits:
        """Return the limits in a topic's described configs."""
        return cls(name, {key: each.value for key, each in configs.items() if each.value is not None}, codec)

    @classmethod
    def describe(cls, client: KafkaClient, name: str, codec: str) -> TopicLimits:
        """Read the limits from the cluster, if the user may: producing does not require that. Raises RpkError."""
        try:
            return cls.of(name, topic_configs(client, name), codec)
        except AuthError as error:
            return cls(name, {}, codec, unchecked=error.cause or error.message)

    def refusal(self, client: KafkaClient) -> RpkError | None:
        """Return why the topic accepts no records from this user, or None. Raises RpkError."""
        action = f"cannot produce to topic {self.name}"
        if self.name in INTERNAL_TOPICS:
            return OperationFailed(action, cause="only brokers write to it")
        try:
            require_permission(client, self.name, "write", action)
        except AuthError as error:
            return error
        if self.configs.get("redpanda.remote.readreplica"):
            return OperationFailed(
                action,
                cause="it is a read replica",
                hint="produce to the source cluster",
                name="READ_REPLICA",
            )
        return None

    def retention(self, key: str) -> int | None:
        """Return retention.ms or retention.bytes, or None if it deletes nothing."""
        deletes = "delete" in self.configs.get("cleanup.policy", "delete")
        return self._number(key) if deletes and self._number(key) < _UNLIMITED else None

    def expired_before_ms(self) -> int:
        """Return the timestamp below which a record that is produced now is already past its retention."""
        retention_ms = self.retention("retention.ms")
        if retention_ms is None or self.configs.get("message.timestamp.type") == "LogAppendTime":
            return 0
        return int(time.time() * 1000) - retention_ms

    def expiry_warning(self, record: str, alter: str) -> str:
        """Return the warning about the first expired `record`. alter: the command that changes the configs."""
        return (
            f"{record} is older than the retention.ms of topic {self.name} ({self.retention('retention.ms')}), "
            "so retention may delete it and others like it within minutes; to keep them, run "
            f"{alter} --set retention.ms=-1"
        )

    @property
    def batch_bytes_max(self) -> int:
        """The topic's max.message.bytes."""
        return self._number("max.message.bytes")

    @property
    def validates_schemas(self) -> bool:
        """Whether brokers may check the records against the Schema Registry."""
        return any(self.configs.get(key) == "true" for side in SCHEMA_CHECKS.values() for key, _ in side)

    def stored_bytes(self, records: Sequence[OutgoingRecord]) -> int:
        """Return the size of a batch as sent or as the topic recompresses it, whichever is larger."""
        topic_codec = self.configs.get("compression.type", "producer")
        return max(batch_bytes(records, codec) for codec in {self.codec, topic_codec} - {"producer"})

    def violation(self, record: OutgoingRecord, size_bytes: int) -> RpkError | None:
        """Return why the topic rejects the record, whose uncompressed size is at most `size_bytes`, or None."""
        limit = self.batch_bytes_max
        if size_bytes + BATCH_HEADER_BYTES > limit and (size := self.stored_bytes([record])) > limit:
            return self._error(
                "MESSAGE_TOO_LARGE",
                f"the record takes {size} bytes in a batch, and the topic's max.message.bytes is {limit}",
                f"raise the limit with rpk topic alter-config {self.name} --set max.message.bytes=SIZE",
            )
        if record.get("key") is None and "compact" in self.configs.get("cleanup.policy", ""):
            return self._error(
                "INVALID_RECORD",
                "the record has no key, which the topic's cleanup.policy=compact requires",
                r"give a key with -k, or read it from the input, as in -f '%k %v\n'",
            )
        return self._timestamp_violation(record.get("timestamp", -1))

    def decompression_violation(self, record: OutgoingRecord, size_bytes: int) -> RpkError | None:
        """Return the limit on decompressed sizes that a rejected record exceeds, or None.

        It predicts no rejection, because Apache Kafka has no limit for a batch.
        """
        key = "max.decompressed.message.bytes"
        if self.codec == "none" or size_bytes <= min(RATIO_EXEMPT_BYTES, self._number(key)):
            return None
        plain, packed = (batch_bytes([record], codec) - BATCH_HEADER_BYTES for codec in ("none", self.codec))
        if packed == plain:  # it was sent uncompressed
            return None
        if plain > decompression_limit(packed):
            return self._error(
                "MESSAGE_TOO_LARGE",
                f"the record takes {plain} bytes: {describe_limit(packed)}",
                "send smaller records, or use -z none and raise the topic's max.message.bytes",
            )
        if plain > self._number(key):
            return self._error(
                "INVALID_RECORD",
                f"the record takes {plain} bytes decompressed, and the topic's {key} is {self._number(key)}",
                f"raise the limit with rpk topic alter-config {self.name} --set {key}=SIZE",
            )
        return None

    def _timestamp_violation(self, timestamp_ms: int) -> RpkError | None:
        if timestamp_ms < 0 or self.configs.get("message.timestamp.type") == "LogAppendTime":
            return None
        ahead_ms = timestamp_ms - int(time.time() * 1000)
        key = f"message.timestamp.{'after' if ahead_ms > 0 else 'before'}.max.ms"
        if abs(ahead_ms) <= self._number(key):
            return None
        return self._error(
            "INVALID_TIMESTAMP",
            f"timestamp {timestamp_ms} is {abs(ahead_ms)} ms in the {'future' if ahead_ms > 0 else 'past'}, "
            f"and the topic's {key} is {self._number(key)}",
            f"give timestamps in milliseconds since the epoch, or raise {key}",
        )

    def batch_too_large(self) -> RpkError:
        """Return the error for records that fit one by one, but not in the batch that the producer builds."""
        return self._error(
            "MESSAGE_TOO_LARGE",
            f"the record's batch exceeds the topic's max.message.bytes of {self.batch_bytes_max}",
            f"make batches smaller with --max-message-bytes {max(self.batch_bytes_max, 1000)}",
        )

    def _number(self, key: str) -> int:
        text = self.configs.get(key, "")
        return int(text) if text.isdecimal() else _UNLIMITED

    def _error(self, name: str, reason: str, hint: str) -> RpkError:
        return OperationFailed(
            f"cannot produce to topic {self.name}", cause=f"{name}: {reason}", hint=hint, name=name
        )
