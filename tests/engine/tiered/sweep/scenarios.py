"""The operations that use the bucket. Each arms the bucket for its own requests, keeps working, and ends with `verify`."""

from engine.base.errors import OperatingError
from engine.controller.tables.mounts import FINISHED
from engine.objectstore.names import ManifestName
from engine.tiered.cloud_topics.objects import shared_folder
from engine.tiered.manifest import PartitionManifest, decode_segments
from engine.tiered.recovery.metadata_backup import BackupName
from tests.engine.tiered.sweep.world import TOPIC, World, expect
from tests.support.fakes.failing_bucket import Fault

TIERED = {"redpanda.remote.write": "true", "redpanda.remote.read": "true", "segment.bytes": "200"}
"""One record per segment."""
REMOTE = TIERED | {"retention.local.target.bytes": "1"}
NO_BACKUPS = {"enable_cluster_metadata_upload_loop": False}
SCRUBBING = {"cloud_storage_enable_scrubbing": True}
"""Off elsewhere: a real scrub comes hours later, so nothing else may depend on it."""
RECOVERY = ("redpanda.remote.recovery", "true")
SETTLE_S = 4.0
"""Longer than the intervals of housekeeping and of metadata backups."""


async def begin(world: World, configs: dict[str, str], records: int, **properties: object) -> None:
    await world.new_cluster(**NO_BACKUPS | properties)
    await world.create(configs)
    if records:
        await world.produce(records)
        await world.uploaded()


async def verify(world: World, *, whole_cluster: bool = False) -> None:
    """Compare with the model after a restart, and in a new cluster that has only the bucket."""
    await world.end_faults()
    await world.pause(SETTLE_S)
    await world.uploaded()
    before_restart = dict(world.bucket.objects)
    await world.restart()
    await world.check()
    world.lose_clusters()
    world.bucket.objects = before_restart  # a restart rewrites some objects, which would hide their faults
    source = world.broker.controller.cluster_uuid
    await world.new_cluster(**NO_BACKUPS)
    await (world.restore(str(source)) if whole_cluster else world.create_from_bucket(*RECOVERY))
    await world.check()


def manifest(world: World) -> PartitionManifest:
    controller = world.broker.controller
    topic = controller.topics[TOPIC]
    name = ManifestName.parse(topic.partitions[0].archive.manifest)
    key = topic.remote(controller.cluster_uuid).partition(0).manifest_key(name)
    return PartitionManifest.decode(world.bucket.objects[key], name)


async def no_orphans(world: World) -> None:
    """Wait until the partition has one manifest, and only the segments that it lists."""

    async def check() -> None:
        current, objects = manifest(world), world.bucket.objects
        partition, segments = current.partition, list(current.segments)
        for spillover in current.spillovers:
            segments += decode_segments(objects[partition.spillover_key(spillover.name)], spillover.name)
        listed = tuple(partition.segment_key(each.name) for each in segments)
        orphans = [
            key for key in objects if key.startswith(partition.segments_folder) and not key.startswith(listed)
        ]
        orphans += [key for key in objects if ManifestName.parse(key.rpartition("/")[2])][1:]
        if orphans:
            raise OperatingError(f"orphans remain: {orphans}")

    await world.end_faults()
    await world.retry(check)


async def upload(world: World) -> None:
    await begin(world, REMOTE, 0, **SCRUBBING)
    world.bucket.is_armed = True
    for _ in range(2):
        await world.produce()
        await world.pause(2)
    await world.uploaded()
    await no_orphans(world)
    await verify(world)


async def topic_changes(world: World) -> None:
    await begin(world, REMOTE | {"retention.ms": "-1"}, 1)
    world.bucket.is_armed = True
    await world.add_partition()
    for retention_ms in ("86400000", "-1"):
        await world.pause(3)
        await world.configure("retention.ms", retention_ms)
    await world.produce(1, 1)
    await world.pause(1)
    await verify(world)


async def merge(world: World) -> None:
    await begin(world, TIERED, 1, cloud_storage_segment_size_target=600, **SCRUBBING)
    await world.produce()
    await world.uploaded()
    world.bucket.is_armed = True
    await world.until(lambda: len(manifest(world).segments) == 1, "the merge")
    await world.pause(3)
    await world.end_faults()
    await world.produce()
    await world.uploaded()
    await no_orphans(world)
    await verify(world)


async def compaction(world: World) -> None:
    await begin(world, TIERED | {"cleanup.policy": "compact", "min.cleanable.dirty.ratio": "0.01"}, 3)
    first = manifest(world).segments[0]
    world.bucket.is_armed = True
    await world.produce()
    await world.until(lambda: first not in manifest(world).segments, "the compacted segment is replaced")
    await verify(world)


async def retention(world: World) -> None:
    await begin(world, REMOTE, 4, **SCRUBBING)
    world.bucket.is_armed = True
    await world.produce()
    await world.until(lambda: manifest(world).spillovers, "a spillover manifest")
    await world.configure("retention.bytes", "300")
    await world.until(lambda: manifest(world).start_offset >= 3, "retention")
    world.model.drop_below(3)
    await world.pause(3)
    await no_orphans(world)
    await verify(world)


