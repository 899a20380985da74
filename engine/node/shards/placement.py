"""Applies a shard's placement to its process: CPU affinity, NUMA memory policy and memory locking.

Threads inherit the affinity and the policy, and pages stay where they were first used, so this runs before the broker is loaded.
"""

import errno
import logging
import mmap
import os
import resource
import sys
from collections.abc import Collection
from pathlib import Path

from engine.base.exit_codes import ExitCode
from engine.base.helper_cpus import set_helper_cpus
from engine.base.startup import StartFailed
from engine.node.arguments import Arguments
from engine.node.shards.cpus import unbalanced_cpus, usable_cpus

logger = logging.getLogger(__name__)

NODES = Path("/sys/devices/system/node")
_SET_MEMPOLICY = {"x86_64": 238, "aarch64": 237, "riscv64": 237}
"""System call numbers; the C library has no wrapper."""
_MPOL_PREFERRED = 1
_MCL_CURRENT, _MCL_FUTURE, _MCL_ONFAULT = 1, 2, 4
_LOCK_HINT = (
    "set LimitMEMLOCK=infinity in the systemd unit, ulimit -l unlimited in a shell or --ulimit memlock=-1 for a "
    "container, or turn off rpk.enable_memory_locking and --lock-memory"
)


def apply_placement(arguments: Arguments) -> None:
    """Pin this process, prefer its NUMA node and lock its memory, as far as the flags say. Raises `StartFailed`."""
    if arguments.cpus is not None and not arguments.overprovisioned:
        cpus, helpers = arguments.cpus, arguments.helper_cpus or frozenset()
        unbalanced = unbalanced_cpus()
        if len(cpus) > 1 and cpus & unbalanced and (usable := usable_cpus(cpus)):
            # With the whole set as its affinity, a single shard would never reach an isolated CPU.
            cpus, helpers = frozenset(usable[:1]), frozenset(usable)
        _pin(cpus)
        # A helper stays on the isolated CPU of its shard for as long as its affinity allows that.
        set_helper_cpus(helpers - unbalanced or helpers)
        node = numa_node(cpus)
        if node is not None:
            prefer_node(node)
    if arguments.lock_memory:
        lock_memory()


def _pin(cpus: Collection[int]) -> None:
    try:
        os.sched_setaffinity(0, cpus)
    except (OSError, ValueError) as error:
        raise StartFailed(
            f"--cpuset: cannot pin the process to CPUs {sorted(cpus)}: {error}", ExitCode.USAGE
        ) from error


def numa_node(cpus: Collection[int], nodes: Path = NODES) -> int | None:
    """Return the NUMA node that has all of `cpus`; None if there is none, or if the host has only one node."""
    directories = list(nodes.glob("node[0-9]*"))
    if len(directories) > 1:
        for directory in directories:
            if all(os.path.lexists(directory / f"cpu{cpu}") for cpu in cpus):
                return int(directory.name.removeprefix("node"))
    return None


def prefer_node(node: int) -> None:
    """Allocate memory on a NUMA node while it has any free; see set_mempolicy(2). A failure is only logged."""
    import ctypes

    number = _SET_MEMPOLICY.get(os.uname().machine)
    word = ctypes.c_ulong
    bits = 8 * ctypes.sizeof(word)
    if number is None or bits != 64:
        logger.warning("cannot prefer the memory of NUMA node %d on this architecture", node)
        return
    mask = (word * (node // bits + 1))()
    mask[-1] = 1 << node % bits
    # The kernel reads one bit fewer than its last argument says.
    arguments = word(number), word(_MPOL_PREFERRED), mask, word(len(mask) * bits + 1)
    if ctypes.CDLL(None, use_errno=True).syscall(*arguments):
        logger.warning("cannot prefer the memory of NUMA node %d: %s", node, os.strerror(ctypes.get_errno()))
    else:
        logger.info("memory is allocated on NUMA node %d", node)


def lock_memory() -> None:
    """Keep every page that this process uses, now or later, out of swap; see mlockall(2). Raises `StartFailed`."""
    import ctypes

    if sys.platform != "linux":
        raise StartFailed("--lock-memory requires Linux", ExitCode.USAGE)
    _, limit = resource.getrlimit(resource.RLIMIT_MEMLOCK)
    resource.setrlimit(resource.RLIMIT_MEMLOCK, (limit, limit))
    libc = ctypes.CDLL(None, use_errno=True)
    # Without MCL_ONFAULT, every thread stack and reserved buffer would become resident at once.
    failure = ctypes.get_errno() if libc.mlockall(_MCL_CURRENT | _MCL_FUTURE | _MCL_ONFAULT) else 0
    if limit != resource.RLIM_INFINITY and (failure in {errno.ENOMEM, errno.EPERM} or _is_enforced(limit)):
        libc.munlockall()
        raise StartFailed(
            f"cannot lock memory: RLIMIT_MEMLOCK is {limit // 1024} KiB and must be unlimited; {_LOCK_HINT}",
            ExitCode.USAGE,
        )
    if failure or not _locked_kib():
        reason = os.strerror(failure) if failure else "the kernel reports no locked pages"
        raise StartFailed(f"cannot lock memory: {reason}; {_LOCK_HINT}", ExitCode.USAGE)
    logger.info("memory is locked")


def _is_enforced(limit_bytes: int) -> bool:
    """Whether the limit would make a later allocation fail. It does not apply to a process with CAP_IPC_LOCK."""
    try:
        mmap.mmap(-1, limit_bytes + mmap.PAGESIZE, flags=mmap.MAP_PRIVATE, prot=0).close()
    except OSError as error:
        return error.errno == errno.EAGAIN
    return False


def _locked_kib() -> int:
    lines = Path("/proc/self/status").read_bytes().splitlines()
    return sum(int(line.split()[1]) for line in lines if line.startswith(b"VmLck:"))
