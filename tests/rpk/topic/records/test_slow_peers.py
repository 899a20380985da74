"""`rpk topic produce` to a broker that is slow but healthy."""

import base64
import random
import re
import time
from collections import deque
from pathlib import Path

import pytest

from rpk.topic.produce_pacing import TARGET_S, Pacer
from tests.support.brokers.delaying_relay import DelayingRelay

PRODUCE = 0


@pytest.mark.parametrize("bytes_per_s", [40_000, 200_000, 50_000_000])
def test_pacing_fills_the_link_without_a_long_queue(bytes_per_s):
    pacer, due, free_s, sent, done = Pacer(), deque(), 0.0, 0, 0
    for now_s in (tick / 100 for tick in range(6000)):
        while due and due[0][0] <= now_s:
            done = due.popleft()[1]
        pacer.completed(done, now_s)
        if size := pacer.allowed_bytes(now_s):
            sent, free_s = sent + size, max(free_s, now_s) + size / bytes_per_s
            pacer.sent(sent, size, now_s)
            due.append((free_s + 0.05, sent))
    assert done > 0.8 * 60 * bytes_per_s
    assert pacer.slowest_s < 1.5 * TARGET_S


@pytest.mark.integration
@pytest.mark.parametrize(("acks", "stored"), [("1", 2), ("-1", 1)])
def test_a_retry_that_may_duplicate_is_reported(rpk, new_topic, acks, stored):
    topic = new_topic()
    with DelayingRelay(rpk.brokers, 0) as relay:
        relay.responses_to_lose[PRODUCE] = 1
        _, errors = rpk("produce", topic, "--acks", acks, "-X", f"brokers={relay.bootstrap}", stdin=b"a\n")
    assert (len(rpk.items(topic)), "may be duplicates" in errors) == (stored, stored > 1)


@pytest.mark.soak
@pytest.mark.timeout(600)
def test_40_mb_cross_a_slow_link_once_in_bounded_memory(rpk, new_topic, tmp_path):
    topic, rng, path, peak_kib = new_topic(), random.Random(0), tmp_path / "input", 0
    path.write_bytes(b"".join(base64.b64encode(rng.randbytes(750)) + b"\n" for _ in range(40_000)))
    with (
        DelayingRelay(rpk.brokers, 0.02, bytes_per_s=200_000) as relay,
        path.open() as source,
        (tmp_path / "output").open("w") as output,
        rpk.start(
            "produce", topic, "-X", f"brokers={relay.bootstrap}", stdin=source, stdout=output
        ) as process,
    ):
        while peak := re.search(r"VmHWM:\s*(\d+)", Path(f"/proc/{process.pid}/status").read_text()):
            peak_kib = int(peak[1])
            time.sleep(0.2)
        assert (process.wait(), process.stderr.read()) == (0, b"")
    print(f"peak: {peak_kib / 1024:.0f} MiB")
    assert 0 < peak_kib <= 80 * 1024
    assert rpk("consume", topic, "-o", ":end", "-f", "value")[0] == path.read_bytes()
