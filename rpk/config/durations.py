"""Parsing of Go-style durations (`10s`, `1m30s`, `250ms`, `-1.5h`), extended with days and weeks (`2d`, `1w`)."""

import re

from rpk.out.errors import UsageError

_SECOND_NS = 10**9
_UNITS_NS = {
    name: nanoseconds
    for names, nanoseconds in (
        ("ns", 1),
        ("us µs μs", 10**3),
        ("ms", 10**6),
        ("s sec secs second seconds", _SECOND_NS),
        ("m min mins minute minutes", 60 * _SECOND_NS),
        ("h hr hrs hour hours", 3600 * _SECOND_NS),
        ("d day days", 86400 * _SECOND_NS),
        ("w week weeks", 604800 * _SECOND_NS),
    )
    for name in names.split()
}
_PART = r"(?=\.?[0-9])([0-9]{0,30})(?:\.([0-9]{0,30}))? ?([a-zµμ]+) ?"
DURATION_MAX_S = 1e10


def parse_duration(text: str, *, signed: bool = False, option_name: str = "") -> float:
    """Return the duration in seconds. Raises UsageError if it is invalid, or negative without `signed`.

    A number other than 0 requires a unit. `option_name` names the flag in error messages.
    """
    return _nanoseconds(text, signed=signed, option_name=option_name) / _SECOND_NS


def parse_duration_in(text: str, unit: str, *, option_name: str) -> int:
    """Return the duration as a whole number of `unit` (`ms` or `s`). Raises UsageError if it is invalid or
    needs rounding.
    """
    count, rest = divmod(_nanoseconds(text, signed=False, option_name=option_name), _UNITS_NS[unit])
    if rest:
        raise UsageError(
            f"{_named(text, option_name)} is not a multiple of 1{unit}", hint=f"write {count + 1}{unit}"
        )
    return count


def _nanoseconds(text: str, *, signed: bool, option_name: str) -> int:
    body = text.strip()
    is_negative = body.startswith("-")
    body = body[1:] if body.startswith(("-", "+")) else body
    if body == "0":
        return 0
    total = at = 0
    while at < len(body):
        part = re.compile(_PART).match(body, at)
        if part is None or part[3] not in _UNITS_NS:
            raise _invalid(text, option_name)
        whole, fraction, unit = part.groups("")
        total += int(whole + fraction) * _UNITS_NS[unit] // 10 ** len(fraction)
        at = part.end()
    if not body or total > DURATION_MAX_S * _SECOND_NS:
        raise _invalid(text, option_name)
    if is_negative and total and not signed:
        raise UsageError(
            f"{_named(text, option_name)} is negative", hint="use a positive duration, for example 10s"
        )
    return -total if is_negative else total


def _named(text: str, option_name: str) -> str:
    return f"{option_name} {text}" if option_name else repr(text)


def _invalid(text: str, option_name: str) -> UsageError:
    return UsageError(
        f"{_named(text, option_name)} is not a valid duration",
        hint="use a number and a unit: 500ms, 10s, 5m, 1h30m, 2d",
    )
