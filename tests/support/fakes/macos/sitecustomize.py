"""With this directory on PYTHONPATH, Python resembles that of macOS: the project gets no Linux-only calls or /proc."""

import ctypes  # noqa: F401 - these modules choose their implementation when they are imported
import fcntl
import os
import select
import selectors  # noqa: F401
import socket
import sys
import sysconfig
import time
import urllib.request  # noqa: F401
import uuid  # noqa: F401

import psutil  # noqa: F401

ROOT = os.path.abspath(f"{__file__}/../../../../..")
REMOVED = {
    os: "fdatasync posix_fadvise posix_fallocate sched_getaffinity sched_setaffinity memfd_create eventfd pidfd_open pipe2 O_DIRECT O_PATH RWF_DSYNC sendfile",
    socket: "TCP_USER_TIMEOUT TCP_KEEPIDLE SO_PEERCRED SOCK_SEQPACKET",
    time: "CLOCK_BOOTTIME",
    select: "epoll",
}
_fcntl, _stat = fcntl.fcntl, os.stat


def _with_full_sync(descriptor, command, *arguments):
    if command != fcntl.F_FULLFSYNC:
        return _fcntl(descriptor, command, *arguments)
    with open(os.environ["FULL_SYNC_LOG"], "a") as log:
        log.write(f"{os.readlink(f'/proc/self/fd/{descriptor}')}\n")
    return os.fsync(descriptor)


def _stat_in_any_case(path, **options):
    if isinstance(path, str) and os.path.basename(path).isupper() and not os.access(path, os.F_OK):
        path = os.path.join(os.path.dirname(path), os.path.basename(path).lower())
    return _stat(path, **options)


def _hide_kernel_trees(event, arguments):
    if event in ("open", "os.listdir") and str(arguments[0]).startswith(("/proc", "/sys")):
        frame = sys._getframe(1)
        while "pathlib" in frame.f_code.co_filename:
            frame = frame.f_back
        if frame.f_code.co_filename.startswith((f"{ROOT}/engine", f"{ROOT}/rpk")):
            raise FileNotFoundError(2, "No such file or directory", arguments[0])


sysconfig.get_config_vars()
for module, names in REMOVED.items():
    for name in names.split():
        vars(module).pop(name, None)
if hasattr(os, "process_cpu_count"):
    os.process_cpu_count = os.cpu_count  # as os defines it without sched_getaffinity
fcntl.F_FULLFSYNC, fcntl.fcntl = 51, _with_full_sync
os.stat = _stat_in_any_case
sys.addaudithook(_hide_kernel_trees)
sys.platform = "darwin"
