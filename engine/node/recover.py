"""``--recover plan|apply|replace``: rebuilds a stopped broker's cluster metadata after the loss of the
controller log.

`plan` is a dry run, and `apply` writes a new controller log. `replace` does so even if the local log is
intact, for a cluster that has no majority because the other brokers lost theirs. Each prints one JSON object,
which `rpk redpanda recover` displays. With `--recover-snapshot` or `--recover-topic`, the same modes run
`recover_snapshot` or `recover_topic`.

The new log starts above every offset and term that an earlier log can have reached. Raft therefore treats an
earlier log on another broker as outdated, like any log that ends before the leader's start, and replaces it.
"""

import asyncio
import json
import sys
from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from engine.base.clock import SystemClock
from engine.base.errors import OperatingError
from engine.base.exit_codes import ExitCode
from engine.base.paths import is_directory
from engine.base.startup import StartFailed
from engine.config.node_config import NodeConfig
from engine.controller.errors import ControllerError
from engine.controller.local_partitions import CONTROLLER_PARTITION, ControllerLog, open_controller_log
from engine.controller.members.membership import Membership, MembershipFile
from engine.controller.tables.recover import Recovery, recover
from engine.controller.tables.snapshot import parts_of
from engine.controller.tables.state import CODEC, ClusterState
from engine.controller.tables.state_copy import read_copy
from engine.model.ids import NodeId, TopicPartition, substitute_topic_id
from engine.model.topic_name import STATE_TOPICS, topic_name_error
from engine.node.arguments import Arguments
from engine.node.config_cache import read_cache
from engine.node.node_file import load_node_file
from engine.node.offline import exclusive, open_storage
from engine.node.recover_snapshot import prepare_snapshot, restored_shards
from engine.node.recover_topic import find_sources, import_logs, missing_partitions, was_set_aside
from engine.node.shards.directories import listing_errors
from engine.node.shards.plan import shard_config
from engine.partition.manager import CONTROLLER_LOG_ID
from engine.raft.durable_records import load
from engine.raft.log_start import initial_state
from engine.raft.membership import Configuration
from engine.storage import layout
from engine.storage.disk import Disk, HostDisk
from engine.storage.errors import StorageError
from engine.storage.recovery.scan import WalFiles, scan_directories

PLAN, REPLACE = "plan", "replace"
TERM_EPOCH_S = 1_577_836_800
"""The Unix time of 2020. A recovered log's first term is the number of seconds since then, to fit in 31 bits."""
RUNNING_TIMEOUT_S = 1.0


@dataclass(frozen=True, slots=True, kw_only=True)
class SurvivingMetadata:
    """The cluster metadata that survives outside the controller log."""

    copy: ClusterState | None
    copy_fault: str | None
    known: Membership | None


def run_recover(arguments: Arguments) -> ExitCode:
    """Run the recovery mode selected by `--recover`. Raises `StartFailed`."""
    config = load_node_file(arguments)
    if arguments.shard is not None:
        config = shard_config(config, arguments.shard, arguments.port_stride)
    try:
        report = asyncio.run(_run(HostDisk(), config, arguments))
    except OperatingError as error:
        raise StartFailed(str(error)) from error
    except OSError as error:
        raise StartFailed(f"{error.filename or config.data_directory}: {error.strerror}") from error
    sys.stdout.write(json.dumps(report) + "\n")
    return ExitCode.OK


async def _run(disk: Disk, config: NodeConfig, arguments: Arguments) -> dict[str, object]:
    directory, dry_run = config.data_directory, arguments.recover == PLAN
    if not is_directory(directory):
        raise StartFailed(f"there is no data directory {directory}")
    if arguments.recover_snapshot:
        return await _snapshot(disk, directory, dry_run=dry_run)
    if arguments.recover_topic is not None:
        return await _import_topic(
            disk, config, arguments.recover_topic, arguments.recover_from, dry_run=dry_run
        )
    without_wal = _topics_without_wal(disk, directory)  # opening the storage creates a write-ahead log
    if dry_run:
        report = _plan(disk, config)
    else:
        with exclusive(directory):
            reason = "the other brokers had lost it" if arguments.recover == REPLACE else None
            report = await _apply(disk, config, replace_reason=reason)
    return report | {"without_wal": sorted(without_wal)}


def _topics_without_wal(disk: Disk, directory: Path) -> set[str]:
    """Return the topics that may lack their latest records, because the shard has no write-ahead log."""
    # Without its checkpoint, a clean-shutdown marker may be about other logs.
    is_clean = all((directory / name).exists() for name in (layout.CLEAN, layout.CHECKPOINT))
    if is_clean or WalFiles(disk, str(directory / layout.WAL_DIRECTORY)).headers:
        return set()
    return {
        log.partition.topic
        for log in scan_directories(disk, str(directory))[0]
        if log.log_id != CONTROLLER_LOG_ID and not was_set_aside(log)
    }


