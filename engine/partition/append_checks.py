"""Validation of produced batches before they get offsets: the wire format first, then the topic's
configuration.

Every record's lengths and offset are checked, as in Apache Kafka, because a malformed batch blocks all its
consumers. The same pass finds the records' timestamps: the max timestamp in the header is replaced, because some
producers do not set it. Checks that decompress or compress (`needs_worker`) run on a `BatchWorker`. This module is compiled
(`append_checks.pxd`).
"""

from collections.abc import Callable

# Modules, not names: their .pxd files bind the same names to C when compiled.
import engine.wire.batch_header as batch_header
import engine.wire.buffers as buffers
import engine.wire.records as wire_records
from engine.model.topic_config import TopicConfig
from engine.wire.compression import decompress
from engine.wire.error_codes import ErrorCode
from engine.wire.errors import RecordCause, RecordError
from engine.wire.varint import read_varint

CODECS = {"none": 0, "gzip": 1, "snappy": 2, "lz4": 3, "zstd": 4}
"""compression.type → codec bits; "producer" keeps the producer's codec."""
KEEP_CODEC = -1

NO_KEY = "a compacted topic needs a key on every record"

_CODEC_MASK = 0x07
_HEADER_BYTES = batch_header.HEADER_BYTES
_CODEC_AT = batch_header.ATTRIBUTES_AT + 1

Batch = memoryview | bytearray


class BatchRules:
    """The limits that a topic's configuration puts on batches, computed once per configuration."""

    __slots__ = (
        "after_max_ms",
        "before_max_ms",
        "codec",
        "compacted",
        "create_time",
        "is_restricted",
        "max_message_bytes",
        "max_record_bytes",
    )

    def __init__(self, config: TopicConfig) -> None:
        self.max_message_bytes = config.max_message_bytes
        self.max_record_bytes = config.max_decompressed_message_bytes
        self.create_time = config.message_timestamp_type == "CreateTime"
        """Whether the producer's timestamps are kept, and therefore checked."""
        self.after_max_ms = config.message_timestamp_after_max_ms
        self.before_max_ms = config.message_timestamp_before_max_ms
        self.compacted = config.compacted
        self.is_restricted = bool(config.admission) or not config.takes_records
        """Whether `check_admission` may reject a batch."""
        self.codec = CODECS.get(config.compression_type, KEEP_CODEC)


class CheckedBatch:
    """One partition's records after `check_batch`, and the outcome: a batch to append, or an error."""

    __slots__ = ("admission", "batch", "header", "records", "refusal")

    def __init__(self, records: Batch | None) -> None:
        self.records = records
        """The records as the producer sent them."""
        self.header: batch_header.BatchHeader | None = None
        self.batch: Batch | None = None
        self.refusal: RecordError | None = None
        self.admission = ""

    def check(
        self,
        rules: BatchRules,
        produce_version: int,
        now_ms: int,
        steady_ms: Callable[[], int],
        decompressor: wire_records.Decompressor,
    ) -> None:
        """Validate the records and store the batch or the error for `outcome`. Safe on any thread."""
        try:
            self.header, self.batch = check_with_both_clocks(
                self.records, rules, produce_version, now_ms, steady_ms, decompressor
            )
        except RecordError as refusal:
            self.refusal = refusal

    def outcome(self) -> tuple[batch_header.BatchHeader, Batch]:
        """Return the header and the batch to append, or raise the stored error."""
        if self.refusal is not None:
            raise self.refusal
        assert self.header is not None
        assert self.batch is not None
        return self.header, self.batch


def check_admission(records: Batch | CheckedBatch | None, config: TopicConfig) -> None:
    """Raise `RecordError` if a restricted topic does not accept the batch."""
    if not config.takes_records:
        raise RecordError(
            ErrorCode.INVALID_TOPIC_EXCEPTION, "the topic is being unmounted and does not accept records"
        )
    if not isinstance(records, CheckedBatch) or (
        records.refusal is None and records.admission != config.admission
    ):
        raise RecordError(
            ErrorCode.NOT_LEADER_OR_FOLLOWER, "the topic changed while the request was in the queue"
        )


def unchecked(records: Batch | CheckedBatch | None) -> CheckedBatch:
    """Return a retriable rejection for a batch that needed a `BatchWorker` but did not go through one."""
    assert not isinstance(records, CheckedBatch)
    batch = CheckedBatch(records)
    batch.refusal = RecordError(
        ErrorCode.NOT_LEADER_OR_FOLLOWER, "the partition changed while the request was in the queue"
    )
    return batch


