"""The validation of a shard before it binds a port or changes its data. `start_check` runs the same beside a live broker.

Nothing here writes or locks. Only certain failures are raised: an error that may pass, or a damaged file, is left to
the component that loads the file.
"""

import errno
import os
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from engine.base.startup import StartFailed, system_failure
from engine.config.node_config import NodeConfig
from engine.controller.errors import RegistrationRefused
from engine.controller.members import cluster_secret, identity, membership
from engine.controller.members.formation import reject_other_node_id
from engine.controller.members.membership import Membership, MembershipFile
from engine.node import pid_file
from engine.node.arguments import Arguments
from engine.node.cluster_entry import require_way_into_cluster
from engine.node.formats import refuse_newer
from engine.node.listener_sockets import RPC, ListenerSockets, listener_sockets
from engine.node.shards.plan import listening
from engine.storage import layout
from engine.storage.checked_file import copy_of
from engine.storage.disk import Disk, HostDisk
from engine.storage.errors import StorageError

_DENIALS = frozenset({errno.EACCES, errno.EPERM, errno.EROFS})
_OPENED_FILES = (
    pid_file.NAME,
    layout.LOCK,
    identity.NAME,
    copy_of(identity.NAME),
    membership.FILE_NAME,
    copy_of(membership.FILE_NAME),
    cluster_secret.FORMAT.name,
)
"""Without the files that a running broker replaces when it stops, such as the checkpoint."""


def validate_shard(config: NodeConfig, arguments: Arguments, disk: Disk) -> None:
    """Raise `StartFailed` if this process cannot start the shard that has these settings."""
    refuse_newer(disk, config.data_directory, arguments.versions)
    _validate_access(config.data_directory)
    try:
        reject_other_node_id(stored_membership(config.data_directory), config.node_id)
    except RegistrationRefused as error:
        raise StartFailed(str(error)) from error
    if arguments.shard is None:
        require_way_into_cluster(config, arguments)
    _validate_listeners(config, is_sharded=arguments.smp > 1 or arguments.shard is not None)


def stored_membership(directory: Path) -> Membership | None:
    """Return the membership in a data directory, or None if there is none that can be read."""
    with suppress(StorageError, OSError):
        return MembershipFile(HostDisk(), directory).load()
    return None


def needs_rpc_listener(config: NodeConfig, *, is_sharded: bool) -> bool:
    """Return whether the start fails without its RPC listener. A broker on its own only warns."""
    return is_sharded or any(seed != config.advertised_rpc_api for seed in config.seed_servers)


def _validate_listeners(config: NodeConfig, *, is_sharded: bool) -> None:
    ports = [address.port for _, address in listening(config)]
    if len(set(ports)) == len(ports):
        return  # without a name lookup
    opened: list[ListenerSockets] = []
    for listener in listener_sockets(config):
        holder = next((each for each in opened if listener.overlaps(each.endpoints)), None)
        if holder is None:
            opened.append(listener)
        elif listener.name != RPC or needs_rpc_listener(config, is_sharded=is_sharded):
            raise listener.failure(
                config,
                f"{os.strerror(errno.EADDRINUSE)}, by the {holder.name} listener on {holder.address}; "
                "give one of them another port",
            )


def _validate_access(directory: Path) -> None:
    """Open what every start opens. The kernel decides, so that ACLs, capabilities and read-only mounts count."""
    wal = directory / layout.WAL_DIRECTORY
    for path in (directory, wal):
        _attempt(_create_in, path)
    _attempt(os.listdir, directory / layout.TRASH_DIRECTORY)
    for name in _OPENED_FILES:
        _attempt(_open, directory / name)
    with _refusing_denials():
        for name in os.listdir(wal):
            if layout.parse_numbered(name, "wal") is not None:
                _attempt(_open, wal / name)
    with _refusing_denials():
        for namespace, topic in layout.topic_directories(HostDisk(), str(directory)):
            for name in os.listdir(directory / namespace / topic):
                if layout.parse_log_directory(namespace, topic, name):
                    _attempt(_open_log, directory / namespace / topic / name)


def _open_log(directory: Path) -> None:
    segments = [name for name in os.listdir(directory) if layout.parse_numbered(name, "log") is not None]
    if segments and (last := directory / max(segments)).stat().st_size:  # recovery skips an empty one
        _open(last)
    _open(directory / layout.PARTITION_FILE)


def _open(path: Path) -> None:
    os.close(os.open(path, os.O_RDWR | os.O_CLOEXEC))


def _create_in(directory: Path) -> None:
    # access(2) ignores capabilities, so a nameless file confirms its refusal.
    if sys.platform == "linux" and not os.access(directory, os.W_OK | os.X_OK):
        os.close(os.open(directory, os.O_TMPFILE | os.O_RDWR | os.O_CLOEXEC, 0o600))


def _attempt(action: Callable[[Path], object], path: Path) -> None:
    with _refusing_denials():
        action(path)


@contextmanager
def _refusing_denials() -> Iterator[None]:
    try:
        yield
    except OSError as error:
        if error.errno in _DENIALS:
            raise system_failure(error) from error