async def _snapshot(disk: Disk, directory: Path, *, dry_run: bool) -> dict[str, object]:
    shards = restored_shards(disk, directory)
    if dry_run:
        without_wal = {topic for path in shards for topic in _topics_without_wal(disk, path)}
    else:
        without_wal = await prepare_snapshot(disk, shards)
    logs = (log for path in shards for log in scan_directories(disk, str(path))[0])
    partitions = {log.partition for log in logs if log.log_id != CONTROLLER_LOG_ID}
    return _files_report(shards, partitions, "known", without_wal)


async def _import_topic(
    disk: Disk, config: NodeConfig, topic: str, directories: Sequence[str], *, dry_run: bool
) -> dict[str, object]:
    target = config.data_directory
    if fault := topic_name_error(topic):
        raise StartFailed(f"cannot import {topic!r}: {fault}")
    surviving = _read_surviving_metadata(disk, target)
    if surviving.known is not None and surviving.known.peers:
        raise StartFailed(
            f"{target} belongs to a cluster of several brokers: import the topic into a temporary one; "
            "see docs/disaster-recovery.md#get-a-topic-back-from-its-files"
        )
    errors = [error for each in directories for error in listing_errors(Path(each))]
    if denied := next((each for each in errors if isinstance(each, PermissionError)), None):
        raise StartFailed(
            f"cannot read {denied.filename}, which may have logs of {topic}: {denied.strerror}; run this as its owner"
        )
    sources = find_sources(disk, directories, topic, target)
    shards = [source.directory for source in sources]
    missing = missing_partitions(disk, sources, topic)
    if dry_run:
        lacks_wal = any(topic in _topics_without_wal(disk, path) for path in shards)
    else:
        with exclusive(target):
            first_log_id = await _prepare_import(disk, target, topic, surviving.copy)
            lacks_wal = await import_logs(disk, sources, target, first_log_id)
            await _apply(disk, config, replace_reason=f"topic {topic} was imported")
    partitions = {log.partition for source in sources for log in source.logs}
    report = _files_report(shards, partitions, "lost", [topic] if lacks_wal else [], missing)
    return report | {"unreadable": [f"{error.filename}: {error.strerror}" for error in errors]}


async def _prepare_import(disk: Disk, directory: Path, topic: str, copy: ClusterState | None) -> int:
    """Set aside the logs of an interrupted import, and return the first unused log id."""
    async with open_storage(disk, directory) as storage:
        log = open_controller_log(storage, SystemClock(), asyncio.get_running_loop())
        state = _replay(log) or copy or ClusterState()
        if topic in state.topics.by_name:
            raise StartFailed(
                f"this broker already has a topic {topic}: start the broker and read it, or delete it to import it again"
            )
        first_log_id = max(state.topics.next_log_id, max([*storage.logs, *storage.lost.ends]) + 1)
        for unclaimed in [each for each in storage.logs.values() if each.partition.topic == topic]:
            await storage.set_aside.take(unclaimed, "a topic of the same name was imported")
    return first_log_id


def _files_report(
    shards: Sequence[Path],
    partitions: Iterable[TopicPartition],
    configs: str,
    without_wal: Iterable[str],
    missing: Sequence[str] = (),
) -> dict[str, object]:
    counts = Counter(partition.topic for partition in partitions)
    return {
        "directories": [str(path) for path in shards],
        "topics": [
            {"name": name, "partitions": count, "configs": configs, "internal": name in STATE_TOPICS}
            for name, count in sorted(counts.items())
        ],
        "missing_partitions": missing,
        "without_wal": sorted(without_wal),
    }


def _plan(disk: Disk, config: NodeConfig) -> dict[str, object]:
    directory = str(config.data_directory)
    found, _ = scan_directories(disk, directory)
    logs = {log.log_id: log.partition for log in found if log.log_id != CONTROLLER_LOG_ID}
    controller = f"{directory}/{layout.log_directory(CONTROLLER_PARTITION, CONTROLLER_LOG_ID)}"
    has_log = any(size and name.endswith(".log") for name, _, size in disk.list_directory(controller))
    surviving = _read_surviving_metadata(disk, config.data_directory)
    return _report(_recovery(config, surviving, logs), surviving, controller_log=has_log)


