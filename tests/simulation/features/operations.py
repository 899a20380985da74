"""The operations. Each changes the cluster, and records in the model what the manual allows it to remove."""

import asyncio
from contextlib import asynccontextmanager
from math import inf

from engine.tiered.recovery.backup_uploader import CHANGE_INTERVAL_S
from engine.wire.api_keys import ApiKey
from tests.simulation.features import readers
from tests.simulation.features.brokers import Unavailable
from tests.simulation.features.cluster import INTERVALS, eventually, until
from tests.simulation.features.configs import (
    COMPACTION,
    LOCAL_RETENTION,
    MODES,
    TIERED_MODES,
    TIERING,
    tuning,
)
from tests.simulation.features.model import TOPIC, Partition
from tests.simulation.features.writer import STORED_BYTES_MAX

ARCHIVED_MODES = (*TIERED_MODES, "cloud")
UPLOAD_INTERVAL = "cloud_storage_segment_max_upload_interval_sec"
TIERING_CONFIGS = {name for configs in TIERING for name in configs}
RESTORE = "/v1/cloud_storage/automated_recovery"
RECOVERY = {"redpanda.remote.recovery": "true"}
OPERATIONS = {}
"""Each operation's function, storage modes and weight."""


def operation(modes=MODES, weight=1):
    def register(function):
        OPERATIONS[function.__name__] = function, modes, weight
        return function

    return register


@operation()
async def tune(run):
    await run.alter(tuning(run.random))


@operation()
async def replace_configs(run):
    """Send AlterConfigs as a client does that knows nothing of tiered storage."""
    configs = {name: value for name, value in run.configs.items() if name not in TIERING_CONFIGS}
    await run.cluster.alter(TOPIC, configs | {"retention.ms": 86_400_000}, api=ApiKey.ALTER_CONFIGS)