def needs_worker(records: Batch | CheckedBatch | None, rules: BatchRules) -> bool:
    """Return whether validating the batch requires decompressing or compressing it."""
    if records is None or isinstance(records, CheckedBatch) or len(records) <= _CODEC_AT:
        return False
    return rules.codec > 0 or buffers.read_u8(records, _CODEC_AT) & _CODEC_MASK != 0


def recompresses(records: Batch, rules: BatchRules) -> bool:
    """Whether a batch that `needs_worker` has another codec than its topic's compression.type."""
    return rules.codec not in {KEEP_CODEC, records[_CODEC_AT] & _CODEC_MASK}


def check_with_both_clocks(
    records: Batch | None,
    rules: BatchRules,
    produce_version: int,
    now_ms: int,
    steady_ms: Callable[[], int],
    decompressor: wire_records.Decompressor = decompress,
) -> tuple[batch_header.BatchHeader, Batch]:
    """Run `check_batch`, accepting timestamps that are valid by the wall clock or, after a clock step, by
    `Clock.steady_ms`.
    """
    try:
        return check_batch(records, rules, produce_version, now_ms, decompressor)
    except RecordError as refusal:
        if refusal.code is not ErrorCode.INVALID_TIMESTAMP or (steady := steady_ms()) == now_ms:
            raise
    return check_batch(records, rules, produce_version, steady, decompressor)


def check_batch(
    records: Batch | None,
    rules: BatchRules,
    produce_version: int,
    now_ms: int,
    decompressor: wire_records.Decompressor = decompress,
) -> tuple[batch_header.BatchHeader, Batch]:
    """Check one partition's records and return their header with the batch to append.

    The batch is `records` itself, or a recompressed copy when the topic's compression.type says so.
    `now_ms` is the wall clock; `decompressor` decompresses. Raises `RecordError`.
    """
    header = batch_header.check_produce_batch(records, rules.max_message_bytes, produce_version)
    assert records is not None
    is_plain = not header.attributes & _CODEC_MASK and rules.codec <= 0
    body = records if is_plain else wire_records.decompressed_records(records, header, decompressor)
    oldest, newest = wire_records.check_body(
        body,
        _HEADER_BYTES if is_plain else 0,
        header.record_count,
        header.base_timestamp,
        NO_KEY if rules.compacted else None,
    )
    if rules.create_time:
        if newest - now_ms > rules.after_max_ms or oldest < now_ms - rules.before_max_ms:
            raise _bad_timestamp(oldest, newest, rules, now_ms)
        if newest != header.max_timestamp:
            batch_header.stamp_max_timestamp(records, 0, newest)
            header = batch_header.parse_header(records)
    if is_plain:
        return header, records
    if rules.create_time and header.lacks_max_timestamp:
        # Every replica would have to decompress it on its event loop; see `records.newest_timestamp`.
        raise RecordError(
            ErrorCode.INVALID_TIMESTAMP,
            f"a compressed batch has base timestamp {header.base_timestamp}, but no record with a timestamp",
        )
    if len(body) > rules.max_record_bytes and header.codec:
        _check_record_sizes(body, rules)
    if rules.codec in {KEEP_CODEC, header.codec}:
        return header, records
    return _recompress(header, body, rules)


def _check_record_sizes(body: batch_header.Buffer, rules: BatchRules) -> None:
    """Raise `RecordError` for a record above max.decompressed.message.bytes; `body` has passed `check_body`."""
    at = 0
    while at < len(body):
        size, at = read_varint(body, at)
        if size > rules.max_record_bytes:
            raise RecordError(
                ErrorCode.INVALID_RECORD,
                f"record of {size} bytes once decompressed, max.decompressed.message.bytes is {rules.max_record_bytes}",
                cause=RecordCause.RECORD_LIMIT,
            )
        at += size


def _bad_timestamp(oldest: int, newest: int, rules: BatchRules, now_ms: int) -> RecordError:
    """Return the error for a batch whose oldest or newest timestamp is too far from now (KIP-937)."""
    if newest - now_ms > rules.after_max_ms:
        message = f"timestamp {newest} is more than {rules.after_max_ms} ms ahead"
    else:
        message = f"timestamp {oldest} is more than {rules.before_max_ms} ms old"
    return RecordError(ErrorCode.INVALID_TIMESTAMP, message)


def _recompress(
    header: batch_header.BatchHeader, body: batch_header.Buffer, rules: BatchRules
) -> tuple[batch_header.BatchHeader, Batch]:
    batch = wire_records.repack(header, body, rules.codec)
    if len(batch) > rules.max_message_bytes:
        raise RecordError(
            ErrorCode.MESSAGE_TOO_LARGE,
            f"batch of {len(batch)} bytes once recompressed, max.message.bytes is {rules.max_message_bytes}",
        )
    return batch_header.parse_header(batch), batch
