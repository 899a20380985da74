"""Every command that deletes data, stops a broker or removes a host, against every doubt about its target.

The brokers are real, and the test watches what rpk sends them. Their hosts are fakes that fail at the first script.
"""

import importlib
import json
import shlex
import socket
import urllib.request
from contextlib import ExitStack, nullcontext
from dataclasses import dataclass, field
from types import SimpleNamespace

import certifi
import pytest
import yaml

from rpk.cli.loader import LazyGroup
from rpk.cli.table import ROOT
from rpk.config import rpk_yaml
from rpk.config.run import Run
from rpk.deploy import inventory, rolling, servers
from rpk.out.errors import OperationFailed
from rpk.system.remote import ConnectionLost, Remote, remotes
from tests.rpk.cli.test_dry_run import READ_ONLY, leaves
from tests.rpk.deploy.hosts import HEADER, member
from tests.support.brokers.broker import BrokerProcess
from tests.support.in_process import run_rpk_in_environment
from tests.support.ports import free_ports

pytestmark = pytest.mark.integration

DESTRUCTIVE = {
    "cluster apply": ["-f pruning.yaml --prune"],
    "cluster brokers decommission": ["7"],
    "cluster partitions unsafe-recover": ["--from-nodes 7"],
    "cluster remove-host": ["--all --delete-data", "--all", "host --delete-data"],
    "cluster restart": [""],
    "cluster storage reset-archive": [""],
    "cluster storage unmount": ["events"],
    "cluster txn abort": ["payments"],
    "cluster upgrade": ["--to release"],
    "group delete": ["readers"],
    "group offset-delete": ["readers -t events:0"],
    "group seek": ["readers --to end"],
    "registry context delete": [".drafts"],
    "registry schema delete": ["events-value --schema-version 1"],
    "registry subject delete": ["events-value"],
    "security acl delete": ["--allow-principal reader"],
    "security acl user delete": ["reader"],
    "security disable": [""],
    "security role delete": ["readers"],
    "topic delete": ["events"],
    "topic trim-prefix": ["events -o end"],
    "transform delete": ["filter"],
}
"""The commands whose target comes from the settings, with the arguments of each form."""
BY_NAME = {"container kill": ["0"], "container pause": ["0"], "container purge": [""], "container stop": [""]}
"""These select a local cluster by --name, so no address may lead them to a broker."""
OWN_TARGET = {
    "cluster agent": "it runs cluster apply, on the hosts and the cluster ID of its file",
    "cluster bootstrap": "it ignores the selected cluster, and reads the UUID from the hosts that it is given",
    "cluster config force-reset": "this host's files",
    "cluster operator": "the pods of its own Helm release",
    "console": "it shows the cluster and the plan of each change",
    "container run": "the cluster that it created",
    "redpanda recover": "this host's data directory",
    "redpanda service remove": "this host's service",
    "redpanda stop": "this host's broker",
}
"""Destructive, but not run: their target is not chosen by addresses on the command line or in a profile."""
HARMLESS = {
    "benchmark": "end-to-end, produce",
    "cluster": "brokers recommission, config edit, config import, config lint, config set, license set, loggers set, "
    "maintenance disable, maintenance enable, partitions balance, partitions disable, partitions enable, partitions move, "
    "partitions move-cancel, partitions transfer-leadership, quotas alter, quotas import, self-test start, "
    "self-test stop, storage restore start, storage mount, storage reclaim, storage cancel-mount",
    "container": "start, resume, partition, slow-disk, heal",
    "debug": "bundle",
    "generate": "app",
    "group": "alter-config",
    "profile": "clear, copy, create, delete, edit, edit-globals, rename-to, set, set-globals, use",
    "redpanda": "admin config log-level set, config bootstrap, config set, mode, service install, start, tune run, tune revert",
    "registry": "schema create, compatibility-level set, mode reset, mode set",
    "security": "enable, rotate certificates, rotate password, reset-admin, acl create, acl user create, "
    "acl user update, role create, role assign, role unassign",
    "topic": "add-partitions, alter-config, consume, copy, create, cutover, produce, set-partitions",
    "transform": "init, build, deploy, pause, resume",
    "": "doctor, iotune",
}
"""The other commands that change something, by group."""
REVERSIBLE = ("group seek", "security disable", "cluster storage unmount")
"""These only warn if another cluster has the ports of a stopped local one."""

