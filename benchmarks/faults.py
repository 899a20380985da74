"""Faults that the kernel injects, so that they are the same for every broker. They need root, and run in `isolated`."""

import ctypes
import os
import signal
import subprocess
import time
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path

from benchmarks.slow_image import slow_image
from tests.support.external import apache_kafka

CLONE_NEWNS, CLONE_NEWNET = 0x20000, 0x40000000
VOLUME_LIMITS = {"bps": 125_000_000, "iops": 3000}
"""The limits of a basic cloud volume."""
BLKIO = Path("/sys/fs/cgroup/blkio")


def isolated[Value](function: Callable[[], Value]) -> Value:
    """Call a function on a thread with its own mounts and network, which its threads and processes inherit."""

    def inside() -> Value:
        if ctypes.CDLL(None, use_errno=True).unshare(CLONE_NEWNS | CLONE_NEWNET):
            raise OSError(ctypes.get_errno(), "cannot create namespaces: run this cell as root")
        _run("mount", "--make-rprivate", "/")
        _run("ip", "link", "set", "lo", "up")
        return function()

    apache_kafka.libraries()  # the download needs the host's network
    with ThreadPoolExecutor(1) as pool:
        return pool.submit(inside).result()


@contextmanager
def loop_disk(directory: Path, image: Path | None = None) -> Iterator[None]:
    """Mount an empty ext4 file system from a sparse image, in the parent directory by default."""
    image = image or directory.with_suffix(".img")
    if not image.exists():
        _run("truncate", "-s", "16G", image)
    _run("mkfs.ext4", "-q", "-m", "0", "-N", "40000", "-E", "lazy_journal_init=1", image)
    with _mounted(directory, "-o", "loop,noinit_itable", image):
        (directory / "lost+found").rmdir()  # Kafka rejects unknown directories
        yield


@contextmanager
def stallable_disk(directory: Path) -> Iterator[None]:
    """Mount a disk in memory. Its image is on a second file system, and freezing that one stalls the device."""
    memory, device = directory.with_name("memory"), directory.with_name("device")
    with (
        _mounted(memory, "-t", "tmpfs", "none"),
        loop_disk(device, memory / "image"),
        loop_disk(directory, device / "image"),
    ):
        yield


def hang_disk(directory: Path, seconds: float) -> None:
    """Block all writes to the device of a `stallable_disk`."""
    # A separate process thaws the disk even if the benchmark is killed.
    script = 'fsfreeze -f "$0" && { sleep "$1"; fsfreeze -u "$0"; }'
    _run("sh", "-c", script, directory.with_name("device"), seconds, timeout=seconds + 60)


def slow_disk(directory: Path, seconds: float) -> None:
    """Let the device of a `stallable_disk` complete its writes only once a second."""
    deadline = time.monotonic() + seconds
    while time.monotonic() < deadline:
        hang_disk(directory, 1)


def cut_power(pid: int) -> None:
    """Kill a broker and drop the packets of its sockets, so that no peer sees a connection close or be refused."""
    os.killpg(pid, signal.SIGSTOP)
    rules = []
    for line in _run("ss", "-Htanp").splitlines():
        if f"pid={pid}," in line:
            own, peer = (address.rpartition(":")[2].replace("*", "1-65535") for address in line.split()[3:5])
            rules += [f"tcp sport {own} tcp dport {peer} drop;", f"tcp sport {peer} tcp dport {own} drop;"]
    if not rules:
        raise RuntimeError(f"cannot cut the power: ss lists no sockets of process {pid}")
    chain = f"chain incoming {{ type filter hook input priority 0; {' '.join(rules)} }}"
    _run("nft", f"table inet cut{pid} {{ {chain}; }}")
    os.killpg(pid, signal.SIGKILL)


@contextmanager
def limited_reads(directory: Path, pids: Sequence[int]) -> Iterator[None]:
    """Limit how fast processes read from a `loop_disk`. Needs the blkio controller of cgroup v1."""
    group, device = _own_group() / f"bench-{pids[0]}", _device(directory)
    group.mkdir()
    try:
        for unit, limit in VOLUME_LIMITS.items():
            (group / f"blkio.throttle.read_{unit}_device").write_text(f"{device} {limit}")
        for pid in pids:
            (group / "cgroup.procs").write_text(str(pid))
        yield
    finally:
        for member in (group / "cgroup.procs").read_text().split():
            (group.parent / "cgroup.procs").write_text(member)
        group.rmdir()


@contextmanager
def limited_volume(directory: Path) -> Iterator[None]:
    """Mount a disk in memory whose writes are limited. Needs the blkio controller of cgroup v1.

    The rules name only this device. They are in the root group, to which the kernel charges write-back, and also in
    this process's group, because the limits of cgroup v1 are not inherited.
    """
    memory = directory.with_name("memory")
    with _mounted(memory, "-t", "tmpfs", "none"), loop_disk(directory, memory / "image"):
        device = _device(directory)
        rules = {
            group / f"blkio.throttle.write_{unit}_device": limit
            for group in (BLKIO, _own_group())
            for unit, limit in VOLUME_LIMITS.items()
        }
        try:
            for path, limit in rules.items():
                path.write_text(f"{device} {limit}")
            yield
        finally:
            for path in rules:
                path.write_text(f"{device} 0")


@contextmanager
def slow_flushes(directory: Path, seconds: float) -> Iterator[None]:
    """Mount a disk in memory that takes `seconds` for each flush of its cache, and serves nothing meanwhile."""
    image = directory.with_name("slow-image")
    with slow_image(image, seconds), loop_disk(directory, image):
        yield


def written_bytes(directory: Path) -> int:
    """Return the bytes written so far to the block device that holds a directory."""
    return int(Path(f"/sys/dev/block/{_device(directory)}/stat").read_text().split()[6]) * 512


def _device(directory: Path) -> str:
    number = directory.stat().st_dev
    return f"{os.major(number)}:{os.minor(number)}"


def _own_group() -> Path:
    groups = dict(line.split(":", 2)[1:] for line in Path("/proc/self/cgroup").read_text().splitlines())
    if "blkio" not in groups:
        raise RuntimeError("cannot limit a disk: use a host with the blkio controller of cgroup v1")
    return Path(f"{BLKIO}{groups['blkio']}")


@contextmanager
def _mounted(directory: Path, *source: object) -> Iterator[None]:
    directory.mkdir()
    _run("mount", *source, directory)
    try:
        yield
    finally:
        _run("umount", "--lazy", directory)


def _run(*command: object, timeout: float = 60) -> str:
    argv = list(map(str, command))
    done = subprocess.run(
        argv, capture_output=True, text=True, timeout=timeout, check=False, start_new_session=True
    )
    if done.returncode:
        raise RuntimeError(f"{argv[0]} failed: {done.stderr.strip()}")
    return done.stdout