async def _apply(disk: Disk, config: NodeConfig, *, replace_reason: str | None) -> dict[str, object]:
    """Write a new controller log. An intact one is replaced only with a `replace_reason`."""
    clock, loop = SystemClock(), asyncio.get_running_loop()
    async with open_storage(disk, config.data_directory) as storage:
        surviving = _read_surviving_metadata(disk, config.data_directory)
        await _check_peers_stopped(surviving.known)
        raft_state = load(storage.key_value.items(CONTROLLER_LOG_ID))
        old_log = storage.logs.get(CONTROLLER_LOG_ID)
        if old_log is not None and old_log.end_offset == old_log.start_offset:
            await storage.delete_log(old_log)
        elif old_log is not None:
            intact_state = _replay(open_controller_log(storage, clock, loop))
            if intact_state is not None and replace_reason is None:
                raise StartFailed(
                    f"{old_log.directory} holds intact cluster metadata: there is nothing to recover; start the broker. "
                    "Only if the brokers wait for each other because most of the others have lost theirs: rpk "
                    "redpanda recover --majority-lost"
                )
            surviving = replace(surviving, copy=intact_state or surviving.copy)
            reason = replace_reason if intact_state else "it was damaged"
            await storage.set_aside.take(old_log, f"{reason}, and the cluster's metadata was rebuilt")
        logs = {log_id: log.partition for log_id, log in storage.logs.items() if log_id != CONTROLLER_LOG_ID}
        recovery = _recovery(config, surviving, logs)
        storage.key_value.delete(CONTROLLER_LOG_ID)
        storage.lost.mark_complete(CONTROLLER_LOG_ID)
        records = [CODEC.encode(part) for part in parts_of(recovery.state.snapshot(), CODEC)]
        if surviving.known is None or not surviving.known.peers:
            await open_controller_log(storage, clock, loop).append(records)
        else:
            # Recreate the controller's group with only this broker; the others rejoin it.
            node_id = surviving.known.node_id
            now_ms = clock.wall_ms()
            term = max(now_ms // 1000 - TERM_EPOCH_S, 0 if raft_state is None else raft_state.term + 1)
            end = max(
                0 if old_log is None else old_log.end_offset,
                0 if raft_state is None else raft_state.start.offset,
            )
            log = open_controller_log(storage, clock, loop, leader_epoch=term)
            await log.partition.log.restart_at(max(now_ms, end + 1))
            await log.append(records)
            group = initial_state(log.partition.log, Configuration(voters=(NodeId(node_id),)))
            storage.key_value.replace(CONTROLLER_LOG_ID, group.records())
            single_voter = replace(surviving.known, founders=(node_id,), by_uuid={})
            MembershipFile(disk, config.data_directory).save(single_voter)
    return _report(recovery, surviving, controller_log=False)


async def _check_peers_stopped(known: Membership | None) -> None:
    """Raise `StartFailed` if another broker is running, because it may have or have recovered the metadata."""
    for node_id, (host, port) in sorted(known.peers.items()) if known is not None else ():
        try:
            async with asyncio.timeout(RUNNING_TIMEOUT_S):
                _, writer = await asyncio.open_connection(host, port)
        except OSError:
            continue
        writer.close()
        raise StartFailed(
            f"broker {node_id} runs at {host}:{port}, and sends the cluster's metadata to this one when it starts, if it has "
            "it; if no broker becomes ready, stop all of them first"
        )


def _replay(log: ControllerLog) -> ClusterState | None:
    """Replay a controller log; return None if it is corrupt or empty."""
    state = ClusterState()
    try:
        for _, key, value, _ in log.read(log.start):
            state.replay(CODEC.decode(key, value))
    except StorageError, ControllerError:
        return None
    return None if state == ClusterState() else state


def _read_surviving_metadata(disk: Disk, directory: Path) -> SurvivingMetadata:
    copy, fault = None, None
    try:
        copy = read_copy(disk, directory)
    except (StorageError, ControllerError) as error:
        fault = str(error)
    return SurvivingMetadata(copy=copy, copy_fault=fault, known=MembershipFile(disk, directory).load())


def _recovery(
    config: NodeConfig, surviving: SurvivingMetadata, logs: Mapping[int, TopicPartition]
) -> Recovery:
    known = surviving.known
    node_id = config.node_id if known is None else known.node_id
    return recover(
        surviving.copy,
        logs,
        node_id=0 if node_id is None else node_id,
        cluster_uuid=None if known is None else known.cluster_uuid,
        properties=json.loads(json.dumps(read_cache(config.data_directory) or {})),
        new_uuids={name.topic: substitute_topic_id() for name in logs.values()},
        now_ms=SystemClock().wall_ms(),
    )


def _report(recovery: Recovery, surviving: SurvivingMetadata, *, controller_log: bool) -> dict[str, object]:
    topics = recovery.state.topics.by_name
    return {
        "controller_log": controller_log,
        "copy": surviving.copy is not None,
        "copy_fault": surviving.copy_fault,
        "brokers": [int(node) for node in recovery.state.brokers.by_id],
        "topics": [
            {
                "name": name,
                "partitions": len(topics[name].partitions),
                "configs": "lost" if name in recovery.found else "known",
                "internal": topics[name].internal,
            }
            for name in sorted(topics)
        ],
        "missing_partitions": recovery.missing,
    }
