"""`make soak`: run the long tests in named parts, and record which part passed at which commit.

Without names, every part runs that has not passed at this commit, the oldest result first. An interrupted part continues
with its seed and its unfinished tests. A part that has ended starts again from the beginning, so a failure is never retried away.
"""

import argparse
import hashlib
import json
import os
import random
import subprocess
import sys
import time
from collections import Counter
from dataclasses import asdict, dataclass
from pathlib import Path

import pytest

from tools import soak_results
from tools.soak_results import Row

ROOT = Path(__file__).resolve().parent.parent
RESULTS = ROOT / "build" / "soak"
TABLE = "tests/soak-results.md"
NOTES_MAX = 3
FRESH_EXAMPLES = "--hypothesis-profile=soak"


@dataclass(frozen=True)
class Part:
    """The soak tests below `paths`, except those that another part names more specifically."""

    paths: tuple[str, ...]
    workers: int = 2
    packages: tuple[str, ...] = ()
    """Additional packages for `install-peers.sh` to install."""
    selector: tuple[str, ...] = ()
    """The pytest options that select other tests below `paths`, instead of the soak tests."""


PARTS = {
    "simulation": Part(("tests/simulation",)),
    "cluster": Part(("tests/simulation/test_cluster.py",)),
    "shards": Part(("tests/simulation/test_many_shards.py",), workers=0),
    "features": Part(("tests/simulation/features",)),
    "engine": Part(("tests/engine",), workers=3, packages=("seaweedfs",)),
    "cli": Part(("tests/rpk",), workers=3, packages=("jq",)),
    "compatibility": Part(("tests/compatibility",)),
    "chaos": Part(("tests/chaos",), packages=("seaweedfs",)),
    "nemesis": Part(("tests/chaos/test_chaos.py",), workers=0),
    "recovery": Part(("tests/chaos/recovery",), workers=0),
    "readers": Part(("tests/chaos/readers",), workers=6),
    "model": Part(("tests/rpk/topic/model",), workers=0),
    "starts": Part(("tests/chaos/starts",), workers=4),
    "large-data": Part(("tests/chaos/large_data",), workers=0),
    "clients": Part(
        ("tests/interop",), packages=("libssl-dev", "seaweedfs", "cargo", "libstd-rust-dev-wasm32", "lld")
    ),
    "deployed": Part(("tests/interop/deployed",), workers=3),
    "ecosystem": Part(
        (
            "tests/interop/test_debezium.py",
            "tests/interop/test_faust.py",
            "tests/interop/test_flink.py",
            "tests/interop/test_kafka_streams.py",
            "tests/interop/test_migration_page.py",
            "tests/interop/test_mirror_maker.py",
            "tests/engine/lakehouse/test_spark_maintenance.py",
        ),
        packages=("postgresql", "seaweedfs"),
    ),
    "infrastructure": Part(
        (
            "tests/interop/test_keycloak.py",
            "tests/interop/test_minio.py",
            "tests/rpk/container/test_podman.py",
        ),
        workers=0,
        packages=(
            "minio",
            "debootstrap",
            "debian-archive-keyring",
            "buildah",
            "podman",
            "netavark",
            "aardvark-dns",
            "iptables",
            "runc",
            "catatonit",
        ),
    ),
    "servers": Part(
        ("tests/servers",),
        workers=0,
        packages=(
            "debootstrap",
            "debian-archive-keyring",
            "systemd-container",
            "openssh-client",
            "xfsprogs",
            "nftables",
            "jq",
        ),
    ),
    "guest": Part(
        ("tests/guest",),
        workers=0,
        packages=(
            "qemu-system-x86",
            "qemu-user",
            "mmdebstrap",
            "debian-archive-keyring",
            "e2fsprogs",
            "xfsprogs",
        ),
    ),
    "real-host": Part(("tests/rpk",), workers=0, selector=("-m", "real_host", "--real-host")),
    "kubernetes": Part(
        ("tests/rpk/kubernetes",),
        workers=0,
        packages=(
            "debootstrap",
            "debian-archive-keyring",
            "buildah",
            "containerd",
            "runc",
            "containernetworking-plugins",
            "catatonit",
            "dnsmasq-base",
        ),
    ),
    "installs": Part(("tests/package",)),
    "dependencies": Part(("tests/package/test_dependency_ranges.py",)),
    "properties": Part(
        ("tests",), selector=("-m", "hypothesis and not soak", FRESH_EXAMPLES, "--timeout=1800")
    ),
}


