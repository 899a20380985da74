import asyncio
import os
import signal
import sys

import pytest

from engine.config.node_config import node_config
from engine.node.arguments import parse_arguments
from engine.node.shards import process, watchdog
from engine.node.shards.plan import plan_shards
from engine.node.shards.watchdog import Activity, activity, send_heartbeats, wait_for_hang

CHECK_S = 0.002


@pytest.fixture(autouse=True)
def short_intervals(monkeypatch):
    monkeypatch.setattr(watchdog, "HEARTBEAT_S", CHECK_S)
    monkeypatch.setattr(watchdog, "CHECK_S", CHECK_S)
    monkeypatch.setattr(watchdog, "HUNG_S", 10 * CHECK_S)
    monkeypatch.setattr(process, "ABORT_S", CHECK_S)


@pytest.mark.parametrize(
    ("is_asleep", "cpu_share", "beats", "is_hung"),
    [
        pytest.param(True, 0, False, True, id="deadlocked"),
        pytest.param(False, 1, False, True, id="spinning"),
        pytest.param(False, 0.05, False, False, id="starved"),
        pytest.param(False, 0, False, False, id="waiting-for-the-disk"),
        pytest.param(False, 1, True, False, id="slow"),
    ],
)
def test_only_time_that_the_shard_could_use_counts(is_asleep, cpu_share, beats, is_hung):
    async def watch():
        stream, checks = asyncio.StreamReader(), iter(range(51))

        def sample():
            check = next(checks)
            if check == 50:
                stream.feed_eof()
            elif beats and check % 8 == 0:
                stream.feed_data(b"\n")
            return Activity(is_asleep, check * CHECK_S * cpu_share)

        return await wait_for_hang(stream, sample)

    assert asyncio.run(watch()) is is_hung


def test_running_process_is_not_asleep():
    assert not activity(os.getpid()).is_asleep


def test_heartbeats_follow_the_ready_line_until_cancelled():
    async def beat():
        reader, writer = os.pipe()
        task = asyncio.ensure_future(send_heartbeats(writer, "ready"))
        with os.fdopen(reader, "rb") as pipe:
            assert await asyncio.to_thread(pipe.read, 8) == b"ready\n\n\n"
            task.cancel()
            assert not (await asyncio.to_thread(pipe.read)).strip()

    asyncio.run(beat())


READY = "os.write(fd, b'[1, [], [], 1]\\n')"


@pytest.mark.integration
@pytest.mark.parametrize(
    ("script", "code"),
    [
        pytest.param(f"{READY}; os.kill(os.getpid(), signal.SIGSTOP)", -signal.SIGKILL, id="stopped"),
        pytest.param("time.sleep(0.3)", 0, id="recovering"),
        pytest.param(f"{READY}; os.close(fd); time.sleep(0.3)", 0, id="draining"),
    ],
)
def test_silent_process_is_killed_only_while_it_serves(monkeypatch, script, code):
    def command_line(_plan, _argv, fd):
        return [sys.executable, "-S", "-c", f"import os, signal, time; fd = {fd}; {script}"]

    monkeypatch.setattr(process, "command_line", command_line)
    node = node_config({"redpanda": {"data_directory": "/data"}}, file="/f")
    (plan,) = plan_shards(node, parse_arguments([]), cpus=(0,), available_bytes=2**32)
    shard = process.ShardProcess(plan, [], lock=0, changed=lambda _: None)
    assert asyncio.run(asyncio.wait_for(shard.run(), 60)) == code
