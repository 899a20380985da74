"""The limit on the nesting of JSON and YAML from outside, and its check for JSON text.

Parsers are bounded only by the stack of the thread that calls them, so one call can accept what the next cannot
print or parse again. Within the limit, recursive code is safe. `engine.config.yaml_values` applies it to YAML.
"""

import json
from array import array
from collections.abc import Iterator, Sized
from itertools import accumulate
from typing import Any

DEPTH_MAX = 128
"""Maximum number of arrays and objects that enclose each other in a request, response, file, token or schema."""
RECORD_DEPTH_MAX = 1000
"""The maximum for a record's key or value, which is the user's data and is stored as opaque bytes."""

_OPEN = b"\x01"
_STEPS = bytes.maketrans(b"[{]}", b"\x01\x01\xff\xff")
"""Turns each bracket into its change of depth, as a signed byte."""
_OTHER_BYTES = bytes(set(range(256)) - set(b'[{]}"'))


class NestedTooDeeply(ValueError):
    """A document exceeds its depth limit."""

    def __init__(self, depth_max: int) -> None:
        super().__init__(f"it is nested too deeply, more than {depth_max} levels")


def parse_json(text: str | bytes | bytearray, *, depth_max: int = DEPTH_MAX, **options: Any) -> Any:  # noqa: ANN401 - as `json.loads`
    """Return `json.loads(text, **options)`. Raises ValueError, which is `NestedTooDeeply` beyond the limit."""
    check_depth(text, depth_max)
    return json.loads(text, **options)


def check_depth(text: str | bytes | bytearray, depth_max: int = DEPTH_MAX) -> None:
    """Raise `NestedTooDeeply` if a JSON parser would go deeper than `depth_max`. Linear; the syntax is not checked."""
    if len(text) <= depth_max:
        return
    data = _utf8(text)
    marks = data.translate(_STEPS, _OTHER_BYTES)
    if len(marks) <= depth_max or marks.count(_OPEN) <= depth_max:
        return
    if b"\\" in data and b'\\"' in data:
        marks = data.replace(b"\\\\", b"").replace(b'\\"', b"").translate(_STEPS, _OTHER_BYTES)
    steps = marks.translate(None, b'"')
    if 2 * marks.count(b'""') != len(marks) - len(steps):  # a string contains a bracket
        steps = b"".join(marks.replace(b'""', b"").split(b'"')[::2])
    depth, size = 0, depth_max // 2 + 1
    for at in range(0, len(steps), size):  # only a chunk that could pass the limit is read bracket by bracket
        chunk = steps[at : at + size]
        opened = chunk.count(_OPEN)
        if depth + opened > depth_max and depth + max(accumulate(array("b", chunk))) > depth_max:
            raise NestedTooDeeply(depth_max)
        depth += 2 * opened - len(chunk)


def check_setting_depth(path: Sized, value: object) -> None:
    """Raise `NestedTooDeeply` if a document would exceed the limit with the parsed `value` at `path`."""
    check_depth("[" * len(path) + json.dumps(value, default=str))


def flattened(text: bytes, depth_max: int = DEPTH_MAX) -> bytes:
    """Return JSON within the limit: each array or object beyond it becomes a string that holds its text.

    This is for documents that were stored without the limit. Raises ValueError if `text` cannot be decoded.
    """
    try:
        check_depth(text, depth_max)
    except NestedTooDeeply:
        return "".join(_flattened_parts(_utf8(text).decode(), depth_max)).encode()
    return text


def _flattened_parts(text: str, depth_max: int) -> Iterator[str]:
    depth = start = 0
    in_string = is_escaped = False
    for at, character in enumerate(text):
        if in_string:
            in_string, is_escaped = is_escaped or character != '"', not is_escaped and character == "\\"
        elif character == '"':
            in_string = True
        elif character in "[{":
            depth += 1
            if depth == depth_max + 1:
                yield text[start:at]
                start = at
        elif character in "]}":
            depth -= 1
            if depth == depth_max:
                yield json.dumps(text[start : at + 1])
                start = at + 1
    if depth > depth_max:
        raise NestedTooDeeply(depth_max)
    yield text[start:]


def _utf8(text: str | bytes | bytearray) -> bytes | bytearray:
    if not isinstance(text, str) and 0 in text[:4]:  # `json` also reads UTF-16 and UTF-32
        text = text.decode(json.detect_encoding(text), "replace")
    return text.encode(errors="replace") if isinstance(text, str) else text
