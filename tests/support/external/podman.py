"""Podman with private storage, in the namespaces of `run_isolated`, so that nothing of it outlives a test."""

import resource
from pathlib import Path

from tests.support.kubernetes.node import run_isolated

TOOLS = ("podman", "runc", "iptables", "buildah", "catatonit", "debootstrap", "unshare", "ip")

_CONFIG = """
[containers]
default_sysctls = []
pids_limit = 0
default_ulimits = ["nofile={files}:{files}", "nproc={processes}:{processes}"]
[network]
network_backend = "netavark"
network_config_dir = "/run/networks"
[engine]
cgroup_manager = "cgroupfs"
events_logger = "file"
lock_type = "file"
runtime = "runc"
"""
_STORAGE = """
[storage]
driver = "overlay"
graphroot = "{directory}/storage"
runroot = "/run/containers/storage"
"""
_PREPARE = """
# netavark changes these settings, which belong to the private network namespace.
mount --bind /proc/sys/net /proc/sys/net
mount -o remount,bind,rw /proc/sys/net
podman load --quiet --input "$0"
exec "$@"
"""


def run_with_podman(directory: Path, image: Path, *argv: str | Path, timeout_s: float) -> int:
    """Run a command whose `podman` has the image of the archive `image`, and return its exit status."""
    # Podman's default limits exceed what a user namespace may set.
    _, files = resource.getrlimit(resource.RLIMIT_NOFILE)
    _, processes = resource.getrlimit(resource.RLIMIT_NPROC)
    config, storage = directory / "containers.conf", directory / "storage.conf"
    config.write_text(_CONFIG.format(files=files, processes=processes))
    storage.write_text(_STORAGE.format(directory=directory))
    variables = (f"CONTAINERS_CONF={config}", f"CONTAINERS_STORAGE_CONF={storage}")
    return run_isolated("env", *variables, "sh", "-ec", _PREPARE, image, *argv, timeout_s=timeout_s)
