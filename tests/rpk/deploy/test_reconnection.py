"""An upgrade whose SSH connection is lost while the broker restarts."""

import os

import pytest

from rpk.config.run import Run
from rpk.deploy import reconnection, upgrade
from rpk.system.remote import ConnectionLost, Local
from tests.rpk.deploy.hosts import RELEASE, server

pytestmark = pytest.mark.integration


class Dropping(Local):
    """A host that loses its connection before or after the first restart, for a number of attempts."""

    def __init__(self, *, is_delivered, attempts):
        super().__init__("10.0.0.1")
        self.is_delivered, self.attempts, self.has_dropped = is_delivered, attempts, False

    def run(self, script, **options):
        if not self.has_dropped and "systemctl restart" in script:
            self.has_dropped = True
            if self.is_delivered:
                super().run(script, **options)
        if self.has_dropped and self.attempts:
            self.attempts -= 1
            raise ConnectionLost("cannot connect to a over SSH", cause="closed by remote host")
        return super().run(script, **options)


@pytest.fixture
def upgrade_on(home, monkeypatch):
    """Upgrades a host whose systemctl appends the release of each start to the file `starts`."""
    systemctl = f"""case $1 in
restart) cat {home}/program >>{home}/starts ;;
is-active) echo active ;;
show) wc -l <{home}/starts ;;
esac"""
    for name, script in (("systemctl", systemctl), ("id", "echo 0")):
        (home / name).write_text(f"#!/bin/sh\n{script}\n")
        (home / name).chmod(0o755)
    for name, text in (("program", "old\n"), ("program.next", "new\n"), ("starts", "old\n")):
        (home / name).write_text(text)
    monkeypatch.setenv("PATH", f"{home}:{os.environ['PATH']}")
    monkeypatch.setattr(reconnection, "PAUSE_S", 0)
    for name in ("cluster_version", "wait_healthy", "wait_in_sync"):
        monkeypatch.setattr(upgrade, name, lambda *_: None)
    return lambda host: upgrade.upgrade(
        Run(), server(remote=host, service_program=f"{home}/program"), RELEASE, 1
    )


@pytest.mark.parametrize("is_delivered", [True, False])
def test_the_broker_restarts_exactly_once(upgrade_on, home, is_delivered):
    upgrade_on(Dropping(is_delivered=is_delivered, attempts=3))
    assert (home / "starts").read_text().split() == ["old", "new"]
    assert [each.name for each in home.glob("program*")] == ["program"]


def test_a_host_that_stays_unreachable_is_left_as_it_is(upgrade_on, home, monkeypatch):
    monkeypatch.setattr(reconnection, "RECONNECT_S", 0)
    with pytest.raises(ConnectionLost, match="lost the SSH connection") as raised:
        upgrade_on(Dropping(is_delivered=True, attempts=100))
    assert "run the same command to resume" in raised.value.hint
    assert (home / "program").read_text() == "new\n"
