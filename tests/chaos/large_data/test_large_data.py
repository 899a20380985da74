"""Brokers with far more data than memory. LARGE_DATA_MIB sets the two backlog sizes per broker."""

import os
import shutil
import time
from collections.abc import Iterator
from contextlib import ExitStack, closing, contextmanager
from pathlib import Path

import pytest
from confluent_kafka.admin import AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource, NewTopic

from tests.chaos.large_data.bursts import Bursts
from tests.chaos.large_data.limited_cluster import (
    MEMORY_BYTES,
    LimitedCluster,
    evict,
    memory_mib,
    peak_mib,
    read_mib,
    wal_mib,
)
from tests.chaos.large_data.traffic import PARTITIONS, RECORD_BYTES, LiveTraffic, fill, read, verify

pytestmark = [pytest.mark.soak, pytest.mark.timeout(2400)]

SIZES_MIB = [int(size) for size in os.environ.get("LARGE_DATA_MIB", "1024,10240").split(",")]

GROWTH_MIB_MAX = {
    "memory after the replay": 24,  # includes the index budget of 16 MiB
    "memory after a phase": 64,
    "memory at the start after a stop": 4,
    "memory at the start after a kill": 40,  # varies by the size of a WAL file, 32 MiB, with the same data
    "read by the start after a stop": 16,
    "read beyond the WAL by the start after a kill": 32,  # depends on the time since the last checkpoint
}
"""By how much each figure of the large run may exceed that of the small run."""

READ_MIB_MAX = {"stop": 48, "kill": 192}
"""Active segments can be equally full in both runs, so reads also have a fixed limit. The WAL holds up to 128 MiB."""


