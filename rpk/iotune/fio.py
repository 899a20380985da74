"""The disk benchmark that uses fio, which can saturate the fastest disks."""

import json
import os
import subprocess
import tempfile
from typing import TYPE_CHECKING

from rpk.iotune.phases import (
    PHASES,
    RUNS,
    STREAM_BLOCK,
    STREAM_DEPTH,
    Measurement,
    MountResult,
    phase_seconds,
    summarize,
)
from rpk.out.errors import OperationFailed

if TYPE_CHECKING:
    from collections.abc import Callable

    from rpk.iotune.phases import Phase
    from rpk.iotune.places import TargetMount

GRACE_S = 60.0
FILE_BYTES_MAX = 16 << 30


def arguments(
    program: str, phase: Phase, target: TargetMount, path: str, seconds: float, warm_s: float
) -> list[str]:
    """Return the fio command line for one run."""
    kind = ("rand" if phase.random else "") + ("write" if phase.write else "read")
    return [
        program,
        "--name=rpk",
        f"--filename={path}",
        f"--size={min(target.free_bytes // 2, FILE_BYTES_MAX) // STREAM_BLOCK * STREAM_BLOCK}",
        f"--rw={kind}",
        f"--bs={target.block_bytes if phase.random else STREAM_BLOCK}",
        f"--iodepth={target.depth if phase.random else STREAM_DEPTH}",
        "--ioengine=libaio",
        "--direct=1",
        "--fallocate=none",
        "--time_based",
        f"--runtime={max(1, round(seconds))}",
        f"--ramp_time={round(warm_s)}",
        "--randrepeat=0",
        "--norandommap",
        "--output-format=json",
    ]


def parse_throughput(text: str, phase: Phase) -> Measurement:
    """Parse bytes or operations per second from fio's JSON output. Raises ValueError if it is malformed."""
    start = text.find("{")
    try:
        job = json.loads(text[start:])["jobs"][0]["write" if phase.write else "read"]
        value = float(job["iops"] if phase.random else job["bw_bytes"])
        most = float(job.get("iops_mean" if phase.random else "bw_mean", 0))
        spread = float(job.get("iops_stddev" if phase.random else "bw_dev", 0))
    except (ValueError, KeyError, IndexError, TypeError) as error:
        raise ValueError("cannot parse the output of fio") from error
    return Measurement(value=round(value), deviation=spread / most if most else 0.0)


def measure(
    program: str,
    target: TargetMount,
    duration_s: float,
    progress: Callable[[str, float], None],
    *,
    timeout_s: float,
) -> MountResult:
    """Run all four phases within `duration_s`. Raises OperationFailed if fio fails."""
    figures: dict[str, Measurement] = {}
    done_s = 0.0
    with tempfile.TemporaryDirectory(prefix=".rpk-iotune-", dir=target.directory) as directory:
        path = os.path.join(directory, "file")
        for phase in PHASES:
            warm_s, measured_s = phase_seconds(phase, duration_s)
            results: list[Measurement] = []
            for run in range(RUNS):
                line = arguments(program, phase, target, path, measured_s / RUNS, 0.0 if run else warm_s)
                results.append(_run(line, phase, timeout_s))
                progress(phase.name, min(1.0, (done_s + measured_s * (run + 1) / RUNS) / duration_s))
            whole = summarize([[each.value] for each in results])
            within = max(each.deviation for each in results)
            figures[phase.figure] = Measurement(value=whole.value, deviation=max(within, whole.deviation))
            done_s += warm_s + measured_s
    return MountResult(
        mountpoint=target.mountpoint, device=target.device, figures=figures, block_bytes=target.block_bytes
    )


def _run(line: list[str], phase: Phase, timeout_s: float) -> Measurement:
    try:
        ended = subprocess.run(
            line,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            timeout=timeout_s + GRACE_S,
            check=False,
            text=True,
        )
    except subprocess.TimeoutExpired as error:
        raise OperationFailed(f"fio timed out ({phase.name})", hint="try --engine own") from error
    except OSError as error:
        raise OperationFailed(f"cannot run {line[0]}", cause=error.strerror or str(error)) from error
    try:
        if ended.returncode:
            raise ValueError(ended.stderr.strip().splitlines()[-1:] or f"status {ended.returncode}")
        return parse_throughput(ended.stdout, phase)
    except ValueError as error:
        raise OperationFailed(
            f"fio failed ({phase.name})", cause=str(error), hint="try --engine own"
        ) from error
