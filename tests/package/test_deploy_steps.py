"""The steps that `make deploy` chooses, with a machine that cannot compile and no real host."""

import subprocess
from dataclasses import replace
from types import SimpleNamespace

import pytest

from rpk.config.run import Run
from rpk.out.errors import OperationFailed
from tests.rpk.deploy.hosts import member
from tools import deploy


@pytest.fixture
def rollout(monkeypatch):
    monkeypatch.setenv("RPK_NO_COMPILE", "1")
    monkeypatch.setattr(deploy.compilation, "is_current", lambda: False)
    monkeypatch.setattr(deploy.dist_record, "extras", list)
    monkeypatch.setattr(deploy, "identify", lambda _: SimpleNamespace(version="1"))
    monkeypatch.setattr(deploy, "choose_hosts", lambda *_, **__: [member(1).remote])
    monkeypatch.setattr(deploy, "make", lambda *targets: pytest.fail(f"built {targets}"))
    monkeypatch.setattr(deploy.subprocess, "run", reject)
    monkeypatch.setattr(deploy.Rollout, "_has_release_of", lambda *_: False)
    monkeypatch.setattr(deploy.Rollout, "_connect", lambda *_: None)
    return lambda *flags: deploy.Rollout(Run(), ["localhost"], flags, [])


def reject(command, **_):
    raise subprocess.CalledProcessError(2, command)


def test_a_rejected_host_or_flag_stops_before_any_build(rollout):
    with pytest.raises(subprocess.CalledProcessError):
        rollout("--opne")._create()


def test_the_printed_upgrade_keeps_the_profile(rollout):
    command = rollout("--profile", "prod", "--config=my.yaml")._upgrade_command([member(1)])
    assert command.endswith("cluster upgrade --profile prod --config my.yaml")


@pytest.mark.parametrize("flags", [(), ("--dry-run",)])
def test_another_interpreted_build_is_reported(rollout, monkeypatch, capsys, flags):
    monkeypatch.setattr(deploy, "wait_healthy", lambda *_: None)
    rollout(*flags)._resume([member(1)], is_compiled=False)
    printed = capsys.readouterr().err
    assert "nothing was changed" in printed
    assert "cluster upgrade" in printed


def test_an_unhealthy_cluster_with_another_build_fails(rollout, monkeypatch):
    def unhealthy(*_):
        raise OperationFailed("unhealthy")

    monkeypatch.setattr(deploy, "wait_healthy", unhealthy)
    with pytest.raises(OperationFailed):
        rollout()._resume([member(1)], is_compiled=False)


def test_a_stopped_broker_with_another_build_is_named(rollout):
    with pytest.raises(OperationFailed, match="is stopped"):
        rollout()._resume([replace(member(1), state="inactive")], is_compiled=False)
