"""A test is not failed by the garbage of an earlier test, or by the ports of a concurrent run."""

import subprocess
import sys

import pytest

from tests.support import ports
from tests.support.brokers.broker import ROOT

pytestmark = pytest.mark.integration

FINALIZERS = """
import gc, weakref

class Cycle:
    def __init__(self, finalizer):
        self.cycle = self
        weakref.finalize(self, finalizer)

def recurse(frames):
    return frames and recurse(frames - 1)

def collect_at_every_depth():
    Cycle(lambda: recurse(30))
    gc.collect(0)
    collect_at_every_depth()

def test_full_stack():
    try:
        collect_at_every_depth()
    except RecursionError:
        pass

def test_endless_finalizer():
    Cycle(lambda: recurse(-1))
    gc.collect()
"""


def test_a_finalizer_at_the_recursion_limit_fails_no_test_and_an_endless_one_is_reported(tmp_path):
    (tmp_path / "test_finalizers.py").write_text(FINALIZERS)
    command = [sys.executable, "-m", "pytest", "-p", "tests.support.full_stack", "-q", str(tmp_path)]
    result = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, timeout=100, check=False)
    assert result.returncode == 0, result.stdout
    assert "::test_endless_finalizer\n" in result.stdout.partition("warnings summary")[2]


def test_another_process_does_not_get_an_allocated_port():
    port = ports.free_port()
    program = f"from tests.support import ports; ports.FIRST = ports.LAST = {port}; ports.free_port()"
    result = subprocess.run(
        [sys.executable, "-c", program],
        cwd=ROOT,
        env={},
        capture_output=True,
        text=True,
        timeout=100,
        check=False,
    )
    assert "no free ports are left" in result.stderr
