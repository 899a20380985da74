"""Loads of prebuilt requests, sent by the generator. Each connects, then yields the function that runs a window."""

from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractContextManager, ExitStack, contextmanager
from dataclasses import replace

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
    port = topic.leader_ports[partitions[0]]
    return generator([request], topic.cluster.tls_ports[port] if tls else port, tls=tls, **options)


def _fetcher(
    topic: Topic, offsets: range, max_bytes: int, **options: int
) -> AbstractContextManager[Generator]:
    requests = [
        Request(
            frame=frames.fetch_frame(topic.name, offset, max_bytes),
            error_at=frames.fetch_error_at(topic.name),
            response_bytes_min=max_bytes * 3 // 4,  # a broker may stop at the last whole batch
        )
        for offset in offsets
    ]
    return generator(requests, topic.leader_ports[0], **options)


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
def keyed(topic: Topic, *, tls: bool = False) -> Iterator[RunWindow]:
    """Send each broker requests with one small batch for every partition that it leads, as a producer with keys does.

    The operations are batches; the latencies are those of requests.
    """
    led: dict[int, list[int]] = {}
    for partition, port in enumerate(topic.leader_ports):
        led.setdefault(port, []).append(partition)
    with ExitStack() as stack:
        producers = [
            stack.enter_context(_producer(topic, partitions, key=bytes(16), size=500, tls=tls, connections=2))
            for partitions in led.values()
        ]

        def run(seconds: float) -> Sample:
            samples = zip(run_together(producers, seconds), led.values(), strict=True)
            return combine(
                [replace(each, operations=each.operations * len(partitions)) for each, partitions in samples]
            )

        yield run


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
