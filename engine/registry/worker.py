"""The worker process that parses and compares schemas; `checker` starts it.

Schemas are untrusted and may need unbounded time and memory, and protoc writes to stderr. Each request is the
JSON array ``[function, type, arguments…]``. Each response is ``{"found": result}``, ``{"invalid": reason}``,
or ``{"fault": error}`` if the schema is not the cause. A schema type's libraries are imported on first use.
"""

import json
import resource
from base64 import b64decode, b64encode
from collections.abc import Callable, Sequence
from functools import lru_cache
from importlib import import_module
from typing import Any

from engine.base import platform
from engine.base.broker_link import BrokerLink
from engine.schemas.source import InvalidSchema, Reference, Source

MEMORY_BYTES_MAX = 768 << 20
"""The data segment limit, which excludes libraries and mapped files."""
NICENESS = 5
"""Gives the broker priority over the worker."""
MODULES = {"AVRO": "avro_schemas", "PROTOBUF": "protobuf_schemas", "JSON": "json_schemas"}
RECORDS = {
    "AVRO": ("avro_records", "AvroRecords"),
    "PROTOBUF": ("protobuf_records", "ProtobufRecords"),
    "JSON": ("json_records", "JsonRecords"),
}
REASON_CHARS_MAX = 500
ERRORS_MAX = 100
"""Maximum number of incompatibilities or invalid records to report."""


def source_of(value: Sequence[object]) -> Source:
    """Decode a `Source` from its JSON form ``[text, [[name, text], …]]``."""
    text, references = value
    return Source(str(text), tuple(Reference(*each) for each in references))  # type: ignore[attr-defined]  # a list of pairs


def parse(kind: str, source: Sequence[object], normalize: bool) -> object:  # noqa: FBT001 - from JSON
    return import_module(f"engine.schemas.{MODULES[kind]}").parse(source_of(source), normalize=normalize)


def lenient_canonical_text(_kind: str, source: Sequence[object]) -> object:
    """Return an Avro schema's canonical text without validating it."""
    return import_module("engine.schemas.avro_schemas").lenient_canonical_text(source_of(source))


def inline_references(_kind: str, source: Sequence[object]) -> object:
    """Return an Avro schema with its references inlined."""
    return import_module("engine.schemas.avro_schemas").inline_references(source_of(source))


def descriptor(_kind: str, source: Sequence[object]) -> object:
    """Return a Protobuf schema as a base64-encoded FileDescriptorProto."""
    return import_module("engine.schemas.protobuf_schemas").descriptor(source_of(source))


def descriptors(_kind: str, source: Sequence[object]) -> object:
    """Return a Protobuf schema's imports and itself as base64-encoded FileDescriptorProtos."""
    files = import_module("engine.schemas.protobuf_schemas").compiled(source_of(source))
    return [b64encode(each.SerializeToString()).decode() for each in files]


def without_extensions(_kind: str, source: Sequence[object]) -> object:
    return import_module("engine.schemas.protobuf_schemas").without_extensions(source_of(source))


def invalid_payloads(kind: str, source: Sequence[object], payloads: Sequence[str]) -> object:
    """Return (index, reason) for each base64-encoded payload that does not match the schema."""
    records = _records(kind, json.dumps(source))
    invalid = []
    for at, payload in enumerate(payloads):
        try:
            records.read(b64decode(payload))
        except ValueError as mismatch:
            invalid.append((at, str(mismatch)[:REASON_CHARS_MAX]))
            if len(invalid) >= ERRORS_MAX:
                break
    return invalid


@lru_cache(maxsize=100)
def _records(kind: str, source: str) -> Any:  # noqa: ANN401 - one of three classes
    module, name = RECORDS[kind]
    return getattr(import_module(f"engine.schemas.{module}"), name)(source_of(json.loads(source)))


def message_name(_kind: str, source: Sequence[object], indexes: Sequence[int]) -> object:
    """Return the full name of the Protobuf message with these message indexes."""
    return import_module("engine.schemas.protobuf_schemas").message_name(source_of(source), indexes)


def first_incompatible(
    kind: str,
    new: Sequence[object],
    earlier: Sequence[Sequence[object]],
    backward: bool,  # noqa: FBT001 - from JSON
    forward: bool,  # noqa: FBT001 - from JSON
) -> object:
    """Return (index, differences) of the first earlier schema that is incompatible with `new`, or None."""
    find_incompatibilities = import_module(f"engine.schemas.{MODULES[kind]}").find_incompatibilities
    for at, each in enumerate(earlier):
        differences = []
        try:
            if backward:
                differences += find_incompatibilities(source_of(new), source_of(each))
            if forward:
                differences += find_incompatibilities(source_of(each), source_of(new))
        except InvalidSchema as fault:  # `new` has already been parsed successfully
            raise InvalidSchema(f"an earlier schema of the subject cannot be read: {fault}") from None
        if differences:
            return at, [str(difference) for difference in differences[:ERRORS_MAX]]
    return None


FUNCTIONS: dict[str, Callable[..., object]] = {
    "parse": parse,
    "spelling": lenient_canonical_text,
    "whole": inline_references,
    "descriptor": descriptor,
    "descriptors": descriptors,
    "without_extensions": without_extensions,
    "message_name": message_name,
    "misfits": invalid_payloads,
    "first_break": first_incompatible,
}


def handle_request(line: bytes) -> dict[str, object]:
    """Execute one request and return its response."""
    function, *arguments = json.loads(line)
    try:
        return {"found": FUNCTIONS[function](*arguments)}
    except InvalidSchema as fault:
        return {"invalid": str(fault)}
    except RecursionError:
        return {"invalid": "the schema is nested too deeply"}
    except MemoryError:
        return {"invalid": "the schema takes too much memory"}
    except ImportError as fault:
        return {"fault": f"a library is missing on this broker: {fault}"}
    except Exception as fault:  # noqa: BLE001 - a library failed on untrusted input; later schemas are unaffected
        return {"invalid": f"it cannot be read: {type(fault).__name__}: {str(fault)[:300]}"}


def main() -> None:
    """Serve requests until the broker closes the connection."""
    platform.limit_memory(MEMORY_BYTES_MAX)
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
    broker = BrokerLink(NICENESS)
    while True:
        request = broker.receive()
        broker.respond(request, {}, json.dumps(handle_request(bytes(request.body))).encode())


if __name__ == "__main__":
    main()
