"""`rpk iotune`."""

import os
from typing import TYPE_CHECKING, Annotated

from typer import Option

from rpk.config.durations import parse_duration
from rpk.config.lists import comma_separated
from rpk.config.run import current
from rpk.config.yaml_file import read_mapping
from rpk.iotune import properties_file
from rpk.out.errors import ConfigError, OperationFailed, UsageError
from rpk.out.tables import Column, Table, Text
from rpk.system import files, paths

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from rpk.config.run import Run
    from rpk.iotune.phases import MountResult
    from rpk.iotune.places import TargetMount

LINUX_ONLY = True
EXAMPLES = (
    ("rpk iotune", "benchmark the data directory's disk for ten minutes"),
    (
        "rpk iotune --directories /mnt/a,/mnt/b --duration 2m --out ./io-config.yaml",
        "benchmark two mounts for two minutes each",
    ),
)
OUTPUT = {
    "schema_version": "integer",
    "out": "string",
    "disks": "list of {mountpoint, device, read_iops, read_bandwidth, write_iops, write_bandwidth, deviation}",
    "kept": "list of strings: mounts that were measured before",
}
DRY_RUN = True
OUT = "/etc/redpanda/io-config.yaml"
DURATION_MIN_S = 1.0
COLUMNS = (
    Column("MOUNTPOINT", "mountpoint"),
    Column("READ-IOPS", "read_iops"),
    Column("READ-BANDWIDTH", "read_bandwidth"),
    Column("WRITE-IOPS", "write_iops"),
    Column("WRITE-BANDWIDTH", "write_bandwidth"),
    Column("DEVIATION", "worst"),
    Column("DEVICE", "device", wide=True),
)


def command(
    directories: Annotated[
        list[str] | None,
        Option(
            "--directories", metavar="LIST", help="Directories to benchmark (default: the data directory)."
        ),
    ] = None,
    duration: Annotated[str, Option(metavar="DURATION", help="Benchmark duration per mount.")] = "10m",
    timeout: Annotated[
        str, Option(metavar="DURATION", help="Maximum time allowed beyond --duration.")
    ] = "1h",
    out: Annotated[str, Option("--out", metavar="FILE", help="File to write the results to.")] = OUT,
    no_confirm: Annotated[bool, Option("--no-confirm", help="Do not ask before measuring again.")] = False,
    force: Annotated[
        bool,
        Option("--force", help="Measure mounts already in the file again, and accept implausible results."),
    ] = False,
    engine: Annotated[
        str, Option(metavar="NAME", help="Load generator: auto (fio if installed), fio or own (built in).")
    ] = "auto",
    iotune_path: Annotated[str, Option("--iotune-path", hidden=True)] = "",
) -> None:
    """Benchmark disk IOPS and bandwidth.

    Writes and reads an unnamed temporary file with direct I/O, first sequentially, then randomly at full queue depth.
    Each phase has a warm-up and three runs; the median and the deviation between samples are reported. Temporarily uses
    up to half of the free space.

    Mounts already in the output file are measured again only after confirmation or with --force. New mounts, and mounts
    whose disk has changed, are measured and added. Implausible results are rejected.
    """
    del iotune_path  # no other program is needed
    run = current()
    seconds, limit_s = _positive("--duration", duration), _positive("--timeout", timeout)
    if engine not in ("auto", "fio", "own"):
        raise UsageError(f"unknown --engine {engine}", hint="use auto, fio or own")
    from rpk.iotune.places import find_target_mounts
    from rpk.system.host import HostReader

    named = comma_separated(directories)
    requested = find_target_mounts(HostReader(), named or [data_directory(run)])
    path = os.path.abspath(out)
    try:
        old, devices = properties_file.read(path), properties_file.devices_in(path)
    except ConfigError:
        if not force:
            raise
        old, devices = [], {}
    to_measure = requested if force else properties_file.missing(old, devices, requested)
    if not to_measure:
        points = ", ".join(target.mountpoint for target in requested)
        if not run.out.confirm(
            f"{path} already has results for {points}. Measure again?",
            flag="--no-confirm",
            assume_yes=no_confirm,
        ):
            run.out.notice("nothing was measured")
            return
        to_measure = requested
    if run.options.dry_run:
        points = ", ".join(target.mountpoint for target in to_measure)
        run.out.done(
            f"Measured {points} and wrote the results to {path}.",
            mounts=[each.mountpoint for each in to_measure],
        )
        return
    files.make_directory(os.path.dirname(path))
    measured = [measure(run, target, seconds, limit_s, engine) for target in to_measure]
    _check_plausible(measured, forced=force)
    files.write_text(path, properties_file.render(old, devices, measured), mode=properties_file.FILE_MODE)
    report(run, path, measured, [target.mountpoint for target in requested if target not in to_measure])


