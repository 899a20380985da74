"""Conditions raised by rejected Produce and Fetch requests. Only error paths call this module."""

import logging
from dataclasses import replace
from typing import TYPE_CHECKING

from engine.kafka.conditions import topics, wrong_broker
from engine.kafka.conditions.rejection import describe_client, rejection
from engine.security.acls import Operation, Resource
from engine.wire.error_codes import ErrorCode
from engine.wire.errors import RecordCause

if TYPE_CHECKING:
    from engine.kafka.call import Call
    from engine.partition.partition import Partition
    from engine.wire.errors import RecordError

TOO_LARGE = rejection(
    name="records_too_large",
    area="limits",
    resource="topic",
    summary="batches for topic {subject} are rejected because they are too large",
    fix="send smaller batches (the producer's batch.size) or records, or raise the limit: rpk topic alter-config {subject} --set max.message.bytes=BYTES",
)
BAD_TIMESTAMP = rejection(
    name="invalid_timestamps",
    area="producers",
    resource="topic",
    summary="records for topic {subject} are rejected because of their timestamps",
    fix="correct the producer's clock and timestamps (in milliseconds), or let the broker set them: "
    "rpk topic alter-config {subject} --set message.timestamp.type=LogAppendTime",
)
KEYLESS = rejection(
    name="keyless_records",
    area="producers",
    resource="topic",
    summary="records without a key are rejected because topic {subject} is compacted",
    fix="give every record a key; or, if retention may delete the topic's old records: "
    "rpk topic alter-config {subject} --set cleanup.policy=delete",
)
INVALID = rejection(
    name="invalid_records",
    area="producers",
    resource="topic",
    summary="a producer sends invalid record batches to topic {subject}",
    fix="upgrade or correct the producer",
)
SCHEMA_MISMATCH = rejection(
    name="schema_validation_failed",
    area="producers",
    resource="topic",
    summary="records for topic {subject} are rejected by schema validation",
    fix="serialize records with a schema that is registered for the topic (rpk registry subject list); "
    "rpk topic describe {subject} shows its validation settings",
)
SCHEMAS_UNAVAILABLE = rejection(
    name="schema_validation_unavailable",
    area="producers",
    resource="topic",
    summary="records for topic {subject} are rejected because schemas cannot be read to validate them",
    fix="restore the partition that stores the schemas: rpk cluster health",
    after_s=20.0,
    expires_s=30.0,
)
TOO_FEW_REPLICAS = rejection(
    name="too_few_in_sync_replicas",
    area="producers",
    resource="topic",
    summary="writes with acks=all to topic {subject} are rejected: fewer replicas are in sync than min.insync.replicas",
    fix="restore the brokers that are down or lagging (rpk cluster health), or require only a majority: "
    "rpk topic alter-config {subject} --set min.insync.replicas=1",
    after_s=15.0,
    expires_s=30.0,
)
FOLLOWERS_FULL = rejection(
    name="followers_full",
    area="producers",
    resource="topic",
    summary="writes with acks=0 or 1 to topic {subject} are rejected because its followers' disks are full; "
    "those with acks=0 are lost",
    fix="free disk space on the brokers that rpk cluster health names, or delete records: "
    "rpk topic trim-prefix {subject} --offset OFFSET",
    log_level=logging.WARNING,
)
OUT_OF_ORDER = rejection(
    name="out_of_order_sequence",
    area="producers",
    resource="topic",
    summary="batches of an idempotent producer to topic {subject} keep arriving out of sequence",
    fix="look in the producer's log for an earlier batch that failed or expired (delivery.timeout.ms), "
    "and restart the producer",
    after_s=10.0,  # a leader change can cause a single gap
    expires_s=60.0,
)
STALE_EPOCH = rejection(
    name="stale_producer_epoch",
    area="transactions",
    resource="transactional_id",
    summary="a producer with transactional id {subject} is fenced, so its writes are rejected",
    fix="give each running producer its own transactional.id, and end transactions within transaction.timeout.ms",
)
WRITES_DISABLED = rejection(
    name="topic_writes_disabled",
    area="producers",
    resource="topic",
    summary="writes to topic {subject} are rejected because kafka_noproduce_topics lists it",
    fix="write to another topic, or remove it from the list: rpk cluster config get kafka_noproduce_topics",
)
READ_ONLY = rejection(
    name="topic_read_only",
    area="producers",
    resource="topic",
    summary="writes to topic {subject} are rejected because it is read-only",
    fix="write to the topic in its source cluster",
)
_REREAD = "to read the remaining records, stop the consumers and run rpk group seek GROUP --to start --topics"
BELOW_LOG_START = rejection(
    name="fetch_below_log_start",
    area="consumers",
    resource="topic",
    summary="records of topic {subject} were deleted, by retention or a trim, before a consumer read them",
    fix=f"speed up the consumer, or raise the topic's retention limits; {_REREAD} {{subject}}",
)
BEYOND_LOG_END = rejection(
    name="fetch_beyond_log_end",
    area="consumers",
    resource="topic",
    summary="a consumer of topic {subject} requests an offset beyond the end of the log",
    fix="the offset may be from another cluster or a deleted topic; stop the consumer and reset it: "
    "rpk group seek GROUP --to start (or --to end)",
)
SESSIONS_FULL = rejection(
    name="fetch_sessions_full",
    area="limits",
    summary="the fetch session cache is full, so some consumers must list all partitions in every fetch",
    fix="close unused consumers and reuse the others, or add brokers",
    after_s=30.0,
    expires_s=60.0,
)

