"""Detection of a Unicode encoding from the first bytes of a file or stream."""

from __future__ import annotations

import codecs

MARK = "\ufeff"
_ENCODINGS = ("utf-8", "utf-32-le", "utf-32-be", "utf-16-le", "utf-16-be")
_MARKS = (b"\xef\xbb\xbf", b"\xff\xfe\0\0", b"\0\0\xfe\xff", b"\xff\xfe", b"\xfe\xff")


def marked_encoding(head: bytes) -> str | None:
    """Return the encoding whose byte order mark `head` begins with."""
    return next((name for name, mark in zip(_ENCODINGS, _MARKS, strict=True) if head.startswith(mark)), None)


def text_encoding(head: bytes) -> str:
    """Detect the encoding from the first four bytes: a byte order mark, else UTF-16 if a NUL suggests it, else UTF-8."""
    unmarked = "utf-8"
    if len(head) >= 2 and head[:2].count(0) == 1:
        unmarked = "utf-16-le" if head[0] else "utf-16-be"
    return marked_encoding(head) or unmarked


class TextDecoder:
    """An incremental text decoder that detects the encoding from the first bytes."""

    def __init__(self, errors: str = "strict") -> None:
        self._errors = errors
        self._head = b""
        self._decoder: codecs.IncrementalDecoder | None = None

    def decode(self, data: bytes, *, final: bool) -> str:
        if self._decoder is not None:
            return self._decoder.decode(data, final)
        self._head += data
        if len(self._head) < 4 and not final and not self._head.startswith(b"{}"):
            return ""
        self._decoder = codecs.getincrementaldecoder(text_encoding(self._head))(self._errors)
        head, self._head = self._head, b""
        return self._decoder.decode(head, final)
