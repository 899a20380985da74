"""Builds the health `Report` that this broker gossips: the state of its configuration, disk and replicas."""

from dataclasses import replace

from engine.admin.services.state import CONTROLLER_PARTITION, KAFKA_NAMESPACE
from engine.base.version import VERSION
from engine.controller.members.gossip import Report
from engine.node.local_parts import LocalParts
from engine.partition.manager import CONTROLLER_LOG_ID
from engine.raft.driver import GroupManager
from engine.raft.interfaces import RecoveringGroup
from engine.raft.stalls import Stall
from engine.storage.config import MIB

DAMAGED_MAX = 128
"""Maximum number of partitions named in a report."""
REFILLING_MAX = 10_000
"""Maximum number of log ids listed in a report."""
STALLED_MAX = 128
CAUSE_LENGTH_MAX = 200


def own_report(local: LocalParts) -> Report:
    """Return a report of the current configuration and storage state."""
    directory, storage, cluster_config = local.config.data_directory, local.storage, local.cluster_config
    disk = storage.space.usage
    failures = storage.failures()[:DAMAGED_MAX]
    return Report(
        version=VERSION,
        cores=1,
        recovery_mode=local.config.recovery_mode_enabled,
        disk_path=str(directory),
        disk_free_bytes=disk.free_bytes if disk is not None else 0,
        disk_total_bytes=disk.total_bytes if disk is not None else 0,
        config_version=cluster_config.version,
        needs_restart=cluster_config.needs_restart,
        under_pressure=storage.full,
        # Rounded, because hubs forward every report that changes.
        room_bytes=storage.space.room_bytes // MIB * MIB if storage.full else 0,
        damaged=sorted(str(log.partition) for log in storage.scrubber.damaged())[:DAMAGED_MAX],
        records_gone=[f"{name}: {offsets}" for name, offsets in storage.lost.records_gone.items()][
            :DAMAGED_MAX
        ],
        failed=[each.text for each in failures],
        failed_fields=[(each.partition, each.errno) for each in failures],
        set_aside=sorted(log.name for log in storage.set_aside.logs)[:DAMAGED_MAX],
        clock_jump_s=local.clock.jump_ms // 1000,
        certificates=local.tls.expiry_warnings(),
    )


def with_replication(report: Report, groups: GroupManager) -> Report:
    """Add the incomplete replicas on this broker, and the stalled followers of the partitions that it leads."""
    replicas = (group for group in groups.refill.incomplete() if not _is_being_added(groups, group))
    incomplete = sorted(replicas, key=lambda group: group.group_id)[:REFILLING_MAX]
    stalls = groups.stalls.current
    return replace(
        report,
        refilling=[group.group_id for group in incomplete],
        unverified=[group.group_id for group in incomplete if not group.core.lost_log],
        stalled=[_describe(stall) for stall in stalls[:STALLED_MAX]],
        stalled_count=len(stalls),
    )


def _is_being_added(groups: GroupManager, group: RecoveringGroup) -> bool:
    """Return whether the replica is new, and not yet expected to vote."""
    if not group.store.is_added:
        return False
    assignment = groups.assignment(group.log)
    if assignment is None:
        return not group.core.is_voter
    return bool(assignment.previous) and (group.node in assignment.replicas) != (
        group.node in assignment.previous
    )


def _describe(stall: Stall) -> str:
    # The duration is left out: `rpk cluster health --watch` prints every change.
    name = f"{KAFKA_NAMESPACE}/{stall.partition}"
    if stall.log_id == CONTROLLER_LOG_ID:
        name = "/".join(map(str, CONTROLLER_PARTITION))
    return f"{name} on node {stall.follower} at offset {stall.offset}: {stall.cause[:CAUSE_LENGTH_MAX]}"
