"""ListOffsets requests to partition leaders: earliest, latest and by timestamp."""

from typing import TYPE_CHECKING, NamedTuple

from rpk.client.kafka.errors import broker_error
from rpk.client.kafka.leaders import call_leaders
from rpk.client.kafka.model import EARLIEST, LATEST, MAX_TIMESTAMP, Metadata, TopicPartition
from rpk.out.errors import RpkError

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from rpk.client.kafka.client import KafkaClient


class ListedOffset(NamedTuple):
    """A ListOffsets result. `offset` and `timestamp` are -1 if no record matches."""

    offset: int
    timestamp: int
    leader_epoch: int


class Offsets:
    """The offset requests of a `KafkaClient`."""

    def __init__(self, client: KafkaClient) -> None:
        self._client = client

    def list(
        self,
        timestamps: Mapping[TopicPartition, int],
        *,
        read_committed: bool = False,
        partial: bool = False,
        metadata: Metadata | None = None,
    ) -> dict[TopicPartition, ListedOffset | RpkError]:
        """Return each partition's first offset at or after a timestamp in ms, or at EARLIEST, LATEST or
        MAX_TIMESTAMP.

        Leader changes are retried until the deadline; partitions of unreachable brokers get an error.
        partial: give up on those sooner. See `call_leaders` for it and for `metadata`.
        """

        def send(
            leader: int, partitions: Sequence[TopicPartition]
        ) -> dict[TopicPartition, ListedOffset | RpkError]:
            return self._list_on(leader, {key: timestamps[key] for key in partitions}, read_committed)

        return call_leaders(
            self._client, timestamps, send, "listing offsets", partial=partial, metadata=metadata
        )

    def bounds(
        self, partitions: Sequence[TopicPartition], metadata: Metadata | None = None
    ) -> dict[TopicPartition, tuple[int, int] | RpkError]:
        """Return each partition's start and end offset, or its error. See `call_leaders` for `metadata`;
        unavailable partitions are given up on as with `partial`.
        """

        def send(
            leader: int, keys: Sequence[TopicPartition]
        ) -> dict[TopicPartition, tuple[int, int] | RpkError]:
            starts = self._list_on(leader, dict.fromkeys(keys, EARLIEST), read_committed=False)
            ends = self._list_on(leader, dict.fromkeys(keys, LATEST), read_committed=False)
            results: dict[TopicPartition, tuple[int, int] | RpkError] = {}
            for key in starts.keys() & ends.keys():
                start, end = starts[key], ends[key]
                if isinstance(start, RpkError):
                    results[key] = start
                else:
                    results[key] = end if isinstance(end, RpkError) else (start.offset, end.offset)
            return results

        return call_leaders(
            self._client, partitions, send, "listing offsets", partial=True, metadata=metadata
        )

    def _list_on(
        self,
        leader: int,
        timestamps: Mapping[TopicPartition, int],
        read_committed: bool,  # noqa: FBT001 - private, one caller
    ) -> dict[TopicPartition, ListedOffset | RpkError]:
        topics: dict[str, list[dict[str, int]]] = {}
        for (topic, index), timestamp in timestamps.items():
            topics.setdefault(topic, []).append(
                {"partition_index": index, "current_leader_epoch": -1, "timestamp": timestamp}
            )
        response = self._client.node(leader).call(
            "ListOffsets",
            9,
            lowest=7 if MAX_TIMESTAMP in timestamps.values() else 1,  # KIP-734
            replica_id=-1,
            isolation_level=int(read_committed),
            topics=[{"name": name, "partitions": items} for name, items in topics.items()],
        )
        results: dict[TopicPartition, ListedOffset | RpkError] = {}
        for topic in response.topics:
            for item in topic.partitions:
                key = (topic.name, item.partition_index)
                if item.error_code:
                    results[key] = broker_error(
                        item.error_code,
                        f"cannot list offsets of {key[0]}/{key[1]}",
                        required_acls=self._client.required_acls(topic=("describe", key[0])),
                    )
                else:
                    results[key] = ListedOffset(
                        offset=item.offset, timestamp=item.timestamp, leader_epoch=item.leader_epoch
                    )
        return results
