"""Parses dates and times in ISO 8601, and in the variants of it that databases and spreadsheets write."""

import re
from datetime import datetime
from typing import NamedTuple

EXAMPLES = {
    "date": "2026-04-01",
    "time": "13:45:00",
    "local-timestamp": "2026-04-01T13:45:00",
    "timestamp": "2026-04-01T13:45:00Z",
}
"""An example of each kind of time."""
_DATE = r"(?P<date>\d{4}(?P<dash>[-/]?)\d\d(?P=dash)\d\d)"
_TIME = r"(?P<hour>[01]?\d|2[0-3]):(?P<minute>\d\d)(?::(?P<second>\d\d)(?:[.,](?P<fraction>\d+))?)?"
_PATTERNS = {
    "date": rf"{_DATE}(?:[T ]0?0:00(?::00(?:\.0+)?)?)?",
    "time": _TIME,
    # pandas and R omit the time if it is midnight in every row. Digits alone are a count of the field's unit.
    "local-timestamp": rf"(?!\d+\Z){_DATE}(?:[T ]{_TIME})?",
    "timestamp": rf"{_DATE}[T ]{_TIME} ?(?:Z|UTC|(?P<zone>[+-]\d\d(?::?[0-5]\d)?))",
}


class Time(NamedTuple):
    """A parsed time. Parts that its kind lacks are those of the epoch."""

    moment: datetime
    fraction: str
    """The digits after the seconds, which may be more than `datetime` holds."""

    def text(self, kind: str) -> str:
        """Return the time as in RFC 3339."""
        whole = self.moment.isoformat()
        day, clock, zone = whole[:10], whole[11:19] + f".{self.fraction}".rstrip("."), whole[19:]
        if kind == "timestamp":
            return f"{day}T{clock}{zone.replace('+00:00', 'Z')}"
        return {"date": day, "time": clock}.get(kind, f"{day}T{clock}")


def parse_time(kind: str, text: str) -> Time | None:
    """Parse a time of a kind in `EXAMPLES`, without assuming a zone or an order of day and month; None if invalid."""
    match = re.fullmatch(_PATTERNS[kind], text, re.ASCII)
    if match is None:
        return None
    part = {name: each for name, each in match.groupdict().items() if each}.get
    clock = ":".join(part(name, "").zfill(2) for name in ("hour", "minute", "second"))
    day = re.sub("[-/]", "", part("date", "19700101"))
    try:
        moment = datetime.fromisoformat(f"{day}T{clock}{part('zone', 'Z')}")
    except ValueError:
        return None
    return Time(moment, part("fraction", ""))
