"""Schema id validation of produced records (`redpanda.value.schema.id.validation` and related topic configs).

Each record must reference a schema by id or GUID (`engine.model.schema_tag`) that is registered under one of
the topic's subjects. With `schema.validation.depth=record`, the payload must also match the schema. Null keys
and values are accepted, since tombstones need them. One invalid record rejects the whole batch, and the
response lists the invalid records (KIP-467).

Only requests for topics with validation enabled take this path. The batch worker parses the records. Unknown
ids are looked up in the registry, and the connection's next request waits for that.
"""

from collections.abc import Awaitable, Callable, Iterable, Iterator, Mapping, Sequence
from functools import partial
from typing import TYPE_CHECKING, NamedTuple, Protocol, cast
from uuid import UUID

from engine.base.errors import OperatingError
from engine.model.schema_tag import HEADERS, split_tag, tag_header
from engine.partition.append_checks import CheckedBatch
from engine.security.acls import Operation, Resource
from engine.wire.api_keys import ApiKey
from engine.wire.error_codes import ErrorCode
from engine.wire.errors import DecodeError, RecordCause, RecordError
from engine.wire.records import iter_records
from engine.wire.varint import read_varint

if TYPE_CHECKING:
    from engine.kafka.call import Call
    from engine.model.topic_config import TopicConfig
    from engine.partition.batch_worker import BatchWorker, DecompressionBuffer
    from engine.partition.partition import Partition
    from engine.wire.produce import ProduceRequest
    from engine.wire.records import Decompressor, NewRecord, Record

ERRORS_MAX = 100
"""Maximum number of record errors in a response."""
MESSAGE_DEPTH_MAX = 32
"""Maximum supported nesting depth of a Protobuf message."""
BY_TOPIC, BY_RECORD = "TopicNameStrategy", "RecordNameStrategy"
"""Subject name strategies. The third one, TopicRecordNameStrategy, combines both names."""

MessageIndexes = tuple[int, ...]


class KnownSchemas(Protocol):
    """A view of the Schema Registry. `schema_id` is a numeric id or a GUID; each `context` has its own ids."""

    def has(self, context: str, subject: str, schema_id: int | UUID) -> bool:
        """Return whether the schema is registered under the subject, as of the last refresh."""
        ...

    def is_protobuf(self, context: str, schema_id: int | UUID) -> bool | None:
        """Return whether the schema is Protobuf, or None if it is unknown. Thread-safe."""
        ...

    async def refresh(self) -> None:
        """Catch up with the registry. Raises `OperatingError`."""
        ...

    async def validate_payloads(
        self, context: str, schema_id: int | UUID, payloads: Sequence[bytes]
    ) -> Mapping[int, str]:
        """Validate payloads (the bytes after the schema id), and return the error of each invalid one by its index."""
        ...

    async def record_name(
        self, context: str, schema_id: int | UUID, message_indexes: MessageIndexes
    ) -> str | None:
        """Return the schema's record name, or None if it is unnamed or unknown. `message_indexes` holds the Protobuf
        message indexes.
        """
        ...


class SchemaRef(NamedTuple):
    """The schema referenced by a record's key or value."""

    side: str
    schema_id: int | UUID
    message_indexes: MessageIndexes = ()
    """Protobuf message indexes, set when subjects are named after records."""


class _ParsedRefs(NamedTuple):
    """The schema references parsed from a batch."""

    refs: dict[SchemaRef, list[int]]
    """For each reference, the batch indexes of up to `ERRORS_MAX` records that use it."""
    errors: dict[int, str]
    payloads: dict[SchemaRef, list[tuple[int, bytes]]]
    """For each reference, (record index, payload) pairs. Collected only if payloads are validated."""


class _Requirements(NamedTuple):
    """The validation that a topic requires."""

    topic: str
    strategies: Mapping[str, str]
    """The subject name strategy for "key" and "value". Empty if validation is disabled."""
    checks_payloads: bool
    """Whether payloads must match their schemas."""
    context: str
    """The Schema Registry context of the topic's ids and subjects."""


class _Batch(NamedTuple):
    """A batch to validate. For a topic without schema validation, the worker runs only the usual batch checks."""

    requirements: _Requirements
    checked: CheckedBatch
    check: Callable[[Decompressor], None]


