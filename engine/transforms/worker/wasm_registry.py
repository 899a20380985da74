"""Version 0 of the Schema Registry functions that Redpanda's WebAssembly SDKs import.

Numbers are zigzag varints, and a string follows its length:

    definition       type | text | reference count | (name | subject | version)…
    subject schema   id | version | definition
"""

from collections.abc import Callable, Mapping
from typing import Any

from engine.transforms.worker.logs import ERR
from engine.transforms.worker.module_memory import ModuleMemory
from engine.transforms.worker.registry import SCHEMA_TYPES, Registry
from engine.wire.errors import DecodeError
from engine.wire.varint import read_varint, uvarint_bytes

FAILED = -2


class WasmRegistry:
    """The host functions of one instance. A module asks for a schema's length, and then for its bytes."""

    def __init__(self, registry: Registry, memory: ModuleMemory, log: Callable[[int, str], None]) -> None:
        self._registry = registry
        self._memory = memory
        self._log = log

    def function(self, name: str) -> Callable[..., int | None]:
        """Return an imported function. It logs the reason for a failure, because the SDKs see only a number."""
        functions: dict[str, Callable[..., int | None]] = {
            "check_abi_version_0": lambda: None,
            "get_schema_definition_len": lambda schema_id, out: self._store(len(self._by_id(schema_id)), out),
            "get_schema_definition": lambda schema_id, *out: self._copy(self._by_id(schema_id), *out),
            "get_subject_schema_len": lambda at, size, version, out: self._store(
                len(self._by_subject(at, size, version)), out
            ),
            "get_subject_schema": lambda at, size, version, *out: self._copy(
                self._by_subject(at, size, version), *out
            ),
            "create_subject_schema": self._create,
        }

        def call(*arguments: int) -> int | None:
            try:
                return functions[name](*arguments)
            except (ValueError, IndexError, DecodeError) as error:
                self._log(ERR, f"{name}: {error}")
                return FAILED

        return call

    def _by_id(self, schema_id: int) -> bytes:
        return _definition(self._registry.request(id=schema_id))

    def _by_subject(self, at: int, size: int, version: int) -> bytes:
        schema = self._registry.request(subject=self._memory.read(at, size).decode(), version=version)
        return _pack(schema["id"], schema["version"]) + _definition(schema)

    def _create(
        self, subject_at: int, subject_size: int, at: int, size: int, id_out: int, *version_out: int
    ) -> int:
        subject = self._memory.read(subject_at, subject_size).decode()
        schema = self._registry.request(subject=subject, **_parse_definition(self._memory.read(at, size)))
        for out in version_out:  # only some SDKs pass it
            self._store(schema["version"], out)
        return self._store(schema["id"], id_out)

    def _store(self, number: int, at: int) -> int:
        self._memory.write(at, number.to_bytes(4, "little"))
        return 0

    def _copy(self, data: bytes, at: int, size: int) -> int:
        if len(data) > size:
            raise ValueError(f"the schema has {len(data)} bytes, and the buffer {size}")
        self._memory.write(at, data)
        return len(data)


def _pack(*fields: int | str) -> bytes:
    return b"".join(
        uvarint_bytes(each << 1) if isinstance(each, int) else _pack(len(each.encode())) + each.encode()
        for each in fields
    )


def _definition(schema: Mapping[str, Any]) -> bytes:
    references = schema["references"]
    return _pack(
        SCHEMA_TYPES.index(schema["type"]),
        schema["text"],
        len(references),
        *(field for each in references for field in each),
    )


def _parse_definition(data: bytes) -> dict[str, object]:
    at = 0

    def number() -> int:
        nonlocal at
        value, at = read_varint(data, at)
        return value

    def text() -> str:
        nonlocal at
        size = max(number(), 0)
        at += size
        return data[at - size : at].decode()

    return {
        "type": SCHEMA_TYPES[number()],
        "text": text(),
        "references": [(text(), text(), number()) for _ in range(number())],
    }
