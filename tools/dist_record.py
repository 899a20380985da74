"""Records what `dist/rpk` was built from, so that `make deploy` can reuse it."""

import hashlib
import json
from collections.abc import Sequence

from rpk.system import installation
from tools.compilation import ROOT
from tools.compilation import is_current as is_compiled
from tools.package_version import identify

PROGRAM, RECORD = ROOT / "dist" / "rpk", ROOT / "build" / "dist" / "rpk.json"
_RECIPE = ("pyproject.toml", "requirements.lock", "tools/one_file.py", "tools/one_file.sh")


def inputs() -> str:
    """Return a hash of the checkout's version, code and build recipe."""
    recipe = b"".join((ROOT / name).read_bytes() for name in _RECIPE)
    return hashlib.sha256(identify(ROOT).version.encode() + installation.code() + recipe).hexdigest()


def save(built_from: str, extras: Sequence[str], *, compiled: bool) -> None:
    """Describe the executable. `built_from` is the result of `inputs` before its build."""
    record = {"sha256": _checksum(), "inputs": built_from, "extras": list(extras), "compiled": compiled}
    RECORD.write_text(json.dumps(record))


def extras() -> list[str]:
    """Return the extras of the executable; empty if there is none."""
    return _load().get("extras", [])


def is_current(wanted_extras: Sequence[str]) -> bool:
    """Return whether the executable has the checkout's code, its compiled modules if any, and the extras."""
    record = _load()
    return (
        record.get("inputs") == inputs()
        and record["compiled"] == is_compiled()
        and set(wanted_extras) <= set(record["extras"])
    )


def _checksum() -> str:
    with PROGRAM.open("rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest()


def _load() -> dict:
    try:
        record = json.loads(RECORD.read_text())
        return record if record["sha256"] == _checksum() else {}
    except FileNotFoundError, ValueError:
        return {}
