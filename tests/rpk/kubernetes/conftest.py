"""The control plane that the Kubernetes tests share."""

import pytest

from tests.support.kubernetes import control_plane
from tests.support.kubernetes.control_plane import ControlPlane


@pytest.fixture(scope="session")
def plane(tmp_path_factory):
    """A running control plane with the release `kafka`. Its users belong to the xdist group `kubernetes`."""
    if reason := control_plane.missing():
        pytest.skip(reason)
    with ControlPlane(tmp_path_factory.mktemp("kubernetes")) as started:
        started.install()
        yield started
