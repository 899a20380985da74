"""Record a release: `python -m tests.compatibility.record NAME CHECKOUT [PART…]`. See README.md."""

import argparse
import json
import re
import shutil
import tempfile
from pathlib import Path

from tests.compatibility import behavior, commands, host_files, python_api, session, settings, stored_writer
from tests.compatibility.documented import UserDocs
from tests.compatibility.facts import Facts, as_text
from tests.compatibility.program import RELEASES, Program
from tools.data_directory import pack

SESSIONS = 3
"""Number of runs of the session and of the behavior scripts. Facts that some run lacks depend on timing."""


def observed(observe, checkout: Path):
    with tempfile.TemporaryDirectory() as home, Program(Path(home), checkout) as program:
        return observe(program)


def session_facts(program: Program) -> Facts:
    done = session.observe(program)
    for step, reason in done.failures.items():
        print(f"{step}\n    {' '.join(reason.split())[:200]}")
    return done.facts


def record_surface(part: str, checkout: Path, directory: Path) -> None:
    count = SESSIONS if part in ("session", "behavior") else 1
    runs = [observed(SURFACE[part], checkout) for _ in range(count)]
    seen = set.union(*(run.recorded_facts for run in runs))
    facts = seen.intersection(*(run.all_facts for run in runs))
    if part == "behavior" and facts != seen:
        raise SystemExit(f"These results differ between runs:\n{as_text(seen - facts)}")
    facts = observed(UserDocs, checkout).limit(part, facts)
    (directory / f"{part}.txt").write_text(as_text(facts), encoding="utf-8")
    print(f"{part}: {len(facts)} facts")


def record_cluster(checkout: Path, directory: Path) -> None:
    with tempfile.TemporaryDirectory() as name:
        stored = stored_writer.write(Path(name), checkout)
        Path(name, "data/reserve").unlink()  # random filler
        shutil.rmtree(Path(name, "data/cloud_storage_cache"))  # so that reads reach the bucket
        pack(directory / "cluster.tar.xz", Path(name, "data"), Path(name, "bucket"))
    text = json.dumps(stored, indent=1, sort_keys=True)
    one_record_a_line = re.sub(r"\n {7,}|\n {6}(?=\])", "", text)
    (directory / "cluster.json").write_text(one_record_a_line + "\n")


SURFACE = {
    "commands": commands.observe,
    "python": python_api.observe,
    "settings": settings.observe,
    "session": session_facts,
    "behavior": behavior.observe,
}
STORED = {"cluster": record_cluster, "host": host_files.record}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("name", help="the release's commit")
    parser.add_argument("checkout", type=Path)
    parser.add_argument("parts", nargs="*", help=f"of {', '.join(SURFACE | STORED)}; all by default")
    chosen = parser.parse_args()
    if unknown := set(chosen.parts) - set(SURFACE | STORED):
        parser.error(f"no such part: {', '.join(sorted(unknown))}")
    directory = RELEASES / chosen.name
    directory.mkdir(parents=True, exist_ok=True)
    for part in chosen.parts or SURFACE | STORED:
        if part in SURFACE:
            record_surface(part, chosen.checkout, directory)
        else:
            STORED[part](chosen.checkout, directory)


if __name__ == "__main__":
    main()
