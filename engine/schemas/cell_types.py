"""Converts the text of table cells to JSON, with one parser per type for Avro, Protobuf and JSON Schema."""

import ast
import json
import re
import warnings
from collections.abc import Mapping, Set
from decimal import Decimal

from engine.schemas.time_text import EXAMPLES, parse_time

ColumnTypes = Mapping[str, Set[str]]
"""The types that each top-level field accepts: JSON Schema's, the kinds of `time_text`, "non-finite" for NaN and
the infinities, and "token" for text that is never empty and that the codec checks, such as an enum's symbol.
"""
WHOLE = ""
"""The name under which a schema that has no fields lists its own types."""
_MISSING = frozenset({"NA", "<NA>", "NaT", "N/A", "n/a", "#N/A", "NULL", "null", "None", r"\N"})
_BOOLEANS = dict.fromkeys(("true", "t", "yes", "y", "1"), "true") | dict.fromkeys(
    ("false", "f", "no", "n", "0"), "false"
)
_NON_FINITE = {"nan": '"NaN"'} | {
    f"{sign}{name}": f'"{sign.strip("+")}Infinity"' for sign in ("", "+", "-") for name in ("inf", "infinity")
}
_NUMBER = re.compile(
    r"(?P<sign>[-+−]?)(?=[.,]?\d)"
    r"(?P<whole>\d*|[1-9]\d{0,2}(?P<group>[,.'’ \xa0\u202f])\d{3}(?:(?P=group)\d{3})*)"
    r"(?:(?P<mark>[.,])(?P<fraction>\d+))?(?P<exponent>[eE][-+]?\d{1,4})?",
    re.ASCII,
)
_FRACTION_OR_THOUSANDS = re.compile(r"[-+−]?[1-9]\d{0,2}[.,]\d{3}")
_MONTHS = ("Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec")
_DAY_FIRST = re.compile(rf"(\d\d?)(?:\.(\d\d?)\.|[ -]({'|'.join(_MONTHS)})[ -])(\d{{4}})(?!\d)", re.ASCII)
_SPREADSHEET_1970 = 25_569
"""A spreadsheet's number for 1970-01-01. As Avro's count of days, it is in 2040."""
_FAR_FUTURE_DAYS = range(2_932_532, 2_932_897)
"""Avro's counts for the year 9999, which databases use for "no end". No spreadsheet means those."""
_EXACT_FLOAT_MAX = 2**53
_EXPECTED = {
    "integer": "an integer",
    "number": "a number",
    "boolean": "true or false",
    "object": "a JSON object",
    "array": "a JSON array",
    **{kind: f"a {kind} such as {example}" for kind, example in EXAMPLES.items()},
}


def typed_row(row: Mapping[str, str], columns: ColumnTypes, marks: set[str] | None = None) -> bytes:
    """Return a row as JSON. An empty cell is null, empty text or omitted, in that order. Raises ValueError.

    marks: collects the decimal mark of the rows of one file, which must not change.
    """
    marks = set() if marks is None else marks
    is_whole = WHOLE in columns and len(row) == 1
    values = {}
    for name, text in row.items():
        try:
            values[name] = _typed(text, columns.get(WHOLE if is_whole else name) or {"string"}, marks)
        except ValueError as error:
            raise ValueError(f"column {name} has {text[:80]!r}, which {error}") from None
    if is_whole:
        return (values.popitem()[1] or "null").encode()
    return f"{{{','.join(f'{_quoted(name)}:{value}' for name, value in values.items() if value)}}}".encode()


