"""The benchmark's phases, their durations, and the statistics of their samples."""

from collections.abc import Sequence
from dataclasses import dataclass
from statistics import mean, median, pstdev

RUNS = 3
WARM_UP_S = 3.0
WARM_UP_SHARE = 0.05
WARM_UP_SHARE_MAX = 0.2
"""The largest fraction of a phase spent warming up, so that a short run still measures something."""
DEVIATION_WARNING = 0.03
DEVIATION_MAX = 0.5
BANDWIDTH_MAX = 500 * 10**9
IOPS_MAX = 100 * 10**6
STREAM_BLOCK = 1 << 20
STREAM_DEPTH = 4


@dataclass(frozen=True, slots=True, kw_only=True)
class Phase:
    """One workload. `share` is its fraction of the total duration, and `figure` the key of its result."""

    name: str
    figure: str
    write: bool
    random: bool
    share: float


PHASES = (
    Phase(name="sequential write", figure="write_bandwidth", write=True, random=False, share=0.7),
    Phase(name="sequential read", figure="read_bandwidth", write=False, random=False, share=0.1),
    Phase(name="random write", figure="write_iops", write=True, random=True, share=0.1),
    Phase(name="random read", figure="read_iops", write=False, random=True, share=0.1),
)


@dataclass(frozen=True, slots=True, kw_only=True)
class Measurement:
    """One result in bytes or operations per second, with the relative standard deviation of its samples."""

    value: int
    deviation: float


@dataclass(frozen=True, slots=True, kw_only=True)
class MountResult:
    """One mount's four figures, in the order of `PHASES`."""

    mountpoint: str
    device: str
    figures: dict[str, Measurement]
    block_bytes: int


def phase_seconds(phase: Phase, duration_s: float) -> tuple[float, float]:
    """Split a phase's share of `duration_s` into (warm-up, measured) seconds."""
    whole = duration_s * phase.share
    warm = min(max(WARM_UP_S, WARM_UP_SHARE * duration_s), whole * WARM_UP_SHARE_MAX)
    return warm, whole - warm


def summarize(runs: Sequence[Sequence[float]]) -> Measurement:
    """Return the median of the runs' means, with the deviation over all samples. Raises ValueError without samples."""
    means = [mean(samples) for samples in runs if samples]
    every = [sample for samples in runs for sample in samples]
    if not means:
        raise ValueError("no samples")
    middle = median(means)
    return Measurement(value=round(middle), deviation=pstdev(every) / mean(every) if mean(every) else 0.0)


def implausible(measured: MountResult) -> list[str]:
    """Return the reasons why the results cannot be those of a real disk, if any."""
    problems = []
    values = {name: figure.value for name, figure in measured.figures.items()}
    for name, value in values.items():
        most = BANDWIDTH_MAX if name.endswith("bandwidth") else IOPS_MAX
        if value <= 0:
            problems.append(f"{name} is {value}")
        elif value > most:
            problems.append(f"{name} is {value}, above the plausible maximum")
    for side in ("read", "write"):
        carried = values.get(f"{side}_iops", 0) * measured.block_bytes
        bandwidth = values.get(f"{side}_bandwidth", 0)
        if bandwidth and carried > 2 * bandwidth:
            problems.append(
                f"{side}_iops implies {carried} bytes/s, more than twice the bandwidth; a cache was probably measured"
            )
    return problems
