import asyncio
import signal

import pytest

from engine.base.exit_codes import ExitCode
from engine.config.node_config import node_config
from engine.node.arguments import parse_arguments
from engine.node.shards import supervisor
from engine.node.shards.plan import plan_shards
from engine.node.shards.process import ShardProcess, ShardReady, command_line, shard_environment
from engine.node.shards.supervisor import Host, describe_exit
from tests.support.waiting import until


class ScriptedShard:
    """A fake shard that exits with each code in turn, after becoming ready if the code is in a list, and then
    runs until signalled.
    """

    def __init__(self, index, codes):
        self.index = index
        self.ready = None
        self.served = False
        self.is_decommissioned = False
        self.signals = []
        self.starts = 0
        self._codes = list(codes)
        self._ended = asyncio.Event()

    async def run(self):
        self.starts += 1
        await asyncio.sleep(0)
        if not self._codes:
            await self._ended.wait()
            return 0
        code = self._codes.pop(0)
        if isinstance(code, list):
            self.served = True
            (code,) = code
        return code

    def signal(self, number):
        self.signals.append(number)
        self._ended.set()


def make_supervisor(*scripts):
    arguments = parse_arguments(["--smp", str(len(scripts))])
    host = Host([], arguments, [], lock=0)
    host._shards = [ScriptedShard(index, codes) for index, codes in enumerate(scripts)]
    return host


@pytest.fixture(autouse=True)
def no_pauses(monkeypatch):
    monkeypatch.setattr(supervisor, "RESTART_PAUSE_S", 0.0)


def run(host, *, stop_when=None):
    async def life():
        task = asyncio.ensure_future(host.run())
        if stop_when is not None:
            await until(lambda: stop_when() or task.done())
        if stop_when is not None and not task.done():
            host._on_signal(signal.SIGTERM)
        async with asyncio.timeout(30):
            return await task

    return asyncio.run(life())


def test_crashed_shard_is_restarted_without_affecting_the_others():
    host = make_supervisor([[-9], [70], [1]], [])
    code = run(host, stop_when=lambda: host._shards[0].starts == 4)
    assert code == 0
    assert host._shards[1].starts == 1
    assert host._shards[1].signals == [signal.SIGTERM]


@pytest.mark.parametrize("code", [ExitCode.USAGE, ExitCode.FAILED])
def test_startup_failure_stops_the_supervisor_with_the_shards_exit_code(code):
    host = make_supervisor([], [code])
    assert run(host) == code
    assert host._shards[0].signals == [signal.SIGTERM]


@pytest.mark.parametrize("codes", [[[-11]] * 20, [ExitCode.CRASH_LOOP, ExitCode.FAILED]])
def test_host_is_ready_without_a_failing_shard_and_keeps_retrying_it(monkeypatch, codes):
    lines = []
    monkeypatch.setattr(supervisor, "announce", lambda line, _fd: lines.append(line))
    monkeypatch.setattr(supervisor, "FAILING_PAUSE_S", 0.0)
    host = make_supervisor([], codes)
    host._shards[0].ready = ShardReady(node_id=7, kafka=(), admin=(), pid=1)
    assert run(host, stop_when=lambda: host._shards[1].starts > len(codes)) == 0
    assert host._shards[0].starts == 1
    assert [line.split()[3] for line in lines] == ["7"]


def test_decommissioned_shard_is_not_restarted():
    host = make_supervisor([1], [[-9]] * 3)
    host._shards[0].is_decommissioned = True
    assert run(host, stop_when=lambda: host._shards[1].starts == 4) == 0
    assert host._shards[0].starts == 1


def test_supervisor_stops_when_every_shard_is_decommissioned():
    host = make_supervisor([0], [0])
    for shard in host._shards:
        shard.is_decommissioned = True
    assert run(host) == ExitCode.FAILED