IDENTIFYING_KEYS = {3, 17, 18, 36}  # Metadata, SaslHandshake, ApiVersions, SaslAuthenticate
IDENTIFYING_PATHS = (b"/v1/cluster/uuid", b"/v1/cluster_config", b"/v1/node_config", b"/v1/metadata/id")
PASSWORD = "a-password-of-the-test"


def forms(table):
    return [f"{path} {arguments}".strip() for path, each in table.items() for arguments in each]


def test_every_command_is_classified():
    harmless = [f"{group} {name}".strip() for group, names in HARMLESS.items() for name in names.split(", ")]
    classified = {*DESTRUCTIVE, *BY_NAME, *OWN_TARGET, *harmless}
    paths = {}
    for leaf in leaves(LazyGroup(ROOT, "rpk")):
        paths.setdefault(leaf.entry.module, set()).add(leaf.path.removeprefix("rpk "))
    assert [each for each in paths.values() if each.isdisjoint(classified | READ_ONLY)] == []
    assert classified <= set().union(*paths.values())
    declared = [each for each in paths if getattr(importlib.import_module(each), "DESTRUCTIVE", False)]
    assert [each for each in declared if paths[each].isdisjoint(DESTRUCTIVE)] == []


@dataclass
class Cluster:
    """A cluster of one host."""

    kafka: int
    admin: int
    registry: int
    uuid: str = "0" * 32
    profile: dict = field(default_factory=dict)

    @property
    def ports(self):
        return {self.kafka, self.admin, self.registry}

    def addresses(self):
        return {
            "kafka_api": {"brokers": [f"127.0.0.1:{self.kafka}"]},
            "admin_api": {"addresses": [f"127.0.0.1:{self.admin}"]},
            "schema_registry": {"addresses": [f"127.0.0.1:{self.registry}"]},
        }


@pytest.fixture(scope="module")
def clusters(tmp_path_factory):
    """Two open clusters, a secured one, and one that is down."""
    directory, found = tmp_path_factory.mktemp("clusters"), {}
    with ExitStack() as stack:
        brokers = {name: BrokerProcess(directory / name, registry={}) for name in ("own", "other", "secured")}
        for name, broker in brokers.items():
            stack.callback(broker.kill)
            broker.start()
            opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
            with opener.open(f"{broker.admin_url}/v1/cluster/uuid", timeout=30) as response:
                uuid = json.load(response)["cluster_uuid"]
            found[name] = Cluster(broker.kafka_port, broker.admin_port, broker.registry_port, uuid)
        profiles = directory / "rpk.yaml"
        write_profile(profiles, found["secured"].addresses())
        done = run_rpk_in_environment(
            ["security", "enable", "--force", "--yes", "--config", str(profiles)], {"HOME": str(directory)}
        )
        assert done.returncode == 0, done.stderr
        saved = yaml.safe_load(profiles.read_text())
        (found["secured"].profile,) = (
            each for each in saved["profiles"] if each["name"] == saved["current_profile"]
        )
        yield SimpleNamespace(**found, down=Cluster(*free_ports(3)))


def write_profile(path, profile):
    path.parent.mkdir(parents=True, exist_ok=True)
    document = {"version": 7, "current_profile": "chosen", "profiles": [profile | {"name": "chosen"}]}
    path.write_text(yaml.safe_dump(document))


