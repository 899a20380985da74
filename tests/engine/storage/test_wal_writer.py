"""`WalWriter` and the storage above it, with errors from the kernel: compiled, the writer never calls a `Disk`."""

import asyncio
import ctypes
import errno
import fcntl
import gc
import os
import resource
import select
import shutil
import signal
import struct
import subprocess
import sys
import threading
from contextlib import asynccontextmanager, contextmanager
from io import FileIO

import pytest

from engine.model.topic_config import TopicConfig
from engine.storage import wal_writer
from engine.storage.config import MIB
from engine.storage.disk import HostDisk
from engine.storage.errors import StorageSuspended
from tests.engine.storage.helpers import (
    PARTITION,
    append,
    append_durably,
    open_storage,
    read_values,
    wait_durable,
)
from tests.support.data.snapshots import snapshot
from tests.support.quiet_logs import quiet_logs  # noqa: F401  # an autouse fixture
from tests.support.waiting import until

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="the writer runs on Linux only")

TIMEOUT_S = 30
EXT4_IOC_SHUTDOWN = 0x8004587D
EXT4_GOING_FLAGS_NOLOGFLUSH = 2


class Writer:
    """A `WalWriter` with its thread and a queue of its results, each an errno or 0."""

    def __init__(self):
        self.results = asyncio.Queue()
        before = writer_threads()
        self.inner = wal_writer.WalWriter(
            asyncio.get_running_loop(), lambda error, _: self.results.put_nowait(error.errno if error else 0)
        )
        (self.thread,) = writer_threads() - before

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.inner.close()

    async def write(self, file, data, position=0, syncs=True):
        self.inner.submit(file.fileno(), bytearray(data), position, syncs)
        return await self.result()

    async def result(self):
        return await asyncio.wait_for(self.results.get(), TIMEOUT_S)


class CountingDisk(HostDisk):
    """A host disk that counts the calls of `write_durable`, and allows `WalWriter` only while it `is_plain`."""

    is_plain = True
    durable_writes = 0

    def plain_write(self):
        return super().plain_write() if self.is_plain else None

    def write_durable(self, handle, buffers, position):
        self.durable_writes += 1
        super().write_durable(handle, buffers, position)


def writer_threads():
    return {thread for thread in threading.enumerate() if thread.name == "storage-wal-writer"}


def descriptors():
    with os.scandir("/proc/self/fd") as entries:
        return {(entry.name, os.path.realpath(entry.path)) for entry in entries if not entry.is_dir()}


@pytest.fixture
def file(tmp_path):
    with (tmp_path / "file").open("w+b", buffering=0) as file:
        yield file
    (tmp_path / "file").unlink()  # it may be sparse and huge


@asynccontextmanager
async def opened_log(path, disk=None):
    """Yield a storage and a log that has b"first", so that its next flushes only write frames."""
    storage = await open_storage(path, disk=disk, free_bytes_poll_ms=3_600_000)
    try:
        log = storage.create_log(1, PARTITION, TopicConfig())
        await append_durably(log, b"first")
        await storage.context.background.finish_tasks(TIMEOUT_S)
        yield storage, log
    finally:
        await storage.close()


async def recovered_values(path):
    storage = await open_storage(path)
    try:
        assert not storage.report.clean
        assert not storage.lost.ends
        return read_values(storage.logs[1])
    finally:
        await storage.close()


@pytest.mark.parametrize("position", [0, 7, (1 << 32) + 7])
async def test_the_bytes_are_written_at_their_position(file, position):
    with Writer() as writer:
        data = bytes(range(256)) * 40
        assert await writer.write(file, data, position) == 0
        assert os.pread(file.fileno(), MIB, position) == data


@pytest.mark.parametrize(("mode", "code"), [("wb", errno.ENOSPC), ("rb", errno.EBADF)])
async def test_a_failed_write_reports_its_errno_and_the_next_succeeds(file, mode, code):
    with Writer() as writer:
        with FileIO("/dev/full", mode) as full:
            assert await writer.write(full, b"lost") == code
        assert await writer.write(file, b"kept") == 0
        assert file.read() == b"kept"


