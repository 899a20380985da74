"""The dead-letter queue of a share group: a topic that gets the records its members could not process (KIP-1191)."""

import logging
from collections.abc import Callable, Iterable, Mapping, Sequence
from math import inf

from engine.client.client import Client
from engine.client.errors import AppendRefused, ReadRefused
from engine.coordinator.share.delivery import DeadLetter
from engine.model.ids import TopicPartition
from engine.model.topic_config import effective_value
from engine.wire.error_codes import ErrorCode
from engine.wire.records import NewRecord, Record

_log = logging.getLogger(__name__)

APPEND_RECORDS_MAX = 100
APPEND_BYTES_MAX = 1 << 19
"""The maximum size of the keys and values in one append, unless a single record is larger."""
TIMEOUT_MS = 10_000
HEADERS = ("topic", "partition", "offset", "group", "delivery.count", "message")
ENABLE = "errors.deadletterqueue.group.enable"
_TOO_LARGE = {ErrorCode.MESSAGE_TOO_LARGE, ErrorCode.RECORD_LIST_TOO_LARGE}


class DeadLetters:
    """Writes failed records to a dead-letter topic, with headers that name their origin. Use it only from the
    event loop's thread.
    """

    def __init__(
        self,
        client: Client,
        partitions_of: Callable[[str], int],
        configs_of: Callable[[str], Mapping[str, str]] = lambda _topic: {},
    ) -> None:
        """`partitions_of` returns a topic's partition count, or 0 if it does not exist. `configs_of` returns
        its config overrides.
        """
        self._configs_of = configs_of
        self._client = client
        self._partitions_of = partitions_of

    async def write(
        self,
        letters: Iterable[DeadLetter],
        origin: TopicPartition,
        group_id: str,
        queue: str,
        *,
        copy_records: bool,
    ) -> None:
        """Write dead letters to the topic `queue`, with the original keys, values and headers if `copy_records`.
        A record that cannot be read gets only the origin headers. Raises `ClientError`.
        """
        if effective_value(ENABLE, self._configs_of(queue), {}) is False:
            raise AppendRefused(ErrorCode.INVALID_CONFIG, f"topic {queue} has {ENABLE}=false")
        target = origin.partition % max(self._partitions_of(queue), 1)
        waiting: list[NewRecord] = []
        size, read_upto, copy_from = 0, 0, 0 if copy_records else inf
        records: dict[int, Record] = {}
        for letter in sorted(letters):
            for offset in range(letter.first, letter.last + 1):
                if offset >= max(read_upto, copy_from):
                    try:
                        fetched = await self._client.read(*origin, offset, timeout_ms=TIMEOUT_MS)
                    except ReadRefused as error:
                        _log.warning(
                            "share group %s: dead letters in %s lack their records: %s",
                            group_id,
                            queue,
                            error,
                        )
                        copy_from = await self._next_readable(origin, error)
                    else:
                        records = {record.offset: record for record in fetched.records}
                        read_upto = fetched.next_offset
                        if read_upto <= offset:
                            copy_from = inf  # an open transaction: write only the origin headers
                record = records.get(offset)
                if record is None and offset < read_upto:
                    continue  # the record no longer exists
                waiting.append(_dead_letter_record(letter, origin, group_id, offset, record))
                size += 0 if record is None else len(record.key or b"") + len(record.value or b"")
                if len(waiting) >= APPEND_RECORDS_MAX or size >= APPEND_BYTES_MAX:
                    await self._append(queue, target, waiting)
                    waiting, size = [], 0
        if waiting:
            await self._append(queue, target, waiting)

    async def _next_readable(self, origin: TopicPartition, error: ReadRefused) -> float:
        """Return the offset from which to read again after `error`, or infinity."""
        if error.code is not ErrorCode.OFFSET_OUT_OF_RANGE:
            return inf
        return (await self._client.committed(*origin, timeout_ms=TIMEOUT_MS)).start_offset

    async def _append(self, queue: str, target: int, letters: Sequence[NewRecord]) -> None:
        try:
            await self._client.append(queue, target, letters, timeout_ms=TIMEOUT_MS)
        except AppendRefused as rejection:
            if rejection.code not in _TOO_LARGE or (len(letters) == 1 and letters[0].value is None):
                raise
            for dead_letter in letters:
                # Retry the records singly. One that is too large for the queue is reduced to its origin headers.
                retry_record = (
                    dead_letter
                    if len(letters) > 1
                    else NewRecord(None, None, dead_letter.headers[-len(HEADERS) :])
                )
                await self._append(queue, target, [retry_record])


def _dead_letter_record(
    letter: DeadLetter, origin: TopicPartition, group_id: str, offset: int, record: Record | None
) -> NewRecord:
    message = "a member rejected it" if letter.is_rejected else "it reached the delivery attempt limit"
    values = (origin.topic, origin.partition, offset, group_id, letter.deliveries, message)
    origin_headers = tuple(
        (f"__dlq.errors.{name}", str(value).encode()) for name, value in zip(HEADERS, values, strict=True)
    )
    if record is None:
        return NewRecord(None, None, origin_headers)
    return NewRecord(record.key, record.value, (*record.headers, *origin_headers), record.timestamp)
