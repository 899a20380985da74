"""The choice of the conda-forge packages that go into a release."""

import platform
from unittest.mock import AsyncMock

import pytest
import rattler

from tools.conda_forge import create_environment


@pytest.mark.skipif(platform.system() != "Linux", reason="needs Linux")
def test_packages_are_solved_for_the_oldest_supported_glibc(tmp_path, monkeypatch):
    solve = AsyncMock()
    monkeypatch.setattr(rattler, "solve", solve)
    monkeypatch.setattr(rattler, "install", AsyncMock())
    create_environment(tmp_path / "prefix", "python", tmp_path / "cache")
    host = [each.into_generic() for each in solve.call_args.kwargs["virtual_packages"]]
    assert {each.name.normalized: str(each.version) for each in host}["__glibc"] == "2.28"
