"""Session-wide pytest configuration: golden files, async tests, xdist grouping, replay seeds and the leaked-process check."""

import asyncio
import gc
import inspect
import os
import signal
import sys
import time
from collections import Counter
from pathlib import Path

import pytest
from hypothesis import settings

from engine import stale_build_notice
from rpk.system import paths
from tests.support import (
    default_ports,
    properties,  # noqa: F401  # registers the profiles
)
from tests.support.brokers import loop_guard
from tests.support.brokers.broker import ROOT, BrokerProcess
from tests.support.brokers.forked_broker import EXECUTES, ForkServer
from tests.support.seeds import FIRST_SEED

pytest_plugins = [
    "tests.support.full_stack",
    "tests.support.journal",
    "tests.support.leaked_clients",
    "tests.support.skips",
    "tests.support.tiers",
]

settings.load_profile("test")
default_ports.refuse_connections()

MARK = "PYTEST_SESSION_MARK"
GRACE_SECONDS = 10.0


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--rewrite", action="store_true", help="rewrite the golden files instead of comparing")


@pytest.fixture
def golden(request):
    """Compare a text with tests/golden/NAME, or rewrite that file under --rewrite."""
    root = request.config.rootpath / "tests" / "golden"

    def compare(name: str, text: str) -> None:
        path = root / name
        if request.config.getoption("--rewrite"):
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text(text, encoding="utf-8")
        assert path.exists(), f"no {path}; run pytest with --rewrite"
        assert text == path.read_text(encoding="utf-8"), (
            f"if intended, run pytest {request.node.nodeid} --rewrite"
        )

    return compare


@pytest.hookimpl(tryfirst=True)
def pytest_configure(config: pytest.Config) -> None:
    """Put this rpk on PATH, fix the random seed, and mark the environment so that child processes can be identified."""
    os.environ["PATH"] = f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}"
    if config.getoption("randomly_seed", None) == "default":
        config.option.randomly_seed = FIRST_SEED  # the order of the tests is part of a replay
    if not hasattr(config, "workerinput"):
        os.environ[MARK] = f"{os.getpid()}-{time.time_ns()}"
        signal.signal(signal.SIGTERM, lambda *_: _report_and_exit(config))
        if sys.platform == "linux":
            config.add_cleanup(default_ports.reserve_rpc_port().close)


def pytest_sessionstart() -> None:
    """Refuse to run on a broker's host, where commands without a profile would use its cluster and credentials."""
    if Path(config := paths.redpanda_yaml()).exists():
        raise pytest.UsageError(
            f"{config} configures a broker, which the tests could change; move it, or run the tests in a container"
        )