def test_supervisor_stops_when_every_shard_is_in_a_crash_loop():
    host = make_supervisor([ExitCode.CRASH_LOOP], [[-11]] * 50)
    assert run(host) == ExitCode.CRASH_LOOP
    assert host._shards[1].starts == supervisor.RESTARTS_MAX + 1


def test_watcher_exception_stops_the_supervisor():
    host = make_supervisor([], [])

    async def broken():
        raise ValueError("a defect")

    host._shards[1].run = broken
    assert run(host) == ExitCode.INTERNAL
    assert host._shards[0].signals == [signal.SIGTERM]


def test_unclean_shard_shutdown_fails_the_exit_code():
    host = make_supervisor([])
    host._shards[0].run = lambda: _exit_uncleanly(host._shards[0])
    assert run(host, stop_when=lambda: True) == ExitCode.FAILED


async def _exit_uncleanly(shard):
    await shard._ended.wait()
    return 1


def test_shard_command_line_appends_its_flags_to_the_supervisors():
    argv = ["--redpanda-cfg", "f", "--smp=2", "--memory=2G", "--cpuset=0,1", "--ready-fd=9"]
    node = node_config({"redpanda": {"data_directory": "/data"}}, file="/f")
    plans = plan_shards(node, parse_arguments(argv), cpus=(0, 1), available_bytes=2**32)
    command = command_line(plans[1], argv, 7)
    parsed = parse_arguments(command[command.index("engine.node") + 1 :])
    assert (parsed.shard, parsed.smp, parsed.memory_bytes, parsed.cpus, parsed.ready_fd) == (
        1,
        2,
        2**30,
        {1},
        7,
    )
    assert parsed.supervisor_pid > 0
    assert parsed.helper_cpus == {0, 1}


def test_shards_do_not_inherit_the_systemd_socket():
    assert shard_environment({"NOTIFY_SOCKET": "/s", "PATH": "/bin"}) == {"PATH": "/bin"}


def test_exit_codes_and_signals_are_described():
    assert describe_exit(70) == "exited with status 70"
    assert describe_exit(-9) == "was killed by SIGKILL"
    assert describe_exit(-200) == "was killed by signal 200"


def test_readiness_is_reported_once_when_all_shards_are_ready(monkeypatch):
    announcements = []
    monkeypatch.setattr(supervisor, "announce", lambda line, fd: announcements.append((line, fd)))
    host = Host([], parse_arguments(["--smp=2", "--ready-fd=5"]), [], lock=0)
    first, second = host._shards = [ScriptedShard(0, []), ScriptedShard(1, [])]
    for shard, node in ((first, 0), (second, 4), (second, 4)):
        shard.ready = ShardReady(node_id=node, kafka=(f"h:{node}",), admin=(f"a:{node}",), pid=1)
        host._became_ready(shard)
    ((line, descriptor),) = announcements
    assert line.startswith("redpanda ready: node 0,4 kafka h:0,h:4 admin a:0,a:4 in ")
    assert descriptor == 5


def test_stderr_lines_are_prefixed_and_long_ones_are_split(monkeypatch):
    from engine.node.shards import process

    lines = []
    monkeypatch.setattr(process.STDERR, "write", lines.append)
    node = node_config({"redpanda": {"data_directory": "/data"}}, file="/f")
    plan = plan_shards(node, parse_arguments(["--smp=1"]), cpus=(0,), available_bytes=2**32)[0]

    async def passed():
        stream = asyncio.StreamReader()
        stream.feed_data(b"one\ntwo\xff\n\n" + b"x" * (process.LINE_BYTES_MAX + 10) + b"\nend")
        stream.feed_eof()
        await ShardProcess(plan, [], lock=0, changed=lambda _: None)._forward_stderr(stream)

    asyncio.run(passed())
    assert lines[:3] == ["[shard 0] one", "[shard 0] two\ufffd", "[shard 0] "]
    assert sum(line.count("x") for line in lines) == process.LINE_BYTES_MAX + 10
    assert lines[-1] == "[shard 0] end"
