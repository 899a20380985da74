"""What a format prints for a record, from docs/reference/record-formats.md and `--help`."""

import base64
import json
import re
from datetime import UTC, datetime

from tests.rpk.topic.model.logs import Log, Record

JSON_FORMATS = ("json", "ndjson", "kcat")
_TOKEN = re.compile(r"\\x..|\\.|%(.)(?:\{([^}]*)\})?|.", re.S)
_ESCAPES = {r"\n": b"\n", r"\t": b"\t", r"\r": b"\r", "\\\\": b"\\"}


def render(name: str, record: Record, log: Log | None = None, counter: int = 0, *, meta_only=False) -> bytes:
    """Return the output for one record. JSON is in the form of `normalize`."""
    if name in JSON_FORMATS:
        return _canonical(_kcat(record) if name == "kcat" else _json(record, meta_only))
    key, value, log = record.key or b"", record.value or b"", log or Log()
    fields = {
        "t": record.topic.encode(), "k": key, "v": value, "T": len(record.topic), "K": len(key),
        "V": len(value), "p": record.partition, "o": record.offset, "d": record.timestamp,
        "H": len(record.headers), "i": counter, "[": log.start, "|": log.stable_end, "]": log.end,
    }  # fmt: skip
    output = b""
    for token in _TOKEN.finditer(r"%v\n" if name == "value" else name):
        verb, modifier = token.groups()
        if verb == "h":
            output += b"".join(render(modifier, Record(key=k.encode(), value=v)) for k, v in record.headers)
        elif verb:
            output += _modified(fields[verb], modifier)
        elif token[0].startswith(r"\x"):
            output += bytes.fromhex(token[0][2:])
        else:
            output += _ESCAPES.get(token[0], token[0].encode())
    return output


def normalize(output: bytes, *, is_indented: bool) -> bytes:
    """Rewrite JSON objects with sorted fields, one on each line. Raises ValueError if they are malformed."""
    text, objects, position = output.decode(), [], 0
    while position < len(text):
        each, end = json.JSONDecoder().raw_decode(text, position)
        if ("\n" in text[position:end]) != is_indented or text[end : end + 1] != "\n":
            raise ValueError(f"wrong line breaks in {text[position : end + 1]!r}")
        objects.append(each)
        position = end + 1
    return b"".join(map(_canonical, objects))


def _canonical(fields: dict) -> bytes:
    return json.dumps(fields, sort_keys=True, ensure_ascii=False).encode() + b"\n"


def _modified(field: bytes | int, modifier: str | None) -> bytes:
    match field, modifier:
        case bytes(), None:
            return field
        case bytes(), "hex":
            return field.hex().encode()
        case bytes(), "base64":
            return base64.b64encode(field)
        case int(), None | "ascii":
            return b"%d" % field
        case int(), "big32" | "big64":
            return field.to_bytes(int(modifier[3:]) // 8)
        case int(), "strftime[%F %T]":
            return datetime.fromtimestamp(field // 1000, UTC).strftime("%Y-%m-%d %H:%M:%S").encode()
    raise KeyError(modifier)


def _text(data: bytes | None) -> tuple[str | None, str | None]:
    """Return the JSON value for `data`, and its encoding."""
    try:
        return None if data is None else data.decode(), None
    except UnicodeDecodeError:
        return base64.b64encode(data).decode(), "base64"


def _field(name: str, data: bytes | None) -> dict:
    text, encoding = _text(data)
    return {name: text} | ({f"{name}_encoding": encoding} if encoding else {})


def _json(record: Record, meta_only: bool) -> dict:
    fields = {name: getattr(record, name) for name in ("topic", "timestamp", "partition", "offset")}
    if record.key is not None:
        fields |= _field("key", record.key)
    if record.value is not None:
        fields |= {"value_size": len(record.value)} if meta_only else _field("value", record.value)
    if record.headers:
        fields["headers"] = [{"key": name} | _field("value", value) for name, value in record.headers]
    return fields


def _kcat(record: Record) -> dict:
    fields = {name: getattr(record, name) for name in ("topic", "partition", "offset")}
    fields |= {"tstype": "create", "ts": record.timestamp}
    if record.headers:
        parts = [_text(part) for name, value in record.headers for part in (name.encode(), value)]
        fields["headers"], encodings = map(list, zip(*parts, strict=True))
        if any(encodings):
            fields["headers_encoding"] = encodings
    return fields | _field("key", record.key) | _field("payload", record.value)
