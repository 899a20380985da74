"""Prepares a data directory that was restored from a snapshot, and has forgotten later votes and records."""

from collections.abc import Sequence
from contextlib import ExitStack
from pathlib import Path

from engine.base.startup import StartFailed
from engine.controller.members.membership import MembershipFile
from engine.node.offline import exclusive, open_storage, shard_directories
from engine.node.shards.directories import is_decommissioned, listing_errors
from engine.partition.manager import CONTROLLER_LOG_ID
from engine.storage.disk import Disk
from engine.storage.recovery.scan import scan_directories


def restored_shards(disk: Disk, directory: Path) -> list[Path]:
    """Return the directories of the shards that will start. Raises `StartFailed` if none has a log.

    Raises OSError for an unreadable shard, which would start unprepared.
    """
    if errors := listing_errors(directory):
        raise errors[0]
    shards = [path for path in shard_directories(directory) if not is_decommissioned(path)]
    if not any(scan_directories(disk, str(path))[0] for path in shards):
        raise StartFailed(f"{directory} holds no logs: restore the whole data directory first")
    return shards


async def prepare_snapshot(disk: Disk, shards: Sequence[Path]) -> set[str]:
    """Replay the write-ahead logs, and keep all replicas from voting until they are refilled. Safe to repeat.

    Returns the topics whose write-ahead log was missing.
    """
    without_wal: set[str] = set()
    with ExitStack() as locks:
        for path in shards:
            locks.enter_context(exclusive(path))
        is_whole_cluster = _is_whole_cluster(disk, shards)
        for path in shards:
            async with open_storage(disk, path) as storage:
                without_wal.update(
                    log.partition.topic
                    for log_id, log in storage.logs.items()
                    if log_id != CONTROLLER_LOG_ID and storage.lost.lacks_wal(log_id)
                )
                if not is_whole_cluster:  # otherwise no broker could refill the logs
                    storage.lost.mark_suspect({CONTROLLER_LOG_ID, *storage.logs})
                    # A reset age makes the controller list the logs that were created after the snapshot.
                    await storage.set_age(0)
    return without_wal


def _is_whole_cluster(disk: Disk, shards: Sequence[Path]) -> bool:
    members = [known for path in shards if (known := MembershipFile(disk, path).load()) is not None]
    local = {known.node_id for known in members}
    return bool(members) and all(local.issuperset(known.peers) for known in members)
