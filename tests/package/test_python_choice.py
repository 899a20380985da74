"""tools/python.sh: the interpreter of the make targets, on hosts whose programs are stubs.

`test_old_python.py` has real interpreters and downloads.
"""

import re
import shutil
import subprocess
from pathlib import Path

import pytest

pytestmark = pytest.mark.integration

ROOT = Path(__file__).resolve().parents[2]
TOOLS = (
    "sh",
    "make",
    "date",
    "sed",
    "grep",
    "head",
    "tail",
    "sort",
    "ls",
    "rm",
    "mkdir",
    "cp",
    "touch",
)
INTERPRETER = """#!/bin/sh
for last; do :; done
case "$*" in
-c*) echo {facts} ;;
"-m venv "*)
    case "$*" in *--clear*) rm -rf "$last" ;; esac
    mkdir -p "$last/bin" && cp "$0" "$last/bin/python" && echo "version = 3.{minor}.1" >"$last/pyvenv.cfg" ;;
"-m tools.conda_forge "*) [ -e "$HOME/conda-forge" ] && mkdir -p "$3/bin" && cp "$HOME/conda-forge" "$3/bin/python3" ;;
*) echo "3.{minor} $*" >>"$HOME/calls" ;;
esac
"""


class Host:
    """A clone's Makefile, and a PATH with the basic tools but no Python."""

    def __init__(self, home):
        self.home, self.clone, self.bin = home, home / "a clone", home / "bin"
        self.venv = self.clone / ".venv"
        self.path = [self.bin]
        (self.clone / "tools").mkdir(parents=True)
        self.bin.mkdir()
        for name in ("Makefile", "tools/python.sh", "pyproject.toml", "setup.py", "requirements.lock"):
            shutil.copy(ROOT / name, self.clone / name)
        for name in TOOLS:
            (self.bin / name).symlink_to(shutil.which(name))
        self.program("getconf", "#!/bin/sh\necho glibc 2.34\n")

    def program(self, name, text):
        path = self.bin / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.unlink(missing_ok=True)
        path.write_text(text)
        path.chmod(0o755)
        return path

    def python(self, name, minor, *, has_pip=True, is_ordinary=True):
        return self.program(
            name, INTERPRETER.format(minor=minor, facts=f"{minor} {has_pip:d} {is_ordinary:d}")
        )

    def serve_conda_forge(self):
        self.python(self.home / "conda-forge", 14)

    def environment(self, minor, *, created=None):
        """Add an installed .venv with a file of the user's."""
        self.python(self.venv / "bin" / "python", minor)
        (self.venv / "pyvenv.cfg").write_text(f"version = 3.{created or minor}.1\n")
        for name in ("bin/rpk", ".installed", "extra"):
            (self.venv / name).touch()

    def make(self, *arguments):
        variables = {"PATH": ":".join(map(str, self.path)), "HOME": str(self.home)}
        return subprocess.run(
            [self.bin / "make", *arguments], cwd=self.clone, env=variables, capture_output=True, text=True, check=False
        )  # fmt: skip

    def calls(self):
        """Return the version and the arguments of each interpreter that ran a script."""
        log = self.home / "calls"
        return log.read_text().splitlines() if log.exists() else []

    def versions(self):
        return {line.split()[0] for line in self.calls()}


@pytest.fixture
def host(tmp_path):
    return Host(tmp_path)


@pytest.mark.parametrize(
    "installed",
    [
        {"python3": 14, "python3.13": 13},
        {"python3": 11, "python3.13": 13, "python3.14": 14},
        {"python3": 6, "python3.14": 14},
        {"python3.14": 14},
        {"python3": 15, "python3.14": 14},
    ],
)
def test_the_supported_python_is_found_under_either_name(host, installed):
    for name, minor in installed.items():
        host.python(name, minor)
    done = host.make("up")
    assert (done.returncode, done.stderr) == (0, "")
    assert host.calls() == ["3.14 tools/up.py"]


