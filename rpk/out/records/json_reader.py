"""Reads records from the JSON objects that `rpk topic consume` or kcat prints.

`topic` is used if the command line names none. `partition` and `offset` describe the record's origin and are
ignored. A value that is an object, list, number or boolean becomes its compact JSON text.
"""

import base64
import binascii
import json
import re
from collections.abc import Callable
from difflib import get_close_matches

from rpk.out.decoding import MARK, StreamDecoder
from rpk.out.records.errors import InputError, UnexpectedEnd
from rpk.out.records.incoming import RECORD_BYTES_MAX, InputRecord
from rpk.out.records.json_text import NEXT_DOCUMENT, Extent

ENVELOPE = frozenset(
    [
        "topic",
        "key",
        "key_encoding",
        "value",
        "value_encoding",
        "value_size",
        "value_error",
        "decoded",
        "headers",
        "timestamp",
        "partition",
        "offset",
    ]
)
KCAT = frozenset(
    [
        "topic",
        "partition",
        "offset",
        "tstype",
        "ts",
        "broker",
        "headers",
        "headers_encoding",
        "key",
        "key_encoding",
        "payload",
        "payload_encoding",
    ]
)
_SPACE = " \t\r\n"
_BETWEEN_OBJECTS = _SPACE + MARK  # concatenated files have a mark each
_REPARSE_CHARS_MAX = 1 << 20
"""An incomplete object is parsed with each piece, to report errors early, until it is this long."""
_VALUES_HINT = (
    "to produce each line as a value, omit -f; "
    '-f json reads records as consume prints them, such as {"key":"k","value":"v"}'
)
_ARRAY_HINT = "split the array with jq -c '.[]', and omit -f if its elements are plain values"


class _NotAnEnvelope(ValueError):
    """The input is probably the user's own data, not records with a key and a value."""


def _number(text: str) -> object:
    """Return a float, or a Decimal where a float would lose digits."""
    number = float(text)
    if repr(number) == text:
        return number
    from decimal import Decimal

    try:
        return number if Decimal(repr(number)) == Decimal(text) else Decimal(text)
    except ArithmeticError:
        raise ValueError("the exponent of a number is too large") from None


def _compact(value: object) -> bytes:
    try:
        return json.dumps(value, ensure_ascii=False, separators=(",", ":")).encode()
    except TypeError:  # `json` has no way to write a Decimal as a number
        import msgspec

        return msgspec.json.Encoder(decimal_format="number").encode(value)


def _text_field(item: dict[str, object], name: str) -> bytes | None:
    value = item.get(name)
    encoding = item.get(f"{name}_encoding")
    if value is None:
        return None
    if not isinstance(value, str):
        if encoding is not None:
            raise ValueError(f'"{name}_encoding" requires "{name}" to be a string')
        return _compact(value)
    if encoding is None:
        return value.encode("utf-8", "surrogatepass")
    if encoding != "base64":
        raise ValueError(f'"{name}_encoding" is {encoding!r}; only "base64" is supported')
    try:
        return base64.b64decode(value, validate=True)
    except binascii.Error, ValueError:
        raise ValueError(f'"{name}" is not base64') from None


def _header(item: object) -> tuple[str, bytes | None]:
    if not isinstance(item, dict) or "key" not in item:
        raise ValueError('a header must be an object with "key" and "value"')
    unknown = item.keys() - {"key", "key_encoding", "value", "value_encoding"}
    if unknown:
        raise ValueError(f'unknown field "{min(unknown)}" in a header')
    name = _text_field(item, "key") or b""
    return name.decode("utf-8", "surrogateescape"), _text_field(item, "value")


def _integer(item: dict[str, object], name: str) -> int | None:
    value = item.get(name)
    if value is None:
        return None
    if not isinstance(value, int) or isinstance(value, bool) or not -1 <= value < 1 << 63:
        raise ValueError(f'"{name}" is {value!r}, not milliseconds since the epoch')
    return value


def _check_names(item: dict[str, object], known: frozenset[str]) -> None:
    unknown = item.keys() - known
    if unknown:
        name = min(unknown)
        near = get_close_matches(name, sorted(known), 1)
        raise _NotAnEnvelope(f'unknown field "{name}"' + (f'; did you mean "{near[0]}"?' if near else ""))


def _finish(item: dict[str, object], record: InputRecord, timestamp: int | None) -> InputRecord:
    topic = item.get("topic")
    if topic is not None:
        if not isinstance(topic, str):
            raise ValueError('"topic" is not a string')
        record["topic"] = topic
    # -1 means that the record has no timestamp: it must not get the current time.
    if timestamp is not None and timestamp >= -1:
        record["timestamp"] = timestamp
    return record


def from_envelope(item: dict[str, object]) -> InputRecord:
    """Convert an object printed by `rpk topic consume` to a record. Raises ValueError."""
    if not item.keys() <= ENVELOPE:
        if item.get("transaction") in ("aborted", "open") and item.keys() - ENVELOPE == {"transaction"}:
            raise ValueError(
                f"the record was exported from an {item['transaction']} transaction, but its copy would be "
                'committed; remove the record, or its field "transaction"'
            )
        _check_names(item, ENVELOPE)
    if "value_size" in item and "value" not in item:
        raise ValueError("the record was printed with --meta-only and has no value to produce")
    if item.get("value_error") is not None:
        raise ValueError(
            f"the record's value could not be decoded when it was consumed: {item['value_error']}"
        )
    record: InputRecord = {"value": _text_field(item, "value"), "key": _text_field(item, "key")}
    headers = item.get("headers")
    if headers is not None:
        if not isinstance(headers, list):
            raise ValueError('"headers" is not a list')
        record["headers"] = [_header(header) for header in headers]
    return _finish(item, record, _integer(item, "timestamp"))


