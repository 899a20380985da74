"""Test tiers: `--tier` selects one, and a test fails if it starts a process that its tier does not allow (ADR 67)."""

import enum
import os
import sys
from contextlib import contextmanager
from dataclasses import dataclass, field
from functools import cache
from multiprocessing.process import BaseProcess
from pathlib import Path

import pytest

from tests.support.seeds import FIRST_SEED

TESTS = Path(__file__).resolve().parents[1]
_FORK_EVENTS = {"os.fork", "os.forkpty"}
_PROGRAM_EVENTS = {"subprocess.Popen", "os.posix_spawn", "os.exec", "os.system", "tests.simulator"}
_PROCESS_EVENTS = _FORK_EVENTS | _PROGRAM_EVENTS
_PROBING_MODULES = ("ctypes.util", "platform")
"""Standard modules that run `ldconfig` or `uname`, for whichever test first needs the result."""
INTEGRATION_MARKERS = ("integration", "interop", "chaos", "root", "real_host", "soak")
SOAK_TIMEOUT_S = 900
"""The timeout of a soak test that sets none. A long computation would race the general one on a busy machine."""


class Tier(enum.IntEnum):
    """The processes that a test may start. Each tier allows those of the tiers below it."""

    UNIT = 0
    """No process."""
    SMOKE = 1
    """Python, rpk and the shell."""
    INTEGRATION = 2
    """Any program, and the cluster simulator, which costs as much as real brokers."""


@dataclass
class RunningTest:
    name: str
    tier: Tier
    processes: list[tuple[Tier, str]] = field(default_factory=list)
    """The required tier and a description of each process that the test started or tried to start."""


_running: RunningTest | None = None
_fixture_processes: dict[pytest.FixtureDef, list[tuple[Tier, str]]] = {}
"""The processes of each shared fixture. They count for all its tests, not only for the one that set it up."""


def tier_of(item):
    if any(marker.name in INTEGRATION_MARKERS for marker in item.iter_markers()):
        return Tier.INTEGRATION
    return Tier.SMOKE if item.get_closest_marker("smoke") else Tier.UNIT


def _required_tier(event, arguments):
    """Return the lowest tier that may start the process of an audit event, and the program's name."""
    if event in _FORK_EVENTS:
        return Tier.SMOKE, "a forked process"
    program = "sh" if event == "os.system" else Path(os.fsdecode(arguments[0])).name
    is_own = program.startswith("python") or program in ("rpk", "sh", "bash")
    return Tier.SMOKE if is_own else Tier.INTEGRATION, program


def _is_probe():
    frame = sys._getframe(2)
    while frame.f_globals.get("__name__") == "subprocess" and frame.f_back:
        frame = frame.f_back
    return frame.f_globals.get("__name__") in _PROBING_MODULES


def _audit(event, arguments):
    if event in _PROCESS_EVENTS and (test := _running) and not _is_probe():
        test.processes.append(_required_tier(event, arguments))
        _check(test, test.processes[-1:])


def _record_fork():
    """Record a fork that raises no audit event, as those of uvloop."""
    if _running:
        _running.processes.append(_required_tier("os.fork", ()))


def _start_audited(process, start=BaseProcess.start):
    """Start a process of `multiprocessing`, whose methods "spawn" and "forkserver" raise no audit event."""
    sys.audit("os.fork")
    start(process)


def _check(test, processes):
    for required, program in processes:
        if required > test.tier:
            pytest.fail(
                f"the {test.tier.name.lower()} test {test.name} may not start {program}; "
                "mark it with @pytest.mark.integration (docs/testing.md#tiers)"
            )


def _is_repeated_in_integration(item):
    """Whether `item` checks more there: a property has all its examples, and the engine's hot modules are compiled."""
    return any(map(item.get_closest_marker, ("hypothesis", "smoke"))) or _mirrors_compiled_package(
        item.path.parent
    )


@cache
def _mirrors_compiled_package(directory):
    return directory.is_relative_to(TESTS) and any(
        (TESTS.parent / directory.relative_to(TESTS)).glob("*.pxd")
    )


def _is_in_make_test(item):
    """Whether `make test` runs `item`. Of a seeded test, it runs only the first seed."""
    parameters = item.callspec.params if hasattr(item, "callspec") else {}
    return tier_of(item) < Tier.INTEGRATION and parameters.get("seed", 0) in (0, FIRST_SEED)


SELECTIONS = {
    "test": _is_in_make_test,
    "integration": lambda item: not _is_in_make_test(item) or _is_repeated_in_integration(item),
}


def pytest_addoption(parser):
    parser.addoption("--tier", choices=SELECTIONS, help="run only the tests of this make target")
    parser.addoption(
        "--real-host", action="store_true", help="also run the tests that tune this host's kernel"
    )


def pytest_configure():
    sys.addaudithook(_audit)
    os.register_at_fork(before=_record_fork)
    BaseProcess.start = _start_audited


@pytest.hookimpl(trylast=True)  # after Hypothesis has marked its tests
def pytest_collection_modifyitems(config, items):
    is_in_tier = SELECTIONS.get(config.getoption("tier"), lambda _: True)
    selected, deselected = [], []
    for item in items:
        if item.get_closest_marker("soak") and not item.get_closest_marker("timeout"):
            item.add_marker(pytest.mark.timeout(SOAK_TIMEOUT_S))
        is_permitted = config.getoption("real_host") or not item.get_closest_marker("real_host")
        (selected if is_permitted and is_in_tier(item) else deselected).append(item)
    config.hook.pytest_deselected(items=deselected)
    items[:] = selected


@pytest.fixture(autouse=True)
def _no_outside_programs(request):
    """Hide the host's programs from a unit test, so that it cannot depend on which are installed."""
    with pytest.MonkeyPatch.context() as patch:
        if tier_of(request.node) is Tier.UNIT:
            patch.setenv("PATH", str(Path(sys.executable).parent))
        yield


@contextmanager
def _enforced(item):
    """Enforce the tier of `item`. Teardown is exempt, because it also stops the fixtures of earlier tests."""
    global _running
    _running = test = RunningTest(item.name, tier_of(item))
    try:
        yield
    finally:
        _running = None
    for definition in item._request._fixture_defs.values():
        test.processes += _fixture_processes.get(definition, ())
    # The hook's exception is lost if another thread started the process.
    _check(test, test.processes)


@pytest.hookimpl(wrapper=True)
def pytest_fixture_setup(fixturedef):
    if _running is None or fixturedef.scope == "function":
        return (yield)
    start = len(_running.processes)
    result = yield
    _fixture_processes[fixturedef] = _running.processes[start:]
    return result


@pytest.hookimpl(wrapper=True)
def pytest_runtest_setup(item):
    with _enforced(item):
        return (yield)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_call(item):
    with _enforced(item):
        return (yield)
