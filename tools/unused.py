"""Find constants, functions and fields that only tests use, with `vulture`. Part of `make lint`.

Exceptions are listed with their reasons in `unused_allowed.txt`. An entry that no longer applies is also an
error.
"""

import sys
from fnmatch import fnmatchcase
from pathlib import Path

from vulture import Vulture

ROOT = Path(__file__).resolve().parent.parent
ALLOWED = Path(__file__).with_name("unused_allowed.txt")
SOURCES = ("engine", "rpk", "tools", "benchmarks", "setup.py")


def allowed() -> dict[tuple[str, str], int]:
    """Parse the allow-list into line numbers, keyed by (file pattern, name pattern)."""
    entries = {}
    for number, line in enumerate(ALLOWED.read_text().splitlines(), 1):
        if line and not line.startswith("#"):
            fields = line.split(maxsplit=2)
            if len(fields) < 3:
                sys.exit(f"{ALLOWED.name}:{number}: wanted: FILE NAME REASON")
            entries[fields[0], fields[1]] = number
    return entries


def main() -> None:
    finder = Vulture(ignore_decorators=["@routes.add"])
    finder.scavenge([ROOT / name for name in SOURCES])
    entries, applied, problems = allowed(), set(), []
    for item in finder.get_unused_code(min_confidence=60):
        if item.typ == "import":
            continue  # ruff checks imports, and also sees their use in quoted annotations
        path = Path(item.filename).resolve().relative_to(ROOT).as_posix()
        matches = {
            pattern
            for pattern in entries
            if fnmatchcase(path, pattern[0]) and fnmatchcase(item.name, pattern[1])
        }
        applied |= matches
        if not matches:
            problems.append(f"{path}:{item.first_lineno}: {item.message}, unless by tests")
    for entry in sorted(entries.keys() - applied):
        problems.append(
            f"tools/{ALLOWED.name}:{entries[entry]}: {' '.join(entry)} is used now, or gone: remove the line"
        )
    if problems:
        problems.append(f"Use it, remove it, or give the reason why it stays in tools/{ALLOWED.name}.")
        sys.exit("\n".join(problems))


if __name__ == "__main__":
    main()