@operation()
async def trim(run):
    partition = run.random.choice(run.topic.partitions)
    end = partition.stable_end
    partition.trimmed_below = min(end, run.random.randint(partition.trimmed_below, end + end // 4))
    topics = [
        {
            "name": TOPIC,
            "partitions": [{"partition_index": partition.index, "offset": partition.trimmed_below}],
        }
    ]
    await run.cluster.call(
        ApiKey.DELETE_RECORDS, 1, to=(TOPIC, partition.index), topics=topics, timeout_ms=10_000
    )


@operation()
async def retention(run):
    name, limit = run.random.choice(("retention.bytes", "retention.ms")), 4000
    await run.alter({name: limit})
    await run.linger(12)
    await run.alter({name: -1})
    for partition in run.topic.partitions:
        records = list(partition.records.values())
        if name == "retention.bytes":
            kept = records[-(limit // STORED_BYTES_MAX) :]
        else:
            kept = [each for each in records if each.timestamp >= run.environment.clock.wall_ms() - limit]
        partition.expired_below = max(partition.expired_below, kept[0].offset if kept else partition.end)


@operation()
async def stop_transform(run):
    """Remove records while the transform is paused."""
    has_transform = "transform" in run.features
    if has_transform:
        await readers.set_transform_paused(run, paused=True)
    await run.linger()
    await run.random.choice((retention, retention, trim))(run)
    if has_transform:
        await readers.set_transform_paused(run, paused=False)


@operation(TIERED_MODES)
async def local_retention(run):
    await run.alter({run.random.choice(LOCAL_RETENTION): run.random.choice((1, 3000))})
    await run.linger()


@operation(tuple(mode for mode in MODES if mode != "cloud"))
async def cleanup_policy(run):
    policies = [COMPACTION, {"cleanup.policy": "delete"}]
    for configs in reversed(policies) if "compacted" in run.mode else policies:
        await run.alter(configs)
        await run.linger()


@operation(TIERED_MODES)
async def pause_uploads(run):
    await run.alter({"remote.log.copy.disable": "true"})
    await run.linger()
    await run.check(["committed"])
    await run.alter({"remote.log.copy.disable": "false"})


@operation(TIERED_MODES, weight=2)
async def pause_tiering(run):
    name = run.random.choice(sorted(TIERING_CONFIGS & run.configs.keys()))
    enabled = run.configs[name]
    for _ in range(run.random.randint(1, 3)):
        await run.alter({name: "local" if enabled == "tiered" else "false"})
        await run.linger(2)
        await run.check([run.random.choice(["committed", *sorted(run.features & {"share_group"})])])
        await run.alter({name: enabled})


@operation(ARCHIVED_MODES)
async def pause_object_storage(run):
    """Switch object storage off, with or without a restart. Tables need it, so they are switched off too."""
    switches = ("cloud_storage_enabled", "iceberg_enabled")
    await run.cluster.set_properties(dict.fromkeys(switches, False))
    await run.cluster.propagate()
    if run.random.random() < 0.5:
        await kill_all(run)
    await run.linger()
    await run.check(["backlog"])
    await run.cluster.set_properties(dict.fromkeys(switches, True))
    await run.cluster.propagate()
    for partition in run.topic.partitions:
        partition.table_enabled_at = partition.end


@operation()
async def pause_service(run):
    name = run.random.choice(
        ["iceberg_enabled", "data_transforms_enabled"][: 1 if "masking" in run.features else 2]
    )
    await run.cluster.set_property(name, False)
    await run.linger()
    await run.cluster.set_property(name, True)
    await run.cluster.propagate()
    if name == "iceberg_enabled":
        for partition in run.topic.partitions:
            partition.table_enabled_at = partition.end


@operation()
async def add_partition(run):
    index = len(run.topic.partitions)
    topics = [{"name": TOPIC, "count": index + 1, "assignments": None}]
    await run.cluster.call(ApiKey.CREATE_PARTITIONS, 2, topics=topics, timeout_ms=10_000)
    run.topic.partitions.append(Partition(index))
    await run.writer.write(index)


async def _moves_finished(run):
    await until(
        lambda: not any(each.previous for each in run.cluster.metadata.topics[TOPIC].partitions),
        "a move does not finish",
    )


@operation()
async def move(run):
    """Shrink to one replica, move that, and grow again, so that every replica is rebuilt."""
    await run.alter({"min.insync.replicas": 1})
    await run.cluster.alter(TOPIC, {"replication.factor": 1})
    await _moves_finished(run)
    partitions = [
        {"partition_index": each.index, "replicas": [run.random.choice(list(run.cluster.brokers))]}
        for each in run.topic.partitions
    ]
    await run.cluster.call(
        ApiKey.ALTER_PARTITION_REASSIGNMENTS, 0, topics=[{"name": TOPIC, "partitions": partitions}]
    )
    await _moves_finished(run)
    await run.check(["committed"])
    await run.cluster.alter(TOPIC, {"replication.factor": 3})
    await _moves_finished(run)


@operation()
async def replace_broker(run):
    cluster = run.cluster
    node = run.random.choice(list(cluster.brokers))
    await cluster.start([max(cluster.brokers) + 1])
    await _decommission(cluster, node)
    cluster.brokers.pop(node).kill()


async def _decommission(cluster, node):
    async def attempt():
        if node in cluster.metadata.brokers:
            await cluster.controller().http("PUT", f"/v1/brokers/{node}/decommission")

    await eventually(attempt)
    await until(lambda: node not in cluster.metadata.brokers, f"broker {node} is not removed")


@operation()
async def kill_all(run):
    run.cluster.kill()
    await run.cluster.start(list(run.cluster.brokers))


@operation()
async def recreate(run):
    async with run.detached():
        await run.cluster.delete(TOPIC)
        await run.linger(2)
        await run.create_topic()
    await run.fill()


@operation(("tiered",), weight=3)
async def unmount(run):
    cluster, topic = run.cluster, {"topic": TOPIC}
    async with run.detached():
        await cluster.http("POST", "/v1/topics/unmount", {"topics": [topic]})
        await until(lambda: TOPIC not in cluster.metadata.topics, "the unmount does not finish")
        await run.linger()
        await run.check(run.features & {"table"})
        await cluster.http("POST", "/v1/topics/mount", {"topics": [{"source_topic_reference": topic}]})
        await until(lambda: TOPIC in cluster.metadata.topics, "the mount does not finish")


async def upload_everything(run):
    """Wait until the bucket alone has the whole topic. The producers must be stopped."""

    async def attempt():
        for partition in run.topic.partitions:
            status = await run.cluster.leader(TOPIC, partition.index).http(
                "GET", f"/v1/cloud_storage/status/{TOPIC}/{partition.index}"
            )
            if status["metadata_update_pending"] or status.get("cloud_log_last_offset", -1) < status.get(
                "local_log_last_offset", -1
            ):
                raise Unavailable(f"the upload does not finish: {status}")

    def is_in_segments():
        """The status of a cloud topic also counts its shared objects, which a recovery does not read."""
        replicas = (
            run.cluster.leader(TOPIC, each.index).cluster.partitions.served(TOPIC)[each.index]
            for each in run.topic.partitions
        )
        return all(
            max(each.log.archived_offset, each.log.start_offset) >= each.log.end_offset for each in replicas
        )

    await run.cluster.set_property(UPLOAD_INTERVAL, 1)
    await run.check(["committed"])  # it waits for the last transaction's markers
    await eventually(attempt)
    await until(is_in_segments, "shared objects are not rewritten")
    await run.cluster.set_property(UPLOAD_INTERVAL, INTERVALS[UPLOAD_INTERVAL])


@asynccontextmanager
async def _deleted_for_recovery(run):
    """Delete the topic once the bucket has all of it, and yield its name there. The caller recovers it."""
    deletions, metadata = ("redpanda.remote.delete", "redpanda.iceberg.delete"), run.cluster.metadata
    remote = metadata.topics[TOPIC].remote(metadata.cluster_uuid)
    async with run.detached():
        await run.alter(dict.fromkeys(deletions, "false"))
        await upload_everything(run)
        await run.cluster.delete(TOPIC)
        yield remote
        await run.alter(dict.fromkeys(deletions, "true"))
        run.topic.keeps_table = True


@operation(ARCHIVED_MODES)
async def recover(run):
    async with _deleted_for_recovery(run):
        await run.cluster.create(TOPIC, RECOVERY, -1)


async def unsafe_recover(cluster, dead):
    """Recover the topic's partitions that have a replica on one of the `dead` brokers."""
    lost = [
        {"ntp": {"ns": "kafka", "topic": TOPIC, "partition": each.index}}
        for each in cluster.metadata.topics[TOPIC].partitions
        if set(dead) & set(each.holders)
    ]
    request = {"dead_nodes": dead, "partitions_to_force_recover": lost}
    await cluster.http("POST", "/v1/partitions/force_recover_from_nodes", request)


@operation(("tiered_compacted", "newly_compacted"), weight=2)
async def lose_majority(run):
    """Run `unsafe-recover` during a download. The topic has two replicas, so that no other loses its majority."""
    cluster, bucket = run.cluster, run.environment.bucket
    async with _deleted_for_recovery(run) as remote:
        folder = remote.partition(0).segments_folder
        stall = run.random.choice([folder, *sorted(key for key in bucket.objects if key.startswith(folder))])
        bucket.fail(stall, inf)
        await cluster.create(TOPIC, RECOVERY, -1, replicas=2)
        await cluster.start([max(cluster.brokers) + 1])
        await run.linger()
        await _moves_finished(run)
        node = run.random.choice(cluster.metadata.topics[TOPIC].partitions[0].replicas)
        cluster.brokers.pop(node).kill()
        bucket.fail(stall, run.random.uniform(0, 30))
        await unsafe_recover(cluster, [node])
        await _decommission(cluster, node)
        await _moves_finished(run)
        await cluster.alter(TOPIC, {"replication.factor": 3})
        await _moves_finished(run)


@operation(ARCHIVED_MODES)
async def restore(run):
    """Lose the cluster once the bucket has everything, and continue in a restored one."""
    async with run.detached():
        await upload_everything(run)
        await asyncio.sleep(2 * CHANGE_INTERVAL_S)
        source = {"cluster_uuid_override": str(run.cluster.metadata.cluster_uuid)}
        run.cluster.kill()
        run.cluster = await run.new_cluster(3)
        await run.cluster.http("POST", RESTORE, source)

        async def finished():
            if (status := await run.cluster.http("GET", RESTORE))["state"] != "inactive":
                raise Unavailable(f"the restore does not finish: {status}")

        await eventually(finished)
        run.topic.keeps_table = True


async def _local_starts(run):
    return [
        await run.cluster.list_offset(TOPIC, each.index, readers.EARLIEST_LOCAL)
        for each in run.topic.partitions
    ]


async def _read_elsewhere(run, configs):
    """Create the topic from the bucket in a second cluster, read it, and delete it."""
    archived = await _local_starts(run)
    other = await run.new_cluster(1)
    await other.create(TOPIC, configs, -1)
    for partition, end in zip(run.topic.partitions, archived, strict=True):
        if end > partition.retained_from or partition.index < len(other.metadata.topics[TOPIC].partitions):
            await readers.other_cluster(run, other, partition, end)
    await run.linger()
    await other.delete(TOPIC)
    await until(
        lambda: not other.metadata.state.purges.by_id, "the second cluster does not release the topic"
    )
    other.kill()


@operation(ARCHIVED_MODES)
async def read_replica(run):
    await _read_elsewhere(run, {"redpanda.remote.readreplica": run.environment.bucket_url})


@operation(ARCHIVED_MODES, weight=2)
async def drill(run):
    # A pending drop spares a table to which another cluster has written meanwhile.
    run.topic.inherits_table |= readers.table_rows(run)[1] > 0
    starts = await _local_starts(run)
    await _read_elsewhere(run, RECOVERY)
    for partition, start in zip(run.topic.partitions, starts, strict=True):
        partition.drilled.update(range(start, partition.end))
    run.topic.keeps_table = True
