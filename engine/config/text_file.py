"""Decoding of text files in UTF-8, UTF-16 or UTF-32, with or without a byte order mark."""

import json


def decode_text(data: bytes, errors: str = "strict") -> str:
    """Decode `data` and remove its byte order mark. Raises `UnicodeDecodeError`."""
    # With utf-8-sig, the position of an error would not count the mark.
    return data.decode(json.detect_encoding(data).removesuffix("-sig"), errors).removeprefix("\ufeff")
