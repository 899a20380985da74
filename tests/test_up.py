"""`make up`: detection of build tools, and the restart after compiling."""

import runpy
import sysconfig
from pathlib import Path

import pytest

from tools.compilation import missing_build_tool

UP = Path(__file__).resolve().parents[1] / "tools" / "up.py"


@pytest.mark.parametrize(
    ("compiler", "header", "missing"),
    [
        ("/bin/sh", True, None),
        ("/bin/sh", False, "Python.h"),
        ("no-such-compiler -pthread", True, "C compiler"),
    ],
)
def test_missing_compiler_or_header_is_detected(monkeypatch, tmp_path, compiler, header, missing):
    if header:
        (tmp_path / "Python.h").touch()
    monkeypatch.delenv("CC", raising=False)
    monkeypatch.setattr(sysconfig, "get_config_var", {"CC": compiler, "INCLUDEPY": str(tmp_path)}.get)
    assert missing_build_tool() == missing


@pytest.mark.parametrize(
    ("status", "commands"),
    [
        ('[{"status": "running"}]', ["status", "stop", "start"]),
        ("[]", ["status"]),
        ('[{"status": "stopped"}]', ["status"]),
    ],
)
def test_only_a_running_cluster_is_restarted_after_compiling(status, commands):
    up = runpy.run_path(str(UP))
    run = []
    up["start_compiled"].__globals__.update(
        rpk=lambda *words: run.append(words[1]) or status, say=lambda text: None
    )
    up["start_compiled"](is_compiled=True)
    assert run == commands