def targets():
    """Return the Makefile's public targets that run a Python."""
    listed = re.search(r"^\.PHONY: (.*)", (ROOT / "Makefile").read_text(), re.M)[1].split()
    return sorted(set(listed) - {"always", "help", "clean", "publish", "$(LINTS)"})


@pytest.mark.parametrize("target", targets())
def test_no_target_creates_anything_without_a_python(host, target):
    host.python("python3", 6)
    host.program("dnf", "")
    before = set(host.clone.rglob("*"))
    done = host.make(target, "HOSTS=a")
    assert done.returncode == 2
    assert "hint: sudo dnf install python3.14\n" in done.stderr
    assert set(host.clone.rglob("*")) == before
    assert host.calls() == []


@pytest.mark.parametrize("defect", ["shim", "no venv module", "prerelease"])
def test_an_unfit_python_does_not_hide_a_later_one(host, defect):
    if defect == "shim":
        host.program("python3.14", "#!/bin/sh\nexit 127\n")
    else:
        host.python("python3.14", 15, has_pip=defect == "prerelease", is_ordinary=defect != "prerelease")
    host.path.append(host.python(host.home / "other bin" / "python3.14", 14).parent)
    assert host.make("up").returncode == 0
    assert host.versions() == {"3.14"}


def test_pyenv_without_the_projects_version_keeps_its_own(host):
    installed = host.python(host.home / "versions" / "python3", 14)
    (host.clone / ".python-version").write_text("3.14\n")
    host.program("pyenv", "#!/bin/sh\n[ ! -e .python-version ] && echo 3.14.1\n")
    host.program("python3", f'#!/bin/sh\n[ "$PYENV_VERSION" = 3.14.1 ] && exec {installed} "$@"\n')
    assert host.make("up").returncode == 0
    assert host.versions() == {"3.14"}


def test_conda_forge_is_installed_once_and_announced(host):
    host.python("python3", 13)
    host.serve_conda_forge()
    assert "installing conda-forge's Python 3.14 into .rpk-python" in host.make("up").stderr
    assert host.calls()[-1] == "3.14 tools/up.py"
    assert list((host.clone / "build").iterdir()) == []
    shutil.rmtree(host.venv)
    done = host.make("up")
    assert (done.returncode, done.stderr) == (0, "")


def test_a_copied_clone_gets_its_own_python_and_environment(host):
    host.python("python3", 9)
    host.serve_conda_forge()
    host.make("up")
    host.clone = shutil.copytree(host.clone, host.home / "copy")
    stderr = host.make("up").stderr
    assert "installing conda-forge's Python" in stderr
    assert "Replacing .venv, because the clone was moved or copied." in stderr
    host.clone = host.home / "link"
    host.clone.symlink_to("copy")
    assert host.make("up").stderr == ""


def test_an_unsupported_newer_python_is_the_last_resort(host):
    host.python("python3", 15)
    done = host.make("up")
    assert done.returncode == 0
    assert "warning: this Python is not supported" in done.stderr
    assert host.calls()[-1] == "3.15 tools/up.py"


@pytest.mark.parametrize(
    ("has_pip", "packages", "hint"),
    [
        (False, "", "sudo apt-get update && sudo apt-get install python3-venv"),
        (True, "python3.13-venv python3.14-dev python3.14-venv", "sudo apt-get install python3.14-venv"),
        (True, "python3.13-venv", "install Python 3.14, and pass its path to make in PYTHON="),
    ],
)
def test_the_hint_names_a_package_that_apt_has(host, has_pip, packages, hint):
    host.python("python3", 10, has_pip=has_pip)
    host.program("apt-get", "")
    host.program("apt-cache", f"#!/bin/sh\nprintf '%s\\n' {packages}\n")
    assert f"hint: {hint}\n" in host.make("up").stderr
    assert not host.venv.exists()


