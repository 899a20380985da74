"""Helpers for cancelling tasks and completing futures."""

import asyncio
import gc

import pytest

from engine.base.tasks import end_tasks, settle, shielded


async def test_ending_tasks_awaits_cancellation_and_raises_failures():
    ended = []

    async def work():
        try:
            await asyncio.sleep(60)
        finally:
            await asyncio.sleep(0)
            ended.append(True)

    async def broken():
        raise ValueError("a defect")

    tasks = [asyncio.ensure_future(work()) for _ in range(2)]
    await asyncio.sleep(0)
    await end_tasks(None, *tasks)
    assert ended == [True, True]
    failed = asyncio.ensure_future(broken())
    await asyncio.sleep(0)
    with pytest.raises(ValueError, match="a defect"):
        await end_tasks(failed)


async def test_settle_ignores_completed_and_cancelled_futures():
    loop = asyncio.get_running_loop()
    completed, abandoned = loop.create_future(), loop.create_future()
    abandoned.cancel()
    for result in (1, 2):
        settle(completed, result)
        settle(abandoned, result)
    assert completed.result() == 1
    assert abandoned.cancelled()


async def test_shielded_returns_the_result_or_raises_the_error_of_its_work():
    assert await shielded(asyncio.sleep(0, "result")) == "result"
    failed, cancelled = (asyncio.get_running_loop().create_future() for _ in range(2))
    waiters = [asyncio.ensure_future(shielded(work)) for work in (failed, cancelled)]
    await asyncio.sleep(0)
    failed.set_exception(OSError("no space"))
    cancelled.cancel()
    await asyncio.wait(waiters)
    assert waiters[0].exception() is failed.exception()
    assert waiters[1].cancelled()


@pytest.mark.parametrize("is_handled", [True, False])
async def test_error_of_shielded_work_without_a_waiter_is_reported_only_if_unhandled(is_handled):
    loop, reported = asyncio.get_running_loop(), []
    loop.set_exception_handler(lambda _, context: reported.append(str(context["exception"])))
    work = loop.create_future()
    waiter = asyncio.ensure_future(shielded(work))
    await asyncio.sleep(0)
    await end_tasks(waiter)
    assert not work.done()
    work.set_exception(OSError("no space"))
    await asyncio.sleep(0)
    if is_handled:
        assert str(work.exception()) == "no space"
    del work, waiter
    gc.collect()
    assert reported == ([] if is_handled else ["no space"])
