"""Strict JSON parsing and formatting. Python's `json` accepts NaN and Infinity, which other clients reject."""

import json
from collections import Counter
from decimal import Decimal
from typing import Any, NoReturn

from engine.base.nesting import RECORD_DEPTH_MAX, check_depth
from engine.schemas.source import InvalidSchema


def read_json(text: str) -> object:
    """Parse a schema's JSON. Raises `InvalidSchema`."""
    try:
        return json.loads(text, parse_constant=_reject_constant)
    except ValueError as error:
        raise InvalidSchema(f"the schema is not JSON: {str(error)[:300]}") from None


def compact(value: object, *, sort_keys: bool = False) -> str:
    """Format JSON without whitespace. Raises `InvalidSchema` for a value that JSON cannot represent."""
    try:
        text = json.dumps(
            value, separators=(",", ":"), ensure_ascii=False, sort_keys=sort_keys, allow_nan=False
        )
        text.encode()
    except UnicodeEncodeError:
        raise InvalidSchema("the schema contains a lone surrogate") from None
    except ValueError:
        raise InvalidSchema("the schema has a number that is too large") from None
    return text


def read_record(text: bytes, *, exact: bool = False) -> object:
    """Parse a UTF-8 record, rejecting duplicate keys. Raises ValueError.

    With `exact`, numbers with a fraction or an exponent become `Decimal`s, and NaN and Infinity are allowed.
    """
    check_depth(text, RECORD_DEPTH_MAX)
    try:
        return (_EXACT if exact else _STRICT).decode(text.decode())
    except json.JSONDecodeError as error:
        raise ValueError(f"it is not one JSON value: {error.msg} at character {error.pos + 1}") from None
    except ArithmeticError:
        raise ValueError("the exponent of a number is too large") from None
    except RecursionError:
        raise ValueError("it is nested too deeply") from None


def write_record(value: object) -> str:
    """Format a record without whitespace. It may contain `Decimal`s, NaN and Infinity."""
    if isinstance(value, Decimal):
        return str(value)
    try:
        return json.dumps(value, separators=(",", ":"), ensure_ascii=False)
    except TypeError:  # `json` has no way to write a Decimal as a number
        if isinstance(value, list):
            return f"[{','.join(map(write_record, value))}]"
        if isinstance(value, dict):
            members = (f"{write_record(name)}:{write_record(item)}" for name, item in value.items())
            return f"{{{','.join(members)}}}"
        raise


def _unique(members: list[tuple[str, Any]]) -> dict[str, Any]:
    by_name = dict(members)
    if len(by_name) < len(members):
        ((name, _),) = Counter(name for name, _ in members).most_common(1)
        raise ValueError(f"an object has the name {name[:60]!r} twice")
    return by_name


def _reject_constant(name: str) -> NoReturn:
    raise ValueError(f"{name} is not a valid JSON number")


_STRICT = json.JSONDecoder(object_pairs_hook=_unique, parse_constant=_reject_constant)
_EXACT = json.JSONDecoder(object_pairs_hook=_unique, parse_float=Decimal)
