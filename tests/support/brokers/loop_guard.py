"""Records blocking file operations on a broker's event loop between startup and shutdown (ADR 61).

`BrokerProcess(guarded=True)` installs the guard. RPK_TEST_LOOP_GUARD=1 does so for every broker and shard that inherits a
`guarded_environment`. A finding fails the current test.

Compiled modules have no Python frames, so the rules name only functions of interpreted modules.
"""

import atexit
import functools
import os
import stat
import sys
import tempfile
import threading
import traceback
from collections import deque
from pathlib import Path
from typing import NamedTuple

GUARDS_ALL = bool(os.environ.get("RPK_TEST_LOOP_GUARD"))
REPORT_VARIABLE = "LOOP_GUARD_REPORT"
SITE = Path(__file__).with_name("loop_guard_site")
CONFIRMED_MAX = 8192
"""More ranges than a broker can confirm as cached before the first confirmation expires."""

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


class Under(NamedTuple):
    """A rule that accepts `operations`, or all, if a caller's `module:function` starts with `caller`."""

    caller: str
    operations: tuple[str, ...] | None = None

    def __call__(self, call):
        if self.operations is not None and call.operation not in self.operations:
            return False
        return any(frame.startswith(self.caller) for frame in call.frames)


EXCEPTIONS = {
    "loading code": [Under("importlib."), Under("linecache:")],
    "applying the controller's log": [Under("engine.controller.applier:", READS)],
    "rebuilding producer state after a repair": [
        Under("engine.partition.recovery:restore_producers", READS),
        Under("engine.storage.snapshots:read_newest"),
    ],
    "locating one batch": [
        Under("engine.raft.log_start:first_batch_range", READS),
        Under("engine.raft.catch_up:_verify_and_deliver", READS),
        Under("engine.raft.salvage:_end_before_old_data", READS),
    ],
    "saving the cluster secret": [Under("engine.controller.members.cluster_secret:_save")],
    "saving the boot time": [Under("engine.node.host_clock:keep")],
    "recording a decommission": [Under("engine.node.shards.directories:mark_decommissioned")],
    "opening a bucket": [
        Under("engine.objectstore.store:_open", ("open",)),
        Under("engine.base.private_directory:close_to_others"),
        Under("engine.tiered.read.service:bucket", ("stat",)),
    ],
    "explaining a missing package": [Under("engine.config.extras:how_to_install")],
}
"""The operations that may block the loop. ADR 61 gives the reason for each, under the same name."""


class Guard:
    """Appends each distinct finding to the report at once, so that it survives a kill."""

    def __init__(self, report):
        self._report = os.open(report, os.O_WRONLY | os.O_APPEND)
        self._thread = None
        self._seen = set()
        self._confirmed = deque(maxlen=CONFIRMED_MAX)
        """The descriptor, start and end of the ranges that the loop confirmed as cached, latest first."""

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
                result = confirm(file, length, position)
                if result and threading.get_ident() == self._thread:
                    self._confirmed.appendleft((file.fd, position, position + length))
                return result

            return method

        def read_resident(file, length, position, read=OpenFile.read_resident):
            return read(file, length, position)  # the compiled method has no frame for `_check`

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
        if threading.get_ident() != self._thread or self._is_non_blocking(operation, arguments):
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
        if Under(f"{__name__}:read_resident", READS)(call):
            return
        if any(allows(call) for rules in EXCEPTIONS.values() for allows in rules):
            return
        if (key := (operation, *frames)) not in self._seen:
            self._seen.add(key)
            stack = "".join(traceback.format_stack(caller))
            os.write(self._report, os.fsencode(f"{operation} of {path} on the event loop:\n{stack}\n"))

    def _is_non_blocking(self, operation, arguments):
        match operation, arguments:
            case "stat" | "open", (int(), *_):
                return True
            case "preadv", (_, _, _, flags):
                return bool(flags & os.RWF_NOWAIT)
            case "sendfile", (_, handle, position, count):
                return any(
                    fd == handle and start <= position <= end - count for fd, start, end in self._confirmed
                )
        return False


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


def guarded_environment(environment, *, always=False):
    """Return a copy of `environment` whose brokers are guarded, if `always` or RPK_TEST_LOOP_GUARD is set."""
    if not (always or GUARDS_ALL):
        return dict(environment)
    path = os.pathsep.join(filter(None, [environment.get("PYTHONPATH"), str(SITE)]))
    return {**environment, "PYTHONPATH": path, REPORT_VARIABLE: shared_report().name}


def install_if_requested():
    """Guard this process if its environment names a report."""
    if report := os.environ.get(REPORT_VARIABLE):
        Guard(report).install()


def run_node(arguments):
    """Run a broker in a forked process, which never loaded `SITE`, and return its exit code."""
    from engine.node.__main__ import main

    install_if_requested()
    return main(arguments)
