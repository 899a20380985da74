"""Setup of the standard streams, and handling of closed streams and broken pipes."""

import os
import sys
from contextlib import suppress

from rpk.out.errors import output_lost

EXIT_BROKEN_PIPE = 141


def prepare() -> None:
    """Make stdout and stderr UTF-8 regardless of the locale. Undecodable input bytes pass through to stdout
    unchanged.
    """
    for stream, errors in ((sys.stdout, "surrogateescape"), (sys.stderr, "backslashreplace")):
        reconfigure = getattr(stream, "reconfigure", None)
        if reconfigure is not None:
            reconfigure(encoding="utf-8", errors=errors)


def reopen_closed_streams() -> None:
    """Reopen on /dev/null any standard stream that was closed when the process started.

    Otherwise the next file or socket would take its descriptor number and receive the stream's output. Stdout
    is opened read-only so that writes to it still fail; writes to stderr are discarded.
    """
    for name, flags, mode in (
        ("stdin", os.O_RDONLY, "r"),
        ("stdout", os.O_RDONLY, "w"),
        ("stderr", os.O_WRONLY, "w"),
    ):
        if getattr(sys, name) is None:
            stream = os.fdopen(os.open(os.devnull, flags), mode, encoding="utf-8")
            setattr(sys, name, stream)


def abandon_stdout() -> int:
    """Redirect stdout to /dev/null so that later flushes succeed, and return the conventional broken-pipe
    exit status.

    SIGPIPE stays ignored: its default action would let a closed broker socket kill the process.
    """
    with suppress(OSError, ValueError):
        sink = os.open(os.devnull, os.O_WRONLY)
        os.dup2(sink, sys.stdout.fileno())
        os.close(sink)
    return EXIT_BROKEN_PIPE


def flush() -> None:
    """Flush stdout and stderr.

    Raises BrokenPipeError if the reader of stdout has exited, and OperationFailed for other write errors on
    stdout.
    """
    try:
        sys.stdout.flush()
    except BrokenPipeError:
        raise
    except OSError as error:
        abandon_stdout()
        raise output_lost(error) from error
    with suppress(OSError):
        sys.stderr.flush()
