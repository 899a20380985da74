"""`TaskPool` reuses tasks without letting one job affect the next."""

import asyncio
import weakref
from contextlib import suppress
from contextvars import ContextVar

import pytest

from engine.base.tasks import IDLE_TASKS_MAX, OwnedFuture, TaskPool, enter_task

VARIABLE = ContextVar("variable", default="unset")


def new_pool():
    """Return a pool whose tasks the event loop cancels at the end of the test."""
    return TaskPool(asyncio.get_running_loop(), set())


async def run(pool, function, *args):
    """Run a job to its end and return its result."""
    done = asyncio.get_running_loop().create_future()

    async def job(*args):
        done.set_result(await function(*args))

    pool.start(job, *args)
    return await done


async def current_task(*_args):
    return asyncio.current_task()


async def test_a_task_is_reused_after_a_timeout():
    pool = new_pool()

    async def time_out():
        with pytest.raises(TimeoutError):
            async with asyncio.timeout(0):
                await asyncio.Event().wait()
        return asyncio.current_task()

    assert await run(pool, time_out) is await run(pool, current_task)


async def test_context_variables_of_callers_and_earlier_jobs_are_not_visible():
    pool = new_pool()

    async def replace_value():
        previous = VARIABLE.get()
        VARIABLE.set("job")
        return previous

    VARIABLE.set("caller")
    assert [await run(pool, replace_value) for _ in range(2)] == ["unset", "unset"]


async def test_a_job_that_suppresses_cancellation_still_ends_its_task():
    pool = new_pool()

    async def suppress_cancellation():
        asyncio.current_task().cancel()
        with suppress(asyncio.CancelledError):
            await asyncio.sleep(0)
        return asyncio.current_task()

    assert (await run(pool, suppress_cancellation)).done()


async def test_a_cancelled_idle_task_gets_no_job():
    pool = new_pool()
    idle = await run(pool, current_task)
    idle.cancel()
    assert await run(pool, current_task) is not idle


async def test_an_idle_task_releases_its_last_arguments():
    pool = new_pool()
    for _ in range(2):  # in a new task, then in a reused one
        argument = asyncio.Event()
        reference = weakref.ref(argument)
        await run(pool, current_task, argument)
        del argument
        assert reference() is None


async def test_waiting_jobs_run_concurrently_and_idle_tasks_are_bounded():
    tasks = set()
    pool = TaskPool(asyncio.get_running_loop(), tasks)
    count = IDLE_TASKS_MAX + 10
    barrier = asyncio.Barrier(count)
    started = []

    async def job(number):
        started.append(number)
        await barrier.wait()

    for _ in range(2):  # in new tasks, then in both reused and new ones
        started.clear()
        await asyncio.gather(*(run(pool, job, number) for number in range(count)))
        assert started == list(range(count))
        assert len(tasks) == IDLE_TASKS_MAX


def start_from_callback(pool, job):
    """Start a job inline from a plain loop callback, as a connection does."""
    asyncio.get_running_loop().call_soon(pool.start_inline, job)


async def test_an_inline_job_that_never_suspends_needs_no_task():
    tasks, done = set(), asyncio.get_running_loop().create_future()

    async def job():
        done.set_result(asyncio.current_task())

    start_from_callback(TaskPool(asyncio.get_running_loop(), tasks), job)
    assert await done is None
    assert not tasks


async def test_an_inline_job_may_use_a_timeout_after_entering_its_task():
    timed_out = asyncio.Event()

    async def job():
        await enter_task()
        try:
            async with asyncio.timeout(0):
                await asyncio.Event().wait()
        except TimeoutError:
            timed_out.set()

    start_from_callback(new_pool(), job)
    assert await asyncio.wait_for(timed_out.wait(), 30)


@pytest.mark.parametrize("iterations", [1, 5], ids=["before its task runs", "in its task"])
@pytest.mark.parametrize("outcome", ["result", ValueError(), asyncio.CancelledError()], ids=repr)
async def test_an_inline_job_gets_the_outcome_of_the_future_it_suspended_on(iterations, outcome):
    loop = asyncio.get_running_loop()
    awaited, done = loop.create_future(), loop.create_future()

    async def job():
        try:
            done.set_result(await awaited)
        except (ValueError, asyncio.CancelledError) as error:
            done.set_result(error)

    start_from_callback(new_pool(), job)
    for _ in range(iterations):
        await asyncio.sleep(0)
    if isinstance(outcome, asyncio.CancelledError):
        awaited.cancel()
    elif isinstance(outcome, ValueError):
        awaited.set_exception(outcome)
    else:
        awaited.set_result(outcome)
    assert type(await asyncio.wait_for(done, 30)) is type(outcome)


async def test_an_inline_job_waits_for_owned_futures_without_a_task_and_may_enter_one_later():
    loop = asyncio.get_running_loop()
    succeeds, fails, done = OwnedFuture(), OwnedFuture(), loop.create_future()

    async def job():
        loop.call_soon(succeeds.set_result, "result")
        seen = [await succeeds]
        loop.call_soon(fails.set_exception, ValueError())
        with pytest.raises(ValueError):
            await fails
        seen.append(asyncio.current_task())
        await enter_task()
        done.set_result([*seen, asyncio.current_task() is not None])

    start_from_callback(new_pool(), job)
    assert await asyncio.wait_for(done, 30) == ["result", None, True]


async def test_an_inline_job_does_not_borrow_the_task_that_starts_it():
    done = asyncio.get_running_loop().create_future()

    async def job():
        done.set_result(asyncio.current_task())

    new_pool().start_inline(job)
    assert await done not in (None, asyncio.current_task())