def test_musl_is_named_instead_of_a_download(host):
    host.python("python3", 9)
    host.serve_conda_forge()
    host.program("getconf", "#!/bin/sh\nexit 1\n")
    host.program("ls", "#!/bin/sh\n")
    assert host.make("up").stderr.startswith("error: rpk needs glibc")


def test_the_variable_precedes_the_path(host):
    host.python("python3", 14)
    assert host.make("up", f"PYTHON={host.python(host.home / 'my python', 15)}").returncode == 0
    assert host.versions() == {"3.15"}


@pytest.mark.parametrize("name", ["python3.13", "absent"])
def test_an_unfit_variable_is_refused(host, name):
    host.python("python3", 14)
    host.python("python3.13", 13)
    assert host.make("test", f"PYTHON={name}").stderr.startswith(f"error: PYTHON={name} ")
    assert not host.venv.exists()


@pytest.mark.parametrize("minor", [14, 15])
@pytest.mark.parametrize("variable", ["", "python3", "python3.13", "absent"])
def test_an_installed_environment_is_kept_and_not_installed_again(host, minor, variable):
    host.python("python3", 9)
    host.python("python3.13", 13)
    host.environment(minor)
    done = host.make("man", f"PYTHON={variable}")
    assert host.calls() == [f"3.{minor} tools/man.py"]
    assert (host.venv / "extra").exists()
    assert ("PYTHON takes effect after make clean" in done.stderr) == variable.startswith("python")


@pytest.mark.parametrize("cause", ["too old", "removed", "upgraded"])
def test_an_obsolete_environment_is_replaced_and_installed_in_one_run(host, cause):
    host.python("python3", 14)
    host.environment(14)
    host.make("interpreted")
    if cause == "removed":
        (host.venv / "bin" / "python").unlink()
    else:
        host.environment(13) if cause == "too old" else host.environment(15, created=14)
    host.path.insert(0, host.python(host.venv / "bin" / "python3", 15).parent)
    assert "Replacing .venv, because its Python" in host.make("interpreted").stderr
    assert [call.split()[:2] for call in host.calls()] == [["3.14", "tools/install.py"]]
    assert not (host.venv / "extra").exists()


@pytest.mark.parametrize(("present", "named"), [(15, 14), (14, 15)])
def test_the_variable_replaces_only_an_unsupported_environment_without_rpk(host, present, named):
    host.python("chosen", named)
    host.environment(present)
    (host.venv / "bin" / "rpk").unlink()
    assert host.make("up", "PYTHON=chosen").returncode == 0
    assert host.versions() == {"3.14"}


def test_the_environment_may_have_another_name(host):
    host.python("python3", 14)
    assert host.make("interpreted", "VENV=other").returncode == 0
    assert (host.clone / "other" / ".installed").exists()
    assert not host.venv.exists()


@pytest.mark.parametrize("doubt", ["link", "no virtual environment", "fails", "no successor"])
def test_an_environment_in_doubt_is_not_deleted(host, doubt):
    host.python("python3", 6 if doubt == "no successor" else 14)
    host.environment(9)
    if doubt == "link":
        host.venv.symlink_to(host.venv.rename(host.home / "shared"))
    elif doubt == "no virtual environment":
        (host.venv / "pyvenv.cfg").unlink()
    elif doubt == "fails":
        host.program(host.venv / "bin" / "python", "#!/bin/sh\nexit 1\n")
    done = host.make("up")
    assert (done.returncode, done.stderr[:6]) == (2, "error:")
    assert (host.venv / "extra").exists()


@pytest.mark.parametrize(("default", "chosen"), [(15, "3.15"), (13, "3.14")])
def test_a_wheel_is_built_for_python3_if_that_is_supported(host, default, chosen):
    host.python("python3", default, has_pip=False)
    host.python("python3.13", 13)
    host.environment(14)
    assert host.make("wheel").returncode == 0
    assert host.calls() == [f"{chosen} tools/install.py --wheel"]
