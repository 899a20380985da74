"""The conditions of data transforms. One that stops at a failing record needs none: its status has the error."""

import logging
from functools import partial

from engine.base.conditions import RECENT_S, Kind

logger = logging.getLogger(__name__)

_kind = partial(Kind, area="transforms", logger=logger, expires_s=RECENT_S)

RECORDS_FAILING = _kind(
    name="transform_records_failing",
    summary="a transform keeps failing on records of {subject}, which do not reach its output",
    fix="rpk transform logs NAME shows the errors; correct the code or the producer",
    resource="topic",
    after_s=10.0,
    log_level=logging.INFO,
)
INPUT_DELETED = _kind(
    name="transform_input_deleted",
    summary="a transform has stopped, because records of {subject} were deleted before it processed them",
    fix="rpk transform resume NAME continues without them",
    resource="topic",
    after_s=10.0,  # the previous leader may still commit offsets beyond them
)
COMMIT_FAILED = _kind(
    name="transform_commit_failed",
    summary="a broker cannot commit the offsets of transforms, so a restart would transform records again",
    fix="correct the error in the cause; rpk cluster health lists unavailable partitions, internal ones included",
    after_s=20.0,
)
ON_WRITE_REJECTED = _kind(
    name="on_write_rejected",
    summary="the on-write transform of {subject} rejects records",
    fix="correct the producer or the code; rpk transform test shows the code's error for a sample record",
    resource="topic",
)
ON_WRITE_UNAVAILABLE = _kind(
    name="on_write_unavailable",
    summary="writes to {subject} fail because its on-write transform is unavailable",
    fix="correct the error in the cause, or deploy the transform again; producers retry meanwhile",
    resource="topic",
)
