"""The command that adds an extra of pyproject.toml to the running installation.

It never names the bare requirement `rpk`, which on PyPI is an unrelated program.
"""

import json
import re
import shlex
import shutil
import sys
from importlib.util import find_spec
from pathlib import Path
from typing import TYPE_CHECKING
from urllib.parse import unquote, urlsplit

if TYPE_CHECKING:
    from importlib.metadata import Distribution

ONE_FILE, IMAGE = ".done", ".image"
"""Marker files in the Python prefix of the `make dist` executable and of the container image."""
ROOT = Path(__file__).parents[2]
"""site-packages, or the checkout of an editable install."""


def how_to_install(extra: str) -> str:
    """Return the advice that adds `extra` to this installation, or that builds one with it."""
    prefix, command = Path(sys.prefix), install_command(extra)
    if (prefix / ONE_FILE).exists():
        return f"rebuild the executable with {command}"
    return f"build the image with {command}" if (prefix / IMAGE).exists() else command


def install_command(extra: str) -> str:
    """Return the part of `how_to_install` that is pasted into a shell."""
    prefix = Path(sys.prefix)
    if (prefix / ONE_FILE).exists():
        return f"make dist EXTRAS={extra}"
    if (prefix / IMAGE).exists():
        return f"--build-arg EXTRAS={extra}"
    if (prefix / "uv-receipt.toml").exists():
        # uv rebuilds a tool's environment from its requirement, so that must keep the earlier extras.
        extras = ",".join(sorted({extra, *_uv_tool_extras(prefix / "uv-receipt.toml")}))
        if source := _source(extras):
            return _build_variables() + shlex.join(["uv", "tool", "install", *source])
    arguments = _source(extra) or _requirements(extra) or [f"PATH_OF_THE_CHECKOUT[{extra}]"]
    return f"{_installer(prefix)} {shlex.join(arguments)}"


def _build_variables() -> str:
    """Return the command prefix that keeps a reinstallation from starting a compilation that the user skipped."""
    return "" if any((ROOT / "engine" / "wire").glob("*.so")) else "RPK_NO_COMPILE=1 "


def _installer(prefix: Path) -> str:
    python, variables = shlex.quote(sys.executable), _build_variables()
    if (prefix / "pipx_metadata.json").exists():
        return f"{variables}pipx runpip {shlex.quote(prefix.name)} install"
    if find_spec("pip") is None:
        if shutil.which("uv"):
            return f"{variables}uv pip install --python {python}"
        return f"{python} -m ensurepip && {variables}{python} -m pip install"
    # Never a bare pip: the command may be pasted into a shell with another PATH, or read from a broker's log.
    return f"{variables}{python} -m pip install"


def _distribution() -> Distribution | None:
    """Return the package metadata next to this code; `sys.path` may also hold another rpk."""
    from importlib.metadata import distributions

    return next(iter(distributions(name="rpk", path=[str(ROOT)])), None)


def _source(extras: str) -> list[str]:
    """Return the arguments that reinstall this code with `extras`; empty if its origin (PEP 610) is unknown
    or deleted.
    """
    if (ROOT / "tools" / "package_version.py").exists():
        return ["-e", f"{ROOT}[{extras}]"]
    distribution = _distribution()
    try:
        origin = json.loads((distribution and distribution.read_text("direct_url.json")) or "")
        url = urlsplit(origin["url"])
        vcs = origin.get("vcs_info")
        scheme, commit = (f"{vcs['vcs']}+{url.scheme}", f"@{vcs['commit_id']}") if vcs else (url.scheme, "")
    except ValueError, KeyError, TypeError:
        return []
    subdirectory = origin.get("subdirectory")
    if url.scheme == "file":
        path = Path(unquote(url.path))
        if not path.exists():
            return []
        if not vcs and not subdirectory:
            return [f"{path}[{extras}]"]
    # Drop the query and any other user info, which may contain a secret.
    login, _, host = url.netloc.rpartition("@")
    host = host or "localhost"  # pip 23 rejects git+file:/// in a requirement
    user = "git@" if (url.scheme, login) == ("ssh", "git") else ""
    fragment = f"#subdirectory={subdirectory}" if subdirectory else ""
    return [f"rpk[{extras}] @ {scheme}://{user}{host}{url.path}{commit}{fragment}"]


def _requirements(extra: str) -> list[str]:
    """Return the packages that make up `extra`."""
    distribution = _distribution()
    lines = (distribution and distribution.requires) or []
    return [
        line.partition(";")[0].strip() for line in lines if re.search(f"extra == ['\"]{extra}['\"]", line)
    ]


def _uv_tool_extras(receipt: Path) -> list[str]:
    import tomllib

    try:
        requirements = tomllib.loads(receipt.read_text())["tool"]["requirements"]
        return [
            extra
            for requirement in requirements
            if requirement["name"] == "rpk"
            for extra in requirement.get("extras", ())
        ]
    except OSError, ValueError, KeyError, TypeError:
        return []
