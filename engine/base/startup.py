"""Errors that prevent a broker from starting.

OperatingError
└── StartFailed   a one-line message for the operator, and the exit code
"""

import errno

from engine.base.errors import OperatingError
from engine.base.exit_codes import ExitCode


class StartFailed(OperatingError):
    """The broker cannot start; the message names the cause and the fix."""

    def __init__(self, message: str, exit_code: ExitCode = ExitCode.FAILED) -> None:
        super().__init__(message)
        self.exit_code = exit_code


_FIXES = {
    errno.EADDRINUSE: "stop the process that uses the port, or change the port in redpanda.yaml",
    errno.EADDRNOTAVAIL: "use an address of this host",
    errno.EACCES: "use a port above 1023, or give the process the permission",
    errno.EPERM: "give the process the permission",
    errno.ENOSPC: "free some disk space",
    errno.EROFS: "use a writable data directory",
    errno.EISDIR: "a file is expected there: move the directory away",
    errno.EIO: "the disk failed: see the kernel log, and start again; if it keeps failing, restore the data from another disk or broker",
    errno.EMFILE: "raise the limit of open files (ulimit -n)",
}


def system_failure(error: OSError) -> StartFailed:
    """Convert an OS error to a `StartFailed` with a suggested fix."""
    text = error.strerror or str(error)
    fix = _FIXES.get(error.errno or 0, "see the log lines above")
    if error.filename:
        text = f"{error.filename}: {text}"
        if error.errno == errno.EACCES:
            fix = "give the broker's user access to the path and its directory (chown, chmod)"
    return StartFailed(f"{text}; {fix}")


_PASSING = {
    errno.EIO,
    errno.ESTALE,
    errno.ETIMEDOUT,
    errno.ENOTCONN,
    errno.EMFILE,
    errno.ENFILE,
    errno.ENOMEM,
}


def config_failure(error: Exception, message: str = "") -> StartFailed:
    """Convert an error in a setting or its file. A service manager restarts the broker only if the error can pass."""
    cause: BaseException | None = error
    while cause is not None and not isinstance(cause, OSError):
        cause = cause.__context__
    # The errno of a subclass such as SSLError can be a library's own code.
    can_pass = cause is not None and type(cause) in (OSError, TimeoutError) and cause.errno in _PASSING
    return StartFailed(message or str(error), ExitCode.FAILED if can_pass else ExitCode.USAGE)
