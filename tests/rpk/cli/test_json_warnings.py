"""With `--format json`, warnings neither break the error object nor get lost."""

import io
import json
import signal
import subprocess
import sys

import pytest

from rpk.out import held_warnings
from rpk.out.errors import NotFound
from rpk.out.output import ItemResult, Output
from tests.support.waiting import wait_until

LINE = ("status", "--format", "json")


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
    assert warning.startswith('"rpk status" is deprecated')


@pytest.mark.parametrize("error", [None, KeyboardInterrupt()])
def test_any_other_end_prints_them(invoke, monkeypatch, error):
    end_with(monkeypatch, error)
    assert invoke(*LINE).stderr.count('warning: "rpk status" is deprecated') == 1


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


@pytest.fixture
def merged(tmp_path):
    """An output with a held warning, whose streams append to one file, and a function that ends the command."""
    path = tmp_path / "log"
    with path.open("a", buffering=1) as stdout, path.open("a") as stderr:
        out = Output(format="json", stdout=stdout, stderr=stderr, environment={})
        out.hold_warnings()
        out.warning("careful")

        def lines():
            out.flush()
            out.release_warnings()
            return path.read_text().splitlines()

        yield out, lines


def write_record(out):
    out.streaming = True
    print("{}", file=out.stdout)


@pytest.mark.parametrize("work", [lambda out: out.emit({}), lambda out: out.line({}, ""), write_record])
def test_in_a_shared_log_they_precede_the_result(merged, work):
    out, lines = merged
    work(out)
    assert lines() == ["warning: careful", "{}"]


@pytest.mark.parametrize("earlier", [[], ["working"]])
def test_in_a_shared_log_one_after_the_result_precedes_it_too(merged, earlier):
    out, lines = merged
    for text in earlier:
        out.notice(text)
    out.emit({})
    out.warning("late")
    assert lines() == ["warning: careful", *earlier, "warning: late", "{}"]


def test_in_a_shared_log_failed_items_leave_only_json(merged):
    out, lines = merged
    with pytest.raises(NotFound) as failure:
        out.results("topic", [ItemResult("orders", NotFound("no such topic"))])
    out.error(failure.value)
    _, error = map(json.loads, lines())
    assert error["warnings"] == ["careful"]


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
