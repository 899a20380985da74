"""The worker process of the disk self-test.

It writes an unnamed temporary file in the data directory, so a crash leaves nothing behind.
"""

import fcntl
import itertools
import mmap
import os
import tempfile
import threading
import time
from array import array
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Annotated

import msgspec
from msgspec import Meta, Struct

from engine.base import platform
from engine.base.broker_link import BrokerLink

FILE_BYTES_MAX = 1 << 30
FREE_SPACE_DIVISOR = 10
"""The test uses at most the free space divided by this number."""
DIRECT_IO_ALIGNMENT = 4096
"""Direct I/O requires a multiple of this size."""
SLOW_MS, SLOW_QUEUED_MS = 100, 1_000
"""The median latency of a slow disk with one request at a time, and with several, which also wait for each other."""

DurationMs = Annotated[int, Meta(ge=1, le=300_000)]
Parallelism = Annotated[int, Meta(ge=1, le=256)]


class DiskTest(Struct, frozen=True, tag="disk"):
    """Writes and reads of `request_size` bytes; with `dsync`, each write waits for the disk."""

    name: str = "disk test"
    duration_ms: DurationMs = 30_000
    parallelism: Parallelism = 1
    request_size: Annotated[int, Meta(ge=512, le=16 << 20)] = 4096
    data_size: Annotated[int, Meta(ge=1)] = 1 << 30
    dsync: bool = True
    skip_write: bool = False
    skip_read: bool = False


def summary(micros: array[int], seconds: float, request_size: int) -> dict[str, int]:
    """Return latency percentiles in microseconds and rates, under the Admin API's field names."""
    times = sorted(micros)
    count = len(times)

    def at(share: float) -> int:
        return times[min(int(share * count), count - 1)] if times else 0

    return {
        "p50": at(0.5),
        "p90": at(0.9),
        "p99": at(0.99),
        "p999": at(0.999),
        "max_latency": at(1.0),
        "requests": count,
        "rps": max(int(count / seconds), min(count, 1)),  # readers take 0 as not measured
        "bps": int(count * request_size / seconds),
    }


def run(
    operation: Callable[[mmap.mmap, int], object], test: DiskTest, blocks: int, results: array[int]
) -> float:
    """Repeat `operation` on successive blocks in all threads for the test's duration; return the elapsed seconds."""
    numbers = itertools.count()
    started = time.monotonic()
    end = started + test.duration_ms / 1000
    errors: list[OSError] = []

    def work() -> None:
        buffer = mmap.mmap(-1, test.request_size)  # aligned, as direct I/O wants it
        buffer.write(os.urandom(test.request_size))
        times = array("L")
        try:
            while (not times or time.monotonic() < end) and not errors:
                before = time.perf_counter_ns()
                operation(buffer, next(numbers) % blocks * test.request_size)
                times.append((time.perf_counter_ns() - before) // 1000)
        except OSError as error:
            errors.append(error)
        results.extend(times)

    threads = [threading.Thread(target=work) for _ in range(test.parallelism)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    if errors:
        raise errors[0]
    return time.monotonic() - started


@contextmanager
def _unnamed_file(directory: str, flags: int) -> Iterator[int]:
    """Open an unnamed file with `flags`. O_DSYNC cannot be set later, and conda's Python has no flags for a write."""
    with tempfile.TemporaryFile(dir=directory) as file:
        handle = os.open(f"{platform.OPEN_FILES}/{file.fileno()}", os.O_RDWR | flags)
    try:
        yield handle
    finally:
        os.close(handle)


def measure(directory: str, test: DiskTest) -> list[dict[str, object]]:
    """Measure writes, then reads of the written blocks. Raises OSError."""
    size = test.request_size
    usage = os.statvfs(directory)
    blocks = (
        min(test.data_size, FILE_BYTES_MAX, usage.f_bavail * usage.f_frsize // FREE_SPACE_DIVISOR) // size
    )
    if blocks < 1:
        return [{"info": "", "error": "not enough free disk space for the test"}]
    results = []
    with _unnamed_file(directory, os.O_DSYNC if test.dsync else 0) as handle:
        direct = size % DIRECT_IO_ALIGNMENT == 0
        try:
            if direct:
                fcntl.fcntl(handle, fcntl.F_SETFL, fcntl.fcntl(handle, fcntl.F_GETFL) | os.O_DIRECT)
        except OSError:
            direct = False
        written = array("L")
        started = time.time()
        seconds = run(lambda data, at: os.pwritev(handle, [data], at), test, blocks, written)
        if not test.skip_write:
            results.append(_result("write", written, seconds, started, test, is_direct=direct))
        if not test.skip_read:
            read = array("L")
            started = time.time()
            written_blocks = min(blocks, len(written))
            seconds = run(lambda data, at: os.preadv(handle, [data], at), test, written_blocks, read)
            results.append(_result("read", read, seconds, started, test, is_direct=direct))
    return results


def _result(
    action: str, times: array[int], seconds: float, began: float, test: DiskTest, *, is_direct: bool
) -> dict[str, object]:
    measured = summary(times, seconds, test.request_size)
    median_ms = measured["p50"] // 1000
    is_slow = median_ms >= (SLOW_MS if test.parallelism == 1 else SLOW_QUEUED_MS)
    warnings = [f"the disk is slow: the median {action} takes {median_ms} ms"] if is_slow else []
    if not is_direct:
        warnings.append("measured through the page cache: direct I/O is unavailable")
    return {
        "info": f"{action} run",
        "start_time": int(began),
        "end_time": int(began + seconds),
        "duration": int(seconds * 1000),
        "is_slow": is_slow,
        **measured,
        **({"warning": "; ".join(warnings)} if warnings else {}),
    }


def main() -> None:
    """Run the test that the broker requests."""
    broker = BrokerLink(0)  # a lower priority would distort the latencies
    request = broker.receive()
    try:
        results = measure(request.head["directory"], msgspec.convert(request.head["test"], DiskTest))
    except OSError as error:
        results = [{"info": "", "error": error.strerror or str(error)}]
    broker.respond(request, {"results": results})


if __name__ == "__main__":
    main()
