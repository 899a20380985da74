"""The check that a broker could start again, with the real rpk and a unit in a temporary directory."""

import os
import shlex
import socket
from dataclasses import replace

import pytest
import yaml

from engine.security.authority import new_authority, new_node
from rpk.config.run import Run
from rpk.deploy import host_setup, start_check, upgrade
from rpk.deploy.stages import Stages
from rpk.out.errors import OperationFailed
from rpk.redpanda import running_service, service_unit
from rpk.redpanda import start_check as host_check
from rpk.system.python import module_command
from rpk.system.remote import Local
from tests.rpk.deploy.hosts import RELEASE, server

pytestmark = pytest.mark.integration
RPK = f'exec {shlex.join(module_command("rpk.cli.main"))} "$@"'
MISSING = {"admin_api_tls": [{"enabled": True, "cert_file": "/none/a.pem", "key_file": "/none/a.key"}]}


def script(path, text):
    path.write_text(f"#!/bin/sh\n{text}\n")
    path.chmod(0o755)


@pytest.fixture
def host(home, monkeypatch):
    """Returns a running host whose redpanda.yaml has the given keys."""
    monkeypatch.setenv("PATH", f"{home}:{os.environ['PATH']}")
    monkeypatch.setattr(service_unit, "PATH", str(home / "redpanda.service"))
    monkeypatch.setattr(start_check, "CONFIG", str(home / "redpanda.yaml"))
    monkeypatch.setattr(start_check, "_DROP_IN_DIRECTORIES", (str(home),))
    script(home / "id", "echo 0")
    script(home / "systemctl", "exit 1")
    script(home / "program", RPK)
    (home / "redpanda.service").write_text(
        f"User={os.geteuid()}\n"
        f"ExecStart={home}/program redpanda start --config {home}/redpanda.yaml --shard-port-stride 10\n"
    )
    with socket.create_server(("127.0.0.1", 0)) as running:

        def make(keys, rpk=None, state="active"):
            own = {"address": "127.0.0.1", "port": running.getsockname()[1]}
            node = {"data_directory": str(home / "data"), "rpc_server": own}
            node |= {"kafka_api": [own | {"port": 19092}], "admin": [own | {"port": 19644}]}
            (home / "redpanda.yaml").write_text(yaml.safe_dump({"redpanda": node | keys, "rpk": rpk or {}}))
            return server(remote=Local("10.0.0.1"), service_program=str(home / "program"), state=state)

        yield make


@pytest.mark.parametrize(
    ("keys", "rpk", "cause"),
    [
        ({"admin": [{"address": "127.0.0.1", "port": 96440}]}, {}, "port: is out of range"),
        (MISSING, {}, "admin_api_tls"),
        ({"join_secret_file": "/none/secret"}, {}, "/none/secret cannot be read"),
        ({"data_directory": "/dev/null/data"}, {}, "cannot create files in /dev/null"),
        ({"admin": [{"address": "192.0.2.1", "port": 19644}]}, {}, "cannot open 192.0.2.1"),
        ({}, {"additional_start_flags": ["--memory=lots"]}, "--memory"),
        ({}, {"smp": 4000}, "--smp 4000"),
    ],
)
def test_a_broker_that_would_not_start_is_named_with_the_cause(host, keys, rpk, cause):
    with pytest.raises(OperationFailed, match="on localhost would not start again") as raised:
        start_check.require(Run(), [host(keys, rpk)])
    assert cause in raised.value.cause


def test_a_valid_host_passes_beside_its_running_broker_and_is_not_changed(host, home, capsys):
    node = new_node(new_authority("CA"), "node", ["127.0.0.1"])
    (home / "a.pem").write_text(node.certificate)
    (home / "a.key").write_text(node.key)
    tls = {"enabled": True, "cert_file": str(home / "a.pem"), "key_file": str(home / "a.key")}
    unused = MISSING["admin_api_tls"][0] | {"enabled": False}
    start_check.require(Run(), [host({"admin_api_tls": [tls], "kafka_api_tls": [unused]})])
    assert (capsys.readouterr().err, (home / "data").exists()) == ("", False)


def test_a_broker_that_is_down_is_not_refused(host):
    start_check.require(Run(), [host(MISSING, state="failed")])


