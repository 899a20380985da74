"""Orders the fields that Google's JSON printer writes, and rejects JSON that its parser would silently alter.

That parser skips non-base64 characters, truncates enum numbers, reads integers with a fraction or an exponent
as doubles, and accepts ``[]`` as an empty message. All other errors are left to it.
"""

import re
import struct
from contextlib import suppress
from decimal import Decimal
from typing import Any

from google.protobuf.descriptor import FieldDescriptor

from engine.schemas.json_text import write_record

_BASE64 = re.compile(r"(?:[\w+/-]{4})*+(?:[\w+/-]{2,3})?=*", re.ASCII)
_WRAPPERS = "google/protobuf/wrappers.proto"
_ANY = "google/protobuf/any.proto"
_WELL_KNOWN_FILES = frozenset(
    f"google/protobuf/{name}.proto" for name in ("duration", "field_mask", "struct", "timestamp")
)
"""Files of the well-known types that have a special JSON form."""
_INTEGERS = (
    FieldDescriptor.CPPTYPE_INT32,
    FieldDescriptor.CPPTYPE_INT64,
    FieldDescriptor.CPPTYPE_UINT32,
    FieldDescriptor.CPPTYPE_UINT64,
)
_FLOATS = {FieldDescriptor.CPPTYPE_FLOAT: "<f", FieldDescriptor.CPPTYPE_DOUBLE: "<d"}


def in_schema_order(message: Any, value: Any) -> Any:  # noqa: ANN401 - the library has no types
    """Return the result of `MessageToDict` with the fields of each message in declaration order."""
    if message is None or not value or message.file.name in (*_WELL_KNOWN_FILES, _WRAPPERS):
        return value
    if message.file.name == _ANY:
        packed = message.file.pool.FindMessageTypeByName(value["@type"].rpartition("/")[2])
        if packed.file.name == _ANY:
            return {**value, "value": in_schema_order(packed, value["value"])}
        return {"@type": value["@type"], **in_schema_order(packed, value)}
    ordered = {
        field.json_name: _ordered_field(field, value[field.json_name])
        for field in message.fields
        if field.json_name in value
    }
    return ordered | {name: each for name, each in value.items() if name not in ordered}  # extensions


def _ordered_field(field: Any, value: Any) -> Any:  # noqa: ANN401
    inner = field.message_type
    if inner is None or not field.is_repeated:
        return in_schema_order(inner, value)
    if isinstance(value, list):
        return [in_schema_order(inner, each) for each in value]
    return {key: _ordered_field(inner.fields_by_name["value"], each) for key, each in value.items()}


def check_message(message: Any, value: object, path: str = "") -> None:  # noqa: ANN401 - the library has no types
    """Check `value`, from `read_record` with `exact`, against a message descriptor. Raises ValueError."""
    if message.file.name in _WELL_KNOWN_FILES:
        return
    if message.file.name == _WRAPPERS:
        _check_value(message.fields_by_name["value"], value, path)
    elif not isinstance(value, dict):
        raise _value_error(path, value, "is not a JSON object")
    elif message.file.name == _ANY:
        _check_any(message, value, path)
    else:
        fields = {**message.fields_by_name, **{each.json_name: each for each in message.fields}}
        if message.is_extendable:
            fields |= {f"[{each.full_name}]": each for each in message.file.pool.FindAllExtensions(message)}
        for name, each in value.items():
            if name in fields and each is not None:
                _check_field(fields[name], each, f"{path}.{name}" if path else name)


def _check_any(message: Any, value: dict[str, object], path: str) -> None:  # noqa: ANN401
    try:
        packed = message.file.pool.FindMessageTypeByName(str(value.get("@type")).rpartition("/")[2])
    except KeyError:
        return
    check_message(packed, value.get("value") if packed.file.name in (_WRAPPERS, _ANY) else value, path)


def _check_field(field: Any, value: object, path: str) -> None:  # noqa: ANN401
    entry = field.message_type
    if not field.is_repeated:
        _check_value(field, value, path)
    elif isinstance(value, list):
        for at, each in enumerate(value):
            _check_value(field, each, f"{path}[{at}]")
    elif isinstance(value, dict) and entry is not None and entry.GetOptions().map_entry:
        for key, each in value.items():
            _check_value(entry.fields_by_name["key"], key, path)
            _check_value(entry.fields_by_name["value"], each, f"{path}.{key}")


def _check_value(field: Any, value: object, path: str) -> None:  # noqa: ANN401
    kind = field.cpp_type
    if field.message_type is not None:
        check_message(field.message_type, value, path)
    elif field.type == FieldDescriptor.TYPE_BYTES:
        if isinstance(value, str) and not _BASE64.fullmatch(value.replace("\r", "").replace("\n", "")):
            raise _value_error(path, value, "is not base64")
    elif isinstance(value, bool):
        if kind != FieldDescriptor.CPPTYPE_BOOL:
            raise _value_error(path, value, "is a boolean, and the field is not")
    elif kind == FieldDescriptor.CPPTYPE_ENUM:
        if isinstance(value, Decimal) and value != value.to_integral_value():
            raise _value_error(path, value, "is not the name or the number of an enum value")
    elif kind in _INTEGERS or kind in _FLOATS:
        _check_number(kind, value, path)


def _check_number(kind: int, value: object, path: str) -> None:
    if not isinstance(value, Decimal | str):
        return
    with suppress(ArithmeticError):  # not a number, or too large: the parser reports that
        exact = Decimal(value)
        if not exact.is_finite():
            return
        rounded = float(exact)
        if kind in _FLOATS:
            (stored,) = struct.unpack(_FLOATS[kind], struct.pack(_FLOATS[kind], rounded))
            if exact and not stored:
                raise _value_error(path, value, "is too small for its type: it would become 0")
        elif not (isinstance(value, str) and value.lstrip("+-").isdecimal()) and rounded != exact:
            raise _value_error(
                path, value, "is not an exact integer; write it without a fraction or an exponent"
            )


def _value_error(path: str, value: object, reason: str) -> ValueError:
    shown = write_record(value)
    return ValueError(f"{path or 'the record'}: {shown if len(shown) <= 60 else shown[:60] + '…'} {reason}")