def _typed(text: str, types: Set[str], marks: set[str]) -> str:
    if "string" in types and (text or "null" not in types):
        return _quoted(text)
    bare = text.strip()
    kinds = [kind for kind in EXAMPLES if kind in types]
    # NA may be the symbol of an enum.
    if not bare or (bare in _MISSING and (kinds or "token" not in types)):
        return "null" if "null" in types else ""
    for kind in kinds:
        if time := parse_time(kind, _year_first(bare)):
            return _quoted(time.text(kind))
    days = int(bare[:20]) if "date" in types and bare.isdecimal() else 0
    if days >= _SPREADSHEET_1970 and days not in _FAR_FUTURE_DAYS:
        raise ValueError(
            f"may be a spreadsheet's date, which counts from 1900; write it like {EXAMPLES['date']}"
        )
    if ("number" in types or "integer" in types) and (number := _NUMBER.fullmatch(bare)):
        return _number(number, marks) if "number" in types else _integer(number, marks)
    if "non-finite" in types and bare.lower() in _NON_FINITE:
        return _NON_FINITE[bare.lower()]
    if "boolean" in types and bare.lower() in _BOOLEANS:
        return _BOOLEANS[bare.lower()]
    if ("object" in types or "array" in types) and (nested := _nested(bare)):
        return nested
    if "token" in types:
        return _quoted(text)
    expected = " or ".join(each for name, each in _EXPECTED.items() if name in types)
    raise ValueError(f"is not {expected or 'empty'}")


def _year_first(text: str) -> str:
    """Reorder 31.01.2026 and 31 Jan 2026. With slashes, the order of day and month depends on the country."""
    if (date := _DAY_FIRST.match(text)) is None:
        return text
    day, month, name, year = date.groups()
    return f"{year}-{month or _MONTHS.index(name) + 1:0>2}-{day:0>2}{text[date.end() :]}"


def _number(number: re.Match[str], marks: set[str]) -> str:
    """Return a JSON number with the same digits, which a float would round."""
    group, mark = number["group"], number["mark"]
    if mark and mark == group:
        raise ValueError("is not a number")
    if mark == "," and not marks & {","} and _FRACTION_OR_THOUSANDS.fullmatch(number[0]):
        raise ValueError("is ambiguous; export numbers with a decimal point and no thousands separator")
    if implied := mark or {",": ".", ".": ","}.get(group):
        marks.add(implied)
        if len(marks) > 1:
            raise ValueError(
                "has another decimal mark than earlier numbers; export numbers without a thousands separator"
            )
    whole = re.sub(r"\D", "", number["whole"]) if group else number["whole"]
    sign = "-" if number["sign"] in ("-", "−") else ""
    return (
        f"{sign}{whole.lstrip('0') or 0}{'.' + number['fraction'] if mark else ''}{number['exponent'] or ''}"
    )


def _integer(number: re.Match[str], marks: set[str]) -> str:
    """Return a JSON integer. pandas writes 3.0 in a column with gaps, and R writes 1e+05."""
    if _FRACTION_OR_THOUSANDS.fullmatch(number[0]):
        raise ValueError("is ambiguous; export integers without a thousands separator or decimal places")
    text = _number(number, marks)
    if not number["mark"] and not number["exponent"]:
        return text
    value = Decimal(text)
    if value != value.to_integral_value():
        raise ValueError("is not an integer")
    # Spreadsheets save a long integer as they display it: 1.23457E+11.
    if abs(value) >= _EXACT_FLOAT_MAX or (
        "E" in text and int(text.partition("E")[2]) > len(number["fraction"] or "")
    ):
        raise ValueError("may have been rounded; export the column as integers, with all their digits")
    return str(int(value))


def _nested(text: str) -> str | None:
    """Return JSON unchanged, and convert the Python lists and dictionaries that pandas writes."""
    try:
        try:
            json.loads(text)
        except ValueError:
            with warnings.catch_warnings(action="ignore"):  # about escapes, as in a Windows path
                value = ast.literal_eval(text)
            return json.dumps(value, ensure_ascii=False) if isinstance(value, list | dict) else None
    except ValueError, TypeError, SyntaxError, RecursionError, MemoryError:
        return None
    return text


def _quoted(text: str) -> str:
    return json.dumps(text, ensure_ascii=False)
