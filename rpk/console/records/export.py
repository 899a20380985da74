"""Records as the lines of a file: JSON as `rpk topic consume` prints it, or CSV that is safe in a spreadsheet."""

import base64
import json

from rpk.client.record_display import Field, as_text
from rpk.client.records.source import Record
from rpk.console.records.fields import Decoder, exact_headers
from rpk.console.records.transactions import State
from rpk.out import csv_rows
from rpk.out.records.envelope import json_formatter
from rpk.topic.schemas import DecodedRecord

_SIDES = ("key", "value")
CSV_HEADER = csv_rows.text(
    [
        [
            "topic",
            "partition",
            "offset",
            "timestamp",
            "key",
            "key_encoding",
            "value",
            "value_encoding",
            "headers",
            "decoded",
            "transaction",
        ]
    ]
)


def json_line(record: Record, decoder: Decoder, state: State | None) -> str:
    """Return a line that `rpk topic produce -f json` reads. `decoded` lists the fields that are not the stored data.

    A field is decoded only if its schema encodes the JSON to the same data again. A record that is not committed has
    the field `transaction`, for which `produce` refuses it.
    """
    headers = exact_headers(record)
    data = {"key": record.key(), "value": record.value()}
    sides = []
    for side, field in zip(_SIDES, decoder.fields(record, headers), strict=True):
        decoded = None if field is None else decoder.schema_json(field, headers, side)
        if decoded is not None and decoded.is_lossless:
            data[side] = decoded.data
            sides.append(side)
    exported = DecodedRecord(record, data["key"], data["value"], None, list(headers))
    line = json_formatter(pretty=False)([exported]).decode()
    marks = {"decoded": ",".join(sides), "transaction": state}
    added = "".join(f',"{name}":{json.dumps(text)}' for name, text in marks.items() if text)
    return f"{line.rstrip()[:-1]}{added}}}\n"


def csv_line(record: Record, decoder: Decoder, state: State | None) -> str:
    """Return a row under `CSV_HEADER`. An encoding is empty for text, or else `base64` or `null`."""
    headers = exact_headers(record)
    fields = decoder.fields(record, headers)
    key, value = (_cells(_data(field)) for field in fields)
    listed = [
        dict(zip(("key", "value", "value_encoding"), (name, *_cells(data)), strict=True))
        for name, data in headers
    ]
    position = record.topic(), record.partition(), record.offset(), record.timestamp()[1]
    return csv_rows.text([[*position, *key, *value, listed or None, _decoded_sides(*fields), state]])


def _data(field: Field | None) -> bytes | None:
    """Return the display form of a decoded field, and the exact bytes of any other."""
    if field is None:
        return None
    return field.raw if field.decoder is None else field.shown


def _decoded_sides(*fields: Field | None) -> str:
    """Return `key`, `value`, `key,value` or an empty string."""
    return ",".join(side for side, field in zip(_SIDES, fields, strict=True) if field and field.decoder)


def _cells(data: bytes | None) -> tuple[str, str]:
    if data is None:
        return "", "null"
    text = as_text(data)
    return (base64.b64encode(data).decode(), "base64") if text is None else (text, "")
