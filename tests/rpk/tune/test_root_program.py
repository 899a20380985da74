"""Which rpk the units run as root. tests/servers/test_manual.py makes and runs the copy."""

import os
import stat
import sys
from pathlib import Path
from types import SimpleNamespace

import pytest

from rpk.tune import root_program


@pytest.mark.parametrize(
    ("user", "group", "mode", "expected"),
    [
        (0, 0, 0o775, True),
        (0, 0, 0o1777, True),
        (0, 50, 0o755, True),
        (0, 50, 0o775, False),
        (0, 0, 0o757, False),
        (1000, 0, 0o555, False),
    ],
)
def test_any_directory_above_a_program_decides_who_can_replace_it(monkeypatch, user, group, mode, expected):
    def status(path):
        uid, gid, bits = (user, group, mode) if str(path) == "/srv" else (0, 0, 0o755)
        return SimpleNamespace(st_uid=uid, st_gid=gid, st_mode=stat.S_IFDIR | bits)

    with monkeypatch.context() as patch:
        patch.setattr(Path, "stat", status)
        result = root_program.only_root_can_modify("/srv/clone/rpk")
    assert result is expected


@pytest.mark.parametrize("modifiable", [sys.executable, root_program.__file__], ids=os.path.basename)
def test_a_modifiable_interpreter_or_source_needs_a_copy(monkeypatch, modifiable):
    monkeypatch.setattr(root_program, "only_root_can_modify", lambda path: path != modifiable)
    assert root_program.choose({}).argv == (root_program.COPY,)


def test_an_installation_of_root_is_used_in_place(monkeypatch):
    monkeypatch.setattr(root_program, "only_root_can_modify", lambda path: True)
    assert root_program.choose({}).preparation == ""
