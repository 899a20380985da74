"""Finds the records that contain a text or match a pattern. RE2 keeps the time linear in the size of the data."""

from __future__ import annotations

import json
import re
from collections.abc import Sequence
from itertools import chain

import re2

from rpk.console.records.fields import Decoder, readable_headers
from rpk.console.records.filters import FilterParams, Scope
from rpk.console.records.reader import Record
from rpk.out.errors import UsageError

PATTERN_BYTES_MAX = 2 << 20
"""Memory for the compiled pattern."""
GROUP_RECORDS = 128
_ANCHORED_PATTERN = re.compile(r"\\[Az]|\(\?[a-zA-Z]*-")
_PLAIN_PARTS = re.compile(r'(?P<colon>": *)|(?P<comma>, *(?="))|.', re.DOTALL)


class Matcher:
    """A record filter. Plain text is case-insensitive; headers are searched as `NAME=VALUE`, and decoded
    fields as JSON.
    """

    def __init__(self, text: str, scope: Scope, decoder: Decoder, *, regex: bool) -> None:
        """Raises UsageError for an invalid pattern. An empty text matches every record."""
        self._decoder = decoder
        self._keys, self._values, self._headers = (
            scope in ("any", each) for each in ("key", "value", "header")
        )
        self._matches_all = not text
        pattern = text if regex else _plain_pattern(text)
        self._search = _compiled(pattern).search
        # A call into RE2 costs more than scanning a small record. So each group is first searched as one text with a field
        # on each line, where every match within a field is also found.
        self._search_group = None if _ANCHORED_PATTERN.search(pattern) else _compiled(f"(?m){pattern}").search
        self.undecoded = 0
        """The number of schema-encoded fields that could not be decoded and were searched as bytes."""

    @classmethod
    def for_request(cls, params: FilterParams, decoder: Decoder) -> Matcher:
        return cls(params.text, params.scope, decoder, regex=params.regex)

    def select(self, records: Sequence[Record]) -> list[Record]:
        """Return the matching records."""
        if self._matches_all:
            return list(records)
        matches = []
        for start in range(0, len(records), GROUP_RECORDS):
            group = records[start : start + GROUP_RECORDS]
            texts = list(map(self._texts, group))
            if self._search_group is None or self._search_group(b"\n".join(chain.from_iterable(texts))):
                matches += [
                    record for record, own in zip(group, texts, strict=True) if any(map(self._search, own))
                ]
        return matches

    def _texts(self, record: Record) -> list[bytes]:
        headers = readable_headers(record)
        texts = []
        # A schema tag is in a header, or starts with the byte 0 or 1.
        if self._keys and (key := record.key()) is not None:
            texts.append(self._decoded(key, record, "key") if headers or key < b"\2" else key)
        if self._values and (value := record.value()) is not None:
            texts.append(self._decoded(value, record, "value") if headers or value < b"\2" else value)
        if self._headers and headers:
            texts += [b"%b=%b" % (name.encode(errors="replace"), data or b"") for name, data in headers]
        return texts

    def _decoded(self, data: bytes, record: Record, side: str) -> bytes:
        if not self._decoder.enabled:
            return data
        field = self._decoder.field(data, readable_headers(record), side)
        self.undecoded += field.error is not None
        return field.shown


def _plain_pattern(text: str) -> str:
    """Return a pattern for the text and its JSON variants: with Unicode escapes, and with or without spaces
    between members.
    """

    def spellings(part: re.Match[str]) -> str:
        matched = part.group()
        if part.lastgroup:
            return f"{matched.rstrip()} *"
        if matched.isascii():
            return str(re2.escape(matched))
        cases = sorted(each for each in {matched, matched.lower(), matched.upper()} if len(each) == 1)
        return f"(?:{'|'.join([matched, *(re2.escape(json.dumps(each)[1:-1]) for each in cases)])})"

    return f"(?i){_PLAIN_PARTS.sub(spellings, text)}"


def _compiled(pattern: str) -> re2._Regexp:
    options = re2.Options()
    options.log_errors = False
    options.never_capture = True
    options.max_mem = PATTERN_BYTES_MAX
    try:
        return re2.compile(pattern.encode(), options)
    except re2.error as error:
        reason = error.args[0]
        raise UsageError(
            "the regular expression is invalid",
            cause=reason.decode(errors="replace") if isinstance(reason, bytes) else str(reason),
            hint="use RE2 syntax, which has no lookaround or backreferences",
        ) from error
    finally:
        re2.purge()  # its cache would keep the memory of 128 patterns
