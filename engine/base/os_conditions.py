"""The conditions that failed system calls reveal. The errno decides the fix: most are no fault of the disk."""

import errno
import logging
import os
import resource

from engine.base.conditions import RECENT_S, Kind

logger = logging.getLogger(__name__)

FAILED_LOG_EFFECTS = (
    "disk_failures",
    "leaderless_partitions",
    "under_replicated_partitions",
    "stalled_replicas",
)
"""The health reasons that follow when a broker cannot write its logs."""
_FULL_DISK_EFFECTS = ("high_disk_usage_nodes", "disk_full", "appends_dropped")
_RESTART = "restart the broker if rpk cluster health still lists failed writes"


def _kind(name: str, area: str, summary: str, fix: str, *also_explains: str) -> Kind:
    return Kind(
        name=name,
        area=area,
        summary=summary,
        fix=fix,
        logger=logger,
        critical=True,
        expires_s=RECENT_S,
        explains=(*FAILED_LOG_EFFECTS, *also_explains),
        log_level=logging.ERROR,
    )


OPEN_FILE_LIMIT = _kind(
    "open_file_limit",
    "limits",
    "a broker has run out of file descriptors",
    "raise its open-file limit (LimitNOFILE in the systemd unit, or ulimit -n) and restart it; "
    "if clients leak connections, cap them with rpk cluster config set kafka_connections_max_per_ip N",
    "unreachable_nodes",
    "advertised_rpc_address_unreachable",
    "peer_open_file_limit",
)
HOST_FILE_LIMIT = _kind(
    "host_file_limit",
    "limits",
    "a broker's host has run out of file descriptors",
    f"raise the host's limit with sysctl -w fs.file-max=N, or stop the process that holds them; {_RESTART}",
    "unreachable_nodes",
)
NO_SPACE = _kind(
    "no_space_on_device",
    "disk",
    "a broker's file system has no free space or inodes",
    "check df -h and df -i on its host, and the pool of a thin volume, then delete other files or topics, or grow the file system; "
    "rpk cluster logdirs describe --aggregate-into topic --sort-by-size shows usage by topic",
    *_FULL_DISK_EFFECTS,
)
DISK_QUOTA = _kind(
    "disk_quota_exceeded",
    "disk",
    "a broker has used up its disk quota",
    "raise the quota of the broker's user or directory (quota -s shows it), or delete data",
    *_FULL_DISK_EFFECTS,
)
FILE_PERMISSION = _kind(
    "file_permission_denied",
    "disk",
    "a broker has no permission to use one of its files",
    "give the broker's user read and write access to the path and its directory (chown, chmod; "
    f"lsattr shows immutable files); {_RESTART}",
)
READ_ONLY = _kind(
    "read_only_file_system",
    "disk",
    "a broker's file system is read-only",
    f"see dmesg for the reason, then remount it read-write; {_RESTART}",
)
OUT_OF_MEMORY = _kind(
    "out_of_memory",
    "memory",
    "the kernel denies a broker memory",
    f"free memory on its host, or raise its memory limit (ulimit -v, MemoryMax in the systemd unit); {_RESTART}",
)
IO_ERROR = _kind(
    "disk_io_error",
    "disk",
    "a broker's disk returns I/O errors",
    f"check the disk (dmesg), and repair or replace it; {_RESTART}",
    "damaged_partitions",
)
FILE_SIZE_LIMIT = _kind(
    "file_size_limit",
    "limits",
    "a broker's file has reached the file size limit",
    "raise the limit (LimitFSIZE in the systemd unit, or ulimit -f) and restart the broker",
)
_KINDS: dict[int | None, Kind] = {
    errno.EMFILE: OPEN_FILE_LIMIT,
    errno.ENFILE: HOST_FILE_LIMIT,
    errno.ENOSPC: NO_SPACE,
    errno.EDQUOT: DISK_QUOTA,
    errno.EACCES: FILE_PERMISSION,
    errno.EPERM: FILE_PERMISSION,
    errno.EROFS: READ_ONLY,
    errno.ENOMEM: OUT_OF_MEMORY,
    errno.EIO: IO_ERROR,
    errno.EFBIG: FILE_SIZE_LIMIT,
}


def os_condition(error: OSError) -> Kind | None:
    """Return the kind of condition that `error` reveals, or None if its errno identifies no cause."""
    kind = _KINDS.get(error.errno)
    if kind is FILE_PERMISSION and error.filename is None:
        return None  # sockets fail with these too, because of a firewall or a privileged port
    return kind


def report_os_error(error: OSError, doing: str) -> None:
    """Report and log the condition that `error` reveals. Errors without an `os_condition` are ignored.

    `doing` names the operation, such as "accepting a connection". The condition ends `RECENT_S` after the
    last report, so repeat the report while the failure has an effect. It opens no file. Any thread.
    """
    kind = os_condition(error)
    if kind is None:
        return
    cause = f"{doing} failed: {error}"
    if kind is OPEN_FILE_LIMIT:
        soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
        cause += f"; the open-file limit of process {os.getpid()} is {soft} (hard limit {hard})"
    elif kind is FILE_PERMISSION:
        cause += f"; the broker runs as user id {os.geteuid()}"
    kind.report("", cause)


def report_cause(error: BaseException | None, doing: str) -> bool:
    """Report the `OSError` that `error` is or was raised from. Return False if that reveals no condition."""
    cause = _os_cause(error)
    if cause is None or os_condition(cause) is None:
        return False
    report_os_error(cause, doing)
    return True


def errno_name(error: BaseException | None) -> str | None:
    """Return the errno, such as EMFILE, of the `OSError` that `error` is or was raised from."""
    cause = _os_cause(error)
    return None if cause is None else errno.errorcode.get(cause.errno or 0)


def _os_cause(error: BaseException | None) -> OSError | None:
    while error is not None and not isinstance(error, OSError):
        error = error.__cause__
    return error
