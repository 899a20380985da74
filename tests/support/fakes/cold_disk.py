"""A host disk whose page cache and bad blocks a test controls."""

import errno
import os
import threading

from engine.storage.disk import HostDisk
from tests.support.waiting import WAIT_SECONDS_MAX


class ColdDisk(HostDisk):
    """Create it on the loop's thread. Reading an evicted page there is an error; other threads wait for `ready`."""

    def __init__(self):
        super().__init__()
        self.read_cached = lambda *_: None
        self.is_cached = lambda *request: self._evicted.isdisjoint(_pages(*request))
        self.ready = threading.Event()
        self.ready.set()
        self.read_bytes = 0
        self.bad = set()
        self._evicted = set()
        self._loop_thread = threading.current_thread()

    def evict_log(self, log):
        log.tail.write()
        for segment in log.segments:
            if segment.size:
                self._evicted |= _pages(segment.path, segment.size, 0)

    def break_block(self, path, position):
        self.bad |= _pages(path, 1, position)
        self._evicted |= self.bad

    def read(self, handle, length, position):
        pages = _pages(handle, length, position)
        if not self._evicted.isdisjoint(pages):
            assert threading.current_thread() is not self._loop_thread, "the event loop waits for the disk"
            assert self.ready.wait(WAIT_SECONDS_MAX)
            if pages & self.bad:
                raise OSError(errno.EIO, os.strerror(errno.EIO))
            self._evicted -= pages
        data = super().read(handle, length, position)
        self.read_bytes += len(data)
        return data


def _pages(file, length, position):
    inode = os.stat(file).st_ino
    return {(inode, page) for page in range(position // 4096, -(-(position + length) // 4096))}
