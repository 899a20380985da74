"""Control groups (v1 or v2) that limit a process's memory, including its page cache, and its disk reads."""

import os
import uuid
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

import pytest

from tests.support.waiting import wait_until

ROOT = Path("/sys/fs/cgroup")


@contextmanager
def limited(directory: Path, *, memory_bytes: int, read_bytes_per_s: int) -> Iterator[tuple[str, ...]]:
    """Yield a command prefix that applies the limits, or skip the test. The caller must end the command.

    The read limit applies to the disk that holds `directory`.
    """
    disk = _disk(directory)
    with ExitStack() as stack:
        try:
            if (ROOT / "cgroup.controllers").exists():
                memory = io = stack.enter_context(_child(_v2_parent()))
                (memory / "memory.max").write_text(str(memory_bytes))
                (io / "io.max").write_text(f"{disk} rbps={read_bytes_per_s}")
                swap = memory / "memory.swap.max"
            else:
                memory = stack.enter_context(_child(_own("memory")))
                io = stack.enter_context(_child(_own("blkio")))
                (memory / "memory.limit_in_bytes").write_text(str(memory_bytes))
                (io / "blkio.throttle.read_bps_device").write_text(f"{disk} {read_bytes_per_s}")
                swap = memory / "memory.swappiness"
            if swap.exists():
                swap.write_text("0")
        except OSError as error:
            pytest.skip(f"no control groups for memory and disk reads: {error}")
        script = 'echo $$ > "$1/cgroup.procs" && echo $$ > "$2/cgroup.procs" && shift 2 && exec "$@"'
        yield "sh", "-c", script, "sh", str(memory), str(io)


def _disk(directory: Path) -> str:
    """Return `major:minor` of the whole disk, because a partition cannot be throttled."""
    number = directory.stat().st_dev
    device = Path(f"/sys/dev/block/{os.major(number)}:{os.minor(number)}").resolve()
    if not device.exists():
        pytest.skip(f"{directory} is not on a disk")
    return ((device.parent if (device / "partition").exists() else device) / "dev").read_text().strip()


def _own(controller: str) -> Path:
    """Return this process's group for a v1 controller, or its v2 group for the empty string."""
    for line in Path("/proc/self/cgroup").read_text().splitlines():
        _, controllers, path = line.split(":", 2)
        if controller in controllers.split(","):
            return ROOT / controller / path.lstrip("/")
    raise FileNotFoundError(f"the {controller} controller is not mounted")


def _v2_parent() -> Path:
    """Return the nearest group that enables both controllers for its children, which one with processes cannot."""
    own = _own("")
    for group in (own, *own.parents):
        enabled = group / "cgroup.subtree_control"
        if enabled.exists() and {"memory", "io"} <= set(enabled.read_text().split()):
            return group
    raise FileNotFoundError("no group enables the memory and io controllers")


@contextmanager
def _child(parent: Path) -> Iterator[Path]:
    group = parent / f"rpk-test-{uuid.uuid4().hex[:12]}"
    group.mkdir()
    try:
        yield group
    finally:
        wait_until(lambda: not (group / "cgroup.procs").read_text(), f"{group} is empty")
        group.rmdir()
