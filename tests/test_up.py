"""`make up`: detection of build tools, the restart after compiling, and the width of the output."""

import json
import runpy
import sys
import sysconfig
from pathlib import Path

import pytest

from tools import compilation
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
    ("programs", "header", "command"),
    [
        (["dnf"], False, f"dnf install gcc python3.{sys.version_info.minor}-devel"),
        (["dnf"], True, "dnf install gcc"),
        ([], False, f"apt-get install gcc python3.{sys.version_info.minor}-dev"),
    ],
)
def test_the_hint_names_the_packages_of_this_host_and_python(
    monkeypatch, tmp_path, programs, header, command
):
    for name in [*programs, *(["Python.h"] if header else [])]:
        (tmp_path / name).touch(0o755)
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setattr(sysconfig, "get_config_var", {"INCLUDEPY": str(tmp_path)}.get)
    assert compilation.tools_hint().endswith(f"sudo {command}")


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


@pytest.mark.parametrize("obstacle", [None, f"there is no C compiler; {compilation.tools_hint()}"])
@pytest.mark.parametrize("outcome", ["running", "stopped", "interrupted"])
def test_the_output_fits_80_columns(monkeypatch, capsys, obstacle, outcome):
    def make(target):
        if (target, outcome) == ("install", "interrupted"):
            raise KeyboardInterrupt

    table = (
        "NODE-ID  STATUS   KAFKA-ADDRESS   ADMIN-ADDRESS   PROXY-ADDRESS   SCHEMA-REGISTRY-ADDRESS\n"
        "0        running  127.0.0.1:9092  127.0.0.1:9644  127.0.0.1:8082  127.0.0.1:8081\n\nStarted.\n"
    )
    main = runpy.run_path(str(UP))["main"]
    main.__globals__.update(
        BIN=Path("/home/user/rpk/.venv/bin"),
        TARGET_S=-1,
        make=make,
        round_trip=lambda: None,
        rpk=lambda *words: table if words[1] == "start" else json.dumps([{"status": outcome}]),
    )
    monkeypatch.setattr(sys, "path", list(sys.path))
    monkeypatch.setattr(compilation, "obstacle", lambda: obstacle)
    monkeypatch.setattr(compilation, "is_current", lambda: False)
    main()
    output = capsys.readouterr().out
    assert [line for line in output.splitlines() if len(line) > 80] == []
    assert "127.0.0.1:9092" in output
    assert obstacle is None or compilation.tools_hint().partition("run ")[2] in output
