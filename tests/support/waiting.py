"""Polling helpers for tests, with a deadline long enough for a loaded machine."""

import asyncio
import time
from collections.abc import Callable

WAIT_SECONDS_MAX = 60.0
"""The timeout of a wait; long enough that reaching it indicates a failure rather than a slow machine."""
TIMER_SLACK_S = 0.005
"""The margin for a lower bound on a delay. uvloop counts whole milliseconds, so its timers can fire early."""


async def until(condition: Callable[[], object], description: str = "") -> None:
    """Poll until `condition()` is true. Raises `AssertionError` after `WAIT_SECONDS_MAX`."""
    deadline = time.monotonic() + WAIT_SECONDS_MAX
    nap = 0.0
    while not condition():
        if time.monotonic() > deadline:
            raise AssertionError(f"in vain for {WAIT_SECONDS_MAX:.0f} s: {description or condition}")
        await asyncio.sleep(nap)
        nap = min(nap + 0.000_1, 0.01)


def wait_until(condition: Callable[[], object], description: str = "") -> None:
    """Block until `condition()` is true. Raises `AssertionError` after `WAIT_SECONDS_MAX`."""
    deadline = time.monotonic() + WAIT_SECONDS_MAX
    while not condition():
        if time.monotonic() > deadline:
            raise AssertionError(f"in vain for {WAIT_SECONDS_MAX:.0f} s: {description or condition}")
        time.sleep(0.02)
