"""Builds and drives generator.c, which replays prebuilt requests at a fraction of a broker's cost."""

import os
import struct
import subprocess
import tempfile
from array import array
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from functools import cache
from pathlib import Path

SOURCE = Path(__file__).with_suffix(".c")
BUILD = SOURCE.parents[2] / "build" / "bench"


@dataclass(frozen=True, slots=True, kw_only=True)
class Sample:
    """The raw result of running a load for one measurement window."""

    operations: int
    seconds: float
    latencies: Sequence[float] = ()
    """Latencies in seconds."""
    percentiles_ms: Mapping[int, float] = field(default_factory=dict)
    """The latency percentiles of a client that does not report each latency."""
    generator_cpu_seconds: float = 0.0


@dataclass(frozen=True, slots=True, kw_only=True)
class Request:
    """An encoded request, and what its response must look like."""

    frame: bytes
    error_at: int
    """The position of an error code in the response, which must be zero."""
    response_bytes_min: int = 0


class Generator:
    """A running generator, which keeps its connections between windows."""

    def __init__(self, process: subprocess.Popen[bytes]) -> None:
        self._process = process
        self._read_line()

    def start(self, seconds: float) -> None:
        """Start a measurement window."""
        self._process.stdin.write(f"{seconds}\n".encode())
        self._process.stdin.flush()

    def finish(self) -> Sample:
        """Wait for the window's last response. Raises RuntimeError if any response was an error."""
        count, seconds, cpu_seconds = self._read_line().split()
        latencies = array("d")
        latencies.fromfile(self._process.stdout, int(count))
        return Sample(
            operations=int(count),
            seconds=float(seconds),
            latencies=latencies,
            generator_cpu_seconds=float(cpu_seconds),
        )

    def run(self, seconds: float) -> Sample:
        """Run one window."""
        self.start(seconds)
        return self.finish()

    def _read_line(self) -> bytes:
        if line := self._process.stdout.readline():
            return line
        raise RuntimeError(f"the load generator stopped: {self._process.stderr.read().decode()}")


def run_together(generators: Sequence[Generator], seconds: float) -> list[Sample]:
    """Run one window of several generators at the same time."""
    for each in generators:
        each.start(seconds)
    return [each.finish() for each in generators]


def run_combined(generators: Sequence[Generator], seconds: float) -> Sample:
    """Run one window of several generators at the same time, and combine their samples."""
    samples = run_together(generators, seconds)
    return Sample(
        operations=sum(sample.operations for sample in samples),
        seconds=max(sample.seconds for sample in samples),
        latencies=[latency for sample in samples for latency in sample.latencies],
        generator_cpu_seconds=sum(sample.generator_cpu_seconds for sample in samples),
    )


@contextmanager
def generator(
    requests: Sequence[Request],
    port: int,
    *,
    connections: int,
    depth: int = 1,
    rate: float = 0,
    tls: bool = False,
    login: Sequence[Request] = (),
) -> Iterator[Generator]:
    """Start a generator that sends the requests in a cycle to a loopback port. `depth` is the requests in flight
    per connection. `rate` 0 means a closed loop; at a fixed rate, the connections take turns.
    """
    with tempfile.NamedTemporaryFile(prefix="bench-frames-") as file:
        for each in (*login, *requests):
            file.write(
                struct.pack(">iii", each.error_at, each.response_bytes_min, len(each.frame)) + each.frame
            )
        file.flush()
        numbers = (port, connections, depth, rate, len(login))
        command = [_executable(tls=tls), file.name, *map(str, numbers)]
        pipes = dict.fromkeys(("stdin", "stdout", "stderr"), subprocess.PIPE)
        with subprocess.Popen(command, **pipes) as process:
            try:
                yield Generator(process)
            finally:
                process.kill()


@cache
def _executable(*, tls: bool) -> Path:
    BUILD.mkdir(parents=True, exist_ok=True)
    path = BUILD / ("generator-tls" if tls else "generator")
    # Another process may be running `path`, so replace it atomically.
    partial = path.with_suffix(f".{os.getpid()}")
    command = ["cc", "-O2", "-o", partial, SOURCE, *(["-DWITH_TLS", "-lssl", "-lcrypto"] if tls else [])]
    built = subprocess.run(command, capture_output=True, text=True, timeout=120, check=False)
    if built.returncode:
        needs = "a C compiler and OpenSSL's headers (libssl-dev)" if tls else "a C compiler"
        raise RuntimeError(f"cannot build the load generator, which needs {needs}: {built.stderr[-400:]}")
    return partial.replace(path)
