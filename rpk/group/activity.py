"""Finds recent activity of a group in the offsets topic, where its coordinator writes each change of members.

Unlike the Admin API, that works with Apache Kafka and with every release of the bundled broker.
"""

import time
from contextlib import closing
from typing import TYPE_CHECKING

from rpk.client.deadline import Deadline
from rpk.client.kafka.groups import OFFSETS_TOPIC
from rpk.client.kafka.permissions import require_permission
from rpk.client.net.broken_connection import WireError
from rpk.client.records.batch_consumer import BatchConsumer
from rpk.client.records.librdkafka import ConsumerOptions
from rpk.client.records.ranges import read_batches
from rpk.client.records.raw_records import payload_fields
from rpk.out.errors import RpkError

if TYPE_CHECKING:
    from rpk.client.kafka.client import KafkaClient
    from rpk.config.run import Run
    from rpk.group.history import GroupHistory

ENTRIES_MAX = 100_000
"""The most entries to search. The log is shared with other groups, which may commit very often."""
SECONDS_MAX = 2.0


def is_idle(run: Run, client: KafkaClient, group: GroupHistory, seconds: float) -> bool:
    """Return whether the coordinator has written nothing about the group for `seconds`; False if that is unknown."""
    if not group.commit_logs:
        return False
    since_ms = int((time.time() - seconds) * 1000)
    try:
        recent = {}
        for key, first in client.offsets.list(
            dict.fromkeys(group.commit_logs, since_ms), partial=True
        ).items():
            if isinstance(first, RpkError):
                raise first
            if first.offset >= 0:
                recent[key] = range(first.offset, max(group.before[key].end, first.offset + 1))
        if not recent:
            return True
        if sum(map(len, recent.values())) > ENTRIES_MAX:
            return False
        # A denied fetch would be audited, and reported by doctor.
        require_permission(client, OFFSETS_TOPIC, "read", f"cannot read topic {OFFSETS_TOPIC}")
        deadline = Deadline(min(SECONDS_MAX, run.timeout_s() / 4))
        consumer = BatchConsumer(run, ConsumerOptions(), control_records=False, request_s=SECONDS_MAX)
        with closing(consumer):
            for batches in read_batches(consumer, recent):
                for batch in batches:
                    keys = (payload_fields(each[2])[0] for each in batch.raw_records(recent[batch.key].stop))
                    if deadline.is_expired or any(is_key_of(key or b"", group.name) for key in keys):
                        return False
                if deadline.is_expired:
                    return False
    except (RpkError, WireError) as error:
        run.debug(f"cannot tell whether group {group.name} is idle: {error}")
        return False
    return True


def is_key_of(key: bytes, group: str) -> bool:
    """Return whether a key of the offsets topic is the group's. Each of Kafka's starts with its type and the name."""
    name = group.encode("utf-8", "surrogateescape")
    return key.startswith(len(name).to_bytes(2, "big") + name, 2)
