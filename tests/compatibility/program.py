"""Runs the command line of one rpk checkout, with its own home directory."""

import io
import json
import os
import subprocess
import sys
import tarfile
import tempfile
from dataclasses import dataclass
from pathlib import Path

from tests.support.brokers.broker import ROOT
from tests.support.cache import locked
from tests.support.data.archives import extract

RELEASES = Path(__file__).with_name("releases")


def check_out(commit: str, directory: Path) -> Path:
    """Extract a commit's source into `directory`, and return that directory. Needs the git history."""
    source = subprocess.run(["git", "archive", commit], cwd=ROOT, stdout=subprocess.PIPE, check=True)
    with tarfile.open(fileobj=io.BytesIO(source.stdout)) as archive:
        extract(archive, directory)
    return directory


def released_source(commit: str) -> Path:
    """Return a commit's source with its bytecode, from the tests' cache. Do not change it."""
    with locked(f"release-{commit}") as cache:
        source = cache / f"release-{commit}"
        if not source.exists():
            partial = check_out(commit, Path(tempfile.mkdtemp(dir=cache)))
            argv = [sys.executable, "-m", "compileall", "-qq", partial / "engine", partial / "rpk"]
            subprocess.run(argv, check=True)
            partial.rename(source)
    return source


@dataclass(frozen=True)
class Result:
    status: int
    stdout: str
    stderr: str


class Program:
    """A context manager that runs a checkout's commands. `home` is also their working directory."""

    def __init__(self, home: Path, checkout: Path = ROOT, **variables: str) -> None:
        home.mkdir(parents=True, exist_ok=True)
        self.home, self.checkout = home, checkout.resolve()
        inherited = {
            name: value
            for name, value in os.environ.items()
            if not name.startswith(("RPK_", "REDPANDA_", "XDG_", "AWS_", "PYTEST_ADDOPTS"))
        }
        self.environment = inherited | {
            "HOME": str(home),
            "PYTHONPATH": str(self.checkout),
            "EDITOR": "true",
            "VISUAL": "true",
            **variables,
        }
        self._adapter = subprocess.Popen(
            [sys.executable, Path(__file__).with_name("adapter.py"), self.checkout],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            text=True,
            cwd=home,
            env=self.environment,
        )

    def __enter__(self) -> Program:
        return self

    def __exit__(self, *_: object) -> None:
        self._adapter.communicate()

    def _call_adapter(self, **request):
        print(json.dumps(request), file=self._adapter.stdin, flush=True)
        return json.loads(self._adapter.stdout.readline())

    def _run(self, lines, stdin=""):
        response = self._call_adapter(lines=lines, stdin=stdin)
        finished = len(response["statuses"])
        assert finished == len(lines), f"rpk {lines[finished]} crashed or hung: {response['stderr'][-2000:]}"
        return response

    def run(self, *args: str, stdin: str = "") -> Result:
        response = self._run([args], stdin)
        return Result(response["statuses"][0], response["stdout"], response["stderr"])

    def json(self, *args: str):
        """Run a command that must succeed, and return its parsed JSON output."""
        result = self.run("--format", "json", *args)
        assert result.status == 0, f"rpk {args}: {result.stdout}{result.stderr}"
        return json.loads(result.stdout)

    def statuses(self, lines: list[list[str]]) -> list[int]:
        """Run many command lines without side effects, and return their exit statuses."""
        return self._run(lines)["statuses"]

    def public_names(self, module: str) -> dict[str, dict]:
        """Return a description of everything that a public module exports, by dotted name."""
        return self._call_adapter(module=module)