_BY_CODE = {
    ErrorCode.MESSAGE_TOO_LARGE: TOO_LARGE,
    ErrorCode.INVALID_TIMESTAMP: BAD_TIMESTAMP,
    ErrorCode.INVALID_RECORD: INVALID,
    ErrorCode.CORRUPT_MESSAGE: INVALID,
    ErrorCode.UNSUPPORTED_COMPRESSION_TYPE: INVALID,
    ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER: OUT_OF_ORDER,
    ErrorCode.POLICY_VIOLATION: READ_ONLY,
}
IMPORTING = replace(
    READ_ONLY,
    name="write_during_import",
    summary="writes to {subject} are rejected because it is being imported",
    fix="keep producers on the source cluster until rpk topic cutover has finished",
)
_BY_CAUSE = {
    RecordCause.IMPORTING: IMPORTING,
    RecordCause.KEYLESS: KEYLESS,
    RecordCause.SCHEMA_MISMATCH: SCHEMA_MISMATCH,
    RecordCause.SCHEMAS_UNAVAILABLE: SCHEMAS_UNAVAILABLE,
    RecordCause.TOO_FEW_REPLICAS: TOO_FEW_REPLICAS,
    RecordCause.FOLLOWERS_FULL: FOLLOWERS_FULL,
    RecordCause.RECORD_LIMIT: TOO_LARGE,
    RecordCause.DECOMPRESSION_LIMIT: TOO_LARGE,
}


def batch_rejected(
    call: Call, partition: Partition, error: RecordError, transactional_id: str | None
) -> None:
    """Report a batch that a partition rejected, unless the error is a normal part of the protocol."""
    if error.code is ErrorCode.INVALID_PRODUCER_EPOCH and transactional_id:
        STALE_EPOCH.report(transactional_id, f"{_client(call)}: {error.message}")
        return
    if error.code is ErrorCode.NOT_LEADER_OR_FOLLOWER:
        wrong_broker.not_leader(call.connection, call.client_id, *partition.topic_partition)
        return
    kind = _BY_CODE.get(error.code) if error.cause is None else _BY_CAUSE.get(error.cause)
    if kind is None:
        return
    topic, index = partition.topic_partition
    message, fix = error.message, None
    if kind is SCHEMA_MISMATCH:  # the message may quote the record
        message = (
            "a record has no valid schema id or does not match its schema; the producer's error has details"
        )
    elif error.cause is RecordCause.RECORD_LIMIT:
        fix = f"send smaller records, or raise the limit: rpk topic alter-config {topic} --set max.decompressed.message.bytes=BYTES"
    elif error.cause is RecordCause.DECOMPRESSION_LIMIT:
        fix = "send smaller batches (the producer's batch.size) or records, or send them uncompressed; no setting raises this limit"
    kind.report(topic, f"partition {index}, {_client(call)}: {message}", fix=fix)