@dataclass
class Run:
    """The latest run of a part in this checkout."""

    commit: str
    seed: int
    seconds: float = 0
    status: str = "interrupted"


def selection(part: Part) -> list[str]:
    """Return the pytest arguments that select the tests of `part`."""
    if part.selector:
        return [*part.paths, *part.selector]
    others = [path for other in PARTS.values() if other is not part for path in other.paths]
    nested = [path for path in others if any(path.startswith(f"{own}/") for own in part.paths)]
    return [*part.paths, *(f"--ignore={path}" for path in nested), "-m", "soak", "-p", "no:randomly"]


def current_commit() -> str:
    """Return the abbreviated commit, followed by a digest of the uncommitted changes if there are any.

    Changes to the table of results are ignored, so that recording one result does not outdate the others.
    """

    def git(*command: str) -> bytes:
        paths = ["--", ".", f":!{TABLE}"]
        return subprocess.run(["git", *command, *paths], cwd=ROOT, capture_output=True, check=False).stdout

    commit = git("rev-list", "--max-count=1", "HEAD").decode()[:8] or "unknown"
    changes = git("status", "--porcelain") + git("diff", "HEAD")
    return f"{commit}+{hashlib.sha256(changes).hexdigest()[:4]}" if changes else commit


def load(name: str) -> Run | None:
    path = RESULTS / f"{name}.json"
    return Run(**json.loads(path.read_text())) if path.exists() else None


def save(name: str, run: Run) -> None:
    temporary = RESULTS / f"{name}.new"
    temporary.write_text(json.dumps(asdict(run)))
    temporary.replace(RESULTS / f"{name}.json")


def journal(name: str) -> list[dict[str, str]]:
    """Return the entries that tests/support/journal.py has recorded for a part."""
    path = RESULTS / f"{name}.jsonl"
    lines = path.read_text().splitlines() if path.exists() else []
    # A resumed run reports a skipped module again.
    return list({entry["test"]: entry for entry in map(json.loads, lines)}.values())


def outcomes(name: str) -> Counter[str]:
    """Count the outcomes in a part's journal."""
    return Counter(entry["outcome"] for entry in journal(name))


def recorded() -> dict[str, Row]:
    """Return the latest finished run of every part."""
    return soak_results.read(ROOT / TABLE, PARTS)


def describe(name: str, run: Run) -> Row:
    """Return the table row of a run that ends now."""
    entries = journal(name)
    notes = sorted(entry["test"].split("::")[-1] for entry in entries if entry["outcome"] == "failed")
    notes += sorted({entry["reason"] for entry in entries if "reason" in entry})
    if len(notes) > NOTES_MAX:
        notes[NOTES_MAX:] = [f"{len(notes) - NOTES_MAX} more"]
    return Row(
        part=name,
        result=run.status,
        commit=run.commit,
        finished=time.strftime("%Y-%m-%d %H:%M", time.gmtime()),
        seed=str(run.seed),
        minutes=f"{run.seconds / 60:.1f}",
        tests=", ".join(f"{count} {outcome}" for outcome, count in sorted(outcomes(name).items())),
        notes="; ".join(notes),
    )


