"""A thread that only writes, syncs and signals. Compiled, it never takes the GIL (ADR 70). Linux only.

One write is in flight at a time. The loop and the thread hand the attributes to each other through two eventfds.
"""

import asyncio
import errno
import os
import threading
from collections.abc import Callable

# A module, not names: its .pxd file binds the same names to C when compiled.
import engine.storage.writer_calls as writer_calls

_EIO = errno.EIO  # a C number when compiled


class WalWriter:
    """The writer of one shard's frames. Its public methods belong to the loop."""

    __slots__ = (
        "_buffer",
        "_completed",
        "_data",
        "_errno",
        "_handle",
        "_loop",
        "_on_written",
        "_position",
        "_size",
        "_submitted",
        "_syncs",
        "_thread",
        "_took_s",
    )

    def __init__(
        self, loop: asyncio.AbstractEventLoop, on_written: Callable[[OSError | None, float], None]
    ) -> None:
        """Start the thread. `on_written` gets each write's error and duration. Raises `OSError`."""
        self._loop = loop
        self._on_written = on_written
        self._submitted = os.eventfd(0)
        try:
            self._completed = os.eventfd(0, os.EFD_CLOEXEC | os.EFD_NONBLOCK)
        except OSError:
            os.close(self._submitted)
            raise
        loop.add_reader(self._completed, self._complete)
        self._thread = threading.Thread(target=self._run, name="storage-wal-writer", daemon=True)
        self._thread.start()

    def submit(self, handle: int, data: bytes, position: int, syncs: bool) -> None:  # noqa: FBT001  # C has no keyword-only arguments
        """Start writing `data` at `position`, followed by a sync if `syncs` is set."""
        self._buffer: bytes | None = data
        self._data = data  # only a pointer when compiled
        self._handle, self._size, self._position, self._syncs = handle, len(data), position, syncs
        writer_calls.notify(self._submitted)

    def close(self) -> None:
        """End the thread. No write may be in flight."""
        self._loop.remove_reader(self._completed)
        self._handle = -1
        writer_calls.notify(self._submitted)
        self._thread.join()
        os.close(self._submitted)
        os.close(self._completed)

    def _complete(self) -> None:
        if writer_calls.wait(self._completed) > 0:  # a spurious wakeup must not acknowledge anything
            self._buffer = None
            self._on_written(
                OSError(self._errno, os.strerror(self._errno)) if self._errno else None, self._took_s
            )

    def _run(self) -> None:
        state = writer_calls.release_gil()
        self._serve()
        writer_calls.acquire_gil(state)

    def _serve(self) -> None:
        while writer_calls.wait(self._submitted) > 0 and self._handle >= 0:
            began = writer_calls.monotonic()
            self._errno = self._write()
            self._took_s = writer_calls.monotonic() - began
            writer_calls.notify(self._completed)

    def _write(self) -> int:
        """Write all bytes and sync them. Return the errno, or 0."""
        done = 0
        while done < self._size:
            count = writer_calls.write_from(self._handle, self._data, done, self._size, self._position + done)
            if count <= 0:
                return -count or _EIO
            done += count
        return -writer_calls.sync(self._handle) if self._syncs else 0
