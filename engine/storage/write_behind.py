"""Background writes of the logs' tails to their segments: in turn at each poll, and all when half of their budget is used."""

from collections.abc import Callable

from engine.storage.backlog import Backlog
from engine.storage.context import StorageContext
from engine.storage.disk import error_of
from engine.storage.log import Log
from engine.storage.log_tail import Tails
from engine.storage.segment_sync import FailedSync, FailLog, fail_logs


class WriteBehind:
    """The scheduler of tail writes. Loop thread only. The metadata thread writes, because it never waits for a sync."""

    def __init__(self, context: StorageContext, tails: Tails, backlog: Backlog[Log], fail: FailLog) -> None:
        self._context = context
        self._tails = tails
        self._backlog = backlog
        self._fail = fail
        self._is_running = False

    def start_if_due(self) -> None:
        """Start a round if half of the budget is used, so that flushes can use the other half meanwhile."""
        if 2 * self._tails.used_bytes > self._tails.bytes_max:
            self.start()

    def start(self) -> None:
        """Start writing every tail, unless a round is in progress. A log whose write fails is suspended or stopped."""
        self._start(self._backlog.take_all)

    def poll(self) -> None:
        """Like `start`, for the tails whose turn has come."""
        self._start(self._backlog.take_round)

    def _start(self, take: Callable[[], list[Log]]) -> None:
        if self._is_running or self._context.closed:
            return
        # `log_faults` repeats a failed write for a suspended log, and recovery for a stopped one.
        logs = [log for log in take() if log.tail.has_unwritten]
        if logs:
            self._is_running = True
            self._context.background.spawn(lambda: self._run(logs))

    async def _run(self, logs: list[Log]) -> None:
        try:
            fail_logs(self._fail, await self._context.background.run_metadata(lambda: _write(logs)))
        finally:
            self._is_running = False


def _write(logs: list[Log]) -> list[FailedSync]:
    return [(log, error) for log in logs if (error := error_of(log.tail.write)) is not None]
