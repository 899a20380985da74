"""The peak memory of `rpk topic consume` when its reader is slower than the broker."""

import re
import time
from pathlib import Path

import pytest

pytestmark = pytest.mark.integration

PEAK_MIB_MAX = 110
"""Allows for the largest read-ahead, which a loaded machine can cause. Queuing either backlog takes more."""


@pytest.mark.parametrize(
    ("count", "value"), [(400_000, b"v" * 20), (400, b"v" * 250_000)], ids=["short", "large"]
)
def test_a_stalled_reader_does_not_make_consume_queue_the_backlog(rpk, new_topic, count, value):
    topic = new_topic(partitions=3)
    backlog = (value + b"\n") * count
    rpk.produce(topic, backlog, "-o", "", "-z", "none")
    with rpk.start("consume", topic, "-f", "value", "--fetch-max-bytes", "256KiB") as process:
        try:
            assert process.stdout.peek(1)
            time.sleep(0.5)  # lets the client read ahead
            assert process.stdout.read(len(backlog)).count(b"\n") == count
            status = Path(f"/proc/{process.pid}/status").read_text()
        finally:
            process.kill()
    assert int(re.findall(r"VmHWM:\s+(\d+)", status)[0]) / 1024 < PEAK_MIB_MAX