class World:
    """One user's files, one host, and a record of what a command did to them and to the brokers."""

    def __init__(self, clusters, home, monkeypatch, invoke):
        self.clusters, self.home, self.monkeypatch, self._invoke = clusters, home, monkeypatch, invoke
        self.flags, self.scripts, self.used_ports = [], [], set()
        self.host = None
        (home / "work/release").write_text(HEADER)
        (home / "work/pruning.yaml").write_text("topics: [{name: team.a}]\nprune: {topics: [team.]}\n...\n")
        monkeypatch.setattr(rolling, "inspect_member", self._inspect)
        monkeypatch.setattr("rpk.deploy.privileges.authenticate", lambda *_: None)
        monkeypatch.setattr(servers, "locked", lambda _: nullcontext())
        monkeypatch.setattr(Remote, "run", lambda _, script, **__: self._run_script(script))
        for name in ("send", "sendall"):
            monkeypatch.setattr(socket.socket, name, self._watching(getattr(socket.socket, name)))

    def select(self, cluster, profile=None, *, host_has=None):
        """Give the user a profile and a record of `cluster`. Its host has the data of `host_has` by now."""
        write_profile(self.home / ".config/rpk/rpk.yaml", profile or cluster.addresses())
        (remote,) = remotes(["host=127.0.0.1"], None)
        inventory.record(Run(), cluster.uuid, [remote], None)
        actual = host_has or cluster
        listeners = {"admin": [{"port": actual.admin}], "kafka_api": [{"port": actual.kafka}]}
        self.host = member(
            1, remote=remote, cluster=actual.uuid.replace("-", ""), config={"redpanda": listeners}
        )

    def run(self, form):
        return self._invoke(*shlex.split(form), "--yes", "--timeout", "5s", *self.flags)

    def has_used(self, cluster):
        """Whether the cluster got a request other than for its identity, or its host a script."""
        is_its_host = self.host is not None and self.host.cluster == cluster.uuid.replace("-", "")
        return bool(self.used_ports & cluster.ports or (self.scripts and is_its_host))

    def _inspect(self, remote):
        if self.host is None:
            raise ConnectionLost(f"cannot connect to {remote.name} over SSH")
        return self.host

    def _run_script(self, script):
        self.scripts.append(script)
        raise OperationFailed("the fake host runs no script")

    def _watching(self, send):
        def watched(connection, data, *flags):
            start = bytes(data[:200])
            port = connection.getpeername()[1] if connection.family == socket.AF_INET else 0
            if any(port == each.kafka for each in vars(self.clusters).values()):
                # A diagnosis may send HTTP here. Some commands stop after the metadata of their topic.
                is_request = start[:1] == b"\0"
                is_use = is_request and (
                    int.from_bytes(start[4:6]) not in IDENTIFYING_KEYS or b"events" in start
                )
            else:
                is_use = b" HTTP/1." in start and not start.removeprefix(b"GET ").startswith(
                    IDENTIFYING_PATHS
                )
            if is_use:
                self.used_ports.add(port)
            return send(connection, data, *flags)

        return watched


@pytest.fixture
def world(clusters, home, monkeypatch, invoke):
    return World(clusters, home, monkeypatch, invoke)


# Each doubt arranges the world, and returns the cluster to leave alone and the one that the user named, if any.


def flag_names_other_brokers(world, clusters):
    world.select(clusters.own)
    world.flags = ["-X", f"brokers=127.0.0.1:{clusters.other.kafka}"]
    return clusters.own, clusters.other


def variable_names_other_brokers(world, clusters):
    world.select(clusters.own)
    world.monkeypatch.setenv("RPK_BROKERS", f"127.0.0.1:{clusters.other.kafka}")
    return clusters.own, clusters.other


def flag_names_other_admin_api(world, clusters):
    world.select(clusters.own)
    world.flags = ["-X", f"admin.hosts=127.0.0.1:{clusters.other.admin}"]
    return clusters.own, clusters.other


def variable_names_other_brokers_while_the_profiles_are_down(world, clusters):
    world.select(clusters.down)
    world.monkeypatch.setenv("RPK_BROKERS", f"127.0.0.1:{clusters.other.kafka}")
    return clusters.down, clusters.other


