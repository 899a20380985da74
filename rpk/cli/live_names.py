"""Names of topics, groups and profiles for completion, from a cache at most 60 s old.

A stale cache is refreshed under a deadline of 300 ms; if that fails, the old names are offered. A fresh one is read
without resolving the settings, which would take longer than the rest of a completion.
"""

import os
import time
import zlib

from rpk.out.errors import RpkError
from rpk.system import paths

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping

CACHE_TTL_S = 60.0
DEADLINE_S = 0.3
NAMES_MAX = 5000
_SECRET = ("pass", "secret", "token")
"""Substrings that mark a secret setting, which is excluded from the cache key."""


def names(kind: str, environment: Mapping[str, str], options: Mapping[str, object]) -> list[str]:
    """Return the sorted names of `kind` (topics, groups or profiles), or an empty list if they cannot be
    fetched in time.
    """
    # The cache key covers every source of settings, since any of them can select another cluster.
    given = [f"{name}={value}" for name, value in sorted(environment.items()) if name.startswith("RPK_")]
    for name, value in options.items():
        given += value if isinstance(value, list) else [f"{name}={value}"]
    given = [text for text in given if not any(word in text.partition("=")[0].lower() for word in _SECRET)]
    settings_files = (
        str(options.get("config") or paths.rpk_yaml(environment)),
        paths.project_file(),
        paths.redpanda_yaml(environment),
    )
    digest = zlib.crc32(ascii((kind, given, settings_files)).encode())
    path = os.path.join(paths.cache_directory(environment), f"names-{digest:08x}")
    stamp = " ".join(map(_fingerprint, settings_files))
    age_s, old = _cached(path, stamp)
    if 0 <= age_s < CACHE_TTL_S:
        return old
    from rpk.system import files

    try:
        fresh = _safe_names(_fetch_names(kind, environment, options))
    except RpkError:
        return old
    try:
        files.write_text(path, "\n".join((stamp, *fresh[:NAMES_MAX])))
        os.utime(path)  # refresh the age even if the content is unchanged
    except RpkError, OSError:
        """Completion works without a cache, only more slowly."""
    return fresh


def _cached(path: str, stamp: str) -> tuple[float, list[str]]:
    """Return the age in seconds and the names of a cache file, if its first line is `stamp`."""
    try:
        with open(path, encoding="utf-8", errors="surrogateescape") as file:
            first, *candidates = file.read().split("\n")
            if first == stamp:
                return time.time() - os.fstat(file.fileno()).st_mtime, _safe_names(candidates)
    except OSError:
        """Not cached yet."""
    return CACHE_TTL_S, []


def _fingerprint(path: str | None) -> str:
    """Return a fingerprint that changes whenever the file does."""
    try:
        status = os.stat(path or "")
    except OSError:
        return "none"
    return f"{status.st_ino}:{status.st_ctime_ns}:{status.st_size}"


def _safe_names(candidates: list[str]) -> list[str]:
    """Return the names that are safe to put on a command line. Any client of the cluster can choose a group's
    name.

    A control character would split a name in two or reach the terminal, and a leading dash would make it a
    flag.
    """
    return [name for name in candidates if name and name.isprintable() and not name.startswith("-")]


def _fetch_names(kind: str, environment: Mapping[str, str], options: Mapping[str, object]) -> list[str]:
    from rpk.config.run import Run

    run = Run(environment=environment)
    vars(run.options).update(options)
    if kind == "profiles":
        from rpk.config import rpk_yaml

        return sorted(rpk_yaml.load(run.options.config or paths.rpk_yaml(environment)).names())
    from rpk.client.kafka.client import connect

    with connect(run, timeout_s=DEADLINE_S) as client:
        if kind == "groups":
            return sorted({listing.name for listing in client.groups.list()[0]})
        return [topic.name for topic in client.metadata().topics if not topic.internal]