def _positive(flag: str, text: str) -> float:
    seconds = parse_duration(text, option_name=flag)
    if seconds < DURATION_MIN_S:
        raise UsageError(f"{flag} {text} is too short", hint="use at least 1s; 10m is typical")
    return seconds


def data_directory(run: Run) -> str:
    """Return the data directory from redpanda.yaml, or the default."""
    config = read_mapping(run.options.config or paths.redpanda_yaml(run.environment)) or {}
    node = config.get("redpanda")
    return (
        str((node or {}).get("data_directory") or "/var/lib/redpanda/data")
        if isinstance(node or {}, dict)
        else ""
    )


def measure(run: Run, target: TargetMount, seconds: float, limit_s: float, engine: str) -> MountResult:
    """Benchmark one mount, showing progress on stderr."""
    from rpk.iotune import aio
    from rpk.out.progress import Progress

    for warning in target.warnings:
        run.out.warning(warning)
    program = _fio() if engine in ("auto", "fio") else None
    if engine == "fio" and program is None:
        raise OperationFailed("fio is not installed", hint="install it, or use --engine own")
    if program is None and not aio.supported():
        raise OperationFailed("the built-in engine does not support this platform", hint="install fio")
    with Progress(run.out, f"measuring {target.mountpoint}") as shown:
        shown.update(share=0.0)

        def progress(phase: str, share: float) -> None:
            shown.update(note=f"{phase}, {share:.0%} of {seconds:g} s", share=share)

        return _by_engine(program, target, seconds, limit_s, progress)


def _by_engine(
    program: str | None,
    target: TargetMount,
    seconds: float,
    limit_s: float,
    progress: Callable[[str, float], None],
) -> MountResult:
    if program is not None:
        from rpk.iotune import fio

        return fio.measure(program, target, seconds, progress, timeout_s=seconds + limit_s)
    from rpk.iotune.engine import DiskBenchmark

    try:
        load = DiskBenchmark(target)
        try:
            return load.measure(seconds, progress)
        finally:
            load.close()
    except OSError as error:
        raise OperationFailed(
            f"cannot benchmark {target.mountpoint}", cause=error.strerror or str(error),
            hint="the file system must support direct I/O (O_DIRECT) and be writable by the current user",
        ) from error  # fmt: skip


def _fio() -> str | None:
    import shutil

    return shutil.which("fio")


def _check_plausible(measured: Sequence[MountResult], *, forced: bool) -> None:
    """Raise OperationFailed if the results are implausible, unless `forced`."""
    from rpk.iotune.phases import DEVIATION_MAX, implausible

    for each in measured:
        problems = implausible(each)
        worst = max(figure.deviation for figure in each.figures.values())
        if worst > DEVIATION_MAX:
            problems.append(f"the samples deviate by {worst:.0%}")
        if problems and not forced:
            raise OperationFailed(
                f"the results for {each.mountpoint} are implausible; nothing was written",
                cause="; ".join(problems),
                hint="run a longer benchmark on an idle disk, or accept the results with --force",
                name="IMPLAUSIBLE",
            )


def report(run: Run, path: str, measured: Sequence[MountResult], kept: list[str]) -> None:
    """Print the results and their deviations."""
    from rpk.iotune.phases import DEVIATION_WARNING

    rows: list[dict[str, object]] = []
    for each in measured:
        deviations = {name: round(figure.deviation, 4) for name, figure in each.figures.items()}
        rows.append(
            {
                "mountpoint": each.mountpoint,
                "device": each.device,
                **{name: each.figures[name].value for name in properties_file.KEYS},
                "deviation": deviations,
                "worst": f"{max(deviations.values()):.1%}",
            }
        )
        for name, deviation in deviations.items():
            if deviation > DEVIATION_WARNING:
                run.out.notice(f"{each.mountpoint}: {name} varied by {deviation:.1%} between samples")
    data = [{name: value for name, value in row.items() if name != "worst"} for row in rows]
    run.out.document(
        {"out": path, "disks": data, "kept": kept},
        Table(COLUMNS, rows),
        Text(f"Wrote {path}.", *(f"Kept the earlier results for {point}." for point in kept)),
    )
