"""Formats records as kcat's one-line JSON (`-J`): topic, partition, offset, tstype, ts, headers, key,
payload.

Headers are a flat list of names and values. `broker` is omitted because confluent-kafka's messages lack it.
Data that is not UTF-8, which kcat would corrupt, is base64 with a `*_encoding` field; `headers_encoding` has
an entry for each item of `headers`.
"""

import base64
from collections.abc import Sequence

from rpk.out.records.envelope import quoter
from rpk.out.records.view import Headers, RecordView, Render, headers_of

TIMESTAMP_TYPES = ("unknown", "create", "logappend")


def kcat_formatter(*, terminal: bool = False) -> Render:
    """Return a function printing batches of records as kcat does."""
    quote = quoter(terminal=terminal)

    def field(name: str, data: bytes | None) -> str:
        if data is None:
            return f'"{name}":null'
        try:
            return f'"{name}":{quote(data.decode())}'
        except UnicodeDecodeError:
            return f'"{name}":"{base64.b64encode(data).decode()}","{name}_encoding":"base64"'

    def header_fields(headers: Headers) -> str:
        items = [each for name, value in headers for each in (name.encode("utf-8", "surrogateescape"), value)]
        texts, encodings = [], ["null"] * len(items)
        for at, data in enumerate(items):
            try:
                texts.append("null" if data is None else quote(data.decode()))
            except UnicodeDecodeError as error:
                texts.append(f'"{base64.b64encode(error.object).decode()}"')
                encodings[at] = '"base64"'
        marks = f'"headers_encoding":[{",".join(encodings)}],' if '"base64"' in encodings else ""
        return f'"headers":[{",".join(texts)}],{marks}'

    def render(records: Sequence[RecordView]) -> bytes:
        out: list[str] = []
        for record in records:
            kind, timestamp = record.timestamp()
            headers = headers_of(record)
            listed = header_fields(headers) if headers else ""
            out.append(
                f'{{"topic":{quote(record.topic() or "")},"partition":{record.partition()},"offset":{record.offset()},'
                f'"tstype":"{TIMESTAMP_TYPES[kind]}","ts":{timestamp},{listed}'
                f"{field('key', record.key())},{field('payload', record.value())}}}\n"
            )
        return "".join(out).encode()

    return render
