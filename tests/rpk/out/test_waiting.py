"""Tests of the "waiting for ..." spinner shown on a terminal during slow requests."""

import io
import sys
from types import SimpleNamespace

import pytest

from rpk.deploy.stages import Stages
from rpk.out import waiting
from rpk.out.output import NOT_SHOWN, Output
from tests.support.terminal import Terminal


@pytest.fixture
def terminal():
    return Terminal()


@pytest.fixture
def out(terminal):
    return Output(stderr=terminal, environment={"COLUMNS": "40"})


def test_a_long_wait_is_shown_while_it_lasts(out, terminal):
    stdout = sys.stdout
    with out.waiting("127.0.0.1:9092"):
        terminal.shows(r"waiting for 127.0.0.1:9092 \(\d+s\)$")
        assert sys.stdout is stdout
    assert terminal.screen == ""


def test_a_short_wait_leaves_no_trace(out, terminal, monkeypatch):
    monkeypatch.setattr(waiting, "SHOWN_AFTER_S", 1000.0)
    with out.waiting("a"):
        pass
    assert terminal.getvalue() == ""


def test_waits_that_follow_one_another_count_as_one(out, terminal, monkeypatch):
    clock = iter([0.0, 999.0, 1000.0, 1001.0])
    monkeypatch.setattr(waiting, "time", type("Time", (), {"monotonic": clock.__next__}))
    monkeypatch.setattr(waiting, "SHOWN_AFTER_S", 1000.0)
    monkeypatch.setattr(waiting, "GAP_S", 10.0)
    with out.waiting("a"):
        pass
    with out.waiting("b"):
        terminal.shows("waiting for b")


def test_an_inner_wait_does_not_end_the_outer_one(out, terminal):
    with out.waiting("outer"):
        with out.waiting("inner"):
            terminal.shows("waiting for inner")
        terminal.shows("waiting for outer")
    assert terminal.screen == ""


def test_warning_during_a_wait_gets_its_own_line(out, terminal):
    with out.waiting("a"):
        terminal.shows("waiting for a")
        out.warning("[b]")
        terminal.shows(r"^warning: \[b\]\n. waiting for a")
    assert terminal.screen == "warning: [b]"


def test_ctrl_c_clears_the_line_and_the_cursor_was_never_hidden(out, terminal):
    with pytest.raises(KeyboardInterrupt), out.waiting("a"):
        terminal.shows("waiting for a")
        raise KeyboardInterrupt
    assert terminal.screen == ""
    assert "\x1b[?25l" not in terminal.getvalue()


def test_spinner_line_is_truncated_and_escaped(out, terminal):
    with out.waiting("\x1b[2J [red]:cat: " + "a" * 100):
        terminal.shows(r"^. waiting for \\x1b\[2J \[red\]:cat:…")
        assert len(terminal.screen) <= 40


@pytest.mark.parametrize("reason", ["pipe", "dumb", "records"])
def test_no_spinner_for_pipes_dumb_terminals_or_record_streams(terminal, reason):
    out = Output(
        stderr=io.StringIO() if reason == "pipe" else terminal,
        environment={"TERM": "dumb"} if reason == "dumb" else {},
    )
    out.streaming = reason == "records"
    assert out.waiting("a") is NOT_SHOWN


def test_a_stage_of_a_deployment_is_shown_by_its_name(out, terminal):
    Stages(SimpleNamespace(out=out)).do("copy rpk", lambda: terminal.shows(r"^. copy rpk \(\d+s\)$"))
