"""Editing of text in the user's editor."""

import contextlib
import os
import shlex
import shutil
import subprocess
import tempfile
from collections.abc import Iterator, Mapping

from rpk.out.errors import OperationFailed, RpkError, UsageError
from rpk.system import files


@contextlib.contextmanager
def edited(text: str, environment: Mapping[str, str], *, no_input: bool, instead: str) -> Iterator[str]:
    """Open `text` in VISUAL, EDITOR, nano or vi, and yield the edited text.

    The private temporary file is deleted afterwards, unless the block rejects the edits with an RpkError,
    whose hint then names the file. `instead` is the non-interactive command to suggest. Raises UsageError
    with `no_input` or without an editor, and OperationFailed if the editor fails.
    """
    if no_input:
        raise UsageError("cannot open an editor with --no-input", hint=f"use {instead}")
    command = _editor(environment, instead)
    descriptor, path = tempfile.mkstemp(prefix="rpk-", suffix=".yaml")
    keep = False
    try:
        with open(descriptor, "w", encoding="utf-8") as file:
            file.write(text)
        _run(command, path)
        after = files.read_required(path)
        try:
            yield after
        except RpkError as error:
            if after != text:
                keep = True
                kept = f"your edits are saved in {path}"
                error.hint = f"{error.hint}; {kept}" if error.hint else kept
            raise
    finally:
        if not keep:
            with contextlib.suppress(FileNotFoundError):
                os.unlink(path)


def _run(command: list[str], path: str) -> None:
    try:
        status = subprocess.run([*command, path], check=False).returncode
    except OSError as error:
        raise OperationFailed(f"cannot run the editor {command[0]}", cause=error.strerror) from error
    if status:
        raise OperationFailed(f"the editor {command[0]} failed", cause=f"exit status {status}")


def _editor(environment: Mapping[str, str], instead: str) -> list[str]:
    for name in ("VISUAL", "EDITOR"):
        try:
            argv = shlex.split(environment.get(name, ""))
        except ValueError as error:
            raise UsageError(f"cannot parse {name}: {environment[name]}", cause=str(error)) from error
        if argv:
            return argv
    for name in ("nano", "vi"):
        program = shutil.which(name, path=environment.get("PATH"))
        if program:
            return [program]
    raise UsageError("no editor found", hint=f"set EDITOR, or use {instead}")
