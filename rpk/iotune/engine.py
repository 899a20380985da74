"""The built-in disk benchmark, which uses direct I/O on an unnamed temporary file."""

import mmap
import os
import random
import tempfile
import time
from typing import TYPE_CHECKING

from rpk.iotune import aio
from rpk.iotune.phases import PHASES, RUNS, STREAM_BLOCK, STREAM_DEPTH, MountResult, phase_seconds, summarize

if TYPE_CHECKING:
    from collections.abc import Callable

    from rpk.iotune.phases import Phase
    from rpk.iotune.places import TargetMount

FILE_BYTES_MAX = 64 << 30
FREE_SHARE = 2
SAMPLE_S = 1.0
SAMPLES_MIN = 3
DIRECT_BLOCK_SAFE = 4096


class DiskBenchmark:
    """The benchmark of one mount. Sequential writes run first, so that reads hit allocated blocks."""

    def __init__(self, target: TargetMount) -> None:
        self._target = target
        self._descriptor, self.block = _open(target.directory, target.block_bytes)
        size = min(target.free_bytes // FREE_SHARE, FILE_BYTES_MAX)
        self._size = size - size % STREAM_BLOCK
        self._written = 0
        self._random = random.Random(0)

    def close(self) -> None:
        """Close the file, which also deletes it."""
        os.close(self._descriptor)

    def measure(self, duration_s: float, progress: Callable[[str, float], None]) -> MountResult:
        """Run all four phases within `duration_s`, calling `progress(phase, fraction done)` after each run.
        Raises OSError.
        """
        figures = {}
        done_s = 0.0
        for phase in PHASES:
            warm_s, measured_s = phase_seconds(phase, duration_s)
            self._run(phase, warm_s)
            runs = []
            for _ in range(RUNS):
                runs.append(self._run(phase, measured_s / RUNS))
                progress(phase.name, min(1.0, (done_s + measured_s) / duration_s))
            figures[phase.figure] = summarize(runs)
            done_s += warm_s + measured_s
        return MountResult(
            mountpoint=self._target.mountpoint,
            device=self._target.device,
            figures=figures,
            block_bytes=self.block,
        )

    def _run(self, phase: Phase, seconds: float) -> list[float]:
        """Run a phase once and return samples in bytes or operations per second, taken every second or more often."""
        block = self.block if phase.random else STREAM_BLOCK
        depth = self._target.depth if phase.random else STREAM_DEPTH
        window_s = min(SAMPLE_S, seconds / SAMPLES_MIN)
        samples: list[float] = []
        passed = 0
        start_s = last_s = time.monotonic()

        def done(count: int) -> None:
            nonlocal passed, last_s
            passed += count
            now_s = time.monotonic()
            if now_s - last_s >= window_s:
                samples.append(passed / (now_s - last_s))
                passed, last_s = 0, now_s

        with aio.DirectQueue(self._descriptor, block=block, depth=depth) as queue:
            queue.run(
                aio.WRITE if phase.write else aio.READ,
                self._offsets(phase, block),
                until_s=start_s + seconds,
                done=done,
            )
        if not samples and time.monotonic() > last_s:
            samples.append(passed / (time.monotonic() - last_s))
        return [sample / block for sample in samples] if phase.random else samples

    def _offsets(self, phase: Phase, block: int) -> Callable[[], int]:
        """Return a function that gives the file offset of the next request."""
        if phase.random:
            blocks = max(self._written // block, 1)
            return lambda: self._random.randrange(blocks) * block
        at = 0

        def following() -> int:
            nonlocal at
            offset = at
            end = self._size if phase.write else max(self._written, STREAM_BLOCK)
            at = offset + block if offset + 2 * block <= end else 0
            if phase.write:
                self._written = max(self._written, offset + block)
            return offset

        return following


def _open(directory: str, block: int) -> tuple[int, int]:
    """Open an unnamed file for direct I/O and return it with its block size. Raises OSError if direct I/O is
    unsupported.
    """
    flags = os.O_RDWR | os.O_DIRECT | os.O_CLOEXEC
    try:
        descriptor = os.open(directory, flags | os.O_TMPFILE, 0o600)
    except OSError:
        name_descriptor, name = tempfile.mkstemp(prefix=".rpk-iotune-", dir=directory)
        try:
            descriptor = os.open(name, flags)
        finally:
            os.close(name_descriptor)
            os.unlink(name)
    return descriptor, _supported_block_size(descriptor, block)


def _supported_block_size(descriptor: int, block: int) -> int:
    """Return `block` if the disk accepts a direct write of that size, else 4096."""
    with mmap.mmap(-1, max(block, DIRECT_BLOCK_SAFE)) as memory:
        view = memoryview(memory)[:block]
        try:
            os.pwrite(descriptor, view, 0)
        except OSError:
            return DIRECT_BLOCK_SAFE
        finally:
            view.release()
    return block
