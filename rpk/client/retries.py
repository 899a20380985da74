"""The retry loop with exponential backoff that all clients share."""

import math
import time
from collections.abc import Callable
from contextlib import AbstractContextManager

from rpk.client.deadline import Deadline
from rpk.out.errors import RpkError
from rpk.out.output import NOT_SHOWN

PAUSE_S = 0.1
PAUSE_MAX_S = 1.0


def retry[T](
    attempt: Callable[[], T],
    action: str,
    deadline: Deadline,
    *,
    should_retry: Callable[[RpkError], bool] = lambda error: error.retryable,
    between: Callable[[int], None] = lambda _: None,
    debug: Callable[[str], None] = lambda _: None,
    waiting: Callable[[str], AbstractContextManager[None]] = lambda _: NOT_SHOWN,
) -> T:
    """Call `attempt` until it succeeds, raises an error that `should_retry` rejects, or time runs out.

    between: called before each retry with the number of attempts so far.
    """
    pause_s = PAUSE_S
    tries = 0
    end_s = math.inf if deadline.retry_s is None else time.monotonic() + deadline.retry_s
    best_error: RpkError | None = None
    while True:
        try:
            return attempt()
        except RpkError as error:
            if not should_retry(error):
                raise
            best_error = error if best_error is None or error.code is not None else best_error
            if min(deadline.remaining_s(), end_s - time.monotonic()) <= pause_s:
                if best_error is error or best_error.code is None:
                    raise
                raise best_error from error  # a broker's error code is more informative than a later timeout
            failure = error
        tries += 1
        debug(f"{action}: {failure.cause or failure.message}; retrying in {pause_s:g}s")
        with waiting(f"{action}: {failure.name}"):
            time.sleep(pause_s)
        pause_s = min(pause_s * 2, PAUSE_MAX_S)
        between(tries)
