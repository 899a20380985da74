"""A user's own `engine` module is never imported by rpk, its brokers or their workers."""

import os
import re
import subprocess
import sys
from pathlib import Path

import pytest

from tests.support.brokers.broker import BrokerProcess
from tests.support.brokers.local_cluster import RPK
from tests.support.waiting import WAIT_SECONDS_MAX

ROOT = Path(__file__).resolve().parents[3]


@pytest.fixture
def project(home, monkeypatch):
    """A working directory, also on PYTHONPATH, whose `engine` package records each import in the returned file."""
    imports = home / "imports"
    imports.touch()
    Path("engine").mkdir()
    Path("engine/__init__.py").write_text(f"with open({str(imports)!r}, 'a') as file:\n    file.write('x')\n")
    monkeypatch.setenv("PYTHONPATH", os.getcwd())
    monkeypatch.setenv("PATH", f"{Path(RPK).parent}:{os.environ['PATH']}")
    return imports


def succeed(*words):
    done = subprocess.run(words, capture_output=True, text=True, timeout=WAIT_SECONDS_MAX, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


@pytest.mark.integration
def test_cluster_and_workers_do_not_import_the_users_engine_package(project):
    Path("s.avsc").write_text('"string"')
    script = "rpk registry schema create s --schema s.avsc && rpk security acl list"
    run = ("container", "run", "--set", "auto_create_topics_enabled=false")
    succeed(sys.executable, "-m", "rpk", *run, "--", "sh", "-c", script)
    assert project.read_text() == ""


@pytest.mark.integration
def test_redpanda_start_reaches_the_bundled_broker(project, tmp_path):
    config = BrokerProcess(tmp_path / "broker").config_path
    config.write_text(f"{config.read_text()}rpk:\n  additional_start_flags: [--help]\n")
    assert "--redpanda-cfg" in succeed(RPK, "redpanda", "start", "--config", config)
    assert project.read_text() == ""


@pytest.mark.integration
def test_rpk_testing_does_not_shadow_the_users_engine_package(project):
    script = """
import sys
from rpk.testing import KafkaBroker

with KafkaBroker(["orders:2"], settings=["redpanda.rack=a", "enable_idempotence=true"]) as broker, broker.cleaned():
    assert "engine" not in sys.modules
import engine
with KafkaBroker():
    assert [name for name in sys.modules if name.startswith("engine")] == ["engine"]
"""
    succeed(sys.executable, "-c", script)
    assert project.read_text() == "x"


def test_only_the_launchers_build_command_lines():
    launch = re.compile(r'sys\.executable,|"-m",\s+"(rpk|engine)')
    sources = [path for package in ("rpk", "engine") for path in (ROOT / package).rglob("*.py")]
    launchers = {str(path.relative_to(ROOT)) for path in sources if launch.search(path.read_text())}
    # installation.py creates and starts a separate copy of the installation, in isolated mode.
    assert launchers == {"rpk/system/python.py", "engine/base/launch.py", "rpk/system/installation.py"}
