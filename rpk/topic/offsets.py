"""The language of `consume -o`: where reading starts and, for ranges, where it ends.

Offsets: `start`, `oldest`, `end`, `newest`, `:end`, `+N` after the start, `-N` before the end, `N`, `N:`, `:N`,
`N:M`, `N-M`, `N:end`. Times: `@T`, `@T:`, `@:T`, `@T1:T2`, where T is 13 digits (milliseconds), 10 digits
(seconds), YYYY-MM-DD, RFC 3339, a duration (`-1h30m`, also `d` and `w`), or `end` on the right.
"""

import re
from typing import TYPE_CHECKING, Literal, NamedTuple

from rpk.out.errors import UsageError

if TYPE_CHECKING:
    from rpk.config.moments import ParsedTime

OFFSET_MAX = (1 << 63) - 1
Kind = Literal["start", "end", "offset", "timestamp"]


class Position(NamedTuple):
    """A position in a partition. Depending on `kind`, `number` is a distance from its start or end, an
    offset, or a time in milliseconds.
    """

    kind: Kind
    number: int = 0


class OffsetRange(NamedTuple):
    """A start position and an exclusive end. Without an end, reading continues indefinitely."""

    start: Position
    end: Position | None = None


START = Position(kind="start")
END = Position(kind="end")
_WORDS = {"start": START, "oldest": START, "end": END, "newest": END}
_HINT = "use start, end, :end, +N, -N, N, N:M, N:end, or a time such as @-1h, @2026-01-31, @2026-01-31T10:00:00Z, @T1:T2"


def parse_offset_range(text: str, now_ms: int) -> OffsetRange:
    """Parse an offset range; durations are relative to `now_ms`. Raises UsageError."""
    if text.startswith("@"):
        return _times(text, now_ms)
    if text in _WORDS:
        return OffsetRange(start=_WORDS[text])
    if ":" in text:
        left, _, right = text.partition(":")
        if not left and not right:
            raise _bad(text, "the range has neither a start nor an end")
        start = _position(left, text) if left else START
        return _checked(OffsetRange(start=start, end=_end(right, text) if right else None), text)
    if re.fullmatch(r"[0-9]+-[0-9]+", text):
        left, _, right = text.partition("-")
        return _checked(OffsetRange(start=_position(left, text), end=_position(right, text)), text)
    return OffsetRange(start=_position(text, text))


def _position(word: str, text: str) -> Position:
    if word in _WORDS:
        return _WORDS[word]
    if not re.fullmatch(r"[-+]?[0-9]+", word):
        from rpk.config.moments import POSITION_SYNONYMS

        if word in POSITION_SYNONYMS:
            position = POSITION_SYNONYMS[word]
            raise UsageError(
                f"--offset {text}: use {position} instead of {word}",
                hint=f"use -o {text.replace(word, position)}",
            )
        raise _bad(text, f"{word!r} is not an offset")
    number = int(word[-20:]) if len(word) < 25 else OFFSET_MAX + 1
    if word[0] == "-":
        return Position(kind="end", number=-int(word[1:]))
    if number > OFFSET_MAX:
        raise _bad(text, f"{word} exceeds the maximum offset")
    return Position(kind="start" if word[0] == "+" else "offset", number=int(word.lstrip("+")))


def _end(word: str, text: str) -> Position:
    position = _position(word, text)
    if position == START:
        raise _bad(text, "a range cannot end at start")
    if word[0] == "+":
        raise _bad(text, "a range must end at an offset, -N or end")
    return position


def _checked(offsets: OffsetRange, text: str) -> OffsetRange:
    start, end = offsets.start, offsets.end
    if end is None:
        return offsets
    if end.kind == start.kind and end.number <= start.number:
        raise _bad(text, "the end must be after the start")
    if end.kind == "offset" and end.number == 0:
        raise _bad(text, "a range cannot end at offset 0")
    return offsets


def _times(text: str, now_ms: int) -> OffsetRange:
    rest = text[1:]
    start, start_is_absolute = START, False
    if not rest.startswith(":"):
        moment = _moment(rest, text)
        if moment is None:
            raise _bad(text, f"{rest!r} is not a time" if rest else "expected a time after @")
        milliseconds, start_is_absolute, at = moment
        start = Position(
            kind="timestamp", number=milliseconds if start_is_absolute else now_ms + milliseconds
        )
        rest = rest[at:]
        if not rest:
            return OffsetRange(start=start)
        if not rest.startswith(":"):
            raise _bad(text, f"unexpected {rest!r} after the start time")
    rest = rest[1:]
    if not rest:
        if start is START:
            raise _bad(text, "the range has neither a start nor an end")
        return OffsetRange(start=start)
    if rest in ("end", "newest"):
        return OffsetRange(start=start, end=END)
    moment = _moment(rest, text)
    if moment is None or moment.length != len(rest):
        raise _bad(text, f"{rest!r} is not a time")
    milliseconds = moment.milliseconds
    if not moment.absolute:
        milliseconds += start.number if start_is_absolute else now_ms
    end = Position(kind="timestamp", number=milliseconds)
    if start.kind == "timestamp" and end.number <= start.number:
        raise _bad(text, "the end must be after the start")
    return OffsetRange(start=start, end=end)


def _moment(rest: str, text: str) -> ParsedTime | None:
    from rpk.config.moments import parse_time_prefix

    try:
        return parse_time_prefix(rest)
    except ValueError as error:
        raise _bad(text, str(error)) from error


def _bad(text: str, why: str) -> UsageError:
    return UsageError(f"invalid --offset {text}: {why}", hint=_HINT)
