"""Starts, identifies, signals and waits for local processes.

PIDs are reused, so a process is identified by its PID and its start time in clock ticks since boot. On
macOS, which stores a wall clock time, the ticks count from the Unix epoch.
"""

import contextlib
import os
import signal
from collections.abc import Mapping, Sequence

from rpk.out.errors import OperationFailed
from rpk.system.platform import IS_MACOS
from rpk.system.polling import Polling, wait_until

POLL_S = 0.01
RELEASE_S = 1.0
"""How long a process may keep its locks after it has become a zombie, while its other threads exit."""
_THREADS_FIELD, _START_TIME_FIELD = 17, 19
"""The indexes of `num_threads` and `starttime` in `_stat_fields`."""


class Identity:
    """A PID and a start time, which together identify a process."""

    __slots__ = ("pid", "start_ticks")

    def __init__(self, pid: int, start_ticks: int) -> None:
        self.pid = pid
        self.start_ticks = start_ticks

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Identity) and (self.pid, self.start_ticks) == (other.pid, other.start_ticks)

    def __hash__(self) -> int:
        return hash((self.pid, self.start_ticks))

    def __repr__(self) -> str:
        return f"Identity(pid={self.pid}, start_ticks={self.start_ticks})"


def identify(pid: int) -> Identity | None:
    """Return the identity of a running process, or None if it does not exist or is a zombie."""
    state = _inspect(pid)
    return None if state is None else state[0]


def is_running(identity: Identity) -> bool:
    """Return whether the identified process is still running."""
    return identify(identity.pid) == identity


def pid_namespace() -> int:
    """Return the ID of the namespace in which this process's PIDs are valid; 0 on a system that has none."""
    try:
        return os.stat("/proc/self/ns/pid").st_ino
    except OSError:
        return 0


def may_be_invisible(namespace: int | None) -> bool:
    """Return whether a process started in that `pid_namespace` can run although `is_running` does not find it."""
    return namespace != pid_namespace()


def is_visible(identity: Identity) -> bool:
    """Return whether the process runs in this PID namespace. /proc may be that of another one."""
    if not is_running(identity):
        return False
    try:
        os.kill(identity.pid, 0)
    except OSError as error:
        return isinstance(error, PermissionError)
    return True


def is_stopped(identity: Identity) -> bool:
    """Return whether the identified process is suspended (SIGSTOP)."""
    return _inspect(identity.pid) == (identity, True)


def _inspect(pid: int) -> tuple[Identity, bool] | None:
    """Return the live process with this id, and whether it is suspended."""
    if pid <= 0:
        return None
    if IS_MACOS:
        return _inspect_with_psutil(pid)
    fields = _stat_fields(pid)
    if not fields or fields[0] in (b"Z", b"X"):
        return None
    return Identity(pid, int(fields[_START_TIME_FIELD])), fields[0] in (b"T", b"t")


def _stat_fields(pid: int) -> list[bytes]:
    """Return the fields of /proc/PID/stat that follow the name, or none."""
    # Not psutil: every command with a local cluster's profile would pay for its import.
    try:
        with open(f"/proc/{pid}/stat", "rb") as file:
            return file.read().rpartition(b")")[2].split()  # the name may contain parentheses
    except OSError:
        return []


def _inspect_with_psutil(pid: int) -> tuple[Identity, bool] | None:
    import psutil

    try:
        process = psutil.Process(pid)
        created_s, status = process.create_time(), process.status()
    except psutil.Error:
        return None
    if status in (psutil.STATUS_ZOMBIE, psutil.STATUS_DEAD):
        return None
    return Identity(pid, round(created_s * os.sysconf("SC_CLK_TCK"))), status == psutil.STATUS_STOPPED


