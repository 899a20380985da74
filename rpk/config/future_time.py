"""The refusal of a future time as a position in a log, for `group seek` and `topic trim-prefix`."""

from rpk.config.moments import parse_time_prefix
from rpk.out.errors import UsageError

CLOCK_SKEW_MS = 5 * 60 * 1000
"""How far another host's clock may be ahead. A wrong time zone is off by at least 15 minutes."""


def future_time_error(flag: str, text: str, time_ms: int, now_ms: int, *, effect: str) -> UsageError | None:
    """Return the error if `text`, which was parsed as `time_ms`, is in the future.

    Such a time selects the end of the log, and is usually a missing minus sign or a wrong time zone. A duration
    counts from this host's clock, so it gets no margin. `effect` is a phrase such as `delete every record`.
    """
    body = text.strip().removeprefix("@")
    moment = parse_time_prefix(body)
    is_duration = moment is not None and not moment.absolute
    if time_ms <= now_ms + (0 if is_duration else CLOCK_SKEW_MS):
        return None
    past = f"@-{body.lstrip('+')}" if is_duration else "@-24h"
    return UsageError(
        f"{flag} {text} is in the future and would {effect}",
        hint=f"use {flag} {past} for a time in the past, or {flag} end to {effect}",
        name="FUTURE_TIME",
    )
