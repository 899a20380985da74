"""`ENGINE_INTERPRETED=1` bypasses the compiled wire modules, and their Python sources pass the same tests."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

import engine
import engine.wire.produce

pytestmark = pytest.mark.integration

HERE = Path(__file__).parent
HOT_TESTS = (
    "test_varint.py",
    "test_header.py",
    "test_record_batch.py",
    "test_produce.py",
    "test_fetch.py",
    "test_key_values.py",
)


def is_compiled():
    return not engine.wire.produce.__file__.endswith(".py")


def test_engine_interpreted_loads_python_sources():
    code = "import engine.wire.produce as p, engine.wire.records; print(p.__file__)"
    env = {**os.environ, "ENGINE_INTERPRETED": "1"}
    result = subprocess.run([sys.executable, "-c", code], env=env, check=True, capture_output=True, text=True)
    assert result.stdout.strip() == str(Path(engine.__file__).parent / "wire" / "produce.py")


@pytest.mark.skipif(
    bool(os.environ.get("ENGINE_INTERPRETED")), reason="the hot tests run interpreted already"
)
@pytest.mark.skipif(not is_compiled(), reason="nothing is compiled here: the hot tests ran interpreted")
@pytest.mark.timeout(400)  # runs several test files at a third of the compiled speed
def test_tests_of_compiled_modules_pass_when_interpreted(pytestconfig):
    command = [sys.executable, "-m", "pytest", "-q", "-n0", *[str(HERE / name) for name in HOT_TESTS]]
    if profile := pytestconfig.getoption("--hypothesis-profile"):
        command += ["--hypothesis-profile", profile]
    env = {**os.environ, "ENGINE_INTERPRETED": "1"}
    result = subprocess.run(
        command, env=env, cwd=HERE.parents[2], capture_output=True, text=True, check=False
    )
    assert result.returncode == 0, result.stdout[-4000:]