def spawn(
    arguments: Sequence[str],
    *,
    log_path: str,
    environment: Mapping[str, str] | None = None,
    directory: str | None = None,
    inherit: Sequence[int] = (),
) -> Identity:
    """Start a process in a new session, with stdin from /dev/null and output appended to `log_path`.

    inherit: extra descriptors to pass, such as a readiness pipe. Raises OperationFailed.
    """
    import subprocess

    try:
        os.makedirs(os.path.dirname(log_path), exist_ok=True)
        with open(log_path, "ab") as log:
            process = subprocess.Popen(
                list(arguments),
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                env=dict(environment) if environment is not None else None,
                cwd=directory,
                start_new_session=True,
                pass_fds=tuple(inherit),
            )
    except (OSError, ValueError) as error:
        raise OperationFailed(f"cannot start {arguments[0]}", cause=str(error)) from error
    process.returncode = 0  # the process outlives this one; avoid a ResourceWarning
    return identify(process.pid) or Identity(process.pid, 0)


def send_signal(identity: Identity, number: int) -> bool:
    """Signal the identified process. Return False if it has exited."""
    if not is_running(identity):
        return False
    try:
        os.kill(identity.pid, number)
    except ProcessLookupError:
        return False
    except PermissionError as error:
        raise OperationFailed(
            f"cannot signal process {identity.pid}", cause="it belongs to another user"
        ) from error
    return True


def wait_for_exit(identity: Identity, timeout_s: float) -> bool:
    """Wait for the process to exit. Return False if it is still running after `timeout_s`."""
    for _ in Polling(timeout_s, POLL_S):
        with contextlib.suppress(ChildProcessError):
            os.waitpid(identity.pid, os.WNOHANG)  # reap it if it is ours
        if not is_running(identity) and not _has_other_threads(identity):
            return True
    return not is_running(identity)


def _has_other_threads(identity: Identity) -> bool:
    """Return whether threads outlive the main one. One that was killed during a sync keeps the process's ports."""
    fields = _stat_fields(identity.pid)
    return (
        bool(fields)
        and int(fields[_START_TIME_FIELD]) == identity.start_ticks
        and int(fields[_THREADS_FIELD]) > 1
    )


def terminate(identity: Identity, *, grace_s: float) -> bool:
    """Send SIGTERM, then SIGKILL after `grace_s`. Return whether the process exited without SIGKILL."""
    if not send_signal(identity, signal.SIGTERM) or wait_for_exit(identity, grace_s):
        return True
    send_signal(identity, signal.SIGKILL)
    wait_for_exit(identity, grace_s)
    return False


def lock_holder(path: str) -> int | None:
    """Return the PID that holds the lock file, or None if it is unlocked."""
    import fcntl

    try:
        descriptor = os.open(path, os.O_RDWR | os.O_CLOEXEC)
    except FileNotFoundError:
        return None
    except OSError as error:
        raise OperationFailed(f"cannot inspect {path}", cause=error.strerror) from error
    try:
        try:
            fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            text = os.pread(descriptor, 32, 0).decode("ascii", "replace").strip()
            return int(text) if text.isdecimal() else None
        return None
    finally:
        os.close(descriptor)


def stays_locked(path: str) -> bool:
    """Return whether a process that is not just exiting holds the lock file. Locks span PID namespaces."""
    return not wait_until(lambda: not _is_locked(path), RELEASE_S, POLL_S)


def _is_locked(path: str) -> bool:
    import fcntl

    try:
        with open(path, "rb") as file:
            fcntl.flock(file, fcntl.LOCK_SH | fcntl.LOCK_NB)
    except OSError as error:
        return isinstance(error, BlockingIOError)
    return False


def may_have_open(pid: int, path: str) -> bool:
    """Return whether the process has the file open, or its descriptors cannot be inspected."""
    try:
        for name in os.listdir(f"/proc/{pid}/fd"):
            with contextlib.suppress(FileNotFoundError):  # closed since it was listed
                if os.path.samefile(f"/proc/{pid}/fd/{name}", path):
                    return True
    except OSError:
        return True
    return False
