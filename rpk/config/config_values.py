"""Conversion of topic, group and cluster config values such as `7d` and `1GiB` to the plain numbers that
brokers expect.
"""

import re
from collections.abc import Mapping
from typing import Any

from rpk.config import yaml_file
from rpk.config.durations import parse_duration_in
from rpk.config.lists import comma_separated
from rpk.config.scalars import as_bool, as_int, as_text
from rpk.config.sizes import parse_size
from rpk.out.errors import ConfigError, UsageError

BYTES = "bytes"
_SCHEMA_UNITS = {
    "milliseconds": "ms", "ms": "ms", "seconds": "s", "s": "s", "bytes": BYTES, "bytes per second": BYTES,
}  # fmt: skip
_NAME_UNITS = {"ms": "ms", "sec": "s", "seconds": "s", "bytes": BYTES, "bps": BYTES}
_NUMBER = re.compile(r"[-+]?(?:\d+\.?\d*|\.\d+)(?:[eE][-+]?\d{1,3})?", re.ASCII)
_ONE_ITEM = re.compile(r"RULE:|(?:User:)?[A-Za-z]+=[^,]*,\s*[A-Za-z]+=")
_RULES = re.compile(r"RULE:|DEFAULT\s*[,\r\n]")
_NEXT_RULE = re.compile(r"\s*[,\r\n]\s*(?=RULE:|DEFAULT\s*(?:[,\r\n]|$))")
_LAST_COMMA = re.compile(r"(?<!\\),$")
_YAML_LIST = re.compile(r"[\[{']|-\s|\w+: |(?:null|~)$")


def topic_config_value(name: str, text: str) -> str:
    """Convert a topic or group config value to the unit that ends its name. Raises UsageError for a wrong unit."""
    unit = _NAME_UNITS.get(name.rpartition(".")[2])
    return _in_unit(text, unit, name)


def property_value(schema: Mapping[str, Any], name: str, value: object) -> object:
    """Convert a YAML value or command line text to the type in the property's schema.

    A value that cannot be converted is returned unchanged for the cluster to validate. Raises UsageError for
    a wrong unit or an ambiguous number.
    """
    kind = schema.get("type")
    if value is None or isinstance(value, dict):
        return value
    if kind == "array":
        items = value if isinstance(value, list) else _items(as_text(value), name)
        return [item if isinstance(item, dict | list | None) else as_text(item) for item in items]
    if isinstance(value, list):
        return value
    flag = as_bool(value)
    if kind == "boolean":
        return value if flag is None else flag
    if kind == "string":
        words = schema.get("enum_values") or ()
        return as_text(flag) if as_text(value) not in words and as_text(flag) in words else as_text(value)
    if kind not in ("integer", "number") or not isinstance(value, str):
        return value
    text = _in_unit(value, _unit_of(schema, name), name)
    number = as_int(text)
    if number is None and text.lstrip("+-").isdecimal() and text.lstrip("+-").startswith("0"):
        raise UsageError(
            f"{name} {text} is ambiguous: it could be octal or decimal", hint="remove the leading zeros"
        )
    if number is None and kind == "number" and _NUMBER.fullmatch(text):
        return float(text)
    return text if number is None else number


def _unit_of(schema: Mapping[str, Any], name: str) -> str | None:
    """Return the property's unit. Redpanda's schema has none for most sizes, so fall back to the name."""
    if schema.get("units"):
        return _SCHEMA_UNITS.get(schema["units"])
    words = name.split("_")
    named = next((_NAME_UNITS[word] for word in reversed(words) if word in _NAME_UNITS), None)
    return named or (BYTES if "size" in words and {"segment", "cache", "buffer"} & set(words) else None)


def _in_unit(text: str, unit: str | None, name: str) -> str:
    body = text.strip()
    if unit is None or _NUMBER.fullmatch(body) or not re.match(r"[-+]?\.?\d", body):
        return text
    if (number := as_int(body)) is not None:
        return str(number)
    return str(
        parse_size(body, option_name=name)
        if unit == BYTES
        else parse_duration_in(body, unit, option_name=name)
    )


def _items(text: str, name: str) -> list[object]:
    """Parse a YAML or comma-separated list. A line with a mapping rule or certificate subject is one item."""
    body = text.removeprefix("\ufeff").strip()
    if _ONE_ITEM.match(body) or not _YAML_LIST.match(body):
        lines = [line.strip() for line in re.split("[\r\n]", body)]
        if not any(map(_ONE_ITEM.match, lines)):
            return [*comma_separated([body])]
        lines = _NEXT_RULE.split(body) if _RULES.match(body) and len(lines) > 1 else lines
        return [
            item
            for line in lines
            for item in ([_LAST_COMMA.sub("", line)] if _ONE_ITEM.match(line) else comma_separated([line]))
        ]
    try:
        parsed = yaml_file.parse(body, name)
    except ConfigError as error:
        raise UsageError(
            f"{name} must be a list, and {text!r} is not valid YAML",
            cause=error.cause,
            hint="use a,b or [a, b]",
        ) from error
    return parsed if isinstance(parsed, list) else [parsed]
