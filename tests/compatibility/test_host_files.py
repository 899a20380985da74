"""The profile file and the tuning journal of each earlier release are still read completely."""

import json
import tarfile

import pytest

from tests.compatibility.host_files import profiles, tree
from tests.compatibility.program import RELEASES, Program
from tests.compatibility.stored_contents import assert_contains
from tests.support.data.archives import extract

pytestmark = pytest.mark.integration


@pytest.mark.parametrize("release", sorted(path.parent.name for path in RELEASES.glob("*/host.tar.xz")))
def test_profiles_and_the_tuning_journal(tmp_path, release):
    with tarfile.open(RELEASES / release / "host.tar.xz") as archive:
        extract(archive, tmp_path, keep_permissions=True)
    stored = json.loads((RELEASES / release / "host.json").read_text())
    root = tmp_path / "machine"
    with Program(tmp_path) as program:
        assert_contains(stored["profiles"], profiles(program))
        program.json("profile", "copy", "staging", "copy")  # rewrites the file
        program.json("profile", "delete", "copy", "--yes")
        assert_contains(stored["profiles"], profiles(program))

        status = program.json("redpanda", "tune", "status", "--root", str(root))
        assert_contains(stored["changes"], status["changes"])
        program.json("redpanda", "tune", "revert", "--root", str(root))
    reverted = tree(root)
    assert {path: reverted.get(path) for path in stored["untuned"]} == stored["untuned"]
