"""conda-forge's builds of Python, which are made for an old C library and so lack names that others have."""

from pathlib import Path

import pytest

from tests.support.cache import conda_environment

DEFAULT = (Path(__file__).parents[3] / ".python-version").read_text().strip()
"""The version for development, and the newest for which every extra has wheels."""
BUILDS = ("3.14", "3.15")
"""One of each supported version."""


def conda_python(version: str) -> Path:
    """Return a cached interpreter, or skip the test."""
    python = conda_environment(f"python-{version}", f"python={version}") / "python"
    if not python.exists():
        pytest.skip(f"micromamba could not install Python {version}")
    return python
