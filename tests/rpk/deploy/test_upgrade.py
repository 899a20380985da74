"""`rpk cluster upgrade` refuses a cluster whose version is too low for a rolling upgrade."""

from contextlib import nullcontext
from types import SimpleNamespace

import pytest

from engine.controller.tables.versions import SUPPORTED
from rpk.client import admin
from rpk.deploy import upgrade
from tests.support.fakes.admin import FakeAdmin

NEW_RELEASE = "0.2.20270201000000-abc"


@pytest.fixture
def run_upgrade(invoke, monkeypatch):
    """Run the command on one outdated host. Return its result, and whether it began to change the host."""

    def run(cluster_version, release, *flags):
        rolled = []
        server = SimpleNamespace(has=lambda _: False, service_program="rpk")
        client = FakeAdmin(lambda *_: {"cluster_version": cluster_version}, ["a:9644"])
        monkeypatch.setattr(admin, "connect", lambda _: client)
        monkeypatch.setattr(
            upgrade.release, "open_release", lambda *_: nullcontext(SimpleNamespace(version=release))
        )
        monkeypatch.setattr(upgrade, "find_hosts", lambda *_: [])
        monkeypatch.setattr(upgrade.release, "require_portable", lambda *_: None)
        monkeypatch.setattr(upgrade, "inspect_members", lambda *_: [server])
        monkeypatch.setattr(upgrade, "check_server", lambda *_, **__: None)
        monkeypatch.setattr(upgrade, "roll", lambda *_: rolled.append(True))
        return invoke("cluster", "upgrade", "--to", "rpk", *flags), bool(rolled)

    return run


@pytest.mark.parametrize("flags", [(), ("--dry-run",)])
def test_a_cluster_below_the_earliest_version_is_refused_unchanged(run_upgrade, flags):
    result, has_changed = run_upgrade(SUPPORTED.earliest - 1, NEW_RELEASE, *flags)
    assert (result.status, has_changed) == (1, False)
    assert f"cluster version {SUPPORTED.earliest - 1}" in result.stderr
    assert f"first upgrade to {upgrade.PREVIOUS_RELEASE}" in result.stderr
    assert "stop all brokers" in result.stderr


@pytest.mark.parametrize(
    ("version", "release"),
    [(SUPPORTED.earliest, NEW_RELEASE), (SUPPORTED.earliest - 1, f"{upgrade.PREVIOUS_RELEASE}-abc")],
)
def test_each_recommended_step_is_accepted(run_upgrade, version, release):
    result, has_changed = run_upgrade(version, release)
    assert (result.status, has_changed) == (0, True), result
