"""Loads of prebuilt requests, sent by the generator. Each connects, then yields the function that runs a window."""

from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import AbstractContextManager, ExitStack, contextmanager
from dataclasses import replace
from functools import partial

from benchmarks import frames
from benchmarks.comparison.generator import (
    Generator,
    Request,
    Sample,
    combine,
    generator,
    run_together,
)
from benchmarks.comparison.topics import Topic

RunWindow = Callable[[float], Sample]

MIB = 1 << 20
BACKLOG_MIB = 64
BULK_RECORDS, BULK_RECORD_BYTES = 256, 1000
"""A batch of the bulk loads. With their headers, four fit in a fetch of 1 MiB."""
BULK_BATCH_MIB = BULK_RECORDS * BULK_RECORD_BYTES / MIB
BULK_FETCH_BATCHES = 4


def produce_request(
    topic: str, partitions: Sequence[int], *, records: int = 1, size: int = 100, key: bytes | None = None
) -> Request:
    """Return a Produce request with one batch per partition, all of which must be acknowledged."""
    return Request(
        frame=frames.produce_frame(topic, partitions, records=records, size=size, key=key),
        error_at=frames.produce_error_at(topic),
        error_count=len(partitions),
        error_stride=frames.PRODUCE_PARTITION_BYTES,
        response_bytes_min=frames.produce_error_at(topic) + len(partitions) * frames.PRODUCE_PARTITION_BYTES,
    )


def _leader_port(topic: Topic, partition: int, *, tls: bool) -> int:
    port = topic.leader_ports[partition]
    return topic.cluster.tls_ports[port] if tls else port


def _producer(
    topic: Topic,
    partitions: Sequence[int] = (0,),
    *,
    records: int = 1,
    size: int = 100,
    key: bytes | None = None,
    tls: bool = False,
    **options: int,
) -> AbstractContextManager[Generator]:
    """Start a generator that produces to partitions with the same leader."""
    request = produce_request(topic.name, partitions, records=records, size=size, key=key)
    return generator([request], _leader_port(topic, partitions[0], tls=tls), tls=tls, **options)


def _fetcher(
    topic: Topic, offsets: range, max_bytes: int, *, partition: int = 0, tls: bool = False, **options: int
) -> AbstractContextManager[Generator]:
    requests = [
        Request(
            frame=frames.fetch_frame(topic.name, offset, max_bytes, partition),
            error_at=frames.fetch_error_at(topic.name),
            response_bytes_min=max_bytes * 3 // 4,  # a broker may stop at the last whole batch
        )
        for offset in offsets
    ]
    return generator(requests, _leader_port(topic, partition, tls=tls), tls=tls, **options)


def fill(topic: Topic, batches: int, *, partition: int = 0, records: int, size: int) -> None:
    """Produce at least this many batches to a partition."""
    with _producer(topic, [partition], records=records, size=size, connections=4, depth=4) as producer:
        while batches > 0:
            batches -= producer.run(0.05).operations


@contextmanager
def produce(topic: Topic, **options: int) -> Iterator[RunWindow]:
    """Produce to one partition."""
    with _producer(topic, **options) as producer:
        yield producer.run


@contextmanager
def _together(loads: Iterable[tuple[AbstractContextManager[Generator], float]]) -> Iterator[RunWindow]:
    """Run generators as one load. Each comes with the number of operations in one of its requests."""
    with ExitStack() as stack:
        generators, weights = zip(*[(stack.enter_context(load), each) for load, each in loads], strict=True)

        def run(seconds: float) -> Sample:
            samples = zip(run_together(generators, seconds), weights, strict=True)
            return combine([replace(each, operations=each.operations * weight) for each, weight in samples])

        yield run


def keyed(topic: Topic, *, tls: bool = False) -> AbstractContextManager[RunWindow]:
    """Send each broker requests with one small batch for every partition that it leads, as a producer with keys does.

    The operations are batches; the latencies are those of requests.
    """
    led: dict[int, list[int]] = {}
    for partition, port in enumerate(topic.leader_ports):
        led.setdefault(port, []).append(partition)
    return _together(
        (_producer(topic, partitions, key=bytes(16), size=500, tls=tls, connections=2), len(partitions))
        for partitions in led.values()
    )


def bulk_produce(topic: Topic) -> AbstractContextManager[RunWindow]:
    """Produce large batches to every partition, with TLS. The operations are MiB of record values."""
    producer = partial(
        _producer, topic, records=BULK_RECORDS, size=BULK_RECORD_BYTES, tls=True, connections=2
    )
    return _together((producer([partition]), BULK_BATCH_MIB) for partition in range(len(topic.leader_ports)))


def bulk_consume(topic: Topic) -> AbstractContextManager[RunWindow]:
    """Read a backlog of every partition in a cycle, with TLS. The operations are MiB of record values."""
    partitions, batches = range(len(topic.leader_ports)), BACKLOG_MIB * BULK_FETCH_BATCHES
    for partition in partitions:
        fill(topic, batches, partition=partition, records=BULK_RECORDS, size=BULK_RECORD_BYTES)
    offsets = range(0, batches * BULK_RECORDS, BULK_FETCH_BATCHES * BULK_RECORDS)
    fetcher = partial(_fetcher, topic, offsets, MIB, tls=True, connections=2)
    return _together((fetcher(partition=each), BULK_FETCH_BATCHES * BULK_BATCH_MIB) for each in partitions)


@contextmanager
def small_fetch(topic: Topic) -> Iterator[RunWindow]:
    """Fetch the first 1,000 bytes of a log of one-record batches."""
    fill(topic, 100, records=1, size=100)
    with _fetcher(topic, range(1), 1000, connections=16) as fetcher:
        yield fetcher.run


def _backlog(topic: Topic, mib: int = BACKLOG_MIB) -> range:
    """Write a backlog, and return the offset of each MiB."""
    records, size = 64, 1024
    fill(topic, (mib + 1) * MIB // (records * size), records=records, size=size)
    return range(0, mib * MIB // size, MIB // size)


@contextmanager
def backlog_reader(topic: Topic, *, rate: int) -> Iterator[RunWindow]:
    """Read a backlog in a cycle, at `rate` MiB a second."""
    with _fetcher(topic, _backlog(topic), MIB, connections=1, rate=rate) as fetcher:
        yield fetcher.run


@contextmanager
def catch_up(
    topic: Topic, live_topic: Topic | None = None, *, backlog_mib: int = BACKLOG_MIB, **live_options: int
) -> Iterator[RunWindow]:
    """Read a backlog in a cycle. The operations are those fetches; the latencies are a live producer's."""
    with (
        _fetcher(topic, _backlog(topic, backlog_mib), MIB, connections=1) as fetcher,
        _producer(live_topic or topic, **live_options) as producer,
    ):

        def run(seconds: float) -> Sample:
            read, live = run_together([fetcher, producer], seconds)
            cpu_seconds = read.generator_cpu_seconds + live.generator_cpu_seconds
            return replace(read, latencies=live.latencies, generator_cpu_seconds=cpu_seconds)

        yield run
