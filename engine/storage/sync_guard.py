"""The record of a failed segment sync, which the kernel reports only once (ADR 65)."""

import threading
from collections.abc import Callable

from engine.storage.errors import SyncFailed


class SyncGuard:
    """Runs the syncs of one log's segments. Any thread.

    They run one at a time, because only one of two concurrent syncs would get the error.
    """

    __slots__ = ("_lock", "error")

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self.error: OSError | None = None
        """Set from a failed sync until the dropped pages are rewritten."""

    def run(self, sync: Callable[..., None], *arguments: int) -> None:
        """Call `Disk.sync` or `Disk.write_back`. Raises `SyncFailed` if it fails, or an earlier one did."""
        with self._lock:
            if (error := self.error) is None:
                try:
                    return sync(*arguments)
                except OSError as raised:
                    error = self.error = raised.with_traceback(None)
            raise SyncFailed(*error.args)
