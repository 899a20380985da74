"""The time that common forms of `rpk topic produce` and `consume` spend asleep, with and without TLS."""

import os
import statistics
import subprocess
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

from benchmarks.cells.cli_start import RPK
from benchmarks.machine import measure
from benchmarks.report import Cell

CALLS = 200
EXCESS_MS_MAX = 100
TIMEOUT_S = 120
FORMS = {
    "produce": "produce written",
    "produce in a transaction": "produce atomic --transactional-id load",
    "consume -n 1, one of 12 partitions filled": "consume sparse -n 1",
    "consume -o :end, 6 partitions": "consume spread -o :end",
    "consume -o :end after a transaction": "consume atomic -o :end",
    "consume -g -n 1": "consume written -g first -n 1",
    "drain with nothing to read": "consume spread -g drained -o :end",
}
"""In order: the forms that produce write what later ones read."""


class _Cluster:
    """A local cluster in its own home directory."""

    def __init__(self, home: str) -> None:
        inherited = {name: text for name, text in os.environ.items() if not name.startswith(("RPK_", "XDG_"))}
        self._environment = inherited | {"HOME": home}

    def run(self, line: str, data: bytes = b"") -> None:
        command = [RPK, *line.split()]
        subprocess.run(
            command, input=data, env=self._environment, capture_output=True, check=True, timeout=TIMEOUT_S
        )

    def asleep_ms(self, form: str) -> float:
        """Return a call's duration, less the time that its main thread ran or was runnable."""
        command = [RPK, "topic", *form.split(), f"--timeout={TIMEOUT_S}s"]
        with tempfile.TemporaryFile() as record, tempfile.TemporaryFile() as output:
            os.pwrite(record.fileno(), b"one\n", 0)
            begin = time.perf_counter()
            with subprocess.Popen(
                command, stdin=record, stdout=output, stderr=output, env=self._environment
            ) as process:
                os.waitid(os.P_PID, process.pid, os.WEXITED | os.WNOWAIT)  # reaping would remove the counters
                elapsed_s = time.perf_counter() - begin
                running_ns, runnable_ns, _ = Path(f"/proc/{process.pid}/schedstat").read_text().split()
            if process.returncode:
                raise RuntimeError(f"rpk topic {form}: {os.pread(output.fileno(), 400, 0).decode()}")
        return elapsed_s * 1e3 - (int(running_ns) + int(runnable_ns)) / 1e6

    def figures(self, calls: int) -> dict[str, float]:
        figures = {}
        for name, form in FORMS.items():
            self.asleep_ms(form)  # the first use creates internal topics
            times = [self.asleep_ms(form) for _ in range(calls)]
            figures |= {f"{name}: median": statistics.median(times), f"{name}: longest": max(times)}
        return figures


def time_asleep(_rounds: int, calls: int = CALLS) -> Iterator[Cell]:
    """Run each form `calls` times on a local cluster, and again on one with TLS and SCRAM."""
    for security, flag in (("plain", ""), ("TLS", "--secure")):
        cell = Cell(f"milliseconds asleep in {calls} calls, {security}")
        with tempfile.TemporaryDirectory(prefix="bench-sleeps-") as home:
            cluster = _Cluster(home)
            try:
                topics = "--topic written --topic atomic --topic sparse:12 --topic spread:6"
                cluster.run(f"container start --any-port {topics} {flag}")
                cluster.run("topic produce sparse -p 11", b"one\n")
                cluster.run(r"topic produce spread -f %p\n", b"0\n1\n2\n3\n4\n5\n")
                window = measure(cluster.figures, calls)
            finally:
                cluster.run("container purge")
        cell.add("rpk", [window])
        for name in FORMS:
            if (excess := window.value[f"{name}: longest"] - window.value[f"{name}: median"]) > EXCESS_MS_MAX:
                cell.missed_targets.append(f"{name}: a call slept {excess:.0f} ms longer than the median")
        yield cell
