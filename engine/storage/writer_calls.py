"""The system calls of `WalWriter`, which return a negative errno on failure.

Compiled modules use the C in `writer_calls.pxd`, which does not need the GIL.
"""

import errno
import os
import sys
import time

from engine.base import platform


def release_gil() -> object:
    """Return the argument for `acquire_gil`. Interpreted code releases the GIL in each call instead."""


def acquire_gil(_state: object) -> None:
    """End what `release_gil` began."""


def monotonic() -> float:
    return time.monotonic()


def notify(event: int) -> None:
    os.eventfd_write(event, 1)


def wait(event: int) -> int:
    """Consume a notification, waiting for one if the eventfd is blocking."""
    try:
        return int.from_bytes(os.read(event, 8), sys.byteorder)  # eventfd_read fails after a signal
    except OSError as error:
        return -(error.errno or errno.EIO)


def write_from(handle: int, data: bytes, start: int, stop: int, position: int) -> int:
    """Write `data[start:stop]` at `position`, and return the number of bytes written."""
    try:
        return os.pwrite(handle, memoryview(data)[start:stop], position)
    except OSError as error:
        return -(error.errno or errno.EIO)


def sync(handle: int) -> int:
    try:
        platform.sync_data(handle)
    except OSError as error:
        return -(error.errno or errno.EIO)
    return 0