class SchemaIdValidator:
    """The schema id validator of a shard. Event loop thread only."""

    def __init__(self, schemas: KnownSchemas) -> None:
        self._schemas = schemas

    def begin(self, call: Call, request: ProduceRequest, append: Callable[[], None]) -> bool:
        """Start validating the request's batches, then call `append`. Return False if no topic requires validation."""
        if not any(_has_schema_validation(partition) for _, partition, _, _ in served(call, request)):
            return False
        batches = []
        for topic, partition, topic_batches, at in served(call, request):
            index, records = topic_batches[at]
            requirements = _requirements(topic, partition.config)
            if isinstance(admitted := cast("object", records), CheckedBatch):
                batches.append(_Batch(requirements, admitted, lambda _decompress: None))
            elif records is not None and (requirements.strategies or partition.needs_worker(records)):
                checked, check = partition.deferred_check(records, call.api_version)
                topic_batches[at] = (index, checked)  # type: ignore[assignment]  # `append` takes both
                batches.append(_Batch(requirements, checked, check))
        services = call.services
        task = services.loop.create_task(self._check(call, batches, append))
        services.tasks.add(task)
        task.add_done_callback(services.tasks.discard)
        return True

    async def _check(self, call: Call, batches: Sequence[_Batch], append: Callable[[], None]) -> None:
        worker = call.services.partitions.worker
        try:
            for batch in batches:
                await worker.run(call.connection, partial(run_check, batch.check))
                if batch.requirements.strategies and batch.checked.refusal is None:
                    read = partial(_read_batch, batch, self._schemas.is_protobuf)
                    batch.checked.refusal = await self._validate(
                        batch.requirements, partial(worker.run, call.connection, read)
                    )
            append()
            call.allow_next(ApiKey.PRODUCE)  # the order is fixed
        except Exception:
            call.close("internal error in PRODUCE")
            raise

    async def refusal(
        self, topic: str, config: TopicConfig, records: Sequence[NewRecord], worker: BatchWorker
    ) -> RecordError | None:
        """Validate records that do not come from a Produce request, and return the error or None."""
        requirements = _requirements(topic, config)
        if not requirements.strategies:
            return None
        read = partial(_read, requirements, records, self._schemas.is_protobuf)
        return await self._validate(requirements, partial(worker.run, self, lambda _buffer: read()))

    async def _validate(
        self, requirements: _Requirements, read: Callable[[], Awaitable[_ParsedRefs]]
    ) -> RecordError | None:
        """Validate the schema references that `read` parses on the worker thread, and return the error or None."""
        try:
            parsed = await read()
            if self._needs_refresh(requirements, parsed):
                await self._schemas.refresh()
                parsed = await read()
            return await self._batch_error(requirements, parsed)
        except OperatingError as error:
            # Producers retry this error.
            return RecordError(
                ErrorCode.NOT_ENOUGH_REPLICAS,
                f"schema ids cannot be checked now: {error}",
                cause=RecordCause.SCHEMAS_UNAVAILABLE,
            )

    def _needs_refresh(self, requirements: _Requirements, parsed: _ParsedRefs) -> bool:
        """Return whether record names are needed and a referenced schema is not loaded yet."""
        by_name = set(requirements.strategies.values()) != {BY_TOPIC}
        return by_name and any(
            self._schemas.is_protobuf(requirements.context, ref.schema_id) is None for ref in parsed.refs
        )

    async def _batch_error(self, requirements: _Requirements, parsed: _ParsedRefs) -> RecordError | None:
        errors = dict(parsed.errors)
        is_fresh = False
        for ref, records in parsed.refs.items():
            ref_error = await self._ref_error(requirements, ref)
            if ref_error is not None and not is_fresh:
                await self._schemas.refresh()
                is_fresh = True
                ref_error = await self._ref_error(requirements, ref)
            if ref_error is not None:
                errors |= dict.fromkeys(records, ref_error)
                if len(errors) >= ERRORS_MAX:
                    break
        if not errors:
            errors = await self._payload_errors(requirements.context, parsed)
        if not errors:
            return None
        first = min(errors)
        message = f"record {first} of the batch: {errors[first]}"
        return RecordError(
            ErrorCode.INVALID_RECORD,
            message,
            sorted(errors.items())[:ERRORS_MAX],
            cause=RecordCause.SCHEMA_MISMATCH,
        )

    async def _payload_errors(self, context: str, parsed: _ParsedRefs) -> dict[int, str]:
        """Return an error message, by record index, for each payload that does not match its schema."""
        errors: dict[int, str] = {}
        for ref, records in parsed.payloads.items():
            mismatches = await self._schemas.validate_payloads(
                context, ref.schema_id, [payload for _, payload in records]
            )
            errors |= {
                records[at][0]: f"the {ref.side} does not match schema {ref.schema_id}: {reason}"
                for at, reason in mismatches.items()
            }
        return errors

    async def _ref_error(self, requirements: _Requirements, ref: SchemaRef) -> str | None:
        """Return why the reference is invalid according to the loaded schemas, or None."""
        strategy, context = requirements.strategies[ref.side], requirements.context
        not_registered = f"the {ref.side} has the schema id {ref.schema_id}, which is not registered"
        if context != ".":
            not_registered += f" in the context {context}"
        if strategy == BY_TOPIC:
            subject = f"{requirements.topic}-{ref.side}"
        else:
            name = await self._schemas.record_name(context, ref.schema_id, ref.message_indexes)
            if name is None:
                return not_registered
            subject = name if strategy == BY_RECORD else f"{requirements.topic}-{name}"
        return (
            None
            if self._schemas.has(context, subject, ref.schema_id)
            else f"{not_registered} under the subject {subject}"
        )


