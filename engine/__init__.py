"""The broker: a Kafka-compatible streaming engine. `engine/README.md` lists its packages.

Compiled modules are next to their sources and take precedence. They are bypassed if `ENGINE_INTERPRETED` is set, or if
those of a checkout are stale. That applies to all or none, because they depend on each other's C layouts.
"""

import os
import sys
from functools import cache
from importlib import machinery
from types import ModuleType

_PACKAGE = __path__[0]
_ROOT = os.path.dirname(_PACKAGE)
# Installers write files in any order, so modification times are meaningful only in a checkout.
_IS_CHECKOUT = os.path.exists(f"{_ROOT}/tools/package_version.py")
_IS_INTERPRETED = bool(os.environ.get("ENGINE_INTERPRETED"))
_SOURCES = (machinery.SourceFileLoader, machinery.SOURCE_SUFFIXES)
_EXTENSIONS = (machinery.ExtensionFileLoader, machinery.EXTENSION_SUFFIXES)


@cache
def stale_build_notice() -> str | None:
    """Return a notice if this is a checkout in which a source is newer than the compiled modules."""
    if not _IS_CHECKOUT:
        return None
    suffix = machinery.EXTENSION_SUFFIXES[0]
    files = {f"{directory}/{name}" for directory, _, names in os.walk(_PACKAGE) for name in names}
    compiled = [path for path in files if path.endswith(suffix)]
    sources = files & {path.removesuffix(suffix) + ".py" for path in compiled}
    if not sources:
        return None
    sources.update(filter(os.path.exists, (path for path in files if path.endswith(".pxd"))))
    newest = max(sources, key=os.path.getmtime)
    if os.path.getmtime(newest) <= min(map(os.path.getmtime, compiled)):
        return None
    return (
        f"{os.path.relpath(newest, _ROOT)} is newer than the compiled modules, so the broker runs interpreted; "
        "run make install to recompile"
    )


class _Finder(machinery.FileFinder):
    """Finds the engine's modules. Only a compiled module triggers the staleness check, so most commands skip it."""

    def find_spec(self, fullname: str, target: ModuleType | None = None) -> machinery.ModuleSpec | None:
        spec = super().find_spec(fullname, target)
        is_compiled = spec is not None and isinstance(spec.loader, machinery.ExtensionFileLoader)
        if is_compiled and (_IS_INTERPRETED or stale_build_notice()):
            return machinery.FileFinder(self.path, _SOURCES).find_spec(fullname, target)
        return spec


def _path_hook(path: str) -> _Finder:
    if not f"{path}/".startswith(f"{_PACKAGE}/"):
        raise ImportError(path)
    return _Finder(path, _EXTENSIONS, _SOURCES)


if _IS_CHECKOUT or _IS_INTERPRETED:
    sys.path_hooks.insert(0, _path_hook)
