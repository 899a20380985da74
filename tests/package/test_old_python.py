"""The README's `make up` and `make test`, without root, on a host whose only Python is too old. Needs the package indexes."""

import os
import pwd
import shutil
import subprocess
import tempfile
from pathlib import Path

import pytest

from tests.support.cache import locked
from tools.conda_forge import create_environment

pytestmark = [pytest.mark.soak, pytest.mark.timeout(3600)]

ROOT = Path(__file__).resolve().parents[2]
COMPILERS = ("cc", "gcc")


class Host:
    """A user with a fresh clone, whose PATH has this machine's programs but only one Python."""

    def __init__(self, home, version, hidden):
        self.clone, programs = home / "rpk", home / "bin"
        with locked("conda") as cache:
            python = create_environment(home / "python", f"python {version}.*", cache / "conda")
        # Copies, because the files are hard links into the cache, and change their owner below.
        shutil.copytree(python, home / "usr", symlinks=True)
        shutil.rmtree(python)
        programs.mkdir()
        for program in Path("/usr/bin").iterdir():
            if not program.name.startswith(("python", "pip", "uv")) and program.name not in hidden:
                (programs / program.name).symlink_to(program)
        (programs / "python3").symlink_to(home / "usr" / "bin" / "python3")
        subprocess.run(["git", "clone", "--quiet", "--no-hardlinks", ROOT, self.clone], check=True)
        dropped = ("RPK_", "PYTHON", "PYTEST", "MAKE", "XDG_", "CI", "VIRTUAL_ENV", "USER", "LOGNAME")
        self._variables = {name: value for name, value in os.environ.items() if not name.startswith(dropped)}
        self._variables |= {"HOME": str(home), "PATH": str(programs)}
        self._user = {}
        if os.geteuid() == 0:
            nobody = pwd.getpwnam("nobody")
            self._user = {"user": nobody.pw_uid, "group": nobody.pw_gid, "extra_groups": []}
            subprocess.run(["chown", "-Rh", f"{nobody.pw_uid}:{nobody.pw_gid}", home], check=True)

    def run(self, script):
        return subprocess.run(
            ["sh", "-c", script], cwd=self.clone, env=self._variables, text=True, check=False,
            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, **self._user,
        )  # fmt: skip

    def output(self, script):
        done = self.run(script)
        assert done.returncode == 0, f"{script}\n{done.stdout[-12000:]}"
        return done.stdout


@pytest.fixture
def host_with():
    # Other users cannot enter pytest's temporary directories.
    with tempfile.TemporaryDirectory() as home:
        hosts = []
        yield lambda version, hidden=(): hosts.append(Host(Path(home), version, hidden)) or hosts[0]
        for host in hosts:
            host.run(".venv/bin/rpk container purge --yes")


def test_python_3_9_without_a_compiler(host_with):
    host = host_with("3.9", hidden=COMPILERS)
    output = host.output("make up")
    print(output)
    assert "installing conda-forge's Python" in output
    assert "from nothing to the first record" in output
    assert host.output(".venv/bin/rpk topic consume hello -n 1 -f %v").startswith("hello at ")
    host.output("make test")
    assert host.output("git status --porcelain") == ""


def test_python_3_10_with_make_test_first(host_with):
    host = host_with("3.10")
    # The environment is the same as with 3.9, whose test runs the whole suite.
    assert "installing conda-forge's Python" in host.output(
        "PYTEST_ADDOPTS=tests/test_main_uses.py make test"
    )
    output = host.output("make up")
    assert "conda-forge" not in output
    assert " s  restart" in output
    host.output(".venv/bin/python -c 'import engine; assert engine.build_mismatch() is None'")
    assert host.output(".venv/bin/rpk topic consume hello -n 1 -f %v").startswith("hello at ")


def test_python_3_6_gets_the_install_command(host_with):
    host = host_with("3.6")
    done = host.run("make up")
    assert done.returncode == 2
    assert done.stdout.startswith("error: no Python 3.14 ")
    assert "\nhint: sudo " in done.stdout
    assert host.output("git status --porcelain --ignored") == ""