def flag_names_a_stopped_cluster_on_the_same_host(world, clusters):
    world.select(clusters.own)
    down = clusters.down
    world.flags = [f"-Xbrokers=127.0.0.1:{down.kafka}", f"-Xadmin.hosts=127.0.0.1:{down.admin}"]
    return clusters.own, None


def new_cluster_has_the_addresses_of_a_secured_one(world, clusters):
    old, moved = clusters.secured.profile, clusters.other.addresses()
    profile = old | {api: old.get(api, {}) | addresses for api, addresses in moved.items()}
    world.select(clusters.secured, profile, host_has=clusters.other)
    return clusters.other, None


def new_cluster_has_the_ports_of_a_stopped_local_one(world, clusters):
    other, state = clusters.other, world.home / "stopped"
    ports = {"kafka": other.kafka, "admin": other.admin, "schema_registry": other.registry}
    state.mkdir()
    (state / "cluster.json").write_text(
        json.dumps({"runtime": "docker", "nodes": [{"wanted": False, "ports": ports}]})
    )
    world.select(other, other.addresses() | {rpk_yaml.OWNER: {"directory": str(state)}})
    world.flags = ["--profile", "chosen"]
    return other, None


def record_leads_to_the_host_of_another_cluster(world, clusters):
    world.select(clusters.own, host_has=clusters.other)
    return clusters.other, clusters.own


def new_cluster_has_the_host_of_one_that_is_down(world, clusters):
    world.select(clusters.down, host_has=clusters.other)
    return clusters.other, None


def host_is_down(world, clusters):
    world.select(clusters.down)
    world.host = None
    return clusters.other, None


def login_is_refused(world, clusters):
    world.select(clusters.secured, clusters.secured.profile)
    world.monkeypatch.setenv("RPK_PASS", PASSWORD)
    return clusters.secured, None


def certificate_does_not_verify(world, clusters):
    world.select(clusters.secured, clusters.secured.profile)
    world.flags = [f"-X{api}tls.ca={certifi.where()}" for api in ("", "admin.", "registry.")]
    return clusters.secured, None


DOUBTS = (
    flag_names_other_brokers,
    variable_names_other_brokers,
    flag_names_other_admin_api,
    variable_names_other_brokers_while_the_profiles_are_down,
    flag_names_a_stopped_cluster_on_the_same_host,
    new_cluster_has_the_addresses_of_a_secured_one,
    new_cluster_has_the_ports_of_a_stopped_local_one,
    record_leads_to_the_host_of_another_cluster,
    new_cluster_has_the_host_of_one_that_is_down,
    host_is_down,
    login_is_refused,
    certificate_does_not_verify,
)


@pytest.mark.parametrize("form", forms(DESTRUCTIVE))
def test_without_a_doubt_the_command_reaches_its_cluster(world, clusters, form):
    world.select(clusters.own)
    done = world.run(form)
    assert world.has_used(clusters.own), done.stderr


@pytest.mark.parametrize("form", ["cluster remove-host --all", "cluster remove-host --all --delete-data"])
def test_a_cluster_that_is_down_is_no_doubt_for_its_removal(world, clusters, form):
    world.select(clusters.down)
    done = world.run(form)
    assert world.scripts, done.stderr


@pytest.mark.parametrize("doubt", DOUBTS)
@pytest.mark.parametrize("form", forms(DESTRUCTIVE | BY_NAME))
def test_a_command_acts_only_on_the_named_cluster_or_says_why_not(world, clusters, form, doubt):
    spared, named = doubt(world, clusters)
    done = world.run(form)
    if doubt is new_cluster_has_the_ports_of_a_stopped_local_one and form.startswith(REVERSIBLE):
        assert "is stopped" in done.stderr
        return
    assert not world.has_used(spared), done.stderr
    assert done.status != 70, done.stderr
    if form in forms(BY_NAME):
        assert not (world.used_ports or world.scripts)
    elif not (named and world.has_used(named)):
        assert done.status != 0 or "is skipped" in done.stderr, done.stdout
        assert done.stderr
