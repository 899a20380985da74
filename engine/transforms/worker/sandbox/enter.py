"""Applies the sandbox restrictions. Order matters: later steps remove privileges that earlier ones need."""

import os
import resource
import signal
import stat
import sys
import sysconfig
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

from engine.transforms.code import Language, Limits
from engine.transforms.worker.sandbox import kernel
from engine.transforms.worker.sandbox.landlock import forbid_files
from engine.transforms.worker.sandbox.system_calls import forbid_calls

OPEN_FILES_MAX = 64
WORK_BYTES = 256 << 20
"""Memory for the batches in flight, in addition to the transform's own limit."""
MAPPED_BYTES = 1 << 30
"""Extra address space for libraries and allocator reservations."""
CALLER_BYTES = 512 << 20
"""Memory for the HTTP helper's calls in flight, whose number and size are bounded."""
DNS_PORT = 53
_HOST_NAMES = ("/etc/hosts", "/etc/resolv.conf", "/etc/nsswitch.conf", "/etc/host.conf", "/etc/gai.conf")
ERROR_BYTES_MAX = 64 << 10
"""Limit on the stderr output of a crashing interpreter."""
_USERS = range(61184, 65520)
"""systemd's range of dynamic user IDs, which no regular account uses."""


def _library_paths() -> list[str]:
    """Return the paths that Python code may read: the standard library, packages, C libraries and time zones."""
    own = sysconfig.get_paths()
    packages = [each for each in sys.path if each.endswith(("site-packages", "dist-packages"))]
    system = [
        "/lib",
        "/lib64",
        "/usr/lib",
        "/usr/lib64",
        "/usr/share/zoneinfo",
        "/etc/localtime",
        "/etc/ld.so.cache",
    ]
    return [
        own["stdlib"], own["platstdlib"], *packages, *_bundled_paths(), *system, "/dev/null", "/dev/urandom",
    ]  # fmt: skip


def _bundled_paths() -> list[str]:
    """Return the C libraries and time zones that a Python such as conda's, or the executable's, brings along."""
    # Single files, because the directory may hold anything.
    libraries = map(str, Path(sys.base_prefix, "lib").glob("lib*.so*"))
    zones = (sysconfig.get_config_var("TZPATH") or "").split(os.pathsep)
    # A path that this user cannot reach would make the whole restriction fail.
    return [path for path in (*libraries, *zones) if os.path.exists(path)]


def _readable_by_others(path: str) -> bool:
    directories = [Path(path), *Path(path).parents]
    return all(stat.S_IMODE(each.stat().st_mode) & 0o5 == 0o5 for each in directories[:1]) and all(
        stat.S_IMODE(directory.stat().st_mode) & 0o1 for directory in directories
    )


def _drop_root(language: Language) -> str | None:
    """Switch from root to a dedicated user ID. If that fails, drop all capabilities and return a warning."""
    if os.geteuid() != 0:
        return None
    library = sysconfig.get_paths()["stdlib"]
    user = _USERS[os.getpid() % len(_USERS)]
    if language is Language.PYTHON and not _readable_by_others(library):
        reason = f"{library} is readable for root only"
    else:
        try:
            os.setgroups([])
            os.setresgid(user, user, user)
            os.setresuid(user, user, user)
        except OSError as error:
            reason = f"user id {user}: {error.strerror}"
        else:
            return None
    kernel.drop_capabilities()
    return f"no dedicated user id ({reason}): the worker runs as root with all capabilities dropped"


def _current_memory_sizes() -> tuple[int, int]:
    """Return this process's address space size and data segment size, in bytes."""
    sizes = Path("/proc/self/status").read_text(encoding="ascii")
    fields = dict(line.split(":", 1) for line in sizes.splitlines() if ":" in line)
    return int(fields["VmSize"].split()[0]) << 10, int(fields["VmData"].split()[0]) << 10


def _limit(kind: int, value: int) -> None:
    hard = resource.getrlimit(kind)[1]
    value = value if hard == resource.RLIM_INFINITY else min(value, hard)
    resource.setrlimit(kind, (value, value))


def enter_caller(ports: Sequence[int]) -> None:
    """Sandbox the HTTP helper, which may read the resolver's configuration and connect to `ports`."""
    with suppress(OSError):
        Path("/proc/self/oom_score_adj").write_text("1000", encoding="ascii")
    _drop_root(Language.PYTHON)
    kernel.die_with_parent(signal.SIGKILL)
    kernel.hide_from_tracers()
    kernel.set_no_new_privs()
    _limit(resource.RLIMIT_CORE, 0)
    _limit(resource.RLIMIT_FSIZE, ERROR_BYTES_MAX)
    _limit(resource.RLIMIT_DATA, _current_memory_sizes()[1] + CALLER_BYTES)
    _limit(resource.RLIMIT_NOFILE, 4 * OPEN_FILES_MAX)
    forbid_files([*_library_paths(), *_HOST_NAMES], [*ports, DNS_PORT])


def enter(language: Language, limits: Limits) -> list[str]:
    """Sandbox this process irreversibly. Return one line for each restriction that cannot be enforced."""
    parent = os.getppid()
    with suppress(OSError):
        # Make the OOM killer choose this process before the broker.
        Path("/proc/self/oom_score_adj").write_text("1000", encoding="ascii")
    mapped, own = _current_memory_sizes()
    gaps = [_drop_root(language)]
    kernel.die_with_parent(signal.SIGKILL)
    if os.getppid() != parent:
        os._exit(1)
    kernel.hide_from_tracers()
    kernel.set_no_new_privs()
    _limit(resource.RLIMIT_CORE, 0)
    _limit(resource.RLIMIT_FSIZE, ERROR_BYTES_MAX)
    _limit(resource.RLIMIT_DATA, own + limits.memory_bytes + WORK_BYTES)
    _limit(resource.RLIMIT_AS, mapped + limits.memory_bytes + WORK_BYTES + MAPPED_BYTES)
    is_python = language is Language.PYTHON
    gaps.append(forbid_files(_library_paths() if is_python else ()))
    _limit(resource.RLIMIT_NOFILE, OPEN_FILES_MAX)
    gaps.append(forbid_calls(threads=language is not Language.JAVASCRIPT))
    return [gap for gap in gaps if gap is not None]
