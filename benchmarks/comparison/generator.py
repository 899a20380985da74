"""Builds and drives generator.c, which replays prebuilt requests at a fraction of a broker's cost."""

import os
import secrets
import struct
import subprocess
import tempfile
from array import array
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from functools import cache
from pathlib import Path

from benchmarks import frames
from engine.wire import cold
from engine.wire.api_keys import ApiKey
from tests.support.clients.scram_client import Scram
from tests.support.external.apache_kafka import PASSWORD, SCRAM, USER

SOURCE = Path(__file__).with_suffix(".c")
BUILD = SOURCE.parents[2] / "build" / "bench"
LOGIN_REQUESTS = 3
"""SaslHandshake, and the two SaslAuthenticate requests of SCRAM."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Sample:
    """The raw result of running a load for one measurement window."""

    operations: float
    seconds: float
    latencies: Sequence[float] = ()
    """Latencies in seconds."""
    generator_cpu_seconds: float = 0.0


@dataclass(frozen=True, slots=True, kw_only=True)
class Request:
    """An encoded request, and what its response must look like."""

    frame: bytes
    error_at: int
    """The position of the first error code in the response."""
    error_count: int = 1
    """How many error codes the response has, `error_stride` bytes apart. Each must be zero."""
    error_stride: int = 0
    response_bytes_min: int = 0

    def encode(self) -> bytes:
        """Return the request in the generator's input format."""
        expectations = self.error_at, self.error_count, self.error_stride, self.response_bytes_min
        return struct.pack(">5i", *expectations, len(self.frame)) + self.frame


class Generator:
    """A running generator, which keeps its connections between windows."""

    def __init__(self, process: subprocess.Popen[bytes], logins: int) -> None:
        self._process = process
        for _ in range(logins):
            self._log_in()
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

    def _log_in(self) -> None:
        """Authenticate the generator's next connection with SCRAM, and verify the broker's signature."""
        scram = Scram(SCRAM, USER, PASSWORD, secrets.token_hex(16))
        self._exchange(ApiKey.SASL_HANDSHAKE, {"mechanism": SCRAM})
        challenge = self._exchange(ApiKey.SASL_AUTHENTICATE, {"auth_bytes": scram.first()}).auth_bytes
        scram.verify(
            self._exchange(ApiKey.SASL_AUTHENTICATE, {"auth_bytes": scram.final(challenge)}).auth_bytes
        )

    def _exchange(self, key: ApiKey, body: Mapping[str, object]) -> cold.Message:
        header_bytes = 4  # version 1 is not flexible, and its error code follows the correlation id
        self._process.stdin.write(Request(frame=frames.encode(key, 1, body), error_at=header_bytes).encode())
        self._process.stdin.flush()
        size = int.from_bytes(self._received(self._process.stdout.read(4)))
        return cold.decode_response(key, 1, self._process.stdout.read(size), header_bytes)

    def _read_line(self) -> bytes:
        return self._received(self._process.stdout.readline())

    def _received(self, output: bytes) -> bytes:
        if not output:
            raise RuntimeError(f"the load generator stopped: {self._process.stderr.read().decode()}")
        return output


def run_together(generators: Sequence[Generator], seconds: float) -> list[Sample]:
    """Run one window of several generators at the same time."""
    for each in generators:
        each.start(seconds)
    return [each.finish() for each in generators]


def combine(samples: Sequence[Sample]) -> Sample:
    """Combine the samples of loads that ran at the same time."""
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
) -> Iterator[Generator]:
    """Start a generator that sends the requests in a cycle to a loopback port. `depth` is the requests in flight
    per connection. `rate` 0 means a closed loop; at a fixed rate, the connections take turns. With `tls`, each
    connection also authenticates with SCRAM.
    """
    with tempfile.NamedTemporaryFile(prefix="bench-frames-") as file:
        file.writelines(each.encode() for each in requests)
        file.flush()
        numbers = (port, connections, depth, rate, LOGIN_REQUESTS if tls else 0)
        command = [_executable(tls=tls), file.name, *map(str, numbers)]
        pipes = dict.fromkeys(("stdin", "stdout", "stderr"), subprocess.PIPE)
        with subprocess.Popen(command, **pipes) as process:
            try:
                yield Generator(process, connections if tls else 0)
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
