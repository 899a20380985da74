"""`pip install` of the locked versions into the running environment, through uv where that gives the same result.

uv needs a fraction of pip's CPU time, but does not read pip's configuration, so that is translated here. pip
does the work if a setting has no translation, if uv cannot be installed, or if uv fails.

With `--wheel`, it builds the checkout's wheel instead. This runs before anything is installed, pip included,
so it uses only the standard library.
"""

import ast
import os
import platform
import shutil
import subprocess
import sys
import sysconfig
from importlib.util import find_spec
from pathlib import Path

LOCK = "requirements.lock"  # relative, because both installers split the variables at spaces
GLIBC = (2, 28)
"""The oldest glibc for which every dependency has a wheel, and on which a release runs."""
# The variables also reach the environment in which pip builds the package.
LOCKED = dict.fromkeys(
    ("PIP_CONSTRAINT", "PIP_BUILD_CONSTRAINT", "UV_CONSTRAINT", "UV_BUILD_CONSTRAINT"), LOCK
)
TRANSLATED = {
    "index-url": "UV_DEFAULT_INDEX",
    "find-links": "UV_FIND_LINKS",
    "cert": "SSL_CERT_FILE",
    "timeout": "UV_HTTP_TIMEOUT",
    "default-timeout": "UV_HTTP_TIMEOUT",
    "no-cache-dir": None,
    "cache-dir": None,
    "retries": None,
    "progress-bar": None,
    "disable-pip-version-check": None,
    "root-user-action": None,
    "break-system-packages": None,
    "require-virtualenv": None,
    "user": None,
}
"""pip's settings and uv's variables for them; None if a setting does not affect what is installed, or from where."""


def uv_variables(configuration):
    """Translate the output of `pip config list` to uv's variables; None if a setting has no translation."""
    settings = [line.partition("=") for line in configuration.splitlines()]
    variables = {}
    for section in ("global.", "install.", ":env:."):  # in rising precedence
        for key, _, value in settings:
            if not key.startswith(section):
                continue
            name = key.removeprefix(section)
            if name not in TRANSLATED:
                return None
            if variable := TRANSLATED[name]:
                text = ast.literal_eval(value)
                variables[variable] = ",".join(text.split()) if name == "find-links" else text
    return variables


def pip_command():
    """Return the command that runs pip. In a new environment, that is ensurepip's wheel, which needs no installation."""
    if find_spec("pip") is None:
        bundled = Path(sysconfig.get_path("stdlib"), "ensurepip", "_bundled")
        for directory in filter(None, (sysconfig.get_config_var("WHEEL_PKG_DIR"), bundled)):
            if wheels := sorted(Path(directory).glob("pip-*.whl")):
                return [sys.executable, str(wheels[-1] / "pip")]
        subprocess.run(
            [sys.executable, "-m", "ensurepip", "--default-pip"], check=True, stdout=subprocess.DEVNULL
        )
    return [sys.executable, "-m", "pip"]


def run(*argv, **variables):
    """Run an installer with the locked versions, and return whether it succeeded."""
    return (
        subprocess.run(argv, env=os.environ | LOCKED | {"PIP_USER": "0"} | variables, check=False).returncode
        == 0
    )


def find_uv():
    return shutil.which("uv", path=os.pathsep.join((sysconfig.get_path("scripts"), *os.get_exec_path())))


def unsupported_libc():
    """Return the name of the host's C library if the dependencies have no wheels for it, otherwise None."""
    if sys.platform != "linux":
        return None
    name, version = platform.libc_ver()
    if name != "glibc":
        return "musl"
    return f"glibc {version}" if tuple(map(int, version.split(".")[:2])) < GLIBC else None


def main(arguments):
    pip = [*pip_command(), "--disable-pip-version-check"]
    if arguments == ["--wheel"]:
        return 0 if run(*pip, "wheel", "--no-deps", "--wheel-dir", "dist", ".") else 1
    listed = subprocess.run([*pip, "config", "list"], capture_output=True, text=True, check=False)
    variables = None if listed.returncode else uv_variables(listed.stdout)
    if variables is not None:
        if not find_uv():
            run(*pip, "install", "--quiet", "--no-compile", "--only-binary", ":all:", "uv")
        # Like pip, uv must rebuild the checkout each time.
        rebuild = ["--reinstall-package", "rpk"] if "--editable" in arguments else []
        uv = find_uv()
        if uv and run(
            uv, "pip", "install", "--quiet", "--python", sys.executable, *rebuild, *arguments, **variables
        ):
            return 0
        sys.stderr.write("uv could not install the packages; using pip\n")
    if run(*pip, "install", "--quiet", *arguments):
        return 0
    # Only after a failure: a host with compilers and headers may build the dependencies from source.
    if libc := unsupported_libc():
        sys.stderr.write(
            f"error: rpk needs glibc {GLIBC[0]}.{GLIBC[1]} or later, and this host has {libc}\n"
            "hint: use a host or a container with such a glibc, such as Debian\n"
        )
    return 1


if __name__ == "__main__":
    try:
        sys.exit(main(sys.argv[1:]))
    except KeyboardInterrupt:
        sys.exit(130)
