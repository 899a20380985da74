"""The broker: a Kafka-compatible streaming engine. `engine/README.md` lists its packages.

Compiled modules are next to their sources and take precedence. They are bypassed if `ENGINE_INTERPRETED` is set, or if
they were built from other sources. That applies to all or none, because they depend on each other's C layouts.
"""

import os
import sys
from functools import cache
from importlib import machinery
from types import ModuleType

_PACKAGE = __path__[0]
_SUFFIX = machinery.EXTENSION_SUFFIXES[0]
_IS_INTERPRETED = bool(os.environ.get("ENGINE_INTERPRETED"))
_SOURCES = (machinery.SourceFileLoader, machinery.SOURCE_SUFFIXES)
_EXTENSIONS = (machinery.ExtensionFileLoader, machinery.EXTENSION_SUFFIXES)

MANIFEST = f"_cython{os.path.splitext(_SUFFIX)[0]}.manifest"
"""The file that a build writes last. After a line that identifies the build's options, it has `HASH PATH` for each
source and `- PATH` for each compiled module.
"""


def file_hash(path: str) -> str:
    """Return the hash of a source file, as in hash-based bytecode. hashlib would make every command load OpenSSL."""
    from importlib.util import source_hash

    with open(path, "rb") as file:
        return source_hash(file.read()).hex()


def build_mismatch() -> str | None:
    """Return why the compiled modules cannot be used, or None if all exist and no source has changed.

    An absent source is no mismatch: image builds delete the files that only the compiler needs.
    """
    try:
        with open(f"{_PACKAGE}/{MANIFEST}", encoding="utf-8", errors="replace") as file:
            entries = [line.partition(" ") for line in file.read().splitlines()[1:]]
        for expected, _, name in entries:
            path = f"{_PACKAGE}/{name}"
            if expected == "-":
                os.stat(path)
            elif os.path.exists(path) and file_hash(path) != expected:
                return f"engine/{name} has changed since it was compiled"
    except OSError as error:
        return f"the compiled modules cannot be verified ({error.filename}: {error.strerror})"
    return None if entries else f"engine/{MANIFEST} is empty"


_first_mismatch = cache(build_mismatch)
"""A process keeps its first result, so that it never mixes compiled and interpreted modules."""


def stale_build_notice() -> str | None:
    """Return a notice if there are compiled modules that this process bypasses as outdated."""
    if os.path.exists(f"{_PACKAGE}/_cython{_SUFFIX}") and (reason := _first_mismatch()):
        return f"{reason}, so the broker runs interpreted; run make install to recompile"
    return None


class _Finder(machinery.FileFinder):
    """Finds the engine's modules. Only one that can be compiled triggers the check, so most commands skip it."""

    def find_spec(self, fullname: str, target: ModuleType | None = None) -> machinery.ModuleSpec | None:
        spec = super().find_spec(fullname, target)
        if spec is None or spec.origin is None:
            return spec
        if isinstance(spec.loader, machinery.ExtensionFileLoader):
            if _IS_INTERPRETED or _first_mismatch():
                return machinery.FileFinder(self.path, _SOURCES).find_spec(fullname, target)
        elif os.path.exists(f"{spec.origin.removesuffix('.py')}.pxd"):
            _first_mismatch()  # a build may finish while this process runs
        return spec


def _path_hook(path: str) -> _Finder:
    if not f"{path}/".startswith(f"{_PACKAGE}/") or not os.path.isdir(path):
        raise ImportError(path)
    return _Finder(path, _EXTENSIONS, _SOURCES)


sys.path_hooks.insert(0, _path_hook)
