"""A disk image in memory whose fsync takes a fixed time, so that a loop device on it has slow cache flushes.

It is one file, served over the kernel's FUSE protocol (`linux/fuse.h`), which needs no module for block devices.
"""

import ctypes
import errno
import multiprocessing
import os
import stat
import struct
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from enum import IntEnum
from pathlib import Path

IMAGE_BYTES = 16 << 30
_WRITE_BYTES_MAX = 1 << 20
_REQUEST = struct.Struct("=IIQ24x")
_RESPONSE = struct.Struct("=IiQ")
_TRANSFER = struct.Struct("=8xQI20x")
_BIG_WRITES, _MAX_PAGES, _DIRECT_IO, _DETACH = 1 << 5, 1 << 22, 1, 2


class Operation(IntEnum):
    """The FUSE requests that a loop device and mkfs need."""

    GETATTR = 3
    OPEN = 14
    READ = 15
    WRITE = 16
    RELEASE = 18
    FSYNC = 20
    INIT = 26
    INTERRUPT = 36


@contextmanager
def slow_image(path: Path, flush_seconds: float) -> Iterator[None]:
    """Mount an empty image at a new file. Needs root."""
    libc, device = ctypes.CDLL(None, use_errno=True), os.open("/dev/fuse", os.O_RDWR)
    path.touch()
    options = f"fd={device},rootmode={stat.S_IFREG:o},user_id=0,group_id=0,allow_other"
    if libc.mount(b"image", bytes(path), b"fuse", 0, options.encode()):
        os.close(device)
        raise OSError(ctypes.get_errno(), "cannot mount a FUSE file: run this cell as root")
    # A process, so that the disk does not wait for the benchmark's GIL.
    server = multiprocessing.get_context("fork").Process(
        target=_serve, args=(device, flush_seconds), daemon=True
    )
    server.start()
    os.close(device)
    try:
        yield
    finally:
        libc.umount2(bytes(path), _DETACH)
        server.kill()
        server.join()


def _serve(device: int, flush_seconds: float) -> None:
    blocks = os.memfd_create("image")
    os.ftruncate(blocks, IMAGE_BYTES)
    with suppress(OSError):  # the file is unmounted
        while True:
            request = os.read(device, 2 * _WRITE_BYTES_MAX)
            _, operation, identifier = _REQUEST.unpack_from(request)
            if operation == Operation.INTERRUPT:
                continue
            if operation == Operation.FSYNC:
                time.sleep(flush_seconds)
            body = _respond(blocks, operation, request[_REQUEST.size :])
            error, body = (-errno.ENOSYS, b"") if body is None else (0, body)
            os.writev(device, [_RESPONSE.pack(_RESPONSE.size + len(body), error, identifier), body])


def _respond(blocks: int, operation: int, arguments: bytes) -> bytes | None:
    """Return the body of the response, or None if the operation is not supported."""
    match operation:
        case Operation.READ:
            position, size = _TRANSFER.unpack_from(arguments)
            return os.pread(blocks, size, position)
        case Operation.WRITE:
            position, _ = _TRANSFER.unpack_from(arguments)
            return struct.pack("=I4x", os.pwrite(blocks, arguments[_TRANSFER.size :], position))
        case Operation.FSYNC | Operation.RELEASE:
            return b""
        case Operation.OPEN:
            return struct.pack("=QI4x", 0, _DIRECT_IO)
        case Operation.GETATTR:
            valid_seconds, inode, links = 3600, 1, 1
            return struct.pack(
                "=Q8xQQ44xII20x", valid_seconds, inode, IMAGE_BYTES, stat.S_IFREG | 0o600, links
            )
        case Operation.INIT:
            version, pages = (7, 28), _WRITE_BYTES_MAX // 4096
            return struct.pack("=II4xI4xI4xH34x", *version, _BIG_WRITES | _MAX_PAGES, _WRITE_BYTES_MAX, pages)
    return None
