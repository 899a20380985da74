"""Reports logs whose retention or compaction is held back although nothing fails."""

import logging

from engine.base.clock import Clock, stamp_ms
from engine.base.conditions import Kind
from engine.base.survey import Survey
from engine.storage.log import Log

logger = logging.getLogger(__name__)

AHEAD_MS_MIN = 5 * 60_000
"""A timestamp that is less far in the future delays cleanup too little to report."""
UPLOAD_WAIT_S = 120.0
TRANSFORM_WAIT_S = 120.0

FUTURE_TIMESTAMPS = Kind(
    name="future_timestamps",
    area="retention",
    summary="records with timestamps in the future keep topic {subject} from being cleaned up",
    fix="correct the producer's timestamps, or set message.timestamp.type=LogAppendTime on the topic",
    logger=logger,
    resource="topic",
)
AWAITS_UPLOAD = Kind(
    name="retention_awaits_upload",
    area="retention",
    summary="expired data of topic {subject} stays on disk because it is not uploaded to object storage",
    fix="rpk topic describe-storage {subject} shows the uploads; they need redpanda.remote.write=true on the "
    "topic and a bucket that accepts writes",
    logger=logger,
    resource="topic",
)
AWAITS_TRANSFORM = Kind(
    name="retention_awaits_transform",
    area="retention",
    summary="expired data of topic {subject} stays on disk because a transform has not processed it",
    fix="rpk transform list shows the paused or stopped transform: resume it, correct its code, or delete it",
    logger=logger,
    resource="topic",
)


class HeldBackLogs:
    """The checks that each housekeeping round applies to the logs that it visits. Loop thread only."""

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._timestamps = Survey(FUTURE_TIMESTAMPS)
        self._uploads = Survey(AWAITS_UPLOAD)
        self._transforms = Survey(AWAITS_TRANSFORM)

    def has_future_timestamp(self, log: Log) -> bool:
        """Return whether the checks must see the log in every round, because a timestamp may hold it back."""
        return max(segment.max_timestamp for segment in log.segments) > stamp_ms(self._clock) + AHEAD_MS_MIN

    def check_retention(self, log: Log, expired: int) -> None:
        """Report the log if only a future timestamp keeps the segment after the `expired` oldest ones."""
        retention_ms = log.config.retention_ms
        if retention_ms is None or expired >= len(log.segments):
            return
        segment, now_ms = log.segments[expired], stamp_ms(self._clock)
        ahead_ms = segment.max_timestamp - now_ms
        is_old = now_ms - segment.created_ms > retention_ms
        if ahead_ms > AHEAD_MS_MIN and is_old and segment.next_offset > log.start_offset:
            topic, index = log.partition
            self._timestamps.report(
                topic,
                f"partition {index} has a timestamp {ahead_ms // 60_000} min ahead before offset "
                f"{segment.next_offset}, so retention.ms={retention_ms} deletes neither its segment nor later ones",
                fix=f"{FUTURE_TIMESTAMPS.fix}; to delete the records before that offset now, run "
                f"rpk topic trim-prefix {topic} -p {index} -o {segment.next_offset}",
            )

    def check_compaction(self, log: Log) -> None:
        """Report the log if a future timestamp keeps a sealed segment within the minimum compaction lag."""
        lag_ms = log.config.min_compaction_lag_ms
        if lag_ms <= 0:
            return
        now_ms = stamp_ms(self._clock)
        for segment in log.segments[:-1]:
            ahead_ms = segment.max_timestamp - now_ms
            if ahead_ms > AHEAD_MS_MIN and now_ms - segment.created_ms > lag_ms:
                topic, index = log.partition
                self._timestamps.report(
                    topic,
                    f"partition {index} has a timestamp {ahead_ms // 60_000} min ahead, so "
                    f"min.compaction.lag.ms={lag_ms} stops compaction at offset {segment.base_offset}",
                    fix=f"rpk topic alter-config {topic} --set min.compaction.lag.ms=0, and correct the "
                    "producer's timestamps",
                )
                return

    def awaits_upload(self, log: Log, size_bytes: int) -> None:
        """Note expired segments that are not uploaded, and report them if uploads make no progress."""
        waited_s = self._uploads.unchanged_s(log.log_id, log.archived_offset, self._clock.monotonic())
        if waited_s >= UPLOAD_WAIT_S:
            self._uploads.report(
                log.partition.topic,
                f"partition {log.partition.partition} keeps {size_bytes} expired bytes; its uploads have been "
                f"at offset {log.archived_offset} for {waited_s:.0f} s",
            )

    def awaits_transform(self, log: Log, offset: int, size_bytes: int) -> None:
        """Note expired segments that a transform at `offset` needs, and report them if it makes no progress."""
        waited_s = self._transforms.unchanged_s(log.log_id, offset, self._clock.monotonic())
        if waited_s >= TRANSFORM_WAIT_S:
            self._transforms.report(
                log.partition.topic,
                f"partition {log.partition.partition} keeps {size_bytes} expired bytes; a transform has been "
                f"at offset {offset} for {waited_s:.0f} s",
            )

    def end_round(self) -> None:
        """End the conditions that this round did not find."""
        self._timestamps.end_pass()
        self._uploads.end_pass()
        self._transforms.end_pass()
