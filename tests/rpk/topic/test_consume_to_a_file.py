"""Tests of the record counter shown on the terminal when consume writes to a file."""

import os
from types import SimpleNamespace

import pytest

from rpk.out.output import Output
from rpk.topic.consume.output import RecordPrinter
from rpk.topic.consume.session import Selection
from rpk.topic.interrupt import Interrupt
from tests.support.terminal import Terminal


class Session:
    """A session that has shown three records."""

    progress = SimpleNamespace(shown=3, fetched=3)
    selection = Selection()

    def __iter__(self):
        yield ["a", "b", "c"]

    def acknowledge(self, records):
        pass


@pytest.mark.parametrize("where", ["file", os.devnull, "pipe"])
def test_record_count_is_shown_unless_stdout_is_a_pipe(tmp_path, where):
    reader, writer = os.pipe()
    terminal = Terminal()
    with (
        Interrupt() as interrupt,
        open(reader),
        open(writer, "w") as pipe,
        open(os.devnull if where == os.devnull else tmp_path / "x", "w") as file,
    ):
        out = Output(stdout=pipe if where == "pipe" else file, stderr=terminal, environment={})
        printer, run = RecordPrinter(render=lambda _: b"abc"), SimpleNamespace(out=out)
        printer.read(run, Session(), printer.output(run, interrupt), interrupt)
    if where == "pipe":  # the pipe's reader may also write to the terminal
        assert terminal.getvalue() == ""
    else:
        assert "records read" in terminal.getvalue()
        assert terminal.screen.startswith("3 records read in ")
