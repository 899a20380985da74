"""Records blocking file operations on a broker's event loop between startup and shutdown (ADR 61).

`BrokerProcess(guarded=True)` installs the guard, and RPK_TEST_LOOP_GUARD=1 does so for every broker. A finding fails the
current test. Run as a program, this module is a guarded `engine.node`. The shards of `--smp` are not guarded.

Compiled modules have no Python frames, so the rules name only functions of interpreted modules.
"""

import atexit
import fcntl
import functools
import os
import stat
import sys
import tempfile
import threading
import traceback
from collections import defaultdict, deque
from pathlib import Path
from typing import NamedTuple

GUARDS_ALL = bool(os.environ.get("RPK_TEST_LOOP_GUARD"))
REPORT_VARIABLE = "RPK_TEST_LOOP_GUARD_REPORT"

AUDITED = {"open"} | {
    f"os.{name}"
    for name in [
        "chmod",
        "chown",
        "link",
        "listdir",
        "mkdir",
        "remove",
        "rename",
        "rmdir",
        "scandir",
        "symlink",
        "truncate",
        "utime",
    ]
}
WRAPPED = [
    "access",
    "fdatasync",
    "fstatvfs",
    "fsync",
    "lstat",
    "posix_fallocate",
    "pread",
    "preadv",
    "pwrite",
    "pwritev",
    "read",
    "readlink",
    "readv",
    "sendfile",
    "stat",
    "statvfs",
    "write",
    "writev",
]
"""Functions of `os` that raise no audit event."""
IN_MEMORY = ("/proc/", "/sys/", "/dev/null", "/memfd:")
READS = ("open", "pread")


class Call(NamedTuple):
    operation: str
    path: str
    arguments: tuple
    frames: list[str]
    """`module:function` of each caller."""

    def under(self, *prefixes):
        return any(frame.startswith(prefixes) for frame in self.frames)

    def reads_under(self, *prefixes):
        return self.operation in READS and self.under(*prefixes)


def _is_small_cached_write(call):
    from engine.storage.flusher import LOOP_BYTES_MAX

    if call.operation != "pwritev" or not call.path.removesuffix(" (deleted)").endswith(".log"):
        return False
    handle, buffers, _, *flags = call.arguments
    syncs = any(flags) or fcntl.fcntl(handle, fcntl.F_GETFL) & os.O_DSYNC
    return not syncs and sum(map(len, buffers)) <= LOOP_BYTES_MAX


EXCEPTIONS = {
    "loading code": lambda call: call.under("importlib.", "linecache:"),
    "applying the controller's log": lambda call: call.reads_under("engine.controller.applier:"),
    "a small write-cached flush": _is_small_cached_write,
    "rebuilding producer state after a repair": lambda call: call.reads_under(
        "engine.partition.recovery:restore_producers"
    ),
    "locating one batch": lambda call: call.reads_under(
        "engine.raft.log_start:first_batch_range", "engine.raft.catch_up:_verify_and_deliver"
    ),
    "saving the cluster secret": lambda call: call.under("engine.controller.members.cluster_secret:_save"),
}
"""The operations that may block the loop. ADR 61 gives the reason for each, under the same name."""


class Guard:
    """Appends each distinct finding to the report at once, so that it survives a kill."""

    def __init__(self, report):
        self._report = os.open(report, os.O_WRONLY | os.O_APPEND)
        self._thread = None
        self._seen = set()
        self._confirmed = defaultdict(lambda: deque(maxlen=256))
        """By descriptor, the latest ranges that were confirmed as cached."""

    def install(self):
        from engine.base import platform
        from engine.node.host import _ShardRunner
        from engine.storage.open_files import OpenFile

        serve = _ShardRunner._serve

        async def guarded_serve(runner):
            self._thread = threading.get_ident()
            try:
                return await serve(runner)
            finally:
                self._thread = None

        def recording(confirm):
            def method(file, length, position):
                if result := confirm(file, length, position):
                    self._confirmed[file.fd].append((position, position + length))
                return result

            return method

        def read_resident(file, length, position, read=OpenFile.read_resident):
            return read(file, length, position)  # the compiled method has no frame for `_is_non_blocking`

        _ShardRunner._serve = guarded_serve
        OpenFile.read_resident = read_resident
        OpenFile.is_cached, OpenFile.read_cached = (
            recording(OpenFile.is_cached),
            recording(OpenFile.read_cached),
        )
        for name in WRAPPED:
            setattr(os, name, self._wrap(name, getattr(os, name)))
        platform.send_file = os.sendfile
        platform.write_out = self._wrap("sync_file_range", platform.write_out)
        sys.addaudithook(self._audit)

    def _audit(self, event, arguments):
        if event in AUDITED:
            self._observe(event.removeprefix("os."), arguments)

    def _wrap(self, operation, function):
        @functools.wraps(function)
        def wrapper(*arguments, **keywords):
            self._observe(operation, arguments or tuple(keywords.values()))
            return function(*arguments, **keywords)

        return wrapper

    def _observe(self, operation, arguments):
        if threading.get_ident() != self._thread:
            return
        self._thread = None  # the check uses files too
        try:
            self._check(operation, arguments, sys._getframe(2))
        finally:
            self._thread = threading.get_ident()

    def _check(self, operation, arguments, caller):
        path = _disk_path(arguments[1 if operation == "sendfile" else 0])
        if path is None:
            return
        frames = [
            f"{frame.f_globals.get('__name__')}:{frame.f_code.co_name}"
            for frame, _ in traceback.walk_stack(caller)
        ]
        call = Call(operation, path, arguments, frames)
        if self._is_non_blocking(call) or any(allows(call) for allows in EXCEPTIONS.values()):
            return
        if (key := (operation, *frames)) not in self._seen:
            self._seen.add(key)
            stack = "".join(traceback.format_stack(caller))
            os.write(self._report, os.fsencode(f"{operation} of {path} on the event loop:\n{stack}\n"))

    def _is_non_blocking(self, call):
        match call.operation, call.arguments:
            case "stat" | "open", (int(), *_):
                return True
            case "preadv", (_, _, _, flags):
                return bool(flags & os.RWF_NOWAIT)
            case "sendfile", (_, handle, position, count):
                return any(start <= position <= end - count for start, end in self._confirmed[handle])
        return call.reads_under(f"{__name__}:read_resident")


def _disk_path(target):
    """Return the path for a path or descriptor, or None if it is not on a disk."""
    if isinstance(target, int):
        try:
            if stat.S_IFMT(os.fstat(target).st_mode) not in (stat.S_IFREG, stat.S_IFDIR):
                return None
            target = Path(f"/proc/self/fd/{target}").readlink()
        except OSError:
            return None
    path = os.fsdecode(target or ".")
    return None if f"{path}/".startswith(IN_MEMORY) else path


@functools.cache
def shared_report():
    """Return the report of this process's brokers. It is outside `tmp_path`, which pytest removes before the check."""
    report = tempfile.NamedTemporaryFile(prefix="loop-guard-", buffering=0)  # noqa: SIM115
    atexit.register(report.close)
    return report


def take_findings():
    """Return what the guarded brokers have recorded since the last call."""
    return shared_report().read().decode(errors="replace")


def run_node(arguments):
    """Run a broker, guarded if its environment names a report, and return its exit code."""
    from engine.node.__main__ import main

    if report := os.environ.get(REPORT_VARIABLE):
        Guard(report).install()
    return main(arguments)


if __name__ == "__main__":
    sys.exit(run_node(sys.argv[1:]))