class Scenario:
    """One cluster's run. Besides the backlog, a twentieth of its size is compacted and another expires."""

    def __init__(self, directory: Path, stack: ExitStack, size_mib: int) -> None:
        self.figures_mib = dict.fromkeys(GROWTH_MIB_MAX, 0.0)
        self.faults: list[str] = []
        self._memory_mib: list[int] = []
        self._count = (size_mib << 20) // RECORD_BYTES // PARTITIONS
        self._side_count = self._count // 20
        self._kept = self._side_count // 8
        self._cluster = LimitedCluster(directory, stack)
        self._client = self._cluster.client
        self._admin = AdminClient(self._client)
        short = {"segment.bytes": str(self._kept * RECORD_BYTES)}
        configs = {"live": {}, "backlog": {}, "compacted": short, "expiring": short}
        topics = [NewTopic(name, PARTITIONS, 3, config=config) for name, config in configs.items()]
        for created in self._admin.create_topics(topics).values():
            created.result(60)
        self._live = stack.enter_context(closing(LiveTraffic(self._client, "live")))
        self._cluster.wait(lambda: len(self._live.received) > 200, "live traffic")

    def run(self, *, with_bursts: bool) -> None:
        cluster, live = self._cluster, self._live
        backlog_bytes = self._count * PARTITIONS * RECORD_BYTES
        print(f"{'phase':<16}{'seconds':>8}{'MB/s':>6}{'live p50 ms':>13}{'p99 ms':>9}  memory MiB")
        with self._phase("live only"):
            target = live.sent + 300
            cluster.wait(lambda: live.sent > target, "live traffic")
        with self._phase("fill", size=backlog_bytes * 1.1):
            fill(self._client, "compacted", self._side_count, self._kept)
            fill(self._client, "expiring", self._side_count, self._side_count)
            fill(self._client, "backlog", self._count, self._count)
            cluster.wait_healthy()
        with self._phase("replay", size=backlog_bytes):
            verify(self._client, "backlog", range(self._count))
        self.figures_mib["memory after the replay"] = max(map(memory_mib, cluster.brokers.values()))
        with self._phase("compaction"):
            self._shrink("compacted", "cleanup.policy", "compact")
        with self._phase("retention"):
            self._shrink("expiring", "retention.bytes", str((self._kept + 1) * RECORD_BYTES * 11 // 10))
        with self._phase("restart", faulty=1):
            assert cluster.brokers[1].stop(60) == 0
            self._start(1, "stop")
        with self._phase("kill", faulty=2):
            cluster.brokers[2].kill()
            # The start reads every written file, and there are one to four at either size.
            wal = wal_mib(cluster.brokers[2])
            self._start(2, "kill")
        total = self.figures_mib["read by the start after a kill"]
        self.figures_mib["read beyond the WAL by the start after a kill"] = total - wal
        # Broker 2's recovered logs are the source of the refill, so the last replay checks them too.
        cluster.lead_from(2)
        with self._phase("refill", faulty=1, size=backlog_bytes):
            refilled = cluster.replace(1)
        cluster.lead_from(refilled)
        with self._phase("replay, one disk", size=backlog_bytes):
            verify(self._client, "backlog", range(self._count))
        self._verify_kept("compacted")
        self._verify_kept("expiring")
        self.figures_mib["memory after a phase"] = max(self._memory_mib)
        if with_bursts:
            self._run_bursts()
        live.finish()
        live.verify(list(read(self._client, "live")))
        cluster.wait(live.receive, "the live consumer")
        live.verify(live.received)
        for broker in cluster.processes.brokers:
            assert "Traceback" not in broker.log_path.read_text(), broker.log_path

    def _run_bursts(self) -> None:
        bursts = Bursts(self._cluster, self.faults)
        for name, event in {
            "short jobs": bursts.short_jobs,
            "acks=0 exits": bursts.unacknowledged_exits,
            "login storm": bursts.logins,
            "new consumers": bursts.consumers,
            "create topics": bursts.create_topics,
            "describe configs": bursts.describe_configs,
        }.items():
            with self._phase(name):
                event()
        peak = max(map(peak_mib, self._cluster.brokers.values()))
        self.figures_mib["peak memory"] = peak
        if peak > MEMORY_BYTES >> 20:
            self.faults.append(f"a broker's memory reached {peak:.0f} MiB")

    @contextmanager
    def _phase(self, name: str, *, faulty: int | None = None, size: float = 0) -> Iterator[None]:
        cluster, latencies = self._cluster, self._live.latencies_ms
        known = len(self.faults)
        with cluster.elections(self.faults, name, faulty):
            first, started = len(latencies), time.monotonic()
            yield
            seconds, sent = time.monotonic() - started, self._live.sent
            cluster.wait(lambda: len(latencies) > sent, "live acknowledgments")
        ordered = sorted(latencies[first:])
        p50, p99 = (ordered[int(len(ordered) * share)] for share in (0.5, 0.99))
        memory = [round(memory_mib(broker)) for broker in cluster.brokers.values()]
        self._memory_mib += memory
        rate = round(size / seconds / 1e6) if size else ""
        print(f"{name:<16}{seconds:8.1f}{rate:>6}{p50:13.1f}{p99:9.1f}  {memory}", flush=True)
        if faults := self.faults[known:]:  # a later phase may end the run
            print(f"  {faults[0]} (1 of {len(faults)} faults)", flush=True)

    def _shrink(self, topic: str, config: str, value: str) -> None:
        """Set a topic config, and wait until it has halved the topic on every broker."""
        full = self._side_count * PARTITIONS * RECORD_BYTES
        assert min(self._cluster.stored_bytes(topic)) >= full
        entry = ConfigEntry(config, value, incremental_operation=AlterConfigOpType.SET)
        resource = ConfigResource("topic", topic, incremental_configs=[entry])
        self._admin.incremental_alter_configs([resource])[resource].result(60)
        self._cluster.wait(lambda: max(self._cluster.stored_bytes(topic)) < full / 2, f"{topic} to shrink")
        self._verify_kept(topic)

    def _verify_kept(self, topic: str) -> None:
        verify(self._client, topic, range(self._side_count - self._kept, self._side_count))

    def _start(self, node: int, ending: str) -> None:
        broker = self._cluster.brokers[node]
        evict(broker)
        broker.start()
        self.figures_mib[f"read by the start after a {ending}"] = read_mib(broker)
        self.figures_mib[f"memory at the start after a {ending}"] = memory_mib(broker)
        self._cluster.wait_healthy()


def test_memory_and_startup_reads_do_not_follow_the_data(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    assert min(SIZES_MIB) >= 128, "smaller topics have too few segments to shrink"
    needed_mib = max(SIZES_MIB) * 7 // 2 + 1024
    if shutil.disk_usage(tmp_path).free < needed_mib << 20:
        pytest.skip(f"needs {needed_mib} MiB of free disk space")
    figures, faults = [], []
    with capsys.disabled():
        for at, size_mib in enumerate(SIZES_MIB):
            print(f"\n{size_mib} MiB per broker")
            with ExitStack() as stack:
                scenario = Scenario(tmp_path / f"run-{at}", stack, size_mib)
                scenario.run(with_bursts=at == len(SIZES_MIB) - 1)
            for name, value in scenario.figures_mib.items():
                print(f"{name}: {value:.1f} MiB")
            figures.append(scenario.figures_mib)
            faults += [f"{size_mib} MiB, {fault}" for fault in scenario.faults]
    for name, limit in GROWTH_MIB_MAX.items():
        if (growth := figures[-1][name] - figures[0][name]) > limit:
            faults.append(f"{name}: grew by {growth:.1f} MiB, more than {limit}")
    for ending, limit in READ_MIB_MAX.items():
        if (most := max(each[f"read by the start after a {ending}"] for each in figures)) > limit:
            faults.append(f"the start after a {ending} read {most:.1f} MiB, more than {limit}")
    assert not faults, "\n".join(faults)
