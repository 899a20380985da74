"""Soak test of the Helm chart on real pods that run the project's image."""

import sys

import pytest

from tests.support.kubernetes import control_plane, image, node


@pytest.mark.soak
@pytest.mark.root
@pytest.mark.timeout(3600)
def test_install_upgrade_and_scale_under_load(tmp_path_factory):
    if reason := node.missing(node.TOOLS) or control_plane.missing():
        pytest.skip(reason)
    images, directory = tmp_path_factory.mktemp("images"), tmp_path_factory.mktemp("node")
    image.build(images)
    words = (sys.executable, "-m", "tests.support.kubernetes.life_cycle", directory, images)
    assert node.run_isolated(*words, timeout_s=2400) == 0, f"the logs are in {directory}"