def begin(name: str, commit: str, seed: int | None) -> Run:
    """Return the interrupted run of this commit and seed, or else a new run with an empty journal."""
    run = load(name)
    if run is None or (run.commit, run.status) != (commit, "interrupted") or seed not in (None, run.seed):
        RESULTS.mkdir(parents=True, exist_ok=True)
        (RESULTS / f"{name}.jsonl").unlink(missing_ok=True)
        run = Run(commit, random.randrange(1 << 24) if seed is None else seed)
        save(name, run)
    return run


def run_part(name: str, run: Run) -> None:
    """Run the unfinished tests of a part, and record the result."""
    part = PARTS[name]
    sys.stdout.write(f"== {name}; replay with: make soak PARTS={name} RPK_SEED={run.seed}\n")
    sys.stdout.flush()
    command = [sys.executable, "-m", "pytest", *selection(part), f"--journal={RESULTS / name}.jsonl"]
    command += [f"--numprocesses={part.workers}", "--dist=loadgroup"]
    if FRESH_EXAMPLES in part.selector:  # the other parts use fixed examples, for which a seed is an error
        command.append(f"--hypothesis-seed={run.seed}")
    started = time.monotonic()
    try:
        status = subprocess.call(
            command, cwd=ROOT, env=os.environ | {"RPK_SEED": str(run.seed), "RPK_TEST_EXECUTE": "1"}
        )
        counts = outcomes(name)
        if status in (pytest.ExitCode.OK, pytest.ExitCode.NO_TESTS_COLLECTED) and not counts["failed"]:
            run.status = "passed" if counts["passed"] and not counts["skipped"] else "incomplete"
        elif 0 <= status < 128 and status != pytest.ExitCode.INTERRUPTED:
            run.status = "failed"
    finally:
        run.seconds += time.monotonic() - started
        save(name, run)
    if run.status != "interrupted":
        soak_results.write(ROOT / TABLE, recorded() | {name: describe(name, run)})


def latest() -> dict[str, Row]:
    """Return the recorded results, with this checkout's interrupted runs in place of their predecessors."""
    rows = recorded()
    for name in PARTS:
        if (run := load(name)) and (run.status, run.commit) == ("interrupted", current_commit()):
            rows[name] = describe(name, run)._replace(finished="")
    return rows


def summary() -> str:
    """Return a table of the latest run of every part."""
    rows = [tuple(map(str.upper, Row._fields)), *latest().values()]
    widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
    return "".join("  ".join(map(str.ljust, row, widths, strict=False)).rstrip() + "\n" for row in rows)


def pending(commit: str) -> list[str]:
    """Return the parts that have not passed at `commit`, the oldest result first."""
    rows = sorted(latest().values(), key=lambda row: row.finished)
    return [row.part for row in rows if (row.commit, row.result) != (commit, "passed")]


def main(arguments: list[str]) -> int:
    parser = argparse.ArgumentParser(prog="make soak", description=__doc__)
    parser.add_argument("parts", nargs="*", metavar="PART", help=", ".join(PARTS))
    parser.add_argument("--summary", action="store_true", help="only print the results of earlier runs")
    parser.add_argument("--seed", type=int, default=os.environ.get("RPK_SEED") or None)
    options = parser.parse_args(arguments)
    if unknown := [name for name in options.parts if name not in PARTS]:
        parser.error(f"no part is named {unknown[0]}; choose from {', '.join(PARTS)}")
    commit = current_commit()
    try:
        outdated = pending(commit)
    except ValueError as error:
        parser.exit(2, f"{error}\n")
    names = [] if options.summary else options.parts or outdated
    try:
        for name in names:
            subprocess.run(["tests/support/install-peers.sh", *PARTS[name].packages], cwd=ROOT, check=True)
            run_part(name, begin(name, commit, options.seed))
    except KeyboardInterrupt:
        sys.stdout.write("interrupted; run the same command to continue\n")
    sys.stdout.write(summary())
    return 0 if set(names).isdisjoint(pending(commit)) else 1


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
