"""A disk with adjustable sync latency, for fault injection in developer_mode."""

import time
from collections.abc import Sequence

from engine.storage.disk import Buffer, HostDisk, PlainWrite

RECHECK_S = 0.25
"""How soon a waiting sync notices that the fault has ended."""


class SlowableDisk(HostDisk):
    """The host's file system, with every sync delayed by `sync_delay_s`."""

    def __init__(self) -> None:
        super().__init__()
        self.sync_delay_s = 0.0
        """Set on the loop thread, read by whichever thread syncs."""

    def write_durable(self, handle: int, buffers: Sequence[Buffer], position: int) -> None:
        self._wait()
        super().write_durable(handle, buffers, position)

    def plain_write(self) -> PlainWrite | None:
        return None if self.sync_delay_s else super().plain_write()

    def sync(self, handle: int) -> None:
        self._wait()
        super().sync(handle)

    def sync_directory(self, path: str) -> None:
        self._wait()
        super().sync_directory(path)

    def _wait(self) -> None:
        waited_s = 0.0
        while (remaining_s := self.sync_delay_s - waited_s) > 0:
            time.sleep(min(remaining_s, RECHECK_S))
            waited_s += RECHECK_S