def from_kcat(item: dict[str, object]) -> InputRecord:
    """Convert an object printed by kcat to a record. Raises ValueError."""
    _check_names(item, KCAT)
    record: InputRecord = {"value": _text_field(item, "payload"), "key": _text_field(item, "key")}
    headers = item.get("headers")
    if headers is not None:
        if not isinstance(headers, list) or len(headers) % 2:
            raise ValueError('"headers" is not a flat list of names and values')
        if not all(isinstance(name, str) for name in headers[::2]):
            raise ValueError("a header's name is not a string")
        if not all(value is None or isinstance(value, str) for value in headers[1::2]):
            raise ValueError("a header's value is neither a string nor null")
        encodings = item.get("headers_encoding") or [None] * len(headers)
        if not isinstance(encodings, list) or len(encodings) != len(headers):
            raise ValueError('"headers_encoding" is not a list as long as "headers"')
        names = ("key", "value", "key_encoding", "value_encoding")
        record["headers"] = [
            _header(dict(zip(names, headers[at : at + 2] + encodings[at : at + 2], strict=True)))
            for at in range(0, len(headers), 2)
        ]
    return _finish(item, record, _integer(item, "ts"))


class JsonReader:
    """A `Reader` for a stream of JSON objects."""

    def __init__(self, convert: Callable[[dict[str, object]], InputRecord] = from_envelope) -> None:
        self.fields = frozenset(("topic", "key", "value", "headers", "timestamp"))
        self.error: InputError | None = None
        self._convert = convert
        self._decode = StreamDecoder()
        self._scan = json.JSONDecoder(parse_float=_number, parse_constant=_reject_constant).raw_decode
        self._pending: list[str] = []
        self._pending_chars = 0
        self._extent: Extent | None = None
        """Follows a long pending object, which is parsed only once it is complete."""
        self._records = 0
        self._has_ended = False
        self._rest: tuple[str, bool] | None = None
        """After an error that `resume` can skip: the unread text, and whether it starts within the invalid record."""
        self._is_skipping = False

    def feed(self, data: bytes) -> list[InputRecord]:
        return self._take(data, at_end=False)

    def finish(self) -> list[InputRecord]:
        """Return the remaining records. An incomplete object sets `error`."""
        self._has_ended = True
        return self._take(b"", at_end=True)

    def resume(self) -> list[InputRecord] | None:
        """Continue after the invalid object or, if it is not JSON, at the next line that is not indented."""
        if self._rest is None:
            return None
        text, self._is_skipping = self._rest
        self._pending, self._rest, self.error = [text], None, None
        self._records += 1
        return self._take(b"", at_end=self._has_ended)

    def _take(self, data: bytes, *, at_end: bool) -> list[InputRecord]:
        if self.error is not None:
            return []
        try:
            text = self._decode.decode(data, final=at_end)
        except UnicodeDecodeError as error:
            self.error = InputError(
                f"the input is not {error.encoding.upper()}: {error.reason}", self._records + 1
            )
            return []
        if self._extent and not at_end and self._extent.end(text.encode()) < 0:
            self._keep(text)
            return []
        text = "".join([*self._pending, text])
        self._pending, self._pending_chars, self._extent = [], 0, None
        records: list[InputRecord] = []
        at, end = 0, len(text)
        if self._is_skipping:
            if not (found := re.search(NEXT_DOCUMENT, text)):
                self._keep(text[-1:])
                return records
            at, self._is_skipping = found.end(), False
        while True:
            while at < end and text[at] in _BETWEEN_OBJECTS:
                at += 1
            if at == end:
                return records
            next_at = at
            try:
                if text[at] != "{":
                    raise _NotAnEnvelope(f"expected a JSON object, found {text[at : at + 20]!r}")
                item, next_at = self._scan(text, at)
                records.append(self._convert(item))
            except RecursionError:
                self.error = InputError("the object is nested too deeply", self._records + 1)
                self._rest = text[next_at:], next_at == at
                return records
            except ValueError as error:
                if isinstance(error, json.JSONDecodeError) and _is_incomplete(error, end):
                    self._wait(text[at:], at_end=at_end)
                else:
                    reason = error.msg if isinstance(error, json.JSONDecodeError) else str(error)
                    self.error = InputError(f"invalid JSON record: {reason}", self._records + 1)
                    self._rest = text[next_at:], next_at == at
                    if isinstance(error, _NotAnEnvelope):
                        self.error.hint = _ARRAY_HINT if text[at] == "[" else _VALUES_HINT
                return records
            self._records += 1
            at = next_at

    def _wait(self, rest: str, *, at_end: bool) -> None:
        if at_end:
            self.error = UnexpectedEnd("the input ends inside a JSON object", self._records + 1)
            self._rest = rest, True
            return
        self._keep(rest)
        if len(rest) >= _REPARSE_CHARS_MAX and (extent := Extent()).end(rest.encode()) < 0:
            self._extent = extent

    def _keep(self, text: str) -> None:
        self._pending.append(text)
        self._pending_chars += len(text)
        if self._pending_chars > RECORD_BYTES_MAX:
            self.error = InputError(f"the record exceeds {RECORD_BYTES_MAX} bytes", self._records + 1)


def _is_incomplete(error: json.JSONDecodeError, end: int) -> bool:
    """Return whether the parse error is at the end of the text, so that more input could still complete the object."""
    if error.msg.startswith("Unterminated string"):
        return True
    rest = error.doc[error.pos : end].strip(_SPACE)
    return len(rest) < 12 and "\n" not in rest and "}" not in rest


def _reject_constant(name: str) -> object:
    raise ValueError(f"{name} is not JSON")
