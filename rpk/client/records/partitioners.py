"""The default partitioners of Kafka's clients, which assign the same key to different partitions."""

import zlib
from collections.abc import Callable
from typing import NamedTuple

from rpk.out.errors import UsageError


class Partitioner(NamedTuple):
    """A client's partitioner. Every one sends a null key to any partition."""

    hash_name: str
    librdkafka_name: str
    hash: Callable[[bytes], int | None]
    """Hashes the keys of records that bypass librdkafka. None means any partition."""


def _murmur2(key: bytes) -> int:
    from kafka.partitioner.default import murmur2

    return int(murmur2(key)) & 0x7FFF_FFFF


def _crc32(key: bytes) -> int | None:
    return zlib.crc32(key) if key else None


def _fnv1a(key: bytes) -> int:
    value = 0x811C_9DC5
    for byte in key:
        value = (value ^ byte) * 0x0100_0193 & 0xFFFF_FFFF
    return min(value, (1 << 32) - value)  # Sarama takes the magnitude of the signed hash


PARTITIONERS = {
    "java": Partitioner("murmur2", "murmur2_random", _murmur2),
    "librdkafka": Partitioner("crc32", "consistent_random", _crc32),
    "sarama": Partitioner("fnv1a", "fnv1a_random", _fnv1a),
}


def partitioner_named(name: str) -> Partitioner:
    """Return a partitioner by its client, its hash or its name in librdkafka. Raises UsageError."""
    for client, each in PARTITIONERS.items():
        if name.lower() in (client, each.hash_name, each.librdkafka_name):
            return each
    raise UsageError(
        f"unknown --partitioner {name!r}",
        hint="use java, librdkafka (also for kcat and confluent-kafka) or sarama",
    )