async def test_a_short_write_is_continued_until_its_error(file):
    limits, size_max = resource.getrlimit(resource.RLIMIT_FSIZE), 1 << 32
    resource.setrlimit(resource.RLIMIT_FSIZE, (size_max, limits[1]))
    try:
        with Writer() as writer:
            assert await writer.write(file, b"fits, and does not", size_max - 4) == errno.EFBIG
    finally:
        resource.setrlimit(resource.RLIMIT_FSIZE, limits)
    assert os.pread(file.fileno(), MIB, size_max - 4) == b"fits"


async def test_a_write_fails_if_only_its_sync_does():
    with Writer() as writer, FileIO(os.devnull, "wb") as null:
        assert await writer.write(null, b"data", syncs=False) == 0
        assert await writer.write(null, b"data") == errno.EINVAL


async def test_signals_neither_end_the_thread_nor_repeat_a_write(file):
    with Writer() as writer:
        received = []
        previous = signal.signal(signal.SIGUSR1, lambda *_: received.append(None))
        try:
            for number in range(10):
                await asyncio.sleep(0.001)  # lets the thread return to its wait
                signal.pthread_kill(writer.thread.ident, signal.SIGUSR1)
                await until(lambda: received)
                received.clear()
                assert writer.results.empty()
                assert await writer.write(file, [number], number) == 0
        finally:
            signal.signal(signal.SIGUSR1, previous)
        assert file.read() == bytes(range(10))


async def test_a_spurious_wakeup_completes_nothing(file):
    with Writer() as writer:
        assert await writer.write(file, b"data") == 0
        writer.inner._complete()
        assert writer.results.empty()


async def test_a_write_completes_and_needs_no_gil_when_compiled(file):
    is_compiled = not wal_writer.__file__.endswith(".py")
    before = descriptors()
    writer = Writer()
    events = [int(name) for name, target in descriptors() - before if "eventfd" in target]
    (completed,) = (each for each in events if not os.get_blocking(each))
    assert await writer.write(file, b"old") == 0  # a thread needs the GIL to start
    poll = ctypes.PyDLL(None).poll  # unlike `select.poll`, it keeps the GIL
    request = ctypes.create_string_buffer(struct.pack("ihh", completed, select.POLLIN, 0))
    interval = sys.getswitchinterval()
    sys.setswitchinterval(2 * TIMEOUT_S)
    try:
        writer.inner.submit(file.fileno(), bytearray(b"new"), 0, True)
        if is_compiled:
            assert poll(request, ctypes.c_ulong(1), TIMEOUT_S * 1000) == 1
    finally:
        sys.setswitchinterval(interval)
        result = await writer.result()
        writer.inner.close()
    assert (result, file.read()) == (0, b"new")


@pytest.mark.parametrize("device", ["/dev/full", os.devnull], ids=["write", "sync"])
async def test_a_failed_flush_is_retried_in_another_file_and_survives_a_crash(tmp_path, device):
    async with opened_log(tmp_path / "data") as (storage, log):
        await append_durably(log, b"before")
        handles = []
        storage.wal.find_file(lambda _, handle: handles.append(handle))
        active, original = handles[0], os.dup(handles[0])
        async with storage.checkpointer._lock:  # a checkpoint would write the segment
            with FileIO(device, "wb") as failing:
                os.dup2(failing.fileno(), active, inheritable=False)
            await append_durably(log, b"retried")
            os.dup2(original, active, inheritable=False)
            os.close(original)
            await append_durably(log, b"after")
            await storage.context.background.finish_tasks(TIMEOUT_S)
            assert (storage.wal.rotations, log.refusal(), log.tail.has_unwritten) == (1, None, True)
            snapshot(tmp_path / "data", tmp_path / "crashed")
    assert await recovered_values(tmp_path / "crashed") == [b"first", b"before", b"retried", b"after"]


