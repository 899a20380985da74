"""Several local clusters of one user: each has its own ports, credentials and profiles."""

import json

import pytest

from tests.support.brokers.local_cluster import LocalCluster

pytestmark = [pytest.mark.integration, pytest.mark.timeout(300), pytest.mark.usefixtures("forked_commands")]


@pytest.fixture
def local(tmp_path):
    local = LocalCluster(tmp_path)
    yield local
    for row in local.json("container", "list"):
        local.rpk("container", "purge", "--name", row["name"])


def profiles(local):
    return [row["name"] for row in local.json("profile", "list")]


def test_commands_affect_only_the_named_cluster(local):
    local.rpk("container", "start", "--any-port", "--name", "open", "--topic", "first")
    started = local.rpk("container", "start", "--any-port", "--secure", RPK_BROKERS="127.0.0.1:1")
    assert "warning: RPK_BROKERS directs rpk commands to 127.0.0.1:1, not to this cluster" in started.stderr
    assert "now use this cluster" not in started.stdout
    assert "first" in local.rpk("topic", "list", "--profile", "rpk-container-open").stdout

    killed = local.rpk("container", "kill", "0", "--name", "open")
    assert killed.stdout.split() == ["BROKER", "STATUS", "0", "OK"]
    assert killed.stderr == "Killed broker 0; restart with rpk container start --name open.\n"
    local.wait(lambda: local.json("container", "list")[1]["status"] == "failed", "the broker survived")
    assert [(row["name"], row["status"], row["profile"]) for row in local.json("container", "list")] == [
        ("default", "running", "rpk-container"),
        ("open", "failed", "rpk-container-open"),
    ]

    assert local.json("container", "start", "--name", "open")["profile"] == "rpk-container-open"
    local.rpk("container", "purge")
    assert profiles(local) == ["rpk-container-open"]
    assert "use --name open" in local.rpk("container", "logs", expected=5).stderr
    assert "first" in local.rpk("topic", "list").stdout


@pytest.mark.soak
def test_secured_cluster_of_an_earlier_release_survives_another_state_directory(local, tmp_path):
    local.start(1)
    local.rpk("security", "enable")
    state = json.loads((local.state / "cluster.json").read_text())
    for key in ("instance_id", "profile", "network"):
        del state[key]
    (local.state / "cluster.json").write_text(json.dumps(state))
    path = tmp_path / ".config/rpk/rpk.yaml"
    lines = path.read_text().splitlines(keepends=True)
    owner_keys = ("container_cluster:", "directory:", "instance_id:")
    path.write_text("".join(line for line in lines if not line.strip().startswith(owner_keys)))

    elsewhere = {"XDG_STATE_HOME": str(tmp_path / "elsewhere")}
    try:
        assert local.json("container", "start", "--any-port", **elsewhere)["profile"] == "rpk-container-2"
        local.rpk("container", "slow-disk", "0", "--delay", "1ms")
        local.rpk("container", "stop")
        assert local.json("container", "start")["profile"] == "rpk-container-secure"
    finally:
        local.rpk("container", "purge", **elsewhere)
    assert profiles(local) == ["rpk-container", "rpk-container-secure"]
    local.rpk("topic", "list")
    local.rpk("container", "purge")
    assert profiles(local) == []
    assert not list(path.parent.glob("security/*/"))


def test_stop_without_a_name_lists_the_named_clusters(local):
    local.rpk("container", "start", "--any-port", "--name", "other")
    assert (
        local.rpk("container", "stop").stderr == "no local cluster named default exists; use --name other\n"
    )
