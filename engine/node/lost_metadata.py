"""Startup checks for a broker that has data but lost its cluster metadata.

Such a broker must not create a new cluster, in which its topics would be unknown.
"""

import logging
import shlex
from collections.abc import Mapping, Sequence
from dataclasses import replace
from pathlib import Path

from engine.base.paths import exists
from engine.base.startup import StartFailed
from engine.controller.local_partitions import CONTROLLER_PARTITION
from engine.controller.members.formation import MetadataStatus
from engine.controller.members.membership import Membership
from engine.controller.tables.state_copy import FILE_NAME
from engine.model.ids import NO_NODE
from engine.partition.manager import CONTROLLER_LOG_ID
from engine.raft.durable_records import LEARNING, load
from engine.storage import layout
from engine.storage.errors import CorruptFile
from engine.storage.snapshots import has_staged_snapshot
from engine.storage.storage import Storage

logger = logging.getLogger(__name__)

TOPICS_NAMED_MAX = 5
INTACT, LOST, UNREPLICATED = "whole", "lost", "alone"


def check_lost_metadata(storage: Storage, directory: Path, membership: Membership, config_file: str) -> bool:
    """Raise `StartFailed` if this broker would create a cluster on top of another cluster's data.

    A member of a multi-broker cluster continues, because the others send it the metadata. Returns True in
    that case: it must then not create a cluster with other brokers that also lost their metadata.
    """
    log = storage.logs.get(CONTROLLER_LOG_ID)
    if log is not None and log.end_offset > log.start_offset:
        return False
    topics = sorted({log.partition.topic for log in storage.logs.values() if log.log_id != CONTROLLER_LOG_ID})
    if not topics and not exists(directory / FILE_NAME):
        return False
    recover = _command(config_file)
    lost = directory / layout.log_directory(CONTROLLER_PARTITION, CONTROLLER_LOG_ID)
    if membership.cluster_uuid is not None and membership.peers:
        logger.warning(
            "%s, the cluster's metadata, is missing: waiting for the brokers %s to send it; if they have "
            "all lost it, stop them and run on one of them: %s",
            lost,
            ", ".join(map(str, sorted(membership.peers))),
            recover,
        )
        return True
    raise StartFailed(
        f"{lost}, the cluster's metadata, is missing, and there is data of {_describe_topics(topics)}: restore "
        f"the directory, or rebuild the metadata: {recover}"
    )


def local_metadata_state(storage: Storage) -> str:
    """Return whether the local metadata is `INTACT`, `LOST`, or `UNREPLICATED` (no other broker replicates it yet).

    The last applies to a single-broker cluster, and after `recover` until the other brokers have joined.
    """
    stored = load(storage.key_value.items(CONTROLLER_LOG_ID))
    if CONTROLLER_LOG_ID in storage.lost or (stored is not None and stored.verified_at in LEARNING):
        return LOST
    return UNREPLICATED if len(_members(storage)) == 1 else INTACT


def prepare_metadata_refill(storage: Storage, membership: Membership) -> Membership:
    """Keep a broker whose controller log is missing from voting, and return the membership that it joins with."""
    log = storage.logs.get(CONTROLLER_LOG_ID)
    # A reset empties an intact log too, but stages a snapshot first.
    is_missing = log is None or not (log.end_offset or has_staged_snapshot(storage.disk, log.directory))
    if is_missing and local_metadata_state(storage) != LOST:
        # Without its checkpoint, the storage cannot tell that it had this log.
        storage.lost.mark_suspect([CONTROLLER_LOG_ID])
    return join_as_new(storage, membership)


def join_as_new(storage: Storage, membership: Membership) -> Membership:
    """Reset the Raft state of a broker whose lost controller log had no other member.

    It made no promises to other brokers, so it can safely follow any broker that has metadata.
    """
    if _members(storage) != {membership.node_id}:
        return membership
    storage.key_value.delete(CONTROLLER_LOG_ID)
    storage.lost.mark_complete(CONTROLLER_LOG_ID)
    return replace(membership, founders=())


def _members(storage: Storage) -> set[int]:
    """Return all past and present members of the controller's group, according to the local Raft state."""
    stored = load(storage.key_value.items(CONTROLLER_LOG_ID))
    if stored is None:
        return set()
    later_members = (mark.configuration.members for mark in stored.marks if mark.configuration is not None)
    return {
        *map(int, stored.configuration.members),
        *(int(node) for members in later_members for node in members),
    }


def check_single_recovery(own_id: int, others: Mapping[int, MetadataStatus], directory: Path) -> None:
    """Raise `StartFailed` if this broker's metadata is `UNREPLICATED` and others use their own; the two cannot be merged."""
    conflicting = [
        node_id
        for node_id, metadata in others.items()
        if metadata.state == UNREPLICATED or metadata.leader not in {NO_NODE, own_id}
    ]
    if conflicting:
        lost = directory / layout.log_directory(CONTROLLER_PARTITION, CONTROLLER_LOG_ID)
        raise StartFailed(
            f"the cluster's metadata was recovered on this broker, and broker {conflicting[0]} has it too: move "
            f"{lost.parent.parent} out of the data directory, and this broker will fetch it at startup"
        )


def lost_metadata_hint(own_id: int, storage: Storage, others: Mapping[int, MetadataStatus]) -> str:
    """Return a log message suffix that names the brokers without metadata and the remedy; empty if there are none."""
    by_state = {
        own_id: local_metadata_state(storage),
        **{node_id: metadata.state for node_id, metadata in others.items()},
    }
    lost = sorted(node_id for node_id, state in by_state.items() if state == LOST)
    intact = sorted(node_id for node_id, state in by_state.items() if state != LOST)
    if not lost:
        return ""
    where = "broker " + ", ".join(map(str, intact)) if intact else "the broker that ran last"
    log = storage.logs.get(CONTROLLER_LOG_ID)
    has_records = log is not None and log.end_offset > log.start_offset
    command = "rpk redpanda recover" + (" --majority-lost" if intact or has_records else "")
    return (
        f"; the cluster's metadata (redpanda/ in the data directory) is gone on broker {', '.join(map(str, lost))}: "
        f"restore it; if that is impossible, stop all brokers, run on {where if len(intact) < 2 else f'one of {where}'}: "
        f"{command}, start that one, then the others (it also counts as gone after wal/ or the checkpoint was lost)"
    )


def corrupt_metadata_error(error: CorruptFile, config_file: str) -> StartFailed:
    """Return the startup error for a corrupt controller log."""
    return StartFailed(
        f"the cluster's metadata cannot be read: {error}; to rebuild it from its copy: {_command(config_file)}"
    )


def _command(config_file: str) -> str:
    return f"rpk redpanda recover --config {shlex.quote(config_file)}"


def _describe_topics(topics: Sequence[str]) -> str:
    if not topics:
        return "an earlier cluster"
    shown = ", ".join(topics[:TOPICS_NAMED_MAX])
    more = len(topics) - TOPICS_NAMED_MAX
    noun = "topic" if len(topics) == 1 else "topics"
    return f"{noun} {shown}" + (f" and {more} more" if more > 0 else "")