@pytest.mark.parametrize("modes", [[False, False], [True, False, True, False]], ids=["never", "changing"])
async def test_a_disk_sees_each_write_while_it_has_no_plain_write(tmp_path, modes):
    disk, before, values = CountingDisk(), writer_threads(), [b"first"]
    disk.is_plain = modes[0]
    async with opened_log(tmp_path / "data", disk) as (_, log):
        assert len(writer_threads() - before) == int(modes[0])
        for is_plain in modes:
            disk.is_plain, disk.durable_writes = is_plain, 0
            values.append(b"%d" % len(values))
            await append_durably(log, values[-1])
            assert disk.durable_writes == (0 if is_plain else 1)
        snapshot(tmp_path / "data", tmp_path / "crashed")
    assert await recovered_values(tmp_path / "crashed") == values


async def test_closing_completes_the_flush_and_leaves_no_thread_or_descriptor(tmp_path):
    gc.collect()  # or a leak could reuse the number of a descriptor that is collected meanwhile
    threads, before = set(threading.enumerate()), descriptors()
    async with opened_log(tmp_path) as (_, log):
        assert writer_threads() - threads
        append(log, b"in flight")
        await asyncio.sleep(0)
    assert log.durable_offset == 2
    await until(lambda: set(threading.enumerate()) <= threads)
    assert descriptors() <= before


class Volume:
    """An ext4 file system in an image file."""

    def __init__(self, directory):
        self.image, self.path = directory / "image", directory / "mounted"
        self.path.mkdir()
        subprocess.run(["mkfs.ext4", "-q", "-F", self.image, "512M"], check=True, capture_output=True)

    def mount(self):
        return subprocess.run(["mount", "-o", "loop", self.image, self.path], check=False).returncode == 0

    def unmount(self):
        gc.collect()  # the tracebacks of errors refer to open files
        subprocess.run(["umount", self.path], check=True)

    @contextmanager
    def frozen(self):
        """Block all writes. Another process thaws the file system, even if this one blocks or is killed."""
        assert self.path.is_mount()
        script = f'fsfreeze -f "$0" && echo frozen && timeout {TIMEOUT_S} cat; fsfreeze -u "$0"'
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
        with subprocess.Popen(["sh", "-c", script, self.path], start_new_session=True, **pipes) as process:
            assert process.stdout.readline() == b"frozen\n"
            yield

    def shut_down(self):
        """Fail all further writes and drop what is not synced, as a power cut does."""
        assert self.path.is_mount()
        handle = os.open(self.path, os.O_RDONLY)
        try:
            fcntl.ioctl(handle, EXT4_IOC_SHUTDOWN, struct.pack("I", EXT4_GOING_FLAGS_NOLOGFLUSH))
        finally:
            os.close(handle)


@pytest.fixture
def volume(tmp_path):
    if os.geteuid() != 0 or not all(map(shutil.which, ("mkfs.ext4", "fsfreeze"))):
        pytest.skip("needs root, mkfs.ext4 and fsfreeze")
    volume = Volume(tmp_path)
    if not volume.mount():
        pytest.skip("no loop device, or no right to mount")
    yield volume
    volume.unmount()
    volume.image.unlink()


@pytest.mark.integration
@pytest.mark.root
async def test_a_frozen_file_system_delays_acknowledgements_but_not_the_loop(volume):
    async with opened_log(volume.path / "data") as (storage, log):
        await append_durably(log, b"before")
        with volume.frozen():
            for _ in range(10):
                append(log, b"frozen")
                await asyncio.sleep(0.01)
                assert (log.durable_offset, storage.flusher.idle) == (2, False)
                assert read_values(log) == [b"first", b"before"]
        await wait_durable(log)
        assert read_values(log) == [b"first", b"before", *[b"frozen"] * 10]


@pytest.mark.integration
@pytest.mark.root
async def test_a_file_system_that_shuts_down_keeps_exactly_the_acknowledged_records(volume):
    async def write_until_failure():
        async with opened_log(volume.path / "data") as (_, log):
            await append_durably(log, b"acknowledged")
            assert log.tail.has_unwritten
            volume.shut_down()
            append(log, b"rejected")
            await until(lambda: log.state.is_changing)
            assert isinstance(log.refusal(), StorageSuspended)
            assert (log.durable_offset, log.end_offset) == (2, 2)

    await write_until_failure()
    volume.unmount()
    assert volume.mount()
    assert await recovered_values(volume.path / "data") == [b"first", b"acknowledged"]
