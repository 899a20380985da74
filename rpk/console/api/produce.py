"""Producing a record from a form, and resending existing records."""

import base64
import json
import shlex
from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from typing import Annotated, Literal
from uuid import UUID

import msgspec

from engine.model.schema_tag import HEADERS, split_tag
from rpk.client.kafka import client as kafka
from rpk.client.record_schemas import BY_TOPIC, SchemaRecords, TopicSchemas
from rpk.client.records.producer import OutgoingRecord
from rpk.client.records.source import Record
from rpk.client.schema_contexts import TopicContexts
from rpk.console.api.records import Positions
from rpk.console.api.topic_changes import user_topic
from rpk.console.call import Call, Int32, Json, Name, Offset, Params, Plan, Step, pluralize
from rpk.console.records.fields import Decoder, as_text, details, exact_headers
from rpk.console.records.reader import Reader
from rpk.console.writing.destination import Destination, send
from rpk.console.writing.edit_diff import edit_diff
from rpk.console.writing.origin import original_partition
from rpk.console.writing.resend import Route, copy_of, read_selection, resend_commands
from rpk.console.writing.subjects import SubjectCheck
from rpk.out.errors import NotFound, OperationFailed, RpkError, UsageError
from rpk.topic.copy_schemas import SchemaCheck

INLINE_CHARS_MAX = 4000
"""The longest record that is included in the equivalent rpk command."""
_SIDES = ("key", "value")
_UNCOMMITTED = "an aborted or open transaction"


class Data(Params, frozen=True):
    """A key, value or header value. With the encoding `schema`, `text` is JSON for that schema ID or GUID, or
    for the latest schema of `subject`, which defaults to TOPIC-key or TOPIC-value. Both are in the
    schema context of the record's topic.
    """

    encoding: Literal["null", "text", "hex", "base64", "schema"] = "null"
    text: str = ""
    schema: Annotated[str, msgspec.Meta(pattern="^(topic|[1-9][0-9]{0,8}|[0-9a-f-]{36})$")] = BY_TOPIC
    message: str | None = None
    subject: Name | None = None


class Original(Params, frozen=True):
    """The position of the record that is being edited, and the ID that its topic had when it was shown."""

    topic: Name
    partition: Int32
    offset: Offset
    topic_id: Name | None = None


class ProduceParams(Params, frozen=True):
    """A record to produce. Without `partition`, an edit that keeps its key keeps its original partition;
    otherwise the key selects the partition.
    """

    topic: Name
    key: Data = Data()
    value: Data = Data()
    headers: Annotated[tuple[tuple[str, Data], ...], msgspec.Meta(max_length=1000)] = ()
    partition: Int32 | None = None
    original: Original | None = None


class ResendParams(Params, frozen=True):
    """Records to resend from `topic`. `to` is the target topic or, with `by_header`, the header that names
    each record's target. Records of aborted and open transactions are left out unless `uncommitted` is set.
    `topic_id` is the ID that the topic had when the records were shown.
    """

    topic: Name
    places: Positions
    to: Name
    by_header: bool = False
    uncommitted: bool = False
    topic_id: Name | None = None


def produce(call: Call, params: ProduceParams) -> Plan:
    """Plan to produce one record. One that would harm the topic's consumers needs a typed confirmation."""
    name = params.topic
    with kafka.connect(call.run) as client:
        destination = Destination.describe(client, user_topic(client, name))
    if params.partition is not None and params.partition >= destination.partitions:
        raise NotFound(f"topic {name} has no partition {params.partition}")
    schemas = _topic_schemas(call, [destination])
    record = _outgoing(params, schemas[name])
    destination.check(record)
    subjects = SubjectCheck(schemas)
    hazards = subjects.problems(destination, record)
    warnings = [*destination.warnings, *subjects.warnings]
    partition, diff = params.partition, []
    if params.original is not None:
        original, is_committed = _read_original(call, params.original)
        decoder = Decoder(schemas[params.original.topic], enabled=True)
        _require_lossless(params, original, decoder)
        copy, moved = copy_of(original), _move_check(schemas)
        for side in _SIDES:
            schema = _schema_id(record, side)
            # A field that is encoded again already matches the destination's schema.
            if schema and schema == _schema_id(copy, side) and getattr(params, side).encoding != "schema":
                moved.check_id(params.original.topic, name, schema)
        diff = edit_diff(copy, record, decoder, Decoder(schemas[name], enabled=True))
        if partition is None and record["key"] == original.key():
            partition = original_partition(original, destination)
        if not is_committed:
            hazards.append(f"The original belongs to {_UNCOMMITTED}, but the copy will be committed.")
    if partition is not None:
        record["partition"] = partition
    if record["value"] is None:
        warnings.append("A null value is a tombstone: in a compacted topic it deletes the key.")

    def apply(call: Call) -> Json:
        (acked,) = send(call.run, [(destination, record)])
        return {"message": f"Produced to {name}/{acked.partition()} at offset {acked.offset()}."}

    return Plan(
        summary=f"Produce a record to {name}",
        steps=[
            Step("partition", None, "by key" if partition is None else str(partition)),
            *(Step(side, None, _size(record[side])) for side in _SIDES),
            *(Step(f"header {header}", None, _size(data)) for header, data in record["headers"]),
        ],
        diff=diff,
        warnings=[*hazards, *warnings],
        confirmation=name if hazards else "",
        command=_produce_command(call, name, record),
        apply=apply,
    )


