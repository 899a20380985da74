"""Keeps a topic's manifest in the bucket equal to its metadata."""

from engine.objectstore.errors import ObjectMissing
from engine.tiered.upload.ownership import check_owner
from engine.tiered.upload.state import Job


async def upload_topic_manifest(job: Job) -> None:
    """Write the topic manifest if it has changed, or if housekeeping finds another version in the bucket.

    Its key is reused, so a write that seemed to fail, also by an earlier leader, may replace a later one.
    """
    archive, manifest, settings = job.archive, job.led.topic, job.context.settings()
    if manifest is None:
        return
    key, data, timeout_s = manifest.topic.manifest_key, manifest.encode(), settings.manifest_timeout_s
    if data == archive.topic:
        if job.context.clock.monotonic() < archive.topic_checked_s + settings.housekeeping_s:
            return
        try:
            is_current = await job.store.get(key, timeout_s=timeout_s) == data
        except ObjectMissing:
            is_current = True  # the topic may have been purged, and must not reappear
        if is_current:
            archive.topic_checked_s = job.context.clock.monotonic()
            return
    if archive.topic:
        await check_owner(job)
    await job.store.put(key, data, timeout_s=timeout_s)
    archive.topic, archive.topic_checked_s = data, job.context.clock.monotonic()
