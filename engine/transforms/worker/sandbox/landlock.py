"""File and TCP restrictions with Landlock (Linux 5.13+); see Documentation/userspace-api/landlock.rst."""

import ctypes
import os
import struct
from collections.abc import Sequence
from contextlib import suppress

from engine.transforms.worker.sandbox.kernel import syscall

_CREATE, _ADD, _RESTRICT = 444, 445, 446
_O_PATH: int = getattr(os, "O_PATH", 0o10000000)  # macOS lacks the name
_VERSION = 1
_BENEATH, _PORT = 1, 2
_READ_FILE, _READ_DIRECTORY = 1 << 2, 1 << 3
# Number of filesystem access flags in each Landlock ABI version.
_FILE_RIGHTS = {1: 13, 2: 14, 3: 15, 4: 15, 5: 16}
_TCP, _CONNECT = 0b11, 0b10  # bind and connect; version 4
_SCOPES = 0b11  # abstract sockets and signals to processes outside; version 6


def forbid_files(readable: Sequence[str], ports: Sequence[int] = ()) -> str | None:
    """Allow only reads under `readable` and TCP connections to `ports`. Return a warning if that fails, else None."""
    try:
        version = syscall(_CREATE, None, ctypes.c_size_t(0), ctypes.c_uint32(_VERSION))
    except OSError as error:
        return f"no Landlock ({error.strerror}): files that the worker's user may read are not hidden"
    try:
        _restrict(version, readable, ports)
    except OSError as error:
        return f"Landlock failed ({error.strerror}): files that the worker's user may read are not hidden"
    return None


def _restrict(version: int, readable: Sequence[str], ports: Sequence[int]) -> None:
    rights = (1 << _FILE_RIGHTS.get(version, 16)) - 1
    ruleset = struct.pack("<QQQ", rights, _TCP if version >= 4 else 0, _SCOPES if version >= 6 else 0)
    size = 24 if version >= 6 else 16 if version >= 4 else 8
    rules = syscall(_CREATE, ruleset, ctypes.c_size_t(size), ctypes.c_uint32(0))
    for path in readable:
        with suppress(FileNotFoundError):
            opened = os.open(path, _O_PATH | os.O_CLOEXEC)
            allowed = _READ_FILE | _READ_DIRECTORY if os.path.isdir(path) else _READ_FILE
            syscall(_ADD, rules, _BENEATH, struct.pack("<Qi", allowed, opened), ctypes.c_uint32(0))
            os.close(opened)
    for port in ports if version >= 4 else ():
        syscall(_ADD, rules, _PORT, struct.pack("<QQ", _CONNECT, port), ctypes.c_uint32(0))
    syscall(_RESTRICT, rules, ctypes.c_uint32(0))
    os.close(rules)
