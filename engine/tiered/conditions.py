"""The conditions of tiered storage that its own report (`engine.tiered.health`) does not cover."""

import logging
from functools import partial

from engine.base.conditions import RECENT_S, Kind

logger = logging.getLogger(__name__)

_kind = partial(Kind, area="tiered storage", logger=logger, expires_s=RECENT_S)
_CHECK_BUCKET = "check that the bucket is reachable and that the brokers' credentials may"

BUCKET_UNAVAILABLE = _kind(
    name="bucket_unavailable",
    summary="a broker cannot open its bucket, so it uploads nothing and reads no archived records",
    fix="mount the bucket's directory, or correct the cloud_storage property that the cause names; the broker keeps trying",
    log_level=logging.ERROR,
)
ARCHIVE_AHEAD = _kind(
    name="archive_ahead",
    summary="the bucket has records of {subject} that its brokers have lost; new records replace them at their offsets",
    fix="produce the lost records again if you need them; their objects stay in the bucket, but are not served",
    resource="topic",
    expires_s=600.0,
    log_level=logging.ERROR,
)
READ_REPLICA_STALE = _kind(
    name="read_replica_stale",
    summary="the read replica {subject} cannot sync with its source bucket",
    fix=f"{_CHECK_BUCKET} read and list it, and that the source topic still exists",
    resource="topic",
)
REHYDRATION_FAILED = _kind(
    name="rehydration_failed",
    summary="a replica of {subject} is unavailable until its records are downloaded from object storage",
    fix=f"correct the error in the cause; if it is the bucket's, {_CHECK_BUCKET} read it; restore or delete a corrupt object",
    resource="topic",
    after_s=10.0,
    expires_s=70.0,
)
REHYDRATION_SKIPPED = _kind(
    name="rehydration_skipped",
    summary="the download of {subject} from object storage skipped records whose object is lost",
    fix="produce their keys again, including deletions; once every partition is served, restore the topic's "
    "cleanup.policy, then its retention",
    resource="topic",
    expires_s=24 * 3600.0,
    log_level=logging.ERROR,
)
BACKUP_FAILED = _kind(
    name="metadata_backup_failed",
    summary="a broker cannot back up the cluster metadata to object storage",
    fix=f"{_CHECK_BUCKET} write to it; until then, a cluster restore would use an older backup",
)
PURGE_FAILED = _kind(
    name="purge_failed",
    summary="a broker cannot purge the objects of the deleted topic {subject}",
    fix=f"{_CHECK_BUCKET} list and delete objects; the purge is retried",
    resource="topic",
)
ARCHIVE_NOT_RETURNED = _kind(
    name="archive_not_returned",
    summary="archived records of {subject} were lost, or mixed with new ones, while another cluster owned the topic",
    fix="those offsets are no longer served: produce their keys again, and rehearse recoveries on a copy of the bucket",
    resource="topic",
    expires_s=24 * 3600.0,
    log_level=logging.ERROR,
)
OBJECTS_MISSING = _kind(
    name="tiered_objects_missing",
    summary="objects of {subject} are missing from the bucket",
    fix="remove any lifecycle rule that expires the bucket's objects, and restore them from a backup or an earlier "
    "version, or delete the lost range with rpk topic trim-prefix; the bucket is checked again within a day",
    resource="topic",
    critical=True,
    expires_s=25 * 3600.0,  # until the next daily scrub
    log_level=logging.ERROR,
)
