"""Hides arguments from this process's command line in `ps` and /proc. It has no effect outside Linux."""

import os
from collections.abc import Iterable

_ARGUMENTS_START, _ARGUMENTS_END = 48, 49
"""The fields of /proc/PID/stat (proc(5)) that hold the command line's address range in this process's memory."""


def conceal(secrets: Iterable[tuple[str, int]]) -> None:
    """Overwrite each (argument, visible prefix length) with x's after the prefix. `sys.argv` is a copy and is
    unaffected.
    """
    try:
        with open("/proc/self/stat", "rb") as file:
            fields = (
                file.read().rpartition(b")")[2].split()
            )  # the first is field 3; the name before may have spaces
        start, end = (int(fields[number - 3]) for number in (_ARGUMENTS_START, _ARGUMENTS_END))
    except OSError, ValueError, IndexError:
        return
    if not 0 < start < end:
        return
    import ctypes

    data = ctypes.string_at(start, end - start)
    for word, kept in secrets:
        encoded = os.fsencode(word)
        visible = len(os.fsencode(word[:kept]))
        at = data.find(b"\0" + encoded + b"\0")
        while at >= 0:
            ctypes.memset(start + at + 1 + visible, ord("x"), len(encoded) - visible)
            at = data.find(b"\0" + encoded + b"\0", at + 1)
