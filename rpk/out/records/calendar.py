"""Conversion of any 64-bit millisecond timestamp to a UTC date and time.

Record timestamps can be arbitrary, but `datetime` supports only the years 1 to 9999. The calendar repeats every
400 years, weekdays included, so dates are computed within one such cycle.
"""

from dataclasses import dataclass
from datetime import date, timedelta

_EPOCH = date(1970, 1, 1)
_CYCLE_YEARS, _CYCLE_DAYS = 400, 146_097
WEEKDAYS = ("Sunday", "Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday")
MONTHS = (
    "January",
    "February",
    "March",
    "April",
    "May",
    "June",
    "July",
    "August",
    "September",
    "October",
    "November",
    "December",
)


@dataclass(frozen=True, slots=True, kw_only=True)
class CivilTime:
    """A UTC timestamp as calendar fields. `weekday` 0 is Sunday, and `year_day` 1 is January 1."""

    epoch_ms: int
    year: int
    month: int
    day: int
    hour: int
    minute: int
    second: int
    millisecond: int
    weekday: int
    year_day: int

    def iso_week(self) -> tuple[int, int]:
        """Return the ISO 8601 year and week number."""
        cycles, day = _within_cycle(self.year, self.month, self.day)
        year, week, _ = day.isocalendar()
        return year + cycles * _CYCLE_YEARS, week


def _within_cycle(year: int, month: int, day: int) -> tuple[int, date]:
    """Return the number of whole cycles since 1970, and the date without them."""
    cycles, years = divmod(year - _EPOCH.year, _CYCLE_YEARS)
    return cycles, date(_EPOCH.year + years, month, day)


def days_from_civil(year: int, month: int, day: int) -> int:
    """Return the days since 1970-01-01 in the proleptic Gregorian calendar."""
    cycles, within = _within_cycle(year, month, day)
    return cycles * _CYCLE_DAYS + (within - _EPOCH).days


def civil(epoch_ms: int) -> CivilTime:
    """Return the calendar fields of milliseconds since the epoch, negative ones too."""
    seconds, millisecond = divmod(epoch_ms, 1000)
    days, of_day = divmod(seconds, 86400)
    cycles, days = divmod(days, _CYCLE_DAYS)
    day = _EPOCH + timedelta(days)
    return CivilTime(
        epoch_ms=epoch_ms,
        year=day.year + cycles * _CYCLE_YEARS,
        month=day.month,
        day=day.day,
        hour=of_day // 3600,
        minute=of_day // 60 % 60,
        second=of_day % 60,
        millisecond=millisecond,
        weekday=day.isoweekday() % 7,
        year_day=(day - date(day.year, 1, 1)).days + 1,
    )
