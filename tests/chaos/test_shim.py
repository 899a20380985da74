"""Tests that the fault injection shim shifts the wall clock, not the monotonic clock, and delays disk I/O."""

import os
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor, wait

import pytest

from tests.chaos.shim import Shim, build, compiler

pytestmark = [
    pytest.mark.integration,
    pytest.mark.skipif(compiler() is None, reason="there is no C compiler"),
]

PROGRAM = """
import os, sys, time
file = os.open(sys.argv[1], os.O_RDWR | os.O_CREAT)
for line in sys.stdin:
    began = time.monotonic()
    if line.startswith("p"):
        os.pwrite(file, b"x", 0)
    else:
        os.pwritev(file, [b"x"], 0, os.RWF_DSYNC if line.startswith("d") else 0)
    written = time.monotonic()
    os.fdatasync(file)
    print(time.time(), time.time_ns() / 1e9, time.monotonic(), written - began, time.monotonic() - written, flush=True)
"""


@pytest.fixture
def shimmed_process(tmp_path):
    shim = Shim(build(tmp_path), tmp_path / "control")
    process = subprocess.Popen(
        [sys.executable, "-c", PROGRAM, str(tmp_path / "file")],
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        env={**os.environ, **shim.environment},
        text=True,
    )

    def measure(line="\n"):
        process.stdin.write(line)
        process.stdin.flush()
        return [float(word) for word in process.stdout.readline().split()]

    measure()
    yield shim, measure
    process.kill()
    process.communicate()


@pytest.mark.parametrize("offset_ms", [7_200_500, -7_200_500, 999, -1])
def test_wall_clock_jumps_and_monotonic_does_not(shimmed_process, offset_ms):
    shim, measure = shimmed_process
    monotonic_before = time.monotonic()
    shim.set_clock(offset_ms)
    wall, wall_ns, monotonic, _, _ = measure()
    assert abs(wall - time.time() - offset_ms / 1000) < 20
    assert abs(wall - wall_ns) < 20
    assert monotonic_before < monotonic < time.monotonic()
    shim.set_clock(0)
    assert abs(measure()[0] - time.time()) < 20


# conda-forge's Python cannot pass flags to a write.
WRITES = {"pwritev": "\n", "pwrite": "p\n"} | ({"dsync": "d\n"} if hasattr(os, "RWF_DSYNC") else {})


@pytest.mark.parametrize("line", WRITES.values(), ids=WRITES)
def test_disk_delay_applies_to_writes_and_syncs(shimmed_process, line):
    shim, measure = shimmed_process
    shim.set_disk(sync_delay_us=300_000, write_delay_us=200_000)
    _, _, _, write_s, sync_s = measure(line)
    assert write_s >= 0.2
    assert sync_s >= 0.3
    shim.set_disk()
    began = time.monotonic()
    measure(line)
    assert time.monotonic() - began < 20


def test_a_hung_disk_blocks_until_it_is_released(shimmed_process):
    shim, measure = shimmed_process
    shim.hang_disk()
    with ThreadPoolExecutor(1) as pool:
        write = pool.submit(measure)
        done, _ = wait([write], timeout=0.2)
        shim.end_hang()
        assert not done
        assert write.result(20)
