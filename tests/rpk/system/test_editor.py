"""Tests of editing text in $EDITOR, and of preserving edits that fail validation."""

import os

import pytest

from rpk.out.errors import OperationFailed, UsageError
from rpk.system.editor import edited


@pytest.fixture
def environment(tmp_path):
    """An editor that appends a line."""
    program = tmp_path / "my editor"
    program.write_text(f'#!/bin/sh\nprintf "%s" "$2" > {tmp_path}/path\necho "$1" >> "$2"\n')
    program.chmod(0o755)
    return {"EDITOR": f"'{program}' written", "PATH": os.environ["PATH"]}


def file_of(tmp_path):
    return (tmp_path / "path").read_text()


@pytest.mark.integration
def test_edited_text_is_returned_and_temp_file_removed(environment, tmp_path):
    with edited("before\n", environment, no_input=False, instead="x") as text:
        assert text == "before\nwritten\n"
        assert os.stat(file_of(tmp_path)).st_mode & 0o077 == 0
    assert not os.path.exists(file_of(tmp_path))


@pytest.mark.integration
def test_temp_file_is_kept_when_edits_are_rejected(environment, tmp_path):
    with (
        pytest.raises(UsageError) as caught,
        edited("before\n", environment, no_input=False, instead="x"),
    ):
        raise UsageError("no", hint="mend it")
    path = file_of(tmp_path)
    assert caught.value.hint == f"mend it; your edits are saved in {path}"
    with open(path, encoding="utf-8") as file:
        assert file.read() == "before\nwritten\n"
    os.unlink(path)


@pytest.mark.integration
@pytest.mark.parametrize(
    ("editor", "kind", "expected_error"),
    [
        ("false", OperationFailed, "exit status 1"),
        ("/nowhere/editor", OperationFailed, "No such file"),
        ("'", UsageError, "quotation"),
    ],
)
def test_editor_failure_reports_its_cause(editor, kind, expected_error):
    environment = {"EDITOR": editor, "PATH": os.environ["PATH"]}
    with pytest.raises(kind) as caught, edited("a", environment, no_input=False, instead="x"):
        pass
    assert expected_error in caught.value.cause


def test_no_input_or_missing_editor_is_a_usage_error(tmp_path):
    with pytest.raises(UsageError) as caught, edited("a", {}, no_input=True, instead="rpk other"):
        pass
    assert "rpk other" in caught.value.hint
    with (
        pytest.raises(UsageError, match="no editor") as caught,
        edited("a", {"PATH": str(tmp_path)}, no_input=False, instead="rpk other"),
    ):
        pass
    assert "set EDITOR" in caught.value.hint
