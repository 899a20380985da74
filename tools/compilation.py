"""`make install`: compile the checkout's hot-path modules, unless they match their sources.

setup.py and `make up` import this before anything is installed, so it uses only the standard library.
"""

import hashlib
import os
import shutil
import subprocess
import sys
import sysconfig
from collections.abc import Iterable
from pathlib import Path

import engine

ROOT = Path(__file__).resolve().parent.parent
PACKAGE = ROOT / "engine"
FAILED = "the compiler failed; .venv/bin/pip install --verbose --no-deps --editable . shows its output"


def missing_build_tool() -> str | None:
    """Return the name of a missing prerequisite for compiling extensions, or None."""
    argv = (os.environ.get("CC") or sysconfig.get_config_var("CC") or "cc").split()
    if not shutil.which(argv[0]):
        return "C compiler"
    return None if _has_headers() else "Python.h"


def _has_headers() -> bool:
    return Path(sysconfig.get_config_var("INCLUDEPY"), "Python.h").exists()


def tools_hint() -> str:
    """Return how to install the compiler, and the headers of this Python if they are missing."""
    if sys.platform == "darwin":
        return "to compile, run xcode-select --install"
    installer, suffix = ("dnf", "devel") if shutil.which("dnf") else ("apt-get", "dev")
    headers = "" if _has_headers() else f" python3.{sys.version_info.minor}-{suffix}"
    return f"to compile, run sudo {installer} install gcc{headers}"


def obstacle() -> str | None:
    """Return why nothing is compiled on this machine, or None."""
    if os.environ.get("RPK_NO_COMPILE"):
        return "RPK_NO_COMPILE is set"
    missing = missing_build_tool()
    return f"there is no {missing}; {tools_hint()}" if missing else None


def _options() -> list[str]:
    """Return the hashes of the build script and of the compiler's variables."""
    toolchain = repr([os.environ.get(name) for name in ("CC", "CFLAGS", "CPPFLAGS", "LDFLAGS", "ARCHFLAGS")])
    return [engine.file_hash(str(ROOT / "setup.py")), hashlib.sha256(toolchain.encode()).hexdigest()[:16]]


def _built_options() -> list[str]:
    return [] if engine.build_mismatch() else (PACKAGE / engine.MANIFEST).read_text().split()[:2]


def is_current() -> bool:
    """Return whether the checkout's modules were compiled from its present sources and build script."""
    return _built_options()[:1] == _options()[:1]


def is_reusable() -> bool:
    """Return whether a wheel may take the checkout's modules. It must not inherit, say, -march=native from them."""
    return _built_options() == _options()


def manifest(sources: Iterable[Path], modules: Iterable[Path]) -> str:
    """Return the text of `engine.MANIFEST` for a build of `modules` from `sources`."""
    lines = [
        " ".join(_options()),
        *(f"{engine.file_hash(str(path))} {path.relative_to(PACKAGE)}" for path in sorted(sources)),
        *(f"- {path.relative_to(PACKAGE)}" for path in modules),
    ]
    return "".join(f"{line}\n" for line in lines)


def reinstall(**variables: str) -> None:
    """Install the checkout again, which updates its version and compiles it. Exits if the installer fails."""
    editable = ("--no-deps", "--config-settings", "editable_mode=compat", "--editable", ".")
    environment = os.environ | {"PYTHONWARNINGS": "ignore", **variables}
    if status := subprocess.call([sys.executable, "tools/install.py", *editable], cwd=ROOT, env=environment):
        sys.exit(status)


def main(*, must_succeed: bool) -> None:
    """Compile if that is needed and possible. A compiler's failure is a warning, unless it `must_succeed`."""
    if is_current():
        return
    if not (reason := obstacle()):
        sys.stderr.write("Compiling the broker; this takes a few minutes.\n")
        reinstall()
        if is_current():
            return
        if must_succeed:
            sys.exit(f"error: {FAILED}\nhint: RPK_NO_COMPILE=1 selects the interpreted broker")
    sys.stderr.write(f"warning: the broker runs interpreted, at about half its speed: {reason or FAILED}\n")


if __name__ == "__main__":
    try:
        main(must_succeed="--must-succeed" in sys.argv)
    except KeyboardInterrupt:
        sys.exit(130)