def _topic_schemas(call: Call, destinations: Iterable[Destination]) -> TopicSchemas:
    contexts = TopicContexts(call.run)
    for each in destinations:
        if not each.limits.unchecked:
            contexts.remember(each.name, each.limits.configs)
    return TopicSchemas(contexts)


def _move_check(schemas: TopicSchemas) -> SchemaCheck:
    """Return the check that a schema ID keeps its meaning in another topic of the cluster."""
    return SchemaCheck(schemas.contexts, schemas.contexts, "produce the data as a new record instead")


def _schema_id(record: OutgoingRecord, side: str) -> int | UUID | None:
    tagged = None if record[side] is None else split_tag(record[side], record["headers"], side)
    return None if tagged is None else tagged[0]


def _outgoing(params: ProduceParams, schemas: SchemaRecords) -> OutgoingRecord:
    record: OutgoingRecord = {
        side: _encoded(getattr(params, side), side, params.topic, schemas) for side in _SIDES
    }
    # Consumers would prefer such a header to the schema id that encoding puts into the field.
    outdated = [HEADERS[side] for side in _SIDES if getattr(params, side).encoding == "schema"]
    record["headers"] = [
        (header, _encoded(data, f"header {header}", params.topic, schemas))
        for header, data in params.headers
        if header not in outdated
    ]
    return record


def _encoded(data: Data, field_name: str, topic: str, schemas: SchemaRecords) -> bytes | None:
    try:
        if data.encoding == "schema":
            subject = data.subject or f"{topic}-{field_name}"
            return schemas.encode(data.schema, subject, data.message or None, _compact(data.text.encode()))
        if data.encoding == "base64":
            return base64.b64decode("".join(data.text.split()), validate=True)
        if data.encoding == "hex":
            return bytes.fromhex(data.text)
    except ValueError as error:
        problem = (
            "does not match its schema" if data.encoding == "schema" else f"is not valid {data.encoding}"
        )
        raise UsageError(f"the {field_name} {problem}", cause=str(error)) from error
    return None if data.encoding == "null" else data.text.encode()


def _compact(text: bytes) -> bytes:
    """Remove the editor's indentation, which a JSON Schema record would keep. The codec reports invalid JSON."""
    with suppress(msgspec.DecodeError, RecursionError):
        return msgspec.json.format(text, indent=-1)
    return text


def _read_original(call: Call, original: Original) -> tuple[Record, bool]:
    """Return the record that is being edited, and whether it is committed."""
    positions = [(original.partition, int(original.offset))]
    with Reader(call.run, original.topic, original.topic_id) as reader:
        (record,) = read_selection(reader, positions)
        return record, not reader.uncommitted(positions)


def _require_lossless(params: ProduceParams, original: Record, decoder: Decoder) -> None:
    """Raise OperationFailed if a field is edited as JSON although JSON cannot represent all of the original."""
    shown = details(original, decoder)
    for side, data, field in (("key", params.key, shown["key"]), ("value", params.value, shown["value"])):
        if data.encoding == "schema" and field and field["kind"] == "schema" and not field["lossless"]:
            raise OperationFailed(
                f"editing the {side} as JSON would lose data",
                cause=f"it has content that schema {field['schema']} does not describe, such as unknown Protobuf fields",
                hint="edit it as hex, or resend it unchanged",
                name="LOSSY_EDIT",
            )


def _produce_command(call: Call, topic: str, record: OutgoingRecord) -> str:
    fields: Json = {**_json_fields("key", record["key"]), **_json_fields("value", record["value"])}
    if record["headers"]:
        fields["headers"] = [{"key": name, **_json_fields("value", data)} for name, data in record["headers"]]
    line = json.dumps(fields)
    flags = ["-p", str(record["partition"])] if "partition" in record else []
    command = call.command("topic produce", [topic], "-f", "json", *flags)
    if len(line) > INLINE_CHARS_MAX:
        return f"{command} < record.json"
    return f"printf '%s\\n' {shlex.quote(line)} | {command}"


def _json_fields(name: str, data: bytes | None) -> Mapping[str, str | None]:
    if data is None:
        return {name: None}
    if (text := as_text(data)) is not None:
        return {name: text}
    return {name: base64.b64encode(data).decode(), f"{name}_encoding": "base64"}


