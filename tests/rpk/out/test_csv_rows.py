"""`--format csv`."""

import csv
import io

import pytest

from rpk.out.output import Output
from rpk.out.tables import Column, Pairs, Table, Text
from tests.support.terminal import Terminal

COLUMNS = (Column("NAME", "name"), Column("N", "n", wide=True))


def output(stdout=None, **options):
    return Output(
        format="csv", stdout=stdout or io.StringIO(), stderr=io.StringIO(), environment={}, **options
    )


def read(out):
    return list(csv.reader(io.StringIO(out.stdout.getvalue(), newline="")))


def test_a_table_has_all_its_columns():
    out = output()
    out.table(COLUMNS, [{"name": "注文", "n": [0, 1]}, {"name": True}])
    assert out.stdout.getvalue() == "NAME,N\n注文,[0 1]\ntrue,\n"


@pytest.mark.parametrize("text", ['a,"b"', "a\nb", "a\rb", " a ", "-1", "-1.5e-3", "+7", "-", "a=b"])
def test_harmless_cells_are_read_back_unchanged(text):
    out = output(headers=False)
    out.table(COLUMNS, [{"name": text, "n": -1}])
    assert read(out) == [[text, "-1"]]
    assert out.stderr.getvalue() == ""


@pytest.mark.parametrize("text", ["=1+1", "+A1", "-1+1", "@SUM(A1)", "\t=1", "\r=1", "  =1", "＝1", "-1\n=1"])
def test_formulas_become_text_in_cells_and_headers(text):
    out = output()
    out.table([Column(text, "name")], [{"name": text}])
    assert read(out) == [["'" + text]] * 2
    assert out.stderr.getvalue().count("warning: cells that a spreadsheet would run") == 1


def test_several_tables_become_one_and_sentences_go_to_stderr():
    out = output()
    views = [
        view
        for group in "gh"
        for view in (Pairs([("GROUP", group), ("LAG", 3)]), Table(COLUMNS, [{"name": "t"}]))
    ]
    out.emit(None, *views, Text("Done."))
    assert out.stdout.getvalue().splitlines() == [
        "SECTION,GROUP,LAG,NAME,N",
        *("SUMMARY,g,3,,", "ROWS,g,,t,", "SUMMARY,h,3,,", "ROWS,h,,t,"),
    ]
    assert out.stderr.getvalue() == "Done.\n"


def test_result_without_a_table_is_one_row_of_its_fields():
    out = output()
    out.done("Created.", password="p", changes=[{"key": 1}])
    assert read(out) == [["OK", "MESSAGE", "PASSWORD", "CHANGES"], ["true", "Created.", "p", '[{"key":1}]']]
    assert out.stderr.getvalue() == ""


def test_a_stream_has_one_header():
    out = output()
    for number in (1, 2):
        out.line({"node_id": number}, "unused")
    assert out.stdout.getvalue() == "NODE-ID\n1\n2\n"


def test_a_terminal_gets_no_control_characters():
    out = output(Terminal(), headers=False)
    out.table(COLUMNS[:1], [{"name": "\x1b[2J"}])
    assert out.stdout.getvalue() == "\\x1b[2J\n"
