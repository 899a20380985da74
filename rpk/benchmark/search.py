"""Chooses the rates to try in a search for the highest one that meets a latency limit."""

from math import isqrt

FIRST_RATE = 1000
LOWEST_RATE = 10
RATE_MAX = 100_000_000
_PRECISION = 1.05


def next_rate(passed: int | None, failed: int | None, ceiling: int) -> int | None:
    """The rate to try after the highest that passed and the lowest that failed; None when the search is over.

    The rate doubles until a step fails, or falls to a quarter until one passes. Bisection then narrows the gap to 5 %.
    """
    if passed is None:
        if failed is None:
            return min(FIRST_RATE, ceiling)
        return max(failed // 4, LOWEST_RATE) if failed > LOWEST_RATE else None
    if failed is None:
        return min(passed * 2, ceiling) if passed < ceiling else None
    middle = isqrt(passed * failed)
    return middle if failed > passed * _PRECISION and middle > passed else None
