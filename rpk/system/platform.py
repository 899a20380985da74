"""What the CLI does differently on Linux and on macOS."""

import errno
import os
import sys
from contextlib import ExitStack, suppress

from rpk.out.errors import OperationFailed

IS_MACOS = sys.platform == "darwin"
MACOS_NOTICE = "macOS support has not been run on a Mac yet; see docs/local-cluster.md for its limits"


def require_linux(feature: str) -> None:
    """Raise OperationFailed, naming the feature, on any other system."""
    if sys.platform != "linux":
        raise OperationFailed(
            f"{feature} needs Linux",
            hint="run it on a Linux host; rpk container start runs a local cluster here",
            name="UNSUPPORTED_PLATFORM",
        )


def require_broker_support() -> None:
    """Raise OperationFailed where brokers cannot run as processes."""
    if sys.platform not in ("linux", "darwin"):
        raise OperationFailed(
            f"the broker does not run on {sys.platform}",
            hint="install rpk in WSL 2"
            if sys.platform == "win32"
            else "use Linux or macOS, or rpk container start --runtime docker (or podman)",
        )


def sync_file(descriptor: int) -> None:
    """Flush a file or directory to stable storage. On macOS, fsync stops at the drive's cache."""
    os.fsync(descriptor)
    if sys.platform == "darwin":
        import fcntl

        with suppress(OSError):  # network file systems lack it
            fcntl.fcntl(descriptor, fcntl.F_FULLFSYNC)


def wait_writable(descriptor: int, timeout_s: float) -> bool:
    """Return whether the descriptor becomes writable in time. poll does not work with terminals on macOS."""
    import select

    return bool(select.select([], [descriptor], [], timeout_s)[1])


def is_locked_by_another(name: str, held: ExitStack) -> bool:
    """Try to take a lock that lasts until `held` closes or the process exits, and return whether it is busy.

    On Linux it is an abstract socket, which covers all users of the network namespace; on macOS, the user's file.
    """
    import fcntl
    import socket

    with ExitStack() as attempt:
        try:
            if IS_MACOS:
                import tempfile

                file = attempt.enter_context(open(os.path.join(tempfile.gettempdir(), f"{name}.lock"), "ab"))
                fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
            else:
                attempt.enter_context(socket.socket(socket.AF_UNIX)).bind(f"\0{name}")
        except OSError as error:
            return error.errno in (errno.EADDRINUSE, errno.EWOULDBLOCK)
        held.push(attempt.pop_all())
    return False
