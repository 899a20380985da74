"""Skipped tests are reported, and in CI a skip for a missing tool or package fails the run."""

import os
import subprocess
import sys

import pytest

pytestmark = pytest.mark.integration

SKIPS = {
    "call": "def test():\n    pytest.skip('kcat is not installed')",
    "mark": "@pytest.mark.skipif(True, reason='chromium is not installed')\ndef test(): ...",
    "module": "pytest.importorskip('an_extra_that_is_missing')\ndef test(): ...",
}


def run_pytest(request, tmp_path, source, *options, ci):
    (tmp_path / "test_sample.py").write_text(f"import pytest\n{source}\ndef test_other(): ...\n")
    isolated = {"PYTHONPATH": str(request.config.rootpath), "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
    return subprocess.run(
        [sys.executable, "-m", "pytest", "-p", "tests.support.skips", *options],
        cwd=tmp_path,
        env=os.environ | isolated | {"CI": ci},
        capture_output=True,
        text=True,
        check=False,
    )


@pytest.mark.parametrize("kind", SKIPS)
def test_skip_for_a_missing_dependency_fails_in_ci(request, tmp_path, kind):
    done = run_pytest(request, tmp_path, SKIPS[kind], ci="true")
    assert done.returncode != 0
    assert "skipped in CI" in done.stdout


@pytest.mark.parametrize(
    ("source", "ci"),
    [(SKIPS["call"], ""), ("def test():\n    pytest.skip('tuning a real host needs root')", "true")],
    ids=["outside CI", "a limit of the machine"],
)
def test_other_skips_are_accepted(request, tmp_path, source, ci):
    done = run_pytest(request, tmp_path, source, ci=ci)
    assert done.returncode == 0
    assert "1 passed, 1 skipped" in done.stdout


def test_no_test_runs_where_a_broker_is_configured(request, tmp_path):
    (tmp_path / "redpanda.yaml").touch()
    done = run_pytest(request, tmp_path, "", "-p", "tests.conftest", ci="")
    assert done.returncode == pytest.ExitCode.USAGE_ERROR
    assert "redpanda.yaml configures a broker" in done.stderr
