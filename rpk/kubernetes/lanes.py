"""A work queue with its own threads, so that slow work in one lane does not delay another."""

import logging
import queue
import threading
import traceback
from collections.abc import Callable, Hashable

logger = logging.getLogger(__name__)


def log_unexpected(subject: str, error: Exception) -> None:
    """Log an exception's type and stack, but not its text, which may quote a secret."""
    stack = "".join(traceback.format_tb(error.__traceback__)).rstrip()
    logger.error("%s: unexpected %s\n%s", subject, type(error).__name__, stack)


class Lane:
    """A queue that holds at most one job per key. Its daemon threads do not delay the exit, unlike an executor's."""

    def __init__(self, threads: int) -> None:
        self._jobs: queue.SimpleQueue[tuple[Hashable, Callable[[], None]]] = queue.SimpleQueue()
        self._keys: set[Hashable] = set()
        for _ in range(threads):
            threading.Thread(target=self._work, daemon=True).start()

    def __contains__(self, key: Hashable) -> bool:
        """Whether a job with this key is queued or running."""
        return key in self._keys

    def submit(self, key: Hashable, job: Callable[[], None]) -> None:
        """Queue a job unless its key is queued or running. Only one thread may call this."""
        if key not in self._keys:
            self._keys.add(key)
            self._jobs.put((key, job))

    def _work(self) -> None:
        while True:
            key, job = self._jobs.get()
            try:
                job()
            except Exception:
                logger.exception("the job %s failed", key)
            finally:
                self._keys.discard(key)
