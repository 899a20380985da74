"""Serialization of commands and decisions between brokers, as class-tagged JSON that is type-checked field by
field.

A peer may be faulty or run another release, so any mismatch raises `BadCommand` and no ill-typed value
reaches `decide`. Tuples are JSON lists. UUIDs, bytes and dataclasses are objects with the key "$uuid",
"$bytes" and "$".
"""

import base64
import json
from collections.abc import Iterable, Mapping
from dataclasses import fields, is_dataclass
from enum import IntEnum
from functools import cache
from typing import Any, get_args, get_type_hints
from uuid import UUID

from msgspec import ValidationError, convert

from engine.controller.decisions import commands
from engine.controller.decisions.decision import Decision
from engine.rpc.errors import MalformedMessage

BYTES_MAX = 32 * 1024 * 1024
"""Maximum size of an encoded command or decision."""
ELEMENTS_MAX = 500
"""A message with more elements takes over 10 ms to encode, and should be encoded in a thread."""


class BadCommand(MalformedMessage):
    """Bytes that this release cannot decode as a command or decision."""


_CLASSES: dict[str, type] = {kind.__name__: kind for kind in (*get_args(commands.Command), Decision)}
_SKIPPED = {(Decision, "records")}
_UNCHECKED = {"upserts": dict[str, Any], "targets": tuple[Any, ...]}
"""Looser types for the two fields whose declared types msgspec cannot convert to."""
_UUID = "$uuid"
_BYTES = "$bytes"


def encode_command(command: commands.Command) -> bytes:
    return json.dumps(_to_json(command), separators=(",", ":")).encode()


def encode_decision(decision: Decision) -> bytes:
    """Encode a decision without its records, which are replicated through the log."""
    return json.dumps(_to_json(decision), separators=(",", ":")).encode()


def is_large(message: commands.Command | Decision) -> bool:
    """Return whether the message's lists have more than `ELEMENTS_MAX` elements in total."""
    return _elements_left(message, ELEMENTS_MAX) < 0


def _elements_left(value: object, remaining: int) -> int:
    """Subtract the number of elements in `value` from `remaining`, stopping as soon as the result is negative."""
    if isinstance(value, (list, tuple)):
        remaining -= len(value)
        inner: Iterable[object] = value
    elif is_dataclass(value):
        inner = (
            getattr(value, field.name) for field in fields(value) if (type(value), field.name) not in _SKIPPED
        )
    else:
        return remaining
    for element in inner:
        if remaining < 0:
            break
        remaining = _elements_left(element, remaining)
    return remaining


def decode_command(data: bytes | memoryview) -> commands.Command:
    """Decode a command. Raises `BadCommand`."""
    decoded = _decode(data)
    if not isinstance(decoded, get_args(commands.Command)):
        raise BadCommand(f"{type(decoded).__name__} is not a command")
    return decoded  # type: ignore[no-any-return]  # narrowed by the check above


def decode_decision(data: bytes | memoryview) -> Decision:
    """Decode a decision, whose `records` are empty. Raises `BadCommand`."""
    decoded = _decode(data)
    if not isinstance(decoded, Decision):
        raise BadCommand(f"{type(decoded).__name__} is not a decision")
    return decoded


def _to_json(value: object) -> object:
    if is_dataclass(value) and not isinstance(value, type):
        kind = type(value)
        body = {
            field.name: _to_json(getattr(value, field.name))
            for field in fields(value)
            if (kind, field.name) not in _SKIPPED
        }
        return {"$": kind.__name__, **body}
    if isinstance(value, UUID):
        return {_UUID: value.hex}
    if isinstance(value, bytes):
        return {_BYTES: base64.b64encode(value).decode()}
    if isinstance(value, IntEnum):
        return int(value)
    if isinstance(value, Mapping):
        return {str(name): _to_json(item) for name, item in value.items()}
    if isinstance(value, (list, tuple)):
        return [_to_json(item) for item in value]
    return value


def _decode(data: bytes | memoryview) -> object:
    if len(data) > BYTES_MAX:
        raise BadCommand(f"a command of {len(data)} bytes; at most {BYTES_MAX} are allowed")
    try:
        return _message(json.loads(bytes(data), object_hook=_untag), data)
    except (ValidationError, TypeError, ValueError, KeyError, RecursionError) as error:
        raise BadCommand(f"not a command: {error}") from error


def _untag(body: dict[str, Any]) -> object:
    """Decode a JSON object that represents a UUID or bytes, and return any other unchanged."""
    if len(body) == 1 and isinstance(body.get(_UUID), str):
        return UUID(hex=body[_UUID])
    if len(body) == 1 and isinstance(body.get(_BYTES), str):
        return base64.b64decode(body[_BYTES], validate=True)
    return body


def _message(body: object, data: bytes | memoryview) -> object:
    """Build the class that `body` is tagged with. Unknown fields, from a newer release, are ignored."""
    if not isinstance(body, dict):
        raise TypeError("not an object")
    kind = _CLASSES.get(body.get("$", ""))
    if kind is None:
        raise TypeError(f"unknown class {str(body.get('$'))[:60]!r}")
    if issubclass(kind, commands.SetClusterConfig):
        body["upserts"] = json.loads(bytes(data))["upserts"]  # Plain JSON, in which tags have no meaning.
    values = {
        name: convert(body[name], hint, builtin_types=(UUID, bytes))
        for name, hint in _field_types(kind).items()
        if name in body
    }
    if not all(isinstance(target, (str, UUID)) for target in values.get("targets", ())):
        raise TypeError("a topic to delete is neither a name nor an id")
    return Decision(records=[], **values) if kind is Decision else kind(**values)


@cache
def _field_types(kind: type) -> dict[str, Any]:
    hints = get_type_hints(kind)
    return {name: _UNCHECKED.get(name, hints[name]) for name in hints if (kind, name) not in _SKIPPED}
