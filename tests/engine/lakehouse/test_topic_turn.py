"""A write cycle reports stalls and skipped records."""

from contextlib import nullcontext
from unittest.mock import AsyncMock, Mock

import pytest

from engine.base.conditions import TABLE
from engine.client.next_record import CommittedRange
from engine.lakehouse.mode import BY_ID, KEY_VALUE, LATEST, MODE
from engine.lakehouse.topic_turn import QUEUED_STALL_S, STALL_S, TableState, WriteCycle
from engine.registry.model import Schema, SchemaType, Version
from engine.registry.table import Table


async def test_stalls_are_reported_until_there_is_progress():
    written = TableState()
    written.begin_step("the catalog")
    assert written.problem() == ""
    written.step_s -= STALL_S + 1
    assert written.problem() == "no progress for more than 60 s: waiting for the catalog"
    written.begin_step("other tables", is_queued=True)
    written.step_s -= STALL_S + 1
    assert written.problem() == ""
    written.step_s -= QUEUED_STALL_S
    assert written.problem() == "no progress for more than 300 s: waiting for other tables"
    written.begin_step("")
    written.unreadable[3] = written.step_s - STALL_S - 1
    assert written.problem() == "records are waiting in partitions that cannot be read: 3"


async def run_cycle(state, table, *ranges):
    """Write partitions with these (start, end) ranges to a table with the offsets `table`; return what was read."""
    reads = []

    async def read_batches(_topic, index, offset, **_options):
        reads.append((index, offset))
        return Mock(next_offset=ranges[index][1])

    async def send_request(_request, _body=b"", **head):
        table.update(head.get("offsets", {}))
        return {"offsets": table, "bytes": 1, "rows": 1, "misfits": 0}

    partitions = [Mock(index=index, first_offset=0, returned_end=0) for index in range(len(ranges))]
    topic = Mock(configs={MODE: KEY_VALUE}, partitions=partitions)
    topic.name = "t"
    committed = AsyncMock(side_effect=lambda _topic, index, **_options: CommittedRange(*ranges[index]))
    client = Mock(committed=committed, read_batches=read_batches)
    cycle = WriteCycle(
        topic, state, client=client, schemas=Mock(), rows_bytes_max=lambda: 1, is_deleted=lambda: False
    )
    if await cycle.is_needed():
        await cycle.run(Mock(session=lambda _on_request: nullcontext(Mock(send_request=send_request))))
    return reads


async def test_hidden_records_are_skipped_once_and_written_if_they_return():
    state, table = TableState(), {0: 1}
    for _ in range(2):
        await run_cycle(state, table, (4, 4), (0, 2))
    assert state.next_offsets == {0: 4, 1: 2}
    assert table == {0: 1, 1: 2}
    assert [(each.cause, each.occurrences) for each in TABLE.active()] == [("offsets 1 to 3 of t-0", 1)]
    assert await run_cycle(state, table, (0, 4), (0, 2)) == [(0, 1)]
    assert table == {0: 4, 1: 2}


async def test_a_new_table_lacks_nothing_that_was_deleted_before_it():
    table = {}
    await run_cycle(TableState(), table, (3, 5), (3, 5), (3, 3))
    assert table == {0: 5, 1: 5, 2: 3}
    assert not TABLE.active()


async def test_a_table_that_is_ahead_of_its_log_is_reported():
    await run_cycle(TableState(), {0: 5, 1: 2}, (0, 3), (0, 2))
    assert [(each.kind.name, each.cause) for each in TABLE.active()] == [
        ("iceberg_table_ahead", "offsets 3 to 4 of t-0")
    ]


@pytest.mark.parametrize(
    ("mode", "context", "text"),
    [
        (BY_ID, ".shop", '"long"'),
        (BY_ID, "", '"int"'),
        (LATEST, "shop", '"long"'),
        (f"{LATEST}:subject=:.:t-value", ".shop", '"int"'),
    ],
)
async def test_schemas_are_those_of_the_topics_context(mode, context, text):
    registered, sent = Table(), []
    registered.apply(Version("t-value", 1, 1, Schema(SchemaType.AVRO, '"int"')))
    registered.apply(Version(":.shop:t-value", 1, 1, Schema(SchemaType.AVRO, '"long"')))

    async def send_request(request, _body=b"", **head):
        sent.extend(each[1] for each in head.get("schemas") or [head.get("schema")] if each)
        if request == "add" and mode == BY_ID and len(sent) < 2:
            return {"unknown": [1]}
        return {"offsets": {}, "needs_history": True, "bytes": 0}

    partition = Mock(index=0, first_offset=0, returned_end=0)
    topic = Mock(configs={MODE: mode, "redpanda.schema.registry.context": context}, partitions=[partition])
    topic.name = "t"
    client = Mock(
        committed=AsyncMock(return_value=CommittedRange(0, 1)),
        read_batches=AsyncMock(return_value=Mock(next_offset=1)),
    )
    schemas = Mock(table=AsyncMock(return_value=registered))
    cycle = WriteCycle(
        topic,
        TableState(),
        client=client,
        schemas=schemas,
        rows_bytes_max=lambda: 1,
        is_deleted=lambda: False,
    )
    await cycle.run(Mock(session=lambda _on_request: nullcontext(Mock(send_request=send_request))))
    assert sent == [text, text], "the schema of the values, and the history of its subject"
