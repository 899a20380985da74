"""With `--format json`, warnings neither break the error object nor get lost."""

import io
import json
import signal
import subprocess
import sys

import pytest

from rpk.out import held_warnings
from rpk.out.errors import NotFound
from rpk.out.output import Output
from tests.support.waiting import wait_until

LINE = ("topic", "delete", "orders", "--profile", "", "--format", "json")


class Terminal(io.StringIO):
    def isatty(self):
        return True


def warned():
    out = Output(
        format="json", stdin=Terminal("y\n"), stdout=io.StringIO(), stderr=io.StringIO(), environment={}
    )
    out.hold_warnings()
    out.warning("careful")
    return out


def end_with(monkeypatch, error):
    def command(*_):
        if error:
            raise error

    monkeypatch.setattr("typer.core.TyperCommand.invoke", command)


def test_the_error_carries_the_warnings(invoke, monkeypatch):
    end_with(monkeypatch, NotFound("no such topic"))
    (warning,) = json.loads(invoke(*LINE).stderr)["warnings"]
    assert warning.startswith("--profile is empty")


@pytest.mark.parametrize("error", [None, KeyboardInterrupt()])
def test_any_other_end_prints_them(invoke, monkeypatch, error):
    end_with(monkeypatch, error)
    assert invoke(*LINE).stderr.count("warning: --profile is empty") == 1


def test_a_warning_precedes_a_prompt():
    out = warned()
    out.confirm("Delete?")
    assert out.stderr.getvalue() == "warning: careful\nDelete? [y/N] "


@pytest.mark.parametrize(
    ("hold_s", "work"),
    [
        (0, lambda _: None),
        (3600, lambda out: out.line({}, "")),
        (3600, lambda out: setattr(out, "streaming", True)),
    ],
)
def test_a_command_that_keeps_running_prints_them(monkeypatch, hold_s, work):
    monkeypatch.setattr(held_warnings, "HOLD_S", hold_s)
    monkeypatch.setattr(held_warnings, "HOLD_AFTER_OUTPUT_S", 0)
    out = warned()
    work(out)
    wait_until(out.stderr.getvalue)
    out.error(NotFound("no such topic"))
    text, error = out.stderr.getvalue().splitlines()
    assert (text, json.loads(error)["warnings"]) == ("warning: careful", ["careful"])


def test_none_is_lost_beyond_the_bound():
    out = warned()
    for _ in range(held_warnings.COUNT_MAX):
        out.warning("careful")
    assert out.stderr.getvalue().count("careful") == held_warnings.COUNT_MAX + 1


@pytest.mark.integration
@pytest.mark.parametrize(
    ("number", "action", "status"),
    [
        ("SIGTERM", "SIG_DFL", -signal.SIGTERM),
        ("SIGHUP", "SIG_DFL", -signal.SIGHUP),
        ("SIGHUP", "SIG_IGN", 0),
    ],
)
def test_a_signal_keeps_its_effect_and_loses_none(number, action, status):
    program = f"""
import signal
from rpk.out.output import Output
signal.signal(signal.{number}, signal.{action})
out = Output(format="json", environment=dict())
out.hold_warnings()
out.warning("careful")
signal.raise_signal(signal.{number})
out.release_warnings()
"""
    result = subprocess.run([sys.executable, "-c", program], capture_output=True, timeout=60, check=False)
    assert (result.returncode, result.stderr) == (status, b"warning: careful\n")
