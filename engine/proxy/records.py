"""Converts records from and to the proxy's JSON formats."""

import json
from base64 import b64decode, b64encode
from collections.abc import Iterable, Mapping
from enum import Enum

import msgspec

from engine.base.nesting import RECORD_DEPTH_MAX, NestedTooDeeply, check_depth
from engine.proxy.errors import INVALID_BODY, NOT_REPRESENTABLE, ProxyError
from engine.proxy.reading import Fetched, TopicPartition
from engine.wire.partitioner import partition_of
from engine.wire.records import NewRecord

CONTROL = "application/vnd.kafka.v2+json"
NULL = b"null"
EXPECTED_BODY = '{"records": [{"key": …, "value": …, "partition": …}]}'
PARTITIONS_MIN = 100
"""A body may name this many partitions even if the topic has fewer; each unknown one gets its own error."""
OBJECTS_MAX = 300_000
"""Maximum JSON objects in a body, including nested ones: the smallest take forty times their text in memory."""


class Format(Enum):
    """The encoding of keys and values, by media type."""

    JSON = "application/vnd.kafka.json.v2+json"
    """JSON, stored as its original text."""
    BINARY = "application/vnd.kafka.binary.v2+json"
    """Any bytes, as base64."""


class _ProduceRecord(msgspec.Struct, forbid_unknown_fields=True):
    key: msgspec.Raw = msgspec.Raw(NULL)
    value: msgspec.Raw = msgspec.Raw(NULL)
    partition: int | None = None


class _Body(msgspec.Struct, forbid_unknown_fields=True):
    records: list[_ProduceRecord]


_DECODER = msgspec.json.Decoder(_Body)
_NOT_BRACES = bytes(range(256)).replace(b"{", b"")
_TEXT = msgspec.json.Decoder(str)
_RAW = msgspec.json.Decoder(msgspec.Raw)


def parse_records(
    body: bytes | bytearray,
    form: Format,
    partition_count: int,
    next_partition: int,
    only: int | None = None,
    *,
    key_bytes_max: int = 1 << 20,
) -> Mapping[int, list[NewRecord]]:
    """Parse a produce body into records by partition, preserving their order. Raises `ProxyError`.

    Keyed records are partitioned as by other producers; unkeyed ones go to `next_partition`. `only` is the
    partition in the path, if any. A key larger than `key_bytes_max` is not hashed, because its record is too
    large for any partition.
    """
    if len(body.translate(None, _NOT_BRACES)) > OBJECTS_MAX:  # twice as fast as `count`
        raise ProxyError(413, f"the body has more than {OBJECTS_MAX} objects: send several")
    try:
        body.decode()  # validate UTF-8, because raw values are stored unchanged
        parsed = _DECODER.decode(body)
    except (ValueError, RecursionError) as error:
        raise ProxyError(INVALID_BODY, f"the body must be {EXPECTED_BODY}: {str(error)[:300]}") from None
    if not parsed.records:
        raise ProxyError(INVALID_BODY, "there are no records in the body")
    by_partition: dict[int, list[NewRecord]] = {}
    for at, produced in enumerate(parsed.records):
        key, value = (_to_bytes(each, form, at) for each in (produced.key, produced.value))
        partition = produced.partition if only is None else only
        if only is not None and produced.partition not in (None, only):
            raise ProxyError(INVALID_BODY, f"records[{at}]: the partition is in the path already")
        if partition is None and (key is None or len(key) > key_bytes_max):
            partition = next_partition
        elif partition is None:
            partition = partition_of(key or b"", partition_count)
        by_partition.setdefault(partition, []).append(NewRecord(key, value))
        if len(by_partition) > max(partition_count, PARTITIONS_MIN):
            raise ProxyError(
                INVALID_BODY,
                f"records[{at}]: the body names more partitions than the topic has ({partition_count})",
            )
    return by_partition


def _to_bytes(produced: msgspec.Raw, form: Format, at: int) -> bytes | None:
    data = bytes(produced)
    if data == NULL:
        return None
    if form is Format.JSON:
        if len(data) > 2 * RECORD_DEPTH_MAX:  # each level has two brackets
            try:
                check_depth(data, RECORD_DEPTH_MAX)
            except NestedTooDeeply as error:
                raise ProxyError(INVALID_BODY, f"records[{at}]: {error}") from None
        return data
    try:
        return b64decode(_TEXT.decode(data), validate=True)
    except ValueError:
        raise ProxyError(
            INVALID_BODY, f"records[{at}]: key and value must be base64 in {Format.BINARY.value}"
        ) from None


def encode_records(fetched: Iterable[Fetched], form: Format) -> bytes:
    """Encode records as a JSON array. Raises `ProxyError` for a non-JSON record in the JSON format."""
    encoded: list[bytes] = []
    for tp, records in fetched:
        topic = json.dumps(tp[0]).encode()
        for record in records:
            key = _to_json(record.key, form, tp, record.offset)
            value = _to_json(record.value, form, tp, record.offset)
            encoded.append(
                b'{"topic":%b,"key":%b,"value":%b,"partition":%d,"offset":%d}'
                % (topic, key, value, tp[1], record.offset)
            )
    return b"[" + b",".join(encoded) + b"]"


def _to_json(stored: bytes | None, form: Format, tp: TopicPartition, offset: int) -> bytes:
    if not stored:
        return NULL
    if form is Format.BINARY:
        return b'"' + b64encode(stored) + b'"'
    try:
        stored.decode()
        _RAW.decode(stored)
    except ValueError, RecursionError:
        raise ProxyError(
            NOT_REPRESENTABLE,
            f"the record at offset {offset} of {tp[0]}-{tp[1]} is not JSON: accept {Format.BINARY.value}, or skip the record",
        ) from None
    return stored
