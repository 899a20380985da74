"""Responses with many array elements are encoded outside the event loop, within the memory budget."""

import asyncio
import threading

import pytest

from engine.kafka.dispatch import CloseConnection, ColdApi, DispatchTable
from engine.kafka.large_messages import ELEMENTS_MAX, ResponsePacer, Rows
from engine.wire.api_keys import ApiKey
from tests.support.waiting import until


@pytest.mark.parametrize(("count", "on_loop"), [(ELEMENTS_MAX - 2, True), (ELEMENTS_MAX - 1, False)])
def test_elements_at_every_depth_decide_where_a_response_is_encoded(with_engine, count, on_loop):
    threads = set()

    def partition(index):
        threads.add(threading.current_thread())
        return {"partition_index": index}

    async def offset_fetch(_request, _context):
        return {"groups": [{"topics": [{"name": "t", "partitions": Rows(partition, range(count))}]}]}

    async def scenario(engine, connect):
        api = ColdApi(key=ApiKey.OFFSET_FETCH, versions=(8, 8), handle=offset_fetch)
        engine.services.dispatch = DispatchTable([api])
        response = await (await connect()).request(ApiKey.OFFSET_FETCH, 8, {})
        assert [each.partition_index for each in response.groups[0].topics[0].partitions] == list(
            range(count)
        )
        assert [thread is threading.current_thread() for thread in threads] == [on_loop]

    with_engine(scenario)


SMALL_BUDGET = {"memory_bytes_max": 4 << 20, "request_bytes_max": 1 << 20}
GROUPS = 1_200


def serve_groups(engine):
    """Serve DescribeGroups with 12 KB per group, and return the list of the finished builds' group counts."""
    built = []

    async def describe(request, context):
        names = [name async for name in ResponsePacer(context).each(request.groups)]
        if "fail" in names:
            raise CloseConnection("the build failed")
        built.append(len(names))
        return {"groups": Rows(lambda name: {"group_id": name, "protocol_data": "x" * 12_000}, names)}

    engine.services.dispatch = DispatchTable(
        [ColdApi(key=ApiKey.DESCRIBE_GROUPS, versions=(0, 0), handle=describe)]
    )
    return built


@pytest.mark.parametrize("name", ["g", "g" * 700], ids=["small requests", "requests that fill the budget"])
def test_large_responses_wait_until_earlier_ones_are_read_and_small_ones_do_not(with_engine, name):
    async def scenario(engine, connect):
        built = serve_groups(engine)
        tools = [await connect() for _ in range(4)]
        for tool in tools:
            tool.send(ApiKey.DESCRIBE_GROUPS, 0, {"groups": [name] * GROUPS})
        await until(lambda: built and engine.shared.budget.under_pressure)
        engine.shared.budget.limit_bytes = 18 << 20  # room for requests, but not for a second response
        await (await connect()).request(ApiKey.DESCRIBE_GROUPS, 0, {"groups": ["small"]})
        assert built == [GROUPS, 1]
        assert "127.0.0.1" in engine.server.describe_memory()
        engine.shared.budget.limit_bytes = 4 << 20
        responses = await asyncio.gather(*(tool.receive() for tool in tools))
        assert [len(body.groups) for _, body in responses] == [GROUPS] * 4
        await until(lambda: engine.shared.budget.used_bytes == 0)

    with_engine(scenario, pressure_stall_ms=600_000, **SMALL_BUDGET)


def test_failed_build_and_client_that_never_reads_do_not_block_the_queue(with_engine):
    async def scenario(engine, connect):
        built = serve_groups(engine)
        failing, stalled, reader = [await connect() for _ in range(3)]
        failing.send(ApiKey.DESCRIBE_GROUPS, 0, {"groups": ["fail"] * GROUPS})
        assert await failing.closed()
        stalled.send(ApiKey.DESCRIBE_GROUPS, 0, {"groups": ["g"] * GROUPS})
        await until(lambda: built)
        response = await reader.request(ApiKey.DESCRIBE_GROUPS, 0, {"groups": ["g"] * GROUPS})
        assert len(response.groups) == GROUPS
        assert len(engine.server.connections) == 1

    with_engine(scenario, memory_bytes_max=16 << 20, request_bytes_max=1 << 20, pressure_stall_ms=1_000)


def test_waiting_build_spares_slow_senders_and_ends_when_its_client_leaves(with_engine):
    async def scenario(engine, connect):
        built = serve_groups(engine)
        producer = await connect()
        producer.writer.write((1_000).to_bytes(4) + bytes(10))
        await until(lambda: engine.shared.budget.used_bytes)
        (slow,) = engine.server.connections
        holder, waiter = await connect(), await connect()
        holder.send(ApiKey.DESCRIBE_GROUPS, 0, {"groups": ["g"] * GROUPS})
        await until(lambda: built)
        waiter.send(ApiKey.DESCRIBE_GROUPS, 0, {"groups": ["g"] * GROUPS})
        await until(lambda: engine.shared.budget.under_pressure)
        slow.check(engine.shared.tick + 600)
        assert not slow.closed
        waiter.writer.close()
        await until(lambda: not engine.services.large_responses.builders)
        assert built == [GROUPS]

    with_engine(
        scenario,
        memory_bytes_max=16 << 20,
        request_bytes_max=1 << 20,
        pressure_stall_ms=600_000,
        stall_ms=900_000,
    )
