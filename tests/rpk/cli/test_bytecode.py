"""Under sudo, rpk leaves no bytecode that the owner of the installation cannot delete."""

import sys
from types import SimpleNamespace

import pytest

from rpk.cli import main


@pytest.mark.parametrize(("user", "owner", "writes"), [(0, 1000, False), (0, 0, True), (1000, 1000, True)])
def test_root_writes_bytecode_only_in_its_own_installation(monkeypatch, user, owner, writes):
    system = SimpleNamespace(geteuid=lambda: user, stat=lambda _: SimpleNamespace(st_uid=owner))
    monkeypatch.setattr(main, "os", system)
    monkeypatch.setattr(main, "_main", lambda _: 0)
    monkeypatch.setattr(sys, "dont_write_bytecode", False)
    main.main([])
    assert sys.dont_write_bytecode is not writes