@pytest.hookimpl(wrapper=True)
def pytest_collection():
    """Pause garbage collection, which would repeatedly traverse the growing set of modules and tests."""
    gc.disable()
    try:
        return (yield)
    finally:
        gc.freeze()
        gc.set_threshold(20_000)  # as in a broker
        gc.enable()


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Group tests that use a module-scoped fixture on one xdist worker, so that the fixture is set up once."""
    for item in items:
        fixtures = getattr(item, "_fixtureinfo", None)
        if fixtures is None or item.get_closest_marker("xdist_group"):
            continue
        if any(each[-1].scope == "module" for each in fixtures.name2fixturedefs.values() if each):
            item.add_marker(pytest.mark.xdist_group(item.nodeid.partition("::")[0]))


@pytest.hookimpl(tryfirst=True)
def pytest_pyfunc_call(pyfuncitem: pytest.Function) -> bool | None:
    """Run each `async def` test in a new event loop."""
    test = pyfuncitem.obj
    if not inspect.iscoroutinefunction(test):
        return None
    asyncio.run(test(**{name: pyfuncitem.funcargs[name] for name in inspect.signature(test).parameters}))
    return True


_running: dict[str, float] = {}
"""Monotonic start time of each running test, across all xdist workers."""
_failed: list[str] = []
_seconds_by_file: Counter[str] = Counter()


def pytest_runtest_logstart(nodeid: str) -> None:
    _running[nodeid] = time.monotonic()


def pytest_runtest_logfinish(nodeid: str) -> None:
    _running.pop(nodeid, None)


def pytest_runtest_logreport(report: pytest.TestReport) -> None:
    """Name a failed test at once, since the run may be interrupted before its summary."""
    _seconds_by_file[report.nodeid.partition("::")[0]] += report.duration
    if report.failed:
        _failed.append(report.nodeid)
        if "PYTEST_XDIST_WORKER" not in os.environ:
            print(f"\nfailed: {report.nodeid}", flush=True)


def _report_and_exit(config: pytest.Config) -> None:
    """Handle SIGTERM: print the running and failed tests, then exit."""
    reporter = config.pluginmanager.get_plugin("terminalreporter")
    reporter.write_line("\nended by a signal")
    for name, since in _running.items():
        reporter.write_line(f"still running after {time.monotonic() - since:.0f} s: {name}")
    for name in _failed:
        reporter.write_line(f"had failed: {name}")
    reporter.flush()
    os._exit(128 + signal.SIGTERM)


def pytest_terminal_summary(terminalreporter) -> None:
    """List the slowest files of a large run, say how to replay a failed one, and report stale compiled modules."""
    if notice := stale_build_notice():
        terminalreporter.write_line(notice, yellow=True)
    if len(_seconds_by_file) > 100:
        for name, seconds in _seconds_by_file.most_common(20):
            terminalreporter.write_line(f"{seconds:5.0f} s  {name}")
    if _failed:
        terminalreporter.write_line(f"replay with RPK_SEED={FIRST_SEED}")


@pytest.hookimpl(trylast=True)
def pytest_sessionfinish(session: pytest.Session) -> None:
    """Fail the session when a process it started outlives it."""
    if hasattr(session.config, "workerinput") or not Path("/proc/self/environ").exists():
        return
    deadline = time.monotonic() + GRACE_SECONDS
    while (left := orphans()) and time.monotonic() < deadline:
        time.sleep(0.1)
    if left:
        reporter = session.config.pluginmanager.get_plugin("terminalreporter")
        for pid, words in left.items():
            reporter.write_line(f"process {pid} outlives the tests: {words}", red=True)
        session.exitstatus = pytest.ExitCode.TESTS_FAILED


def orphans() -> dict[int, str]:
    """Return the command lines, by PID, of live processes that this session started, excluding xdist workers."""
    mark = f"{MARK}={os.environ[MARK]}".encode()
    processes = {}
    for entry in Path("/proc").iterdir():
        if not entry.name.isdigit() or int(entry.name) == os.getpid():
            continue
        try:
            # A zombie has no command line any more.
            command_line = (
                (entry / "cmdline").read_bytes().replace(b"\0", b" ").decode(errors="replace").strip()
            )
            if command_line and mark in (entry / "environ").read_bytes().split(b"\0"):
                processes[int(entry.name)] = command_line
        except OSError:
            continue
    return {
        pid: command_line
        for pid, command_line in processes.items()
        if "exec(eval(sys.stdin.readline()))" not in command_line
    }


@pytest.fixture(scope="session", autouse=True)
def _broker_fork_server():
    """Let `BrokerProcess` fork its brokers from a process that has imported the engine."""
    server = ForkServer({**os.environ, "PYTHONPATH": str(ROOT)})
    BrokerProcess.fork_server = None if EXECUTES else server
    yield
    server.close()


@pytest.fixture(autouse=True)
def _no_blocking_file_operations():
    """Fail the test if a guarded broker made a blocking file operation on its event loop."""
    yield
    if findings := loop_guard.take_findings():
        pytest.fail(findings, pytrace=False)


@pytest.fixture(autouse=True)
def _no_earlier_conditions():
    """Empty the process-wide table of conditions, whose entries suppress repeated log lines."""
    if conditions := sys.modules.get("engine.base.conditions"):
        conditions.TABLE.reset()
