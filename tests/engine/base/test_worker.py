"""Worker subprocess: out-of-order responses, crashes, timeouts, idle exit, and exit with the broker."""

import asyncio
import os
import signal
import subprocess
import sys

import psutil
import pytest

from engine.base.worker import Worker, WorkerFailed
from tests.support.waiting import until

pytestmark = pytest.mark.integration

MODULE = "tests.support.fakes.echo_worker"


async def test_responses_match_requests_and_worker_restarts_after_failure():
    worker = Worker(MODULE, environment={"GIVEN": "1"})
    try:
        assert await worker.start()
        deferred = asyncio.ensure_future(worker.send_request({"keep": True}, timeout_s=60))
        await asyncio.sleep(0)
        response = await worker.send_request({"number": "own"}, b"ab", b"c", timeout_s=60)
        assert response.body == b"abc!"
        assert (await deferred).head == {"kept": True}
        assert (response.head["number"], response.head["directory"]) == ("own", "/")
        assert {"GIVEN", "PYTHONPATH"} <= set(response.head["environment"])
        assert "PATH" not in response.head["environment"]
        assert not await worker.start()

        waiting = asyncio.ensure_future(worker.send_request({"keep": True}, timeout_s=60))
        await asyncio.sleep(0)
        with pytest.raises(WorkerFailed, match="exited with status 7"):
            await worker.send_request({"end": True}, timeout_s=60)
        with pytest.raises(WorkerFailed, match="exited with status 7"):
            await waiting
        assert await worker.start()
        with pytest.raises(WorkerFailed, match=r"did not respond within 0\.01 s"):
            await worker.send_request({"keep": True}, timeout_s=0.01)
        assert (await worker.send_request({}, timeout_s=60)).body == b"!"
    finally:
        await worker.close()
    assert worker.process_id is None


async def test_idle_worker_exits():
    worker = Worker(MODULE, idle_s=0.05)
    await worker.send_request({}, timeout_s=60)
    process = psutil.Process(worker.process_id)
    await until(lambda: worker.process_id is None and not process.is_running())
    await worker.close()


BROKER_SCRIPT = f"""
import asyncio
from engine.base.worker import Worker

async def main():
    worker = Worker({MODULE!r})
    await worker.start()
    print(worker.process_id, flush=True)
    await asyncio.sleep(600)

asyncio.run(main())
"""


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux ends it at once")
def test_worker_exits_when_the_broker_is_killed():
    broker = subprocess.Popen([sys.executable, "-c", BROKER_SCRIPT], stdout=subprocess.PIPE, cwd=os.getcwd())
    with broker:
        worker = psutil.Process(int(broker.stdout.readline()))
        assert worker.nice() > psutil.Process(broker.pid).nice() or worker.nice() == 19
        broker.send_signal(signal.SIGKILL)
    psutil.wait_procs([worker], timeout=60)
    assert not worker.is_running() or worker.status() == psutil.STATUS_ZOMBIE