def _has_schema_validation(partition: Partition) -> bool:
    config = partition.config
    return config.value_subjects is not None or config.key_subjects is not None


def _requirements(topic: str, config: TopicConfig) -> _Requirements:
    configured = {"key": config.key_subjects, "value": config.value_subjects}
    strategies = {side: strategy for side, strategy in configured.items() if strategy is not None}
    return _Requirements(topic, strategies, config.validates_records, config.schema_context)


def served(
    call: Call, request: ProduceRequest
) -> Iterator[tuple[str, Partition, list[tuple[int, memoryview | None]], int]]:
    """Yield (topic, partition, the topic's batches, batch index) for each authorized partition that this
    broker leads.
    """
    partitions, permissions = call.services.partitions, call.connection.permissions
    for name, topic_id, batches in request.topics:
        topic = name if topic_id is None else partitions.topic_name(topic_id)
        if topic is not None and permissions.may(Operation.WRITE, Resource.TOPIC, topic):
            served = partitions.served(topic)
            for at, (index, _) in enumerate(batches):
                partition = served.get(index)
                if partition is not None:
                    yield topic, partition, batches, at


# ---- on the worker's thread


def run_check(check: Callable[[Decompressor], None], buffer: DecompressionBuffer) -> None:
    check(buffer.decompress)


def _read_batch(
    batch: _Batch, is_protobuf: Callable[[str, int | UUID], bool | None], _buffer: DecompressionBuffer
) -> _ParsedRefs:
    """Parse the schema references of a checked batch."""
    _, data = batch.checked.outcome()
    return _read(batch.requirements, iter_records(data), is_protobuf)


def _read(
    requirements: _Requirements,
    records: Iterable[Record | NewRecord],
    is_protobuf: Callable[[str, int | UUID], bool | None],
) -> _ParsedRefs:
    """Parse the schema references of the records."""
    parsed = _ParsedRefs({}, {}, {})
    for at, record in enumerate(records):
        for side, strategy in requirements.strategies.items():
            data = record.key if side == "key" else record.value
            if data is None:
                continue
            tagged = split_tag(data, record.headers, side)
            if tagged is None:
                if len(parsed.errors) < ERRORS_MAX:
                    parsed.errors[at] = (
                        f"the {side} does not start with a schema id"
                        if tag_header(record.headers, side) is None
                        else f"the header {HEADERS[side]} is neither a schema id nor a GUID"
                    )
                continue
            schema_id, payload = tagged
            needs_message_indexes = strategy != BY_TOPIC and is_protobuf(requirements.context, schema_id)
            ref = SchemaRef(side, schema_id, _message_indexes(payload) if needs_message_indexes else ())
            if requirements.checks_payloads:
                parsed.payloads.setdefault(ref, []).append((at, payload))
            record_indexes = parsed.refs.setdefault(ref, [])
            if len(record_indexes) < ERRORS_MAX:
                record_indexes.append(at)
    return parsed


def _message_indexes(text: bytes) -> MessageIndexes:
    """Parse Protobuf message indexes: a count followed by the indexes, as zigzag varints. A lone 0 means the
    first message.
    """
    numbers: list[int] = []
    at = 0
    try:
        while not numbers or len(numbers) <= numbers[0]:
            value, at = read_varint(text, at)
            numbers.append(value)
            if numbers[0] > MESSAGE_DEPTH_MAX:
                break
    except DecodeError:
        return ()
    return tuple(numbers[1:]) or (0,)
