"""Restores a group's metadata and the core's view of its log from the disk."""

import logging
from typing import TYPE_CHECKING

from engine.model.ids import NodeId
from engine.raft import salvage
from engine.raft.durable_records import ADDED, LEARNING, START_KEY, StoredGroup, load
from engine.raft.entries import Position
from engine.raft.integrity import Event, Integrity
from engine.raft.log_start import first_batch_offset, first_batch_range, initial_state
from engine.raft.log_view import LogView
from engine.raft.membership import Configuration
from engine.raft.ports import GroupOwner
from engine.storage.snapshots import has_staged_snapshot

if TYPE_CHECKING:
    from engine.storage.log import Log
    from engine.storage.storage import Storage

logger = logging.getLogger("engine.raft")


async def restore(
    storage: Storage,
    log: Log,
    owner: GroupOwner,
    *,
    initial_members: Configuration,
    term: int,
    only_replica: NodeId | None,
) -> tuple[StoredGroup, LogView]:
    """Return the group's metadata and view; see `GroupManager.open`. Raises `StorageError`, `CodecError` or `OSError`."""
    stored = await _load_or_create(storage, log, initial_members, term)
    if only_replica is not None:
        stored = await salvage.continue_alone(storage, log, stored, only_replica)
    elif log.log_id in storage.lost or await _lost_files_during_reset(storage, log, stored):
        storage.lost.mark_suspect([log.log_id])
        stored = await salvage.match_records(log, stored)
    if log.end_offset <= stored.start.offset > 0:
        await _finish_reset(storage, log, stored.start.offset, owner)
    view = stored.view(log.end_offset, log.epochs.entries())
    if view.end_offset < log.end_offset:
        logger.warning(
            "%s: truncating offsets %d-%d: no Raft term is recorded for them",
            log.partition,
            view.end_offset,
            log.end_offset,
        )
        await log.truncate(view.end_offset)
    stored.marks = list(view.marks)
    if log.local_start_offset > view.start.offset:
        view.move_start(first_batch_offset(log))
    elif log.local_start_offset < view.start.offset:
        # No checkpoint has this start. Local retention may have moved it, so archived records stay readable.
        log.drop_before(view.start.offset)
    if stored.purged_offset < 0:  # an earlier release may have purged whatever it compacted
        stored.purged_offset = log.cleaned_offset if log.cleaned_offset > log.local_start_offset else 0
    if stored.verified_at == storage.crashes and not (log.config.write_caching or log.has_cached_records):
        stored.verified_at = None
    return stored, view


def stored_integrity(storage: Storage, log: Log, stored: StoredGroup) -> Integrity:
    """Return a replica's integrity according to its disk."""
    integrity = stored.integrity(storage.crashes)
    return integrity.after(Event.LOSS_DETECTED) if log.log_id in storage.lost else integrity


def known_commit(log: Log, view: LogView) -> Position:
    """Return the end of the compacted records or of a partly trimmed batch. Both are committed and cannot be truncated."""
    end = log.cleaned_offset
    if view.start.offset < log.local_start_offset:
        end = max(end, first_batch_range(log).stop)
    return view.position_at(end)[0] if end > log.local_start_offset else view.start


def needs_rewrite(storage: Storage, log: Log, stored: StoredGroup) -> bool:
    """Return whether restored metadata must be written. That of a missing directory stays, as its files may return."""
    records = storage.key_value.items(log.log_id)
    is_missing = log.log_id in storage.lost and log.end_offset == 0 and START_KEY in records
    return not is_missing and records != stored.records()


async def _load_or_create(
    storage: Storage, log: Log, initial_members: Configuration, term: int
) -> StoredGroup:
    stored = load(storage.key_value.items(log.log_id))
    if stored is None:
        stored = initial_state(log, initial_members)
        stored.term = max(stored.term, term)
        if log.end_offset > log.local_start_offset and not initial_members.members:
            storage.lost.mark_incomplete(log)  # the remains of an earlier replica
            await storage.checkpointer.run()
    if not stored.last_configuration.members and stored.verified_at not in LEARNING:
        # Cluster version 22 also stored a founder without members, after a cancelled move.
        stored.configuration = initial_members
        stored.verified_at = stored.verified_at if initial_members.members else ADDED
    return stored


async def _lost_files_during_reset(storage: Storage, log: Log, stored: StoredGroup) -> bool:
    """Return whether an interrupted reset lacks its snapshot. Recovery cannot detect that loss in an empty log."""
    return log.end_offset < stored.start.offset and not await storage.in_background(
        lambda: has_staged_snapshot(storage.disk, log.directory)
    )


async def _finish_reset(storage: Storage, log: Log, start_offset: int, owner: GroupOwner) -> None:
    """Complete a reset of an empty log that a crash may have interrupted."""
    interrupted = log.end_offset < start_offset
    if interrupted:
        await log.truncate(log.local_start_offset)
        await log.restart_at(start_offset)
    previous, state = log.snapshot, b""
    if previous is None or previous.offset < start_offset:
        state = await storage.install_snapshot(log)
    if interrupted or log.snapshot is not previous:
        owner.group_reset(start_offset, state)