async def trim(world: World) -> None:
    await begin(world, REMOTE | {"segment.bytes": "1000"}, 4)
    world.bucket.is_armed = True
    for offset in (1, 2):
        await world.trim(offset)
    await world.until(lambda: manifest(world).start_offset == 2, "the trim")
    if world.bucket.fault is Fault.NO_RESPONSE:
        await no_orphans(world)  # without a scrub, since the leader knows its own attempts
    await verify(world)


async def deletion(world: World) -> None:
    await begin(world, REMOTE, 2)
    revision = world.broker.controller.topics[TOPIC].topic_id.hex
    world.bucket.is_armed = True
    await world.delete()
    await world.end_faults()
    await world.create(REMOTE)
    await world.produce()
    await verify(world)
    left = {key.rpartition("/")[2] for key in world.bucket.objects if revision in key}
    if world.bucket.fault is Fault.LATE:
        left.discard("owner.1")  # the record of the deletion itself, if it arrives after the purge
    expect("objects of the deleted topic", left, set())


async def remote_read(world: World) -> None:
    await begin(world, REMOTE, 5)
    await world.until(lambda: world.partition().log.local_start_offset >= 4, "local retention")
    world.bucket.is_armed = True
    await world.check()
    await world.end_faults()
    await world.produce()
    await verify(world)


async def read_replica(world: World) -> None:
    await begin(world, REMOTE, 1)
    source, replica = world.broker, await world.new_cluster(**NO_BACKUPS)
    world.bucket.is_armed = True
    await world.create_from_bucket("redpanda.remote.readreplica", "bucket")
    world.broker = source
    for _ in range(2):
        await world.produce()
        await world.pause(1)
    world.broker = replica
    await world.until(lambda: world.partition().high_watermark == 3, "the replica has all records")
    await world.check_records()
    world.broker = source
    await verify(world)


async def backup(world: World) -> None:
    await begin(world, REMOTE, 3, enable_cluster_metadata_upload_loop=True)
    for number in range(8):
        if number == 5:
            await world.end_faults()
        world.bucket.is_armed = number in {3, 4}
        await world.commit(number % 3)
        await world.configure("max.message.bytes", str(10_000 + number))
        await world.pause(2)
    await verify(world, whole_cluster=True)
    objects = world.bucket.objects
    complete = {name.state_key for name in map(BackupName.parse, objects) if name}
    expect("snapshots", {key for key in objects if key.endswith("/controller.snapshot")}, complete)


async def cluster_restore(world: World) -> None:
    await begin(world, TIERED | {"cleanup.policy": "compact"}, 2, enable_cluster_metadata_upload_loop=True)
    await world.commit(1)
    await world.pause(SETTLE_S)
    world.lose_clusters()
    await world.new_cluster()
    world.bucket.is_armed = True
    await world.restore()
    await world.check()
    await world.produce()
    await verify(world, whole_cluster=True)


async def topic_recovery(world: World) -> None:
    """Another cluster recovers the topic and deletes it, which returns it to the first."""
    await begin(world, REMOTE, 2)
    first = world.broker
    await world.new_cluster(**NO_BACKUPS, cloud_storage_topic_purge_grace_period_ms=1000)
    world.bucket.is_armed = True
    await world.create_from_bucket(*RECOVERY)
    await world.check()
    await world.delete()
    await world.end_faults()
    world.broker = first
    await world.produce()
    await verify(world)


async def recovery_with_locks(world: World) -> None:
    world.bucket.has_conditional_writes = False
    await topic_recovery(world)


async def mount(world: World) -> None:
    async def finish(number: int) -> None:
        await world.until(
            lambda: world.broker.controller.state.mounts.by_id[number].state == FINISHED, "the mount ends"
        )

    await begin(world, REMOTE, 2, enable_cluster_metadata_upload_loop=True)
    world.bucket.is_armed = True
    await finish(await world.retry(lambda: world.broker.tiered.mounting.unmount([TOPIC])))
    await finish(await world.retry(lambda: world.broker.tiered.mounting.mount([(TOPIC, "")])))
    await world.produce()
    await verify(world, whole_cluster=True)
    expect("mountable topics", await world.retry(world.broker.tiered.mounting.mountable), [])


async def cloud_topic(world: World) -> None:
    await begin(
        world,
        {"redpanda.storage.mode": "cloud"},
        0,
        cloud_topics_enabled=True,
        cloud_topics_reconciliation_max_interval=1000,
        cloud_topics_short_term_gc_minimum_object_age=4000,
    )
    world.bucket.is_armed = True
    await world.produce(2)
    await world.check()
    folder = shared_folder(world.broker.controller.cluster_uuid)
    await world.until(
        lambda: not any(key.startswith(folder) for key in world.bucket.objects), "garbage collection"
    )
    await verify(world)


SCENARIOS = (
    upload,
    topic_changes,
    merge,
    compaction,
    retention,
    trim,
    deletion,
    remote_read,
    read_replica,
    backup,
    cluster_restore,
    topic_recovery,
    recovery_with_locks,
    mount,
    cloud_topic,
)
