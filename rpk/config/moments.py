"""Parsing of the timestamps that follow `@` in a flag.

The forms are 13 digits (milliseconds), 10 digits (seconds), YYYY-MM-DD (UTC), a date and time with `Z` or a
zone offset, and a duration from now such as `-1h30m`.
"""

import re
from typing import NamedTuple

from rpk.config.durations import parse_duration
from rpk.out.errors import UsageError
from rpk.out.records.calendar import days_from_civil

_DATE = re.compile(
    r"(\d{4})-(\d\d)-(\d\d)(?:[Tt ](\d\d):(\d\d)(?::(\d\d)(?:[.,](\d{1,9}))?)?"
    # What follows a zone ends the text or begins the second time of a range: `+01:30m` is `+01` and `30m`.
    r"(?: ?(?P<zone>[Zz]|UTC|(?P<sign>[-+])(?P<hours>\d\d)(?::?(?P<minutes>\d\d))?)(?=:|$))?)?",
    re.ASCII,
)
_DIGITS = re.compile(r"\d{13}(?!\d)|\d{10}(?!\d)", re.ASCII)
_DURATION = re.compile(r"[-+]?(?:0|\.?[0-9][0-9. ]*[a-zµμ][0-9a-zµμ. ]*)(?=:|$)")
_DAYS = (31, 29, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31)


class ParsedTime(NamedTuple):
    """A parsed time, in milliseconds since the epoch if `absolute`, else from now. `length` counts the
    characters consumed.
    """

    milliseconds: int
    absolute: bool
    length: int


def parse_time_prefix(text: str) -> ParsedTime | None:
    """Parse the time at the start of `text`, or return None. Raises ValueError for an invalid date or a
    missing zone.
    """
    if digits := _DIGITS.match(text):
        number = int(digits[0])
        return ParsedTime(
            number if len(digits[0]) == 13 else number * 1000, absolute=True, length=digits.end()
        )
    if date := _DATE.match(text):
        return ParsedTime(_date_ms(date), absolute=True, length=date.end())
    if duration := _DURATION.match(text):
        try:
            seconds = parse_duration(duration[0], signed=True)
        except UsageError:
            return None
        return ParsedTime(round(seconds * 1000), absolute=False, length=duration.end())
    return None


def parse_time(text: str, now_ms: int, *, option_name: str) -> int:
    """Parse `text`, with an optional `@`, to milliseconds since the epoch. Raises a UsageError that names the
    flag `option_name`.
    """
    body = text.strip().removeprefix("@")
    try:
        moment = parse_time_prefix(body)
    except ValueError as error:
        raise UsageError(f"{option_name} {text}: {error}") from error
    if moment is None or moment.length != len(body):
        raise UsageError(
            f"{option_name} {text}: not a valid time",
            hint="for example @-1h, @2026-01-31, @2026-01-31T10:00:00+01:00 or @1700000000",
        )
    return moment.milliseconds + (0 if moment.absolute else now_ms)


def _date_ms(date: re.Match[str]) -> int:
    year, month, day = int(date[1]), int(date[2]), int(date[3])
    hour, minute, second = (int(date[group] or 0) for group in (4, 5, 6))
    leap = year % 4 == 0 and (year % 100 != 0 or year % 400 == 0)
    in_calendar = 1 <= month <= 12 and 1 <= day <= _DAYS[month - 1] and (leap or (month, day) != (2, 29))
    if not in_calendar or hour > 23 or minute > 59 or second > 59:
        raise ValueError(f"{date[0]} is not a valid date")
    if date[4] and not date["zone"]:
        raise ValueError(f"{date[0]} has no time zone: add Z for UTC, or an offset such as +01:00")
    zone_hours, zone_minutes = int(date["hours"] or 0), int(date["minutes"] or 0)
    if zone_hours > 23 or zone_minutes > 59:
        raise ValueError(f"{date['zone']} is not a valid UTC offset")
    zone_s = (zone_hours * 3600 + zone_minutes * 60) * (-1 if date["sign"] == "-" else 1)
    seconds = days_from_civil(year, month, day) * 86400 + hour * 3600 + minute * 60 + second - zone_s
    return seconds * 1000 + int((date[7] or "0").ljust(3, "0")[:3])


POSITION_SYNONYMS = {
    "earliest": "start", "beginning": "start", "first": "start", "smallest": "start",
    "latest": "end", "last": "end", "largest": "end",
}  # fmt: skip
"""Other tools' names for the start and end of a partition."""
