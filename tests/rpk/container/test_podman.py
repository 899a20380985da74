"""`rpk container` on a real Podman, with an image built from the Containerfile."""

import sys

import pytest

from tests.support.external import podman
from tests.support.kubernetes import image, node


@pytest.mark.soak
@pytest.mark.root
@pytest.mark.timeout(1800)
def test_three_brokers_survive_a_kill_and_a_restart(tmp_path):
    if reason := node.missing(podman.TOOLS):
        pytest.skip(reason)
    image.build(tmp_path)
    scenario = (sys.executable, "-m", "tests.support.brokers.real_containers", tmp_path, "podman")
    assert podman.run_with_podman(tmp_path, tmp_path / "rpk.tar", *scenario, timeout_s=600) == 0
