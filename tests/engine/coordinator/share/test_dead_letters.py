"""Writing a share group's failed records to its dead-letter queue."""

import asyncio

import pytest

from engine.client.errors import AppendRefused, ReadRefused
from engine.client.next_record import CommittedRange
from engine.client.reader import Records
from engine.coordinator.share.dead_letters import APPEND_RECORDS_MAX, DeadLetters
from engine.coordinator.share.delivery import DeadLetter
from engine.model.ids import TopicPartition
from engine.wire.error_codes import ErrorCode
from engine.wire.records import Record

PARTITION = TopicPartition("t", 5)


class Client:
    """A fake client: the source has records at even offsets, readable below 400, and the queue accepts only
    one-byte values.
    """

    def __init__(self):
        self.queue = []

    async def read(self, _topic, _partition, offset, *, timeout_ms):
        upto = max(offset, min(offset + 50, 400))
        fetched = [
            Record(at, 7, b"k", b"v" * (1 + (at == 300)), (("h", b"x"),)) for at in range(offset, upto)
        ]
        return Records([record for record in fetched if record.offset % 2 == 0], upto, 1_000)

    async def append(self, topic, partition, records, *, timeout_ms):
        if any(len(record.value or b"") > 1 for record in records):
            raise AppendRefused(ErrorCode.MESSAGE_TOO_LARGE, "too large")
        assert (topic, partition, len(records) <= APPEND_RECORDS_MAX) == ("dlq.g", 1, True)
        self.queue += records


@pytest.mark.parametrize("copy_records", [False, True])
def test_dead_letters_carry_origin_headers(copy_records):
    client = Client()
    letters = DeadLetters(client, lambda _topic: 2)
    failed_ranges = [DeadLetter(201, 449, 3, False), DeadLetter(100, 200, 3, True)]
    asyncio.run(letters.write(failed_ranges, PARTITION, "g", "dlq.g", copy_records=copy_records))
    all_headers = [dict(record.headers) for record in client.queue]
    offsets = [int(headers["__dlq.errors.offset"]) for headers in all_headers]
    if copy_records:
        assert offsets == [*range(100, 400, 2), *range(400, 450)], "unreadable records are listed too"
        copied_offsets = [
            offset for offset, record in zip(offsets, client.queue, strict=True) if record.value
        ]
        assert copied_offsets == [offset for offset in range(100, 400, 2) if offset != 300]
        assert all_headers[0].pop("h") == b"x"
    else:
        assert offsets == list(range(100, 450))
    assert all_headers[0] == {
        "__dlq.errors.topic": b"t",
        "__dlq.errors.partition": b"5",
        "__dlq.errors.offset": b"100",
        "__dlq.errors.group": b"g",
        "__dlq.errors.delivery.count": b"3",
        "__dlq.errors.message": b"a member rejected it",
    }


def test_write_is_rejected_if_the_topic_disables_dead_letters():
    client = Client()
    letters = DeadLetters(
        client, lambda _topic: 2, lambda _: {"errors.deadletterqueue.group.enable": "false"}
    )
    with pytest.raises(AppendRefused, match=r"group\.enable=false"):
        asyncio.run(
            letters.write([DeadLetter(100, 200, 3, True)], PARTITION, "g", "dlq.g", copy_records=False)
        )
    assert not client.queue


@pytest.mark.parametrize(
    ("code", "values"),
    [(ErrorCode.OFFSET_OUT_OF_RANGE, [None, None, b"v"]), (ErrorCode.KAFKA_STORAGE_ERROR, [None] * 3)],
)
def test_unreadable_records_get_dead_letters_without_a_copy(code, values):
    class UnreadableStart(Client):
        async def read(self, topic, partition, offset, *, timeout_ms):
            if offset < 102:
                raise ReadRefused(code, "unreadable")
            return await super().read(topic, partition, offset, timeout_ms=timeout_ms)

        async def committed(self, _topic, _partition, *, timeout_ms):
            return CommittedRange(102, 1_000)

    client = UnreadableStart()
    letters = DeadLetters(client, lambda _topic: 2)
    asyncio.run(letters.write([DeadLetter(100, 102, 1, True)], PARTITION, "g", "dlq.g", copy_records=True))
    assert [record.value for record in client.queue] == values
