"""The local broker's internal state, for tools and debug bundles."""

from starlette.requests import Request

from engine.admin.errors import ApiError
from engine.admin.listings import Listings
from engine.admin.query import number
from engine.admin.routes.brokers import broker_json
from engine.admin.routing import Routes
from engine.admin.services.internals import Internals
from engine.admin.services.state import ClusterView

routes = Routes()


@routes.add("GET", "/v1/cluster_view")
async def cluster_view(state: ClusterView, internals: Internals) -> object:
    """List the brokers with the metadata version that this broker has applied."""
    await state.refresh_disk_usage()
    brokers = [broker_json(state, each) for each in state.brokers()]
    return {"version": internals.controller_log().last_applied_offset, "brokers": brokers}


@routes.add("GET", "/v1/raft/recovery/status")
async def recovery_status(internals: Internals) -> object:
    """Report how far followers lag behind the partitions that this broker leads."""
    return internals.recovery()._asdict()


@routes.add("GET", "/v1/debug/controller_status")
async def controller_status(internals: Internals) -> object:
    """Report the offsets of this broker's controller log."""
    return internals.controller_log()._asdict()


@routes.add("GET", "/v1/debug/is_node_isolated")
async def is_isolated(internals: Internals) -> object:
    """Report whether this broker has lost contact with all other brokers."""
    return internals.isolated()


@routes.add("GET", "/v1/debug/partition_leaders_table")
async def leaders(state: ClusterView, listings: Listings) -> object:
    """List the leader of every partition, as known to this broker."""
    return await listings.array(
        state.partitions(),
        lambda each: {
            "ns": each.namespace,
            "topic": each.topic,
            "partition_id": each.partition,
            "leader": each.leader,
            "partition_revision": each.group,
        },
    )


@routes.add("GET", "/v1/debug/storage/disk_stat/data")
async def disk_stat(state: ClusterView) -> object:
    """Report the total and free space of the data directory's file system."""
    await state.refresh_disk_usage()
    disk = state.disk()
    if disk is None:
        raise ApiError(503, "Cannot read the disk usage of the data directory")
    return {"total_bytes": disk.total_bytes, "free_bytes": disk.free_bytes}


@routes.add("GET", "/v1/cloud_storage/status/{topic}/{partition}")
async def storage_status(request: Request, state: ClusterView, internals: Internals) -> object:
    """Report a partition's size and offsets on local disk and in tiered storage."""
    topic, partition = request.path_params["topic"], number(request, "partition", "partition")
    if state.partition(topic, partition) is None:
        raise ApiError(404, f"Could not find ntp: kafka/{topic[:249]}/{partition}")
    log = internals.local_log(topic, partition)
    if log is None:
        raise ApiError(503, "This broker has no replica of the partition: send the request to one that does")
    archive = await internals.archive(topic, partition)
    total_bytes = archive.size_bytes
    if total_bytes is not None and archive.mode != "cloud":
        # Records that are in both tiers count once. The bucket's copy of a compacted log can be the larger one.
        total_bytes = max(total_bytes, log.size_bytes + archive.remote_only_bytes)
    status: dict[str, object] = {
        "cloud_storage_mode": archive.mode,
        "total_log_size_bytes": total_bytes,
        "cloud_log_size_bytes": archive.size_bytes,
        "local_log_size_bytes": log.size_bytes,
        "cloud_log_segment_count": None if archive.size_bytes is None else archive.segments,
        "local_log_segment_count": log.segments,
        "ms_since_last_segment_upload": archive.since_segment_ms,
        "ms_since_last_manifest_upload": archive.since_manifest_ms,
        "metadata_update_pending": archive.is_behind,
    }
    if log.end_offset > log.start_offset:
        status["local_log_start_offset"] = log.start_offset
        status["local_log_last_offset"] = log.end_offset - 1
    if archive.end_offset > archive.start_offset:
        status["cloud_log_start_offset"] = archive.start_offset
        status["cloud_log_last_offset"] = archive.end_offset - 1
    return {name: value for name, value in status.items() if value is not None}


@routes.add("GET", "/v1/cloud_storage/topic_recovery")
async def topic_recovery() -> object:
    """Always report `inactive`; served for Redpanda's tools."""
    return {"state": "inactive"}


@routes.add("GET", "/v1/cloud_storage/lifecycle")
async def lifecycle_markers() -> object:
    """Always report no lifecycle markers; served for Redpanda's tools."""
    return {"markers": []}


@routes.add("GET", "/v1/transactions")
async def transactions() -> object:
    """Always return an empty list; use the Kafka API to list transactions."""
    return []
