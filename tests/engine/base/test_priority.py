"""Background processes run with a higher nice value and longer scheduler time slices."""

import os
import platform
import subprocess
import sys

import pytest

from engine.base.priority import SLICE_NS

pytestmark = pytest.mark.integration

PRINT_PRIORITY_SCRIPT = """
import os
from pathlib import Path
from engine.base.priority import lower_process_priority

lower_process_priority(3)
child = os.fork()
if not child:
    state = Path("/proc/self/sched")
    lines = state.read_text().splitlines() if state.exists() else []
    slices = [line.split()[-1] for line in lines if line.startswith("se.slice")]
    print(os.nice(0), *slices, flush=True)
    os._exit(0)
os.waitpid(child, 0)
"""


@pytest.mark.skipif(sys.platform != "linux", reason="other systems have no slices to ask for")
def test_background_priority_raises_nice_and_lengthens_the_time_slice():
    output = subprocess.run(
        [sys.executable, "-c", PRINT_PRIORITY_SCRIPT], capture_output=True, text=True, check=True
    ).stdout
    nice, *slices = map(int, output.split())
    assert nice == min(os.nice(0) + 3, 19)
    release = tuple(int(part) for part in platform.release().split(".")[:2])
    if release >= (6, 12) and platform.machine() in {"x86_64", "aarch64"} and slices:
        assert slices == [SLICE_NS]