def produce_denied(call: Call, topic: str, transactional_id: str | None) -> None:
    """Report why a Produce request may not write to a topic."""
    permissions = call.connection.permissions
    if transactional_id is not None and not permissions.require(
        Operation.WRITE, Resource.TRANSACTIONAL_ID, transactional_id
    ):
        return
    if topic in call.services.limits.noproduce_topics:
        WRITES_DISABLED.report(topic, f"{_client(call)} gets TOPIC_AUTHORIZATION_FAILED")
    elif topic:
        permissions.require(Operation.WRITE, Resource.TOPIC, topic)


def partition_missing(
    call: Call, topic: str, index: int, code: int, *, is_meant_for_leader: bool = True
) -> None:
    """Report a Produce or Fetch request for a partition that this broker does not serve.

    is_meant_for_leader: false for a fetch without a leader epoch, which a monitor may send to every broker.
    """
    if code == ErrorCode.UNKNOWN_TOPIC_OR_PARTITION:
        topics.partition_unknown(call.services, topic, index, _client(call))
    elif code == ErrorCode.NOT_LEADER_OR_FOLLOWER and is_meant_for_leader:
        wrong_broker.not_leader(call.connection, call.client_id, topic, index)


def offset_out_of_range(call: Call, partition: Partition, offset: int) -> None:
    """Report a fetch outside the log. A follower's range may lag, so only the leader reports."""
    if offset < 0 or not partition.leads:
        return
    topic, index = partition.topic_partition
    request = f"{_client(call)} requested offset {offset} of partition {index} (OFFSET_OUT_OF_RANGE)"
    start, end = partition.log_start_offset, partition.end_offset
    # The broker does not know the consumer's reset policy.
    skipped = (
        f"; with auto.offset.reset=latest, the usual default, it also skips offsets {start} to {end - 1} "
        f"({end - start} in all), which can still be read"
        if start < end
        else ""
    )
    if offset < start:
        _report_deleted(
            partition, f"{request}; the log starts at {start}, {start - offset} offsets later", skipped
        )
    elif offset > end:
        BEYOND_LOG_END.report(topic, f"{request}; the log ends at {end}{skipped}")


def _report_deleted(partition: Partition, cause: str, skipped: str) -> None:
    """Report a fetch below the log's start, with the retention limit that applies if it is known."""
    topic, config = partition.topic_partition[0], partition.config
    size_max = config.retention_bytes
    # Retention by size leaves at least retention.bytes. With tiered storage, the local segments are only a part.
    is_full = size_max is not None and sum(each.size for each in partition.log.segments) >= size_max
    if "delete" not in config.cleanup_policy:
        setting = None
    elif is_full:
        cause, setting = (
            f"{cause}; the partition is at its retention.bytes ({size_max})",
            "retention.bytes=BYTES",
        )
    elif config.retention_ms is not None and (size_max is None or not config.remote_write):
        cause, setting = f"{cause}; retention.ms is {config.retention_ms}", "retention.ms=MS"
    else:
        setting = None
    fix = setting and (
        f"speed up the consumer, or keep more records: rpk topic alter-config {topic} --set {setting}; "
        f"{_REREAD} {topic}"
    )
    BELOW_LOG_START.report(topic, cause + skipped, fix=fix)


def _client(call: Call) -> str:
    return describe_client(call.session, call.client_id)
