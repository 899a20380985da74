"""Timing of periodic work: intervals that are live settings, and turns that differ between brokers."""

import asyncio
from collections.abc import Callable

RECHECK_S = 1.0
_GOLDEN_RATIO = (5**0.5 - 1) / 2


async def sleep_interval(interval_s: Callable[[], float]) -> None:
    """Sleep until `interval_s()` has elapsed, rereading it so that lowering a long interval ends the sleep."""
    elapsed_s = 0.0
    while (remaining_s := interval_s() - elapsed_s) > RECHECK_S:
        await asyncio.sleep(RECHECK_S)
        elapsed_s += RECHECK_S
    await asyncio.sleep(max(remaining_s, 0))


def until_turn_s(node_id: int, now_s: float, interval_s: float) -> float:
    """Return the time from the wall clock time `now_s` to a broker's next turn, which is at most `interval_s`.

    Each broker has one turn per interval. Multiples of the golden ratio spread any number of consecutive node ids over it.
    """
    return interval_s - (now_s - node_id * _GOLDEN_RATIO * interval_s) % interval_s if interval_s else 0.0
