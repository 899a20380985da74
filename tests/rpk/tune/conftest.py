"""Fixtures and helpers that build fake hosts as directory trees and plan tuning for them."""

import os

import pytest

from rpk.tune.facts.host import ProbeRequest, probe_host
from rpk.tune.parameters import Parameters
from rpk.tune.planner import make_plan
from rpk.tune.session import TuneFlags, open_session
from rpk.tune.tuners.table import TUNERS
from tests.support.fakes.kernel import FakeKernel
from tests.support.fakes.machines import MACHINES


@pytest.fixture(scope="module", autouse=True)
def quick_disk():
    """Disable fsync for speed. test_journal.py checks the fsync calls separately."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(os, "fsync", lambda descriptor: None)
        yield


@pytest.fixture
def machine(tmp_path):
    """A factory of fake hosts, called as `machine("ec2_ena", queues=2)`."""

    def make(name, **options):
        root = tmp_path / name
        root.mkdir()
        return MACHINES[name](root, **options)

    return make


@pytest.fixture
def emulated_kernel(monkeypatch):
    """Make the commands write to a --root tree as to a kernel, which pads masks and brackets the active choice."""
    for module in ("session", "revert"):
        monkeypatch.setattr(f"rpk.tune.{module}.HostWriter", FakeKernel)


def request(**more):
    from rpk.config.run import Options, Run

    choices = TuneFlags(**more)
    return open_session(Run(Options(), {}), choices)


def everything(**more):
    """Return parameters with every tuner enabled and a small ballast file."""
    return Parameters(enabled=frozenset(TUNERS), ballast_bytes=1 << 20, **more)


def session_request(root, parameters, **more):
    """Return the probe request that the tune commands would build for the tree at `root`."""
    from dataclasses import replace

    from rpk.config.run import Options, Run

    session = open_session(Run(Options(), {"HOME": "/nonexistent"}), TuneFlags(root=str(root)))
    return replace(
        session.request, ballast_path=parameters.ballast_path, ballast_bytes=parameters.ballast_bytes, **more
    )


def facts_of(kernel, parameters=None, **more):
    return probe_host(kernel, session_request(kernel.root, parameters or everything(), **more))


def plan_of(kernel, names=None, parameters=None, **more):
    parameters = parameters or everything()
    return make_plan(facts_of(kernel, parameters, **more), parameters, names or list(TUNERS))


def values(plan, ending=""):
    """Map each path that ends with `ending` to its desired value, whether planned or already set."""
    by_path = {step.action.path: step.action.new for step in plan.steps if step.action.kind == "value"}
    for tuner in plan.tuners:
        for setting in tuner.satisfied:
            by_path[setting.path] = setting.desired
    return {path: value for path, value in by_path.items() if path.endswith(ending)}


__all__ = ["ProbeRequest"]
