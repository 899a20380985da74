"""Replaces the optional escapes in JSON text with their characters, leaving numbers and layout unchanged."""

import json
import re
from functools import lru_cache

import msgspec

_ESCAPE = re.compile(rb"\\u[dD][89abAB]\w\w\\u[dD][c-fC-F]\w\w|\\u\w{4}|\\.")
_UNSAFE = re.compile("[\x00-\x1f\x7f-\x9f\u2028-\u202e\u2066-\u2069\ud800-\udfff]")
"""Controls, line separators, bidirectional overrides and lone surrogates, which stay escaped."""
_VALIDATOR = msgspec.json.Decoder(msgspec.Raw)


def unescaped(data: bytes) -> bytes:
    """Return equivalent JSON without optional escapes. Data that is not JSON is returned unchanged."""
    if b"\\u" not in data and b"\\/" not in data:
        return data
    try:
        _VALIDATOR.decode(data)
    except ValueError, RecursionError:
        return data
    return _ESCAPE.sub(lambda match: _character(match.group()), data)


@lru_cache(maxsize=8192)
def _character(escape: bytes) -> bytes:
    character = json.loads(b'"%b"' % escape)
    return escape if _UNSAFE.match(character) else json.dumps(character, ensure_ascii=False)[1:-1].encode()
