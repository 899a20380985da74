"""Warnings and errors of the host setup steps, with shell scripts in place of rpk and systemctl."""

import json
import os
import shlex
from dataclasses import replace

import pytest

from rpk.config.yaml_file import parse_mapping, read_mapping
from rpk.deploy import host_config, host_setup
from rpk.deploy.host_setup import HostSetup, wait_active
from rpk.deploy.options import Options
from rpk.out.errors import OperationFailed
from rpk.system.python import module_command
from rpk.system.remote import Local
from tests.rpk.deploy.hosts import server

pytestmark = pytest.mark.integration


@pytest.fixture
def host(home, monkeypatch):
    """Returns a host whose rpk and systemctl are the given scripts."""
    monkeypatch.setenv("PATH", f"{home}:{os.environ['PATH']}")
    monkeypatch.setattr(host_setup, "ROUND_S", 0)

    def make(rpk, systemctl=""):
        for name, script in (("id", "echo 0"), ("fake-rpk", rpk), ("systemctl", systemctl)):
            (home / name).write_text(f"#!/bin/sh\n{script}\n")
            (home / name).chmod(0o755)
        return HostSetup(server(remote=Local("10.0.0.1")), str(home / "fake-rpk"))

    return make


@pytest.fixture
def configure(host, home, monkeypatch):
    """Configures a host that has the given redpanda.yaml and rpk script, and returns the file's path."""
    for name in ("CONFIG", "UNFINISHED", "REMOVED"):
        monkeypatch.setattr(host_setup, name, str(home / name))

    def run(text, script=""):
        setup = host(f'{script}\nexec {shlex.join(module_command("rpk.cli.main"))} "$@"')
        setup.server = replace(setup.server, data_directory=str(home / "data"))
        if text is not None:
            (home / "CONFIG").write_bytes(text.encode())
            setup.server = replace(setup.server, config=parse_mapping(text, "file"))
        setup.configure(host_config.changes(setup.server, ["10.0.0.1"], Options()), "")
        return home / "CONFIG"

    return run


@pytest.mark.parametrize("text", [None, "# mine\n", "\ufeff# mine\r\nrpk:\r\n  tune_cpu: false\r\n"])
def test_a_file_is_completed_and_keeps_its_values_and_comments(configure, text):
    path = configure(text)
    written = read_mapping(str(path))
    assert written["redpanda"]["rpc_server"] == {"address": "10.0.0.1", "port": 33145}
    assert written["rpk"]["smp"] >= 1
    assert "tune_ballast_file: true" in path.read_text()
    assert written["rpk"]["tune_cpu"] == ("tune_cpu" not in (text or ""))
    assert ("# mine" in path.read_text()) == bool(text)
    assert "redpanda:" in path.read_text().splitlines()


def test_a_failure_to_count_shards_is_reported(configure):
    with pytest.raises(OperationFailed, match="no count"):
        configure(None, 'case "$*" in *--smp*) echo "error: no count" >&2; exit 2 ;; esac')


def test_the_warnings_of_tune_and_check_are_passed_on(host):
    warnings = []
    assert host("echo 'warning: TuneD undoes it' >&2").tune(warnings.append) is None
    row = {"condition": "Swap", "current": "off", "required": "on", "severity": "warning", "fix": "swapon"}
    checks = [row | {"passed": passed} for passed in (True, False, None)]
    host(f"echo '{json.dumps({'checks': checks})}'").check(warnings.append)
    assert warnings == ["TuneD undoes it", "Swap: off, expected on; swapon"]
    with pytest.raises(OperationFailed, match="1 fatal finding"):
        host("echo 'error: 1 fatal finding' >&2; exit 10").check(warnings.append)


def test_a_failed_host_is_reported_while_the_others_wait_for_it(host, monkeypatch):
    script = "echo 'error: the broker is failed' >&2; echo 'cause: bad key' >&2; exit 10"
    failed = host(script, '[ "$1" = is-active ] && echo failed || echo 0')
    waiting = HostSetup(server(remote=Local("10.0.0.2")), "false")
    monkeypatch.setattr(waiting.server.remote, "run", lambda *_, **__: "activating 0")
    with pytest.raises(OperationFailed, match="localhost: the broker is failed") as failure:
        wait_active([waiting, failed], pytest.fail)
    assert failure.value.cause == "bad key"


def test_a_slow_start_is_reported_with_its_cause(host, home, monkeypatch):
    monkeypatch.setattr(host_setup, "SLOW_START_S", 0)
    slow = host(
        f"touch {home}/asked; echo 'cause: waiting for b' >&2; exit 10",
        f'[ "$1" = is-active ] || exec echo 0; [ -e {home}/asked ] && echo active || echo activating',
    )
    warnings = []
    wait_active([slow], warnings.append)
    assert [each.rpartition(" s: ")[2] for each in warnings] == ["waiting for b"]


def test_a_unit_that_never_ran_the_broker_is_reported_without_the_hosts_rpk(host):
    properties = "ActiveState=activating ExecMainCode=1 ExecMainStatus=203"
    broken = host("exit 126", f'[ "$1" = show ] && printf "%s\\n" {properties}')
    with pytest.raises(OperationFailed) as failure:
        broken.restart("true")
    assert (
        failure.value.cause
        == broken.problem().cause
        == "systemd could not execute the program: status 203/EXEC"
    )
