"""Conversion of the scalars from `yaml_file.load` to text, booleans and integers."""

import re

_BOOLEANS = {"true": True, "yes": True, "on": True, "false": False, "no": False, "off": False}
_INTEGER = re.compile(
    r"[-+]?(?:0x[0-9a-f_]{1,32}|0b[01_]{1,80}|0o[0-7_]{1,32}|[0-9][0-9_]{0,31})", re.IGNORECASE
)
_OCTAL_OR_DECIMAL = re.compile(r"[-+]?0+[1-7][0-7]+")


def as_text(value: object) -> str:
    """Return a scalar as it was written; empty for null."""
    if isinstance(value, bool):
        return "true" if value else "false"
    return "" if value is None else str(value)


def as_bool(value: object) -> bool | None:
    """Parse `true`, `yes`, `on` and their opposites, ignoring case. Return None for anything else."""
    return _BOOLEANS.get(as_text(value).lower())


def as_int(value: object) -> int | None:
    """Parse an integer, including `0x10` and `1_000`. Return None for anything else, and for the ambiguous `010`."""
    if isinstance(value, int) and not isinstance(value, bool):
        return value
    text = as_text(value)
    if not _INTEGER.fullmatch(text) or _OCTAL_OR_DECIMAL.fullmatch(text.replace("_", "")):
        return None
    digits = text.replace("_", "")
    try:
        return int(digits, 10 if digits.lstrip("+-").isdecimal() else 0)
    except ValueError:
        return None
