"""Finds the records that contain a text or match a pattern. RE2 keeps the time linear in the size of the data."""

import json
import re
from collections.abc import Mapping, Sequence
from itertools import chain

import re2

from engine.model.schema_tag import Headers
from rpk.client.json_escapes import unescaped
from rpk.client.record_display import Field
from rpk.client.records.source import Record
from rpk.console.records.fields import Decoder, readable_headers
from rpk.console.records.filters import FilterParams, Scope
from rpk.console.records.where import Document, parse_where, satisfies
from rpk.out.errors import UsageError

PATTERN_BYTES_MAX = 2 << 20
"""Memory for the compiled pattern."""
GROUP_RECORDS = 128
_BACKSLASH = ord("\\")
_ANCHORED_PATTERN = re.compile(r"\\[Az]|\(\?[a-zA-Z]*-")
_PLAIN_PARTS = re.compile(r'(?P<colon>": *)|(?P<comma>, *(?="))|.', re.DOTALL)


class Matcher:
    """A record filter on the display form. Plain text is case-insensitive, and headers are searched as `NAME=VALUE`."""

    def __init__(
        self,
        text: str,
        scope: Scope,
        decoder: Decoder,
        *,
        regex: bool,
        where: str = "",
        tombstones: bool = False,
    ) -> None:
        """Raises UsageError for an invalid pattern or field filter. An empty text matches every record."""
        self._clauses = parse_where(where)
        self.unseen = self._clauses
        """The clauses whose field no record has had."""
        self._tombstones = tombstones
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
        """The number of fields that could not be decoded and were searched as bytes."""

    @classmethod
    def for_request(cls, params: FilterParams, decoder: Decoder) -> Matcher:
        return cls(
            params.text,
            params.scope,
            decoder,
            regex=params.regex,
            where=params.where,
            tombstones=params.tombstones,
        )

    def select(self, records: Sequence[Record]) -> list[Record]:
        """Return the matching records."""
        if self._tombstones:
            records = [record for record in records if record.value() is None]
        if self._clauses:
            return list(filter(self._satisfies_clauses_and_text, records))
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

    def _satisfies_clauses_and_text(self, record: Record) -> bool:
        headers = readable_headers(record)
        sources = {clause.source for clause in self._clauses}
        fields = {
            side: None if data is None else self._field(data, headers, side)
            for side, data in (("key", record.key()), ("value", record.value()))
            if side in sources
        }
        documents = {side: Document(field) for side, field in fields.items()}
        self.unseen = [clause for clause in self.unseen if not clause.nodes(documents, headers)]
        if not satisfies(self._clauses, documents, headers):
            return False
        return self._matches_all or any(map(self._search, self._texts(record, fields)))

    def _texts(self, record: Record, decoded: Mapping[str, Field | None] | None = None) -> list[bytes]:
        """Return the texts to search. `decoded` has the fields that are already decoded, by side."""
        headers = readable_headers(record)
        texts: list[bytes] = []
        for side, data in (
            ("key", record.key() if self._keys else None),
            ("value", record.value() if self._values else None),
        ):
            if data is None:
                continue
            # A schema tag is in a header, or starts with the byte 0 or 1.
            may_have_schema = self._decoder.enabled and (headers or data < b"\2")
            if may_have_schema or _BACKSLASH in data or side in self._decoder.chosen:
                field = (decoded and decoded.get(side)) or self._field(data, headers, side)
                texts.append(field.shown)
                if field.decoder is not None or field.shown == data:
                    continue
            texts.append(data)
        if self._headers:
            for name, data in headers:
                spellings = {data, unescaped(data)} if data else (b"",)
                texts += [b"%b=%b" % (name.encode(errors="replace"), each) for each in spellings]
        return texts

    def _field(self, data: bytes, headers: Headers, side: str) -> Field:
        field = self._decoder.field(data, headers, side)
        self.undecoded += field.error is not None and field.decoder is None
        return field


def _plain_pattern(text: str) -> str:
    """Return a pattern for the text and its JSON variants: with escapes, and with or without spaces
    between members.
    """

    def spellings(part: re.Match[str]) -> str:
        matched = part.group()
        if part.lastgroup:
            return f"{matched.rstrip()} *"
        if matched in '"\\':
            return f"\\\\?{re2.escape(matched)}"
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
