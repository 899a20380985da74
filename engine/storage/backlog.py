"""Spreads a periodic job's visits to changed logs, so that its cost follows the bytes written and not the number of logs."""

from collections.abc import Callable, Iterable

from engine.storage.config import KIB

VISITS_MIN = 64
"""Up to this many changed logs are all visited in the next round."""
ROUNDS_MAX = 10
"""Every changed log is visited within this many rounds."""
BYTES_PER_VISIT = 4 * KIB


class Backlog[T]:
    """The changed logs that one job has yet to visit, longest waiting first."""

    def __init__(self, take_changed: Callable[[], Iterable[T]], written_bytes: Callable[[], int]) -> None:
        """`written_bytes` returns the total that all logs have received."""
        self._take_changed = take_changed
        self._written_bytes = written_bytes
        self._counted_bytes = 0
        self._round = 0
        self._deadlines: dict[T, int] = {}
        """The last round in which each log may be visited."""

    def take_round(self) -> list[T]:
        """Remove and return the logs to visit in this round."""
        written, deadlines = self._update(), self._deadlines
        self._round += 1
        share = max(VISITS_MIN, len(deadlines) // ROUNDS_MAX, written // BYTES_PER_VISIT)
        due: list[T] = []
        for log, deadline in deadlines.items():
            if len(due) >= share and deadline > self._round:
                break
            due.append(log)
        for log in due:
            del deadlines[log]
        return due

    def take_all(self) -> list[T]:
        """Remove and return every changed log."""
        self._update()
        logs, self._deadlines = list(self._deadlines), {}
        return logs

    def _update(self) -> int:
        """Add the latest changes, and return the bytes written since the last call."""
        deadline = self._round + ROUNDS_MAX
        for log in self._take_changed():
            self._deadlines.setdefault(log, deadline)
        before, self._counted_bytes = self._counted_bytes, self._written_bytes()
        return self._counted_bytes - before
