"""Lists of names split at line breaks, and other values do not."""

import pytest

from rpk.config.lists import comma_separated, line_separated


@pytest.mark.parametrize(
    ("text", "items", "lines"),
    [
        ("a\r\n\r\nb,c\r", ["a", "b", "c"], ["a", "b,c"]),
        ('"a\nb"\nc', ["a\nb", "c"], ["a\nb", "c"]),
        ("\ufeffa\r\nb\r", ["a", "b"], ["a", "b"]),
        ('\ufeff"a"\r\n"\ufeffb"', ["a", "\ufeffb"], ["a", "\ufeffb"]),
        ('"a"', ["a"], ['"a"']),
        ("\n", [], ["\n"]),
    ],
)
def test_splitting(text, items, lines):
    assert (comma_separated([text]), line_separated([text])) == (items, lines)


@pytest.mark.parametrize(
    ("line", "name", "expected"),
    [
        ("topic create", "topics", ["a", "b"]),
        ("topic delete -r", "topics", ["a\nb"]),
        ("container start --topic", "topic", ["a", "b"]),
        ("cluster config set key", "words", ["key", "a\nb"]),
        ("container run -- sh", "words", ["sh", "a\nb"]),
        ("topic produce orders -H", "header", ["a\nb"]),
    ],
)
def test_only_names_are_split(invoke, monkeypatch, line, name, expected):
    values = {}
    monkeypatch.setattr("typer.core.TyperCommand.invoke", lambda _, context: values.update(context.params))
    invoke(*line.split(), "a\nb")
    assert list(values[name]) == expected
