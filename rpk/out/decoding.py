"""Decoding of text in UTF-8, UTF-16 or UTF-32, with or without a byte order mark.

The engine has its own `decode_text`: it never imports rpk, and `rpk.testing` must not import it into a user's process.
"""

import codecs

MARK = "\ufeff"
ENCODED_MARKS = (codecs.BOM_UTF8, codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE, codecs.BOM_UTF32_BE)
"""The starts of marked text. The mark of UTF-32-LE begins with that of UTF-16-LE."""
HEAD_BYTES = 4
"""The number of bytes that decide the encoding."""


def encoding_of(head: bytes) -> str:
    """Return the codec for text that begins with `head`."""
    import json  # a plain produce starts without it

    # With utf-8-sig, the position of an error would not count the mark.
    return json.detect_encoding(head).removesuffix("-sig")


def decode_text(data: bytes, errors: str = "strict") -> str:
    """Decode `data` and remove its byte order mark. Raises `UnicodeDecodeError`."""
    return data.decode(encoding_of(data), errors).removeprefix(MARK)


class StreamDecoder:
    """Decodes text that arrives in pieces. The caller removes marks, of which concatenated files have several."""

    def __init__(self, errors: str = "strict") -> None:
        self._errors = errors
        self._head = b""
        self._decoder: codecs.IncrementalDecoder | None = None

    def decode(self, data: bytes, *, final: bool) -> str:
        """Return the text that `data` completes. Raises `UnicodeDecodeError`."""
        if self._decoder is None:
            data = self._head = self._head + data
            # The shortest JSON record must not wait for more input.
            if len(data) < HEAD_BYTES and not final and not data.startswith(b"{}"):
                return ""
            self._decoder = codecs.getincrementaldecoder(encoding_of(data))(self._errors)
            self._head = b""
        return self._decoder.decode(data, final)
