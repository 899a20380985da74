"""Fixtures for the single-file executable from `make dist` and for test servers without Python."""

import os
import subprocess
from pathlib import Path

import pytest

from tests.support.machines import servers
from tests.support.machines.traits import BUILDER_UMASK

ROOT = Path(__file__).resolve().parents[2]


@pytest.fixture(scope="session")
def program():
    """The path of the executable: RPK_TEST_FILE if set, otherwise a fresh build under a strict umask."""
    if prebuilt := os.environ.get("RPK_TEST_FILE"):
        return Path(prebuilt)
    # The checkout's own files keep the developer's umask.
    for targets, umask in ((("compiled", "dist-tools"), -1), (("dist",), BUILDER_UMASK)):
        built = subprocess.run(
            ["make", "--silent", *targets], cwd=ROOT, capture_output=True, text=True, check=False, umask=umask
        )
        assert built.returncode == 0, (built.stdout + built.stderr)[-4000:]
    return ROOT / "dist" / "rpk"


@pytest.fixture(scope="module")
def lan(request, tmp_path_factory):
    """A network of test servers, whose number is the test module's SERVERS, with its TRAITS."""
    if reason := servers.missing():
        pytest.skip(reason)
    suites = getattr(request.module, "SUITES", (servers.SUITE,))
    packages = getattr(request.module, "PACKAGES", ())
    try:
        for suite in suites:
            servers.base_system(suite, packages)
    except subprocess.CalledProcessError as error:
        pytest.skip(f"debootstrap failed: {error.stdout.decode()[-300:]}")
    network = servers.Servers(
        tmp_path_factory.mktemp("servers"),
        request.module.SERVERS,
        is_cloud=getattr(request.module, "IS_CLOUD", False),
        suites=suites,
        packages=packages,
        having=getattr(request.module, "TRAITS", ()),
    )
    yield network
    network.close()