def _size(data: bytes | None) -> str:
    return "null" if data is None else pluralize(len(data), "byte")


def resend(call: Call, params: ResendParams) -> Plan:
    """Plan to produce copies of records, byte for byte but with new timestamps. The originals remain."""
    with Reader(call.run, params.topic, params.topic_id) as reader:
        records, warnings = _records_to_resend(reader, params)
        topic_id = reader.topic_id
    targets = [_target(record, params) for record in records]
    with kafka.connect(call.run) as client:
        destinations = {
            name: Destination.describe(client, user_topic(client, name)) for name in dict.fromkeys(targets)
        }
    schemas = _topic_schemas(call, destinations.values())
    subjects, moved = SubjectCheck(schemas), _move_check(schemas)
    hazards: Counter[str] = Counter()
    routes: dict[tuple[int, int], Route] = {}
    tombstones = repartitioned = 0
    for record, target in zip(records, targets, strict=True):
        destination, copy = destinations[target], copy_of(record)
        try:
            destination.check(copy)
            for side in _SIDES:
                if schema := _schema_id(copy, side):
                    moved.check_id(params.topic, target, schema)
            hazards.update(subjects.problems(destination, copy))
        except RpkError as error:
            error.message = f"the record at {record.partition()}/{record.offset()}: {error.message}"
            raise
        partition = original_partition(record, destination)
        routes[_position(record)] = Route(target, partition)
        tombstones += record.value() is None
        repartitioned += partition is None and record.key() is not None and destination.partitions > 1
    if tombstones:
        warnings.append(
            f"{pluralize(tombstones, 'record')} with a null value will delete keys in a compacted topic."
        )
    if repartitioned:
        warnings.append(
            f"{pluralize(repartitioned, 'record')} will be partitioned by key as in Java (murmur2). "
            "Producers based on librdkafka put the same keys in other partitions by default."
        )

    def apply(call: Call) -> Json:
        # All are read first, so that a record that has expired meanwhile stops the change before anything is sent.
        with Reader(call.run, params.topic, topic_id) as reader:
            routed = [(each, routes[_position(each)]) for each in read_selection(reader, list(routes))]
        copies = [(destinations[route.topic], copy_of(each, route.partition)) for each, route in routed]
        written = send(call.run, copies)
        return {"message": f"Resent {pluralize(len(written), 'record')} to {', '.join(destinations)}."}

    return Plan(
        summary=f"Resend {pluralize(len(routes), 'record')} of {params.topic}",
        steps=_route_steps(list(routes.values())),
        warnings=[
            *(
                f"{pluralize(count, 'record')}: {text[0].lower()}{text[1:]}"
                for text, count in hazards.items()
            ),
            *warnings,
            *(warning for each in destinations.values() for warning in each.warnings),
            *subjects.warnings,
        ],
        confirmation=params.to if hazards else "",
        command=resend_commands(call, params.topic, routes, uncommitted=params.uncommitted),
        apply=apply,
    )


def _records_to_resend(reader: Reader, params: ResendParams) -> tuple[list[Record], list[str]]:
    """Return the selected records that may be resent, and a warning about any uncommitted ones."""
    positions = [(partition, int(offset)) for partition, offset in params.places]
    records = list(read_selection(reader, positions))
    uncommitted = reader.uncommitted(positions)
    if not uncommitted:
        return records, []
    subject = f"{pluralize(len(uncommitted), 'record')} of {_UNCOMMITTED}"
    if params.uncommitted:
        return records, [f"{subject} will be resent, and so become committed."]
    committed = [each for each in records if _position(each) not in uncommitted]
    if not committed:
        raise OperationFailed(
            f"every selected record belongs to {_UNCOMMITTED}",
            cause="a copy would be committed, and reach consumers that must not see the original",
            hint="select Include uncommitted records to resend them anyway",
            name="UNCOMMITTED_RECORDS",
        )
    return committed, [f"{subject} will not be resent."]


def _position(record: Record) -> tuple[int, int]:
    return record.partition(), record.offset()


def _target(record: Record, params: ResendParams) -> str:
    if not params.by_header:
        return params.to
    headers = dict(exact_headers(record))
    if target := as_text(headers.get(params.to) or b""):
        return target
    raise OperationFailed(
        f"the record at {record.partition()}/{record.offset()} has no topic name in the header {params.to}",
        hint=f"its headers are: {', '.join(headers)}" if headers else "it has no headers",
    )


def _route_steps(routes: Sequence[Route]) -> list[Step]:
    counts = Counter((route.topic, route.partition is not None) for route in routes)
    return [
        Step(
            topic,
            None,
            f"{pluralize(count, 'record')}, {'in the original partition' if is_kept else 'by key'}",
        )
        for (topic, is_kept), count in counts.items()
    ]
