"""The interface through which the controller opens, deletes and configures this broker's partitions."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Protocol
from uuid import UUID

from engine.model.ids import TopicPartition
from engine.model.topic_config import TopicConfig


@dataclass(frozen=True, slots=True, kw_only=True)
class LocalReplica:
    """A replica that is assigned to this broker."""

    topic: str
    topic_id: UUID
    index: int
    log_id: int
    leader_epoch: int
    voters: tuple[int, ...] | None = None
    """Initial voters of the Raft group, including this broker. Empty when joining an existing group; None for
    a sole replica.
    """
    sole_source: tuple[int, ...] = ()
    """This broker, if an earlier release did not record the initial voters and it may be a move's only source.
    Only a log with unreplicated records proves that it is.
    """
    preferred: int = -1
    """Node id of the preferred leader."""
    first_offset: int = 0
    """The start offset of a new log."""
    returned_end: int = 0
    """The log downloads the records below this offset from object storage before it is served."""
    archived: tuple[int, int] = (0, 0)
    """Offsets [start, end) that are in object storage."""
    is_verified: bool = True
    """False if `archived` is that of `PartitionMetadata.unverified_archive`."""
    bucket: str = ""
    """For a read replica, which has no local log, the source cluster's bucket."""


class PartitionBackend(Protocol):
    """Applies the cluster state to the broker's partitions. Every call is idempotent.

    Calls raise an `OperatingError` or OSError when the disk fails.
    """

    async def open_partition(self, replica: LocalReplica, config: TopicConfig) -> None:
        """Serve the partition from its existing log, or from a new empty one."""
        ...

    async def suspend_partition(self, replica: LocalReplica) -> None:
        """Close the partition and deactivate its Raft group, keeping its log."""
        ...

    async def delete_partitions(self, replicas: Sequence[LocalReplica]) -> None:
        """Stop serving the replicas and delete their logs. Missing replicas are skipped, and one failure does
        not stop the rest.
        """
        ...

    def archived(self, replica: LocalReplica) -> None:
        """Notify the partition that its offset range in object storage has changed."""
        ...

    def configure_topic(self, topic: str, config: TopicConfig) -> None:
        """Apply `config` to the topic's open partitions."""
        ...

    def logs(self) -> Mapping[int, TopicPartition]:
        """Return all logs on disk by id, served or not, except the controller log (0)."""
        ...

    async def delete_log(self, log_id: int) -> None:
        """Delete an orphaned log, whose topic was deleted while this broker was down or just before a crash."""
        ...

    async def set_aside(self, log_id: int, why: str) -> None:
        """Move an orphaned log to a separate directory, and report `why` to the operator."""
        ...