def test_an_earlier_release_checks_what_it_can(host, home):
    script(home / "program", f"unset {host_check.USER_VARIABLE}\n{RPK}")
    start_check.require(Run(), [host(MISSING)])
    with pytest.raises(OperationFailed, match="would not start"):
        start_check.require(Run(), [host({"admin": [{"address": "127.0.0.1", "port": 96440}]})])


def test_a_drop_in_that_may_provide_the_files_makes_it_a_warning(host, home, capsys):
    (home / "redpanda.service.d").mkdir()
    (home / "redpanda.service.d/first-start.conf").write_text(service_unit.FIRST_START_DROP_IN_TEXT)
    with pytest.raises(OperationFailed):
        start_check.require(Run(), [host(MISSING)])
    (home / "redpanda.service.d/own.conf").write_text("[Service]\nExecStartPre=/bin/fetch-certificates")
    start_check.require(Run(), [host(MISSING)])
    assert "unless ExecStartPre" in capsys.readouterr().err


def test_a_move_is_checked_with_the_new_addresses(host, home, monkeypatch):
    monkeypatch.setattr(host_setup, "CONFIG", str(home / "redpanda.yaml"))
    absent = {"redpanda.admin": [{"address": "192.0.2.1", "port": 19644}]}
    monkeypatch.setattr(start_check, "listener_changes", lambda _: absent)
    with pytest.raises(OperationFailed) as raised:
        start_check.require_for_move(Run(), [replace(host({}), is_member=True)])
    assert "cannot open 192.0.2.1" in raised.value.cause
    assert "192.0.2.1" not in "".join(each.read_text() for each in home.glob("redpanda.yaml*"))


def test_upgrade_checks_with_the_new_release_before_any_restart(host, home, monkeypatch):
    script(home / "systemctl", f"touch {home}/restarted")
    refusal = "echo 'error: too old' >&2; exit 2"
    monkeypatch.setattr(upgrade, "prepare", lambda _: 1)
    monkeypatch.setattr(upgrade.release, "install", lambda *_: script(home / "program.next", refusal))
    with pytest.raises(OperationFailed, match="would not start") as raised:
        upgrade.roll(Run(), Stages(Run()), [host({})], RELEASE)
    assert "too old" in raised.value.cause
    assert not (home / "restarted").exists()
    assert not (home / "program.next").exists()


@pytest.mark.parametrize("line", ["", "AmbientCapabilities=CAP_NET_BIND_SERVICE", "Environment=A=1"])
def test_a_line_added_to_the_unit_itself_counts_like_a_drop_in(line):
    unit = service_unit.unit_text(
        program=["/bin/rpk"], config="/c.yaml", user="redpanda", data_directory="/d"
    )
    overrides = start_check.parse_service(f"{unit}{line}\n", "").overrides
    assert overrides == line.split("=")[:1] * bool(line)


@pytest.mark.parametrize(("groups", "overrides"), [("redpanda", []), ("ssl-cert", ["SupplementaryGroups"])])
def test_the_check_reproduces_only_the_group_of_the_users_name(groups, overrides):
    unit = (
        f"User=redpanda\nSupplementaryGroups={groups}\nExecStart=/bin/rpk redpanda start --config /c.yaml\n"
    )
    assert start_check.parse_service(unit, "").overrides == overrides


@pytest.mark.skipif(os.geteuid() != 0, reason="needs root")
@pytest.mark.parametrize("systemd_run", ["echo 'no bus' >&2; exit 1", "exit 0"])
def test_the_check_runs_without_the_restrictions_if_systemd_does_not_run_it(host, home, capsys, systemd_run):
    script(home / "systemctl", "echo ProtectSystem=strict")
    script(home / "systemd-run", systemd_run)
    start_check.require(Run(), [host({})])
    assert "lacks the restrictions of the unit" in capsys.readouterr().err
    with pytest.raises(OperationFailed, match="would not start"):
        start_check.require(Run(), [host(MISSING)])


def test_the_transient_unit_gets_the_restrictions_but_manages_no_directory():
    shown = {"User": "u", "ProtectSystem": "strict", "PrivateTmp": "no", "RestrictAddressFamilies": "~"}
    shown |= {"CapabilityBoundingSet": "", "RuntimeDirectory": "a b", "MainPID": "7"}
    assert running_service.restrictions(shown) == [
        "User=u", "ProtectSystem=strict", "CapabilityBoundingSet=", "ReadWritePaths=-/run/a", "ReadWritePaths=-/run/b",
    ]  # fmt: skip
