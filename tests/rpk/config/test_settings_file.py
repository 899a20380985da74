"""A settings file with a secret is closed to other users, and the broker's user can still read its own."""

import errno
import os
import pwd
import stat
from pathlib import Path

import pytest

from engine.config.cluster_config import CLUSTER_PROPERTIES
from engine.node.arguments import parse_arguments
from engine.node.node_file import load_node_file
from rpk.system import accounts

SECRETS = [
    *(f"redpanda.{name}=hunter2" for name, entry in CLUSTER_PROPERTIES.items() if entry.is_secret),
    "rpk.kafka_api.sasl={user: admin, password: hunter2}",
    "pandaproxy_client.scram_password=hunter2",
    "redpanda.iceberg_rest_catalog_endpoint=https://user:hunter2@catalog.example.com",
]
BROKER = pwd.struct_passwd(("broker", "x", 61001, 61002, "", "/", "/bin/false"))
as_root = pytest.mark.skipif(os.geteuid() != 0, reason="only root gives files away")


def mode(path):
    return stat.S_IMODE(path.stat().st_mode)


@pytest.fixture
def config(home):
    """A redpanda.yaml that every user may read."""
    path = Path("redpanda.yaml").absolute()
    (home / "data").mkdir()
    path.write_text(f"redpanda:\n  data_directory: {home / 'data'}\n")
    path.chmod(0o644)
    return path


@pytest.fixture
def broker_user(home, config, monkeypatch):
    os.chown(home / "data", BROKER.pw_uid, BROKER.pw_gid)
    monkeypatch.setattr(pwd, "getpwuid", lambda uid, real=pwd.getpwuid: BROKER if uid else real(uid))


@pytest.fixture
def not_owner(monkeypatch):
    """Files are writable, but their modes cannot be changed."""

    def refuse(*_):
        raise PermissionError(errno.EPERM, os.strerror(errno.EPERM))

    monkeypatch.setattr(os, "chmod", refuse)


@pytest.mark.parametrize("secret", SECRETS)
def test_redpanda_yaml_is_closed_once_it_has_a_secret(invoke, config, secret):
    assert invoke("redpanda", "config", "set", "redpanda.rack=a").status == 0
    assert mode(config) == 0o644
    result = invoke("redpanda", "config", "set", secret, "--format=json")
    assert (result.status, mode(config)) == (0, 0o600)
    assert "hunter2" in config.read_text()
    assert "hunter2" not in result.stdout + invoke("redpanda", "config", "print").stdout


def test_a_secret_that_looks_like_a_number_is_stored_as_given(invoke, config):
    assert invoke("redpanda", "config", "set", "redpanda.iceberg_rest_catalog_token", "0x10").status == 0
    assert "0x10" in config.read_text()


def test_rpk_yaml_is_closed_once_it_has_a_secret(invoke, home):
    assert invoke("profile", "create", "team").status == 0
    path = home / ".config/rpk/rpk.yaml"
    path.chmod(0o644)
    assert (invoke("profile", "set", "user=app").status, mode(path)) == (0, 0o644)
    assert (invoke("profile", "set", "pass=hunter2").status, mode(path)) == (0, 0o600)


@as_root
@pytest.mark.usefixtures("broker_user")
@pytest.mark.parametrize("more", [[], ["redpanda.data_directory=/nonexistent"]])
def test_the_brokers_group_can_read_but_not_change_the_file(invoke, config, more):
    assert invoke("redpanda", "config", "set", SECRETS[0], *more).status == 0
    assert (config.stat().st_uid, config.stat().st_gid, mode(config)) == (0, BROKER.pw_gid, 0o640)


@as_root
@pytest.mark.usefixtures("broker_user")
def test_the_brokers_group_can_read_a_new_file(invoke, home):
    path = home / "new.yaml"
    directory = f"redpanda.data_directory={home / 'data'}"
    assert invoke("redpanda", "config", "set", SECRETS[0], directory, "--config", path).status == 0
    assert (path.stat().st_gid, mode(path)) == (BROKER.pw_gid, 0o640)


@as_root
@pytest.mark.usefixtures("broker_user")
def test_a_secret_is_refused_if_the_broker_shares_its_group(invoke, config, monkeypatch):
    monkeypatch.setattr(accounts, "_has_own_group", lambda _: False)
    result = invoke("redpanda", "config", "set", SECRETS[0])
    assert (result.status, mode(config)) == (1, 0o644)
    assert "has no group of its own" in result.stderr
    assert "hunter2" not in config.read_text()


@pytest.mark.usefixtures("config", "not_owner")
def test_a_file_that_cannot_be_closed_gets_no_new_secret(invoke, config):
    config.write_text(f"{config.read_text()}  cloud_storage_secret_key: exposed\n")
    assert invoke("redpanda", "config", "set", "redpanda.rack=a").status == 0
    result = invoke("redpanda", "config", "set", SECRETS[0])
    assert result.status == 1
    assert f"cannot close {config} to other users" in result.stderr
    assert "hunter2" not in config.read_text()


@pytest.mark.usefixtures("config", "not_owner")
def test_an_unsaved_secret_reaches_the_broker_outside_its_command_line(invoke, config, monkeypatch):
    started = []
    monkeypatch.setattr(os, "execve", lambda _, argv, environment: started.extend((argv, environment)))
    result = invoke("redpanda", "start", "-v", "--set=rack=a", "--set=iceberg_rest_catalog_token=hunter2")
    assert result.status == 0, result.stderr
    argv, environment = started
    assert "hunter2" not in result.stderr + " ".join(argv) + config.read_text()
    monkeypatch.setattr(os, "environ", environment)
    node = load_node_file(parse_arguments(argv[argv.index("--redpanda-cfg") :]))
    assert (node.rack, node.legacy_cluster_properties["iceberg_rest_catalog_token"]) == ("a", "hunter2")
