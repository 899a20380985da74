"""Finds out whether read replicas still follow their source topics. It needs only DESCRIBE on the topic.

A read replica's leader epoch identifies it, so reads of other topics make no request for this.
"""

from typing import TYPE_CHECKING

from rpk.client.deadline import Deadline
from rpk.client.kafka.model import LATEST_TIERED, READ_REPLICA_EPOCH
from rpk.out.errors import OperationFailed, RpkError, TransientError

if TYPE_CHECKING:
    from collections.abc import Collection, Iterable

    from rpk.client.kafka.model import Topic
    from rpk.config.run import Run

STALE = "READ_REPLICA_STALE"
_SOURCE_GONE = 17  # INVALID_TOPIC_EXCEPTION
_SYNC_FAILED = 56  # KAFKA_STORAGE_ERROR
_REQUEST_S = 5.0


def replica_names(topics: Iterable[Topic]) -> list[str]:
    """Return the names of the read replicas among topics that a `KafkaClient` has described."""
    return [
        topic.name
        for topic in topics
        if any(each.leader_epoch >= READ_REPLICA_EPOCH for each in topic.partitions)
    ]


def staleness(run: Run, replicas: Collection[str]) -> RpkError | None:
    """Return the error for a stale replica, if any: OperationFailed if it will not recover, else TransientError."""
    if not replicas:
        return None
    from rpk.client.kafka.client import connect

    try:
        with connect(run, deadline=Deadline(_REQUEST_S, retry_s=0.0)) as client:
            # Also the partitions that are not read, because only the first one's leader checks the source topic.
            topics = client.named_topics(sorted(replicas))
            keys = [(topic.name, each.index) for topic in topics for each in topic.partitions]
            listed = client.offsets.list(dict.fromkeys(keys, LATEST_TIERED))
    except RpkError as error:
        return _unconfirmed(min(replicas), error)
    errors = {each.code: (key[0], each) for key, each in listed.items() if isinstance(each, RpkError)}
    if _SOURCE_GONE in errors:
        name, _ = errors[_SOURCE_GONE]
        return OperationFailed(
            f"the read replica {name} is stale",
            cause="its source topic was deleted or recreated, so it receives no new records, and may serve deleted ones",
            hint=f"to follow a new source topic, run rpk topic delete {name}, then create the replica again",
            name=STALE,
        )
    if _SYNC_FAILED in errors:
        return TransientError(
            f"the read replica {errors[_SYNC_FAILED][0]} is stale",
            cause="it cannot sync with its source bucket, so newer records may be missing",
            hint="rpk cluster health shows the bucket's error",
            name=STALE,
        )
    return next((_unconfirmed(name, error) for name, error in errors.values()), None)


def _unconfirmed(name: str, error: RpkError) -> RpkError:
    return TransientError(
        f"cannot confirm that the read replica {name} is current",
        cause=error.message,
        hint="check the brokers with rpk cluster health",
        name=error.name,
    )
