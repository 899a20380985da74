"""The loop for waiting on a condition that can only be polled."""

import time
from collections.abc import Callable, Iterator


class Polling:
    """An iterable that yields at once, and then after each pause until `limit_s` has passed or `is_over`.

    The caller leaves the loop when its condition holds, so the code after the loop handles the timeout.
    """

    def __init__(self, limit_s: float, pause_s: float, is_over: Callable[[], bool] = lambda: False) -> None:
        self._limit_s = limit_s
        self._pause_s = pause_s
        self._is_over = is_over
        self._end_s = time.monotonic() + limit_s

    def restart(self) -> None:
        """Reset the deadline after progress, so that the limit acts as an idle timeout."""
        self._end_s = time.monotonic() + self._limit_s

    def __iter__(self) -> Iterator[None]:
        yield
        while (left_s := self._end_s - time.monotonic()) > 0 and not self._is_over():
            time.sleep(min(self._pause_s, left_s))
            yield


def wait_until(condition: Callable[[], object], limit_s: float, pause_s: float) -> bool:
    """Poll until `condition` is true. Return False if it is still false after `limit_s`."""
    return any(condition() for _ in Polling(limit_s, pause_s))
