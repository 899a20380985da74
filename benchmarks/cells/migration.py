"""`rpk topic copy --keep-offsets` compared with MirrorMaker 2, from one Apache Kafka to one bundled broker."""

import os
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator, Sequence
from contextlib import closing
from pathlib import Path

from confluent_kafka import Consumer, TopicPartition

from benchmarks.comparison import clusters, raw_loads
from benchmarks.comparison.topics import temporary_topics
from benchmarks.machine import Figures, measure, rss_mib
from benchmarks.report import Cell
from tests.support.external.apache_kafka import STOCK_JAVA
from tests.support.external.java_process import running
from tests.support.external.kafka_connect import connect_class_path

PARTITIONS, BATCHES, TIMEOUT_S = 4, 10_000, 300
_FACTORS = (
    "",
    "checkpoints.topic.",
    "heartbeats.topic.",
    "offset-syncs.topic.",
    "config.storage.",
    "offset.storage.",
    "status.storage.",
)


def compare_with_mirror_maker(_rounds: int) -> Iterator[Cell]:
    """Copy about 650 MB once with each tool. The time counts from the first copied record."""
    cell = Cell("migration: 1 KiB records (targets: MirrorMaker's rate, 200 MiB, a pause of 10 s)")
    with (
        tempfile.TemporaryDirectory() as name,
        clusters.apache(1) as old,
        clusters.bundled(1) as new,
        temporary_topics(old, 1, PARTITIONS, 1, {}) as (topic,),
    ):
        directory, rpk = Path(name), ["env", f"XDG_CONFIG_HOME={name}", sys.executable, "-m", "rpk.cli.main"]
        for index in range(PARTITIONS):
            raw_loads.fill(topic, BATCHES, partition=index, records=16, size=1024)
        with closing(_consumer(old.bootstrap)) as consumer:
            total = _count(consumer, topic.name)
        for profile, cluster in (("old", old), ("new", new)):
            subprocess.run(
                [*rpk, "profile", "create", profile, "-s", f"brokers={cluster.bootstrap}"],
                check=True,
                capture_output=True,
            )
        both = [topic.name, "--profile", "old", "--to-profile", "new"]
        settings = [
            "clusters=old,new",
            f"old.bootstrap.servers={old.bootstrap}",
            f"new.bootstrap.servers={new.bootstrap}",
            "old->new.enabled=true",
            f"topics={topic.name}",
        ]
        (directory / "mm2").write_text(
            "\n".join([*settings, *(f"{each}replication.factor=1" for each in _FACTORS)])
        )
        mirror = [
            *STOCK_JAVA,
            "-Xms256M",
            "-Xmx2G",
            "-cp",
            connect_class_path(),
            "org.apache.kafka.connect.mirror.MirrorMaker",
            "mm2",
        ]
        follow = [*rpk, "topic", "copy", *both, "--keep-offsets", "--follow"]
        for side, command, copy in (
            ("rpk", follow, topic.name),
            ("MirrorMaker 2", mirror, f"old.{topic.name}"),
        ):
            cell.add(side, [measure(_copy, command, directory, new.bootstrap, copy, total)])
        began = time.perf_counter()
        with running(
            [*rpk, "topic", "cutover", *both, "--skip-schema-check"], directory / "cutover.log"
        ) as cutover:
            cutover.wait_until(lambda: "stop the producers" in cutover.log(), "the verification")
            raw_loads.fill(topic, 1, records=1, size=1024)
            stopped = time.perf_counter()
            if cutover.process.wait(TIMEOUT_S):
                raise RuntimeError(cutover.log())
        cell.notes.append(
            f"{total} records were verified in {stopped - began:.1f} s; producers paused for {time.perf_counter() - stopped:.1f} s"
        )
    yield cell


def _copy(command: Sequence[str], directory: Path, bootstrap: str, topic: str, total: int) -> Figures:
    os.sync()
    began, first, peak, until = 0.0, 0, 0.0, time.monotonic() + TIMEOUT_S
    with closing(_consumer(bootstrap)) as consumer, running(command, directory / "copy.log") as copy:
        while (count := _count(consumer, topic)) < total:
            if copy.process.poll() is not None or time.monotonic() > until:
                raise RuntimeError(copy.log()[-500:])
            if not first:
                began, first = time.perf_counter(), count
            peak = max(peak, rss_mib(copy.process.pid))
            time.sleep(0.1)
        return {"records/s": (total - first) / (time.perf_counter() - began), "peak MiB": peak}


def _consumer(bootstrap: str) -> Consumer:
    return Consumer({"bootstrap.servers": bootstrap, "group.id": "bench", "log_level": 0})


def _count(consumer: Consumer, topic: str) -> int:
    listed = consumer.list_topics(timeout=60).topics.get(topic)
    if listed is None or any(each.leader < 0 for each in listed.partitions.values()):
        return 0
    return sum(
        consumer.get_watermark_offsets(TopicPartition(topic, index), 60)[1] for index in listed.partitions
    )
