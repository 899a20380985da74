"""Planning and preflight checks of `rpk cluster bootstrap` and `upgrade`. See tests/servers for tests on real
servers.
"""

import io
import json
import os
import shlex
import shutil
import signal
import socket
import tarfile

import pytest
import yaml

from rpk.config.run import Run
from rpk.deploy import inventory, servers, upgrade
from rpk.deploy.cluster_setup import superseded
from rpk.deploy.options import Options
from rpk.deploy.plan import first_properties, make_plan
from rpk.deploy.release import PACKAGED_PROGRAM, PROGRAM, open_release
from rpk.deploy.servers import Program
from rpk.deploy.stages import Stages
from rpk.out.errors import OperationFailed, TransientError, Unhealthy, UsageError
from rpk.out.output import Output
from rpk.system import remote
from rpk.system.default_address import default_interfaces
from rpk.system.remote import Local, remotes
from tests.rpk.deploy.hosts import HEADER, RELEASE, config, emptied, member, server
from tests.support.terminal import Terminal


@pytest.fixture
def tools(home, monkeypatch):
    """A directory for fake executables, first on PATH."""
    directory = home / "tools"
    directory.mkdir()
    monkeypatch.setenv("PATH", f"{directory}:{os.environ['PATH']}")
    return directory


def roles(*hosts, **options):
    plan = make_plan(hosts, RELEASE, Options(**options))
    return tuple(
        [int(each.name[4:]) for each in role] for role in (plan.members, plan.creating, plan.joining)
    )


def fake_ssh(tools, script):
    (tools / "ssh").write_text(f"#!/bin/sh\n{script}\n")
    (tools / "ssh").chmod(0o755)


@pytest.mark.integration
def test_host_arguments_are_parsed_and_resolved_through_ssh(tools):
    (tools / "ssh").write_text("#!/bin/sh\nshift $(($# - 1))\necho user joe\necho hostname ${1#*@}.lan\n")
    (tools / "ssh").chmod(0o755)
    parsed = remotes(["a, root@b", "c=10.0.0.3"], None)
    assert [(host.name, host.address) for host in parsed] == [
        ("a", "a.lan"), ("root@b", "b.lan"), ("c", "10.0.0.3"),
    ]  # fmt: skip


@pytest.mark.parametrize(
    "hosts",
    ["-oProxyCommand=reboot", "a,,b", "", "a b", "a;b", "a=1,a=2", "a=1,b=1", "a=$(id)", "a=1 2", "a=-x"],
)
def test_invalid_host_is_rejected_before_ssh(hosts):
    with pytest.raises(UsageError, match="--hosts"):
        remotes([hosts], None)


@pytest.mark.integration
def test_deployment_lock_is_exclusive(tools, monkeypatch):
    """The deployment lock excludes a second holder, is released on exit, and tolerates a login banner."""
    (tools / "ssh").write_text('#!/bin/sh\nshift $(($# - 1))\necho welcome\nexec sh -c "$1"\n')
    (tools / "id").write_text("#!/bin/sh\necho 0\n")
    for name in ("ssh", "id"):
        (tools / name).chmod(0o755)
    script = remote.LOCK.replace("/run/", f"{tools}/").replace("-w 10", "-n")
    monkeypatch.setattr(remote, "LOCK", script)
    (host,) = remotes(["a=10.0.0.1"], None)
    refused = pytest.raises(OperationFailed, match="another rpk process is modifying the servers")
    with host.locked(), refused, host.locked():
        pass
    with host.locked():
        pass


@pytest.mark.integration
@pytest.mark.parametrize("name", ["HUP", "PIPE", "TERM"])
def test_a_script_cleans_up_after_a_signal(tools, name, on_hangup):
    """A script gets SIGPIPE if it prints after rpk was killed."""
    on_hangup(signal.SIG_DFL)
    (tools / "id").write_text("#!/bin/sh\necho 0\n")
    (tools / "id").chmod(0o755)
    script = f"trap 'echo >{tools}/cleaned' EXIT; kill -{name} $$"
    with pytest.raises(OperationFailed), Local("10.0.0.1").holding(script):
        pass
    assert (tools / "cleaned").exists()


@pytest.mark.integration
def test_shell_startup_output_is_excluded_from_script_output(tools):
    fake_ssh(tools, 'shift $(($# - 1))\necho machine=welcome\nexec sh -c "$1"')
    (tools / "id").write_text("#!/bin/sh\necho 0\n")
    (tools / "id").chmod(0o755)
    (host,) = remotes(["a=10.0.0.1"], None)
    assert host.run("cat", timeout_s=60, stdin="secret") == "secret"


@pytest.mark.integration
def test_a_warning_of_sudo_is_not_reported_as_the_failure(tools):
    fake_ssh(tools, "echo 'sudo: unable to resolve host a: Name or service not known' >&2; exit 4")
    (host,) = remotes(["a=10.0.0.1"], None)
    with pytest.raises(OperationFailed, match="a: exit status 4"):
        host.run("true", timeout_s=60)


def test_fresh_hosts_create_a_cluster():
    assert roles(server(1), server(2), server(3)) == ([], [1, 2, 3], [])


def test_an_interrupted_creation_resumes_with_the_same_first_user():
    hosts = [member(1, first_user="admin:x:SCRAM-SHA-512"), emptied(2), server(3)]
    assert roles(*hosts) == ([1], [2, 3], [])
    assert make_plan(hosts, RELEASE, Options()).first_user == "admin:x:SCRAM-SHA-512"


def test_new_and_emptied_hosts_join_the_members():
    assert roles(member(1), emptied(2), member(3), server(4)) == ([1, 3], [], [2, 4])


def test_a_host_that_could_form_a_cluster_alone_gets_the_other_hosts_as_seeds():
    def missing(*hosts):
        return {each.name: seeds for each, seeds in make_plan(hosts, RELEASE, Options()).missing_seeds}

    first, joined = member(1, config=config(1)), member(2, config=config(1))
    assert missing(first, joined, server(3)) == {"host1": ["10.0.0.2", "10.0.0.3"]}
    assert missing(member(1, config=config()), joined) == {"host1": ["10.0.0.1", "10.0.0.2"]}
    assert missing(first) == missing(member(1, config=config())) == {}
    assert missing(member(1), emptied(2), member(3)) == {}


@pytest.mark.integration
def test_an_unmounted_disk_is_not_taken_for_an_empty_one(tools, home, monkeypatch):
    (tools / "id").write_text("#!/bin/sh\necho 0\n")
    (tools / "id").chmod(0o755)
    (home / "disk").mkdir()
    (home / "fstab").write_text(f"/dev/a / ext4 defaults 0 1\n/dev/b {home}/disk xfs nofail 0 2\n")
    monkeypatch.setattr(servers, "FSTAB", str(home / "fstab"))

    def inspected(directory):
        host = emptied(2, remote=Local("10.0.0.2"), config=config(1, 2, 3, data_directory=str(directory)))
        return servers.inspect_data(host, None)

    assert inspected(home / "disk2").unmounted == ""
    with pytest.raises(OperationFailed, match="disk is not mounted"):
        make_plan([member(1), inspected(home / "disk" / "data")], RELEASE, Options())


def test_a_downgrade_must_be_explicit():
    def host(version):
        return member(1, running_interpreter=f"/opt/rpk/{version}/bin/python")

    with pytest.raises(OperationFailed, match="newer than this rpk"):
        upgrade.check_server(host("0.1.10-abc"), RELEASE, is_explicit=False)
    upgrade.check_server(host("0.1.10-abc"), RELEASE, is_explicit=True)
    for version in ("0.1.0-999", "0.0.9-fff"):
        upgrade.check_server(host(version), RELEASE, is_explicit=False)


def test_flags_that_a_member_ignores_are_reported():
    hosts = [member(1, config=config(1, rack="a") | {"rpk": {"smp": 4}}), server(2)]
    assert make_plan(hosts, RELEASE, Options(shards=4, racks={"host2": "b"})).warnings == []
    ignored, no_rack = make_plan(hosts, RELEASE, Options(shards=2)).warnings
    assert ignored.startswith("--shards has no effect on host1")
    assert no_rack.startswith("host2 has no rack")


@pytest.mark.parametrize(
    ("hosts", "reason"),
    [
        ([server(machine="aarch64")], "has architecture aarch64"),
        ([server(has_systemd=False)], "systemd is not running"),
        ([server(programs={PROGRAM: Program("b" * 64, is_ours=False)})], "a different program at /usr/local/bin/rpk"),
        ([server(unresolved_host="b")], "cannot resolve host b"),
        ([server(free_kib=10)], "less than 1 GB"),
        ([server(has_data=True)], "data from a previous broker"),
        ([server(has_data=True, has_foreign_data=True)], "is not empty"),
        ([emptied(1)], "belongs to another cluster: its seed_servers are 10.0.0.1, 10.0.0.2, 10.0.0.3"),
        ([member(1), emptied(2, config=config(8, 9))], "host2 belongs to another cluster"),
        ([member(1), member(2, cluster="c2")], "host2 belongs to another cluster than host1"),
        ([member(1, state="inactive", programs={PROGRAM: Program("b" * 64, is_ours=True)})], "runs another release"),
        ([member(1, service_program="/opt/venv/bin/python -m rpk")], "which rpk cannot replace"),
        ([emptied(1, config=config(1, data_directory="/old"), data_directory="/new", has_data=True)], "/new on host1 is not empty"),
        ([server(first_properties="enable_sasl: false\n")], "sets enable_sasl"),
    ],
)  # fmt: skip
def test_hosts_that_cannot_be_deployed_are_refused(hosts, reason):
    with pytest.raises(OperationFailed, match=reason):
        make_plan(hosts, RELEASE, Options())


def test_bootstrap_properties_keep_existing_values():
    own = "# ours\ndefault_topic_replications: 5\n"
    text = first_properties(server(first_properties=own), Options(racks={"10.0.0.1": "a"}))
    assert text.startswith(own)
    assert yaml.safe_load(text) == {
        "default_topic_replications": 5, "enable_rack_awareness": True, "enable_sasl": True,
        "admin_api_require_auth": True, "kafka_enable_authorization": True, "superusers": ["admin"],
    }  # fmt: skip
    assert first_properties(server(first_properties=text), Options(is_open=True)) == own


def test_only_brokers_whose_address_was_taken_over_are_superseded():
    def broker(node_id, host, port, host_id=None):
        shard = {"shard": {"host_id": host_id}} if host_id else {}
        return {"node_id": node_id, "internal_rpc_address": host, "internal_rpc_port": port, **shard}

    brokers = [
        broker(0, "a", 33145, "old"), broker(1, "a", 33155, "old"), broker(2, "a", 33165, "old"),
        broker(3, "a", 33145, "new"), broker(4, "a", 33155, "new"),
        broker(5, "a", 40000), broker(6, "down", 33145), broker(7, "b", 33145),
    ]  # fmt: skip
    assert superseded(brokers, [3, 7]) == [0, 1, 2]
    assert superseded(brokers, [7]) == []


@pytest.mark.parametrize(
    ("arguments", "error"),
    [
        ([], "no hosts were given"),
        (["--hosts", "a=1.1.1.1", "--self", "10.0.0.1"], "--self requires --local"),
        (["--local", "--self", "10.0.0.1", "--hosts", "a=10.0.0.1"], "--hosts lists this host"),
        (["--hosts", "a=127.0.0.1,b=10.0.0.2"], "cannot reach a at 127.0.0.1"),
        (["--hosts", "a=10.0.0.1", "--racks", "r1"], "is not HOST=RACK"),
        (["--hosts", "a=10.0.0.1", "--racks", "b=r1"], "b is not one of the hosts"),
        (["--hosts", "root@a=10.0.0.1", "--racks", "a=r1,10.0.0.1=r2"], "assigns two racks"),
        (["--hosts", "a=10.0.0.1", "--public-addresses", "a=b:9092"], "neither an IP address"),
        (["--hosts", "a=10.0.0.1", "--change-address", "b"], "b is not one of the hosts"),
        (["--hosts", "a=10.0.0.1", "--data-dir", "data"], "not an absolute path"),
        (["--hosts", "a=10.0.0.1"], "cannot be copied to other hosts"),
    ],
)
def test_invalid_flags_are_refused_before_any_connection(invoke, tools, arguments, error):
    fake_ssh(tools, f"touch {tools}/connected")
    done = invoke("cluster", "bootstrap", *arguments)
    assert (done.status, error in done.stderr, (tools / "connected").exists()) == (2, True, False), (
        done.stderr
    )


def test_the_default_route_with_the_lowest_metric_comes_first():
    routes = (
        "Iface Destination Gateway Flags RefCnt Use Metric Mask MTU Window IRTT\n"
        "wlan0 00000000 0101A8C0 0003 0 0 600 00000000 0 0 0\n"
        "docker0 000011AC 00000000 0001 0 0 0 0000FFFF 0 0 0\n"
        "eth0 00000000 0100000A 0003 0 0 100 00000000 0 0 0\n"
    )
    assert default_interfaces(routes) == ["eth0", "wlan0"]


def test_the_inventory_reaches_hosts_as_bootstrap_did(home):
    run = Run(environment={"HOME": str(home)})
    inventory.record(run, "c1", [Local("10.0.0.1"), *remotes(["root@b=10.0.0.2"], None)], str(home / "ssh"))
    inventory.record(run, "c1", remotes(["c=10.0.0.3"], None), None)
    known = inventory.load(run, "c1")
    hosts = known.connect({f"10.0.0.{number}": f"203.0.113.{number}" for number in (1, 2, 3, 4)}, None)
    assert [host.name for host in hosts] == ["localhost", "root@b", "c", "203.0.113.4"]
    assert isinstance(hosts[0], Local)
    assert known.ssh_config == str(home / "ssh")
    assert inventory.load(run, "c2").hosts == {}


def test_a_package_is_identified_by_its_executable(home):
    data = io.BytesIO()
    with tarfile.open(fileobj=data, mode="w:gz") as archive:
        entry = tarfile.TarInfo(f".{PACKAGED_PROGRAM}")
        entry.size = len(HEADER)
        archive.addfile(entry, io.BytesIO(HEADER.encode()))
    members = {"debian-binary": b"2.0", "data.tar.gz": data.getvalue()}
    package = b"!<arch>\n" + b"".join(
        f"{name:48}{len(content):<10}`\n".encode() + content + b"\n" * (len(content) % 2)
        for name, content in members.items()
    )
    (home / "rpk.deb").write_bytes(package)
    with open_release(Run(environment={}), str(home / "rpk.deb"), "--to") as release:
        with pytest.raises(OperationFailed, match="has architecture riscv64") as refusal:
            servers.validate(server(machine="riscv64"), release)
        assert "pass --to PATH" in refusal.value.hint
        assert (release.version, release.package) == ("0.1.0-abc", str(home / "rpk.deb"))
    (home / "rpk.deb").write_bytes(package[:-40])
    with (
        pytest.raises(UsageError, match="not a complete package"),
        open_release(Run(), str(home / "rpk.deb"), "--to"),
    ):
        pass


@pytest.mark.integration
@pytest.mark.parametrize(
    ("versions", "outcome", "installed"),
    [((21, 21), "was rolled back", "old"), ((21, 22), "the cluster already uses its formats", "new"),
     ((21, None), "the previous release does not start either", "new")],
)  # fmt: skip
def test_a_failed_upgrade_is_rolled_back_only_to_a_release_that_can_run(
    tools, monkeypatch, versions, outcome, installed
):
    program = tools / "rpk"
    program.write_text("old")
    (tools / "rpk.next").write_text("new")
    refuses_old = f'[ "$1 $2" != "restart redpanda" ] || grep -q new {program}' if versions[1] is None else ""
    for name, script in (("systemctl", refuses_old), ("id", "echo 0")):
        (tools / name).write_text(f"#!/bin/sh\n{script}\n")
        (tools / name).chmod(0o755)

    def unhealthy(*_):
        raise Unhealthy("the cluster is not healthy")

    reported = iter(versions)
    monkeypatch.setattr(upgrade, "cluster_version", lambda _: next(reported))
    monkeypatch.setattr(upgrade, "wait_healthy", unhealthy)
    host = server(remote=Local("10.0.0.1"), service_program=str(program))
    with pytest.raises(OperationFailed, match=outcome):
        upgrade.upgrade(Run(), host, RELEASE, 3)
    assert program.read_text() == installed


def test_invalid_release_file_is_rejected(invoke, home):
    (home / "rpk").write_text("#!/bin/sh\n")
    for words in (["bootstrap", "--hosts", "a=1", "--file"], ["upgrade", "--to"]):
        for path in (home / "rpk", home / "none"):
            done = invoke("cluster", *words, path)
            assert (done.status, done.stdout) == (2, "")
            assert str(path) in done.stderr
            assert f"hint: run make dist and pass {words[-1]} dist/rpk" in done.stderr


@pytest.mark.integration
@pytest.mark.parametrize(
    ("message", "hint"),
    [
        ("Permission denied (publickey).", "load the key with ssh-add"),
        ("Host key verification failed.", "run ssh a once to verify its host key"),
        ("ssh: Could not resolve hostname a: Name or service not known", "check the spelling of a"),
        ("ssh: connect to host a port 22: Connection timed out", "check that the host is running"),
    ],
)
def test_an_ssh_failure_gets_a_hint_for_its_cause(invoke, tools, home, message, hint):
    (home / "rpk").write_text(HEADER)
    fake_ssh(tools, f"echo '{message}' >&2\nexit 255")
    done = invoke("cluster", "bootstrap", "--hosts", "a=10.0.0.1", "--file", home / "rpk", "--format", "json")
    error = json.loads(done.stderr)
    assert (done.status, error["message"].startswith("cannot connect to a over SSH")) == (3, True)
    assert message in done.stderr
    assert hint in error["hint"]


@pytest.mark.integration
@pytest.mark.skipif(not shutil.which("ssh"), reason="ssh is not installed")
@pytest.mark.parametrize(
    ("proxy", "cause", "hint"),
    [
        ("ProxyJump 127.0.0.1:{port}", "Connection refused", "the jump host"),
        ("ProxyCommand sh -c 'echo token expired >&2'", "token expired", "the ProxyCommand"),
    ],
)
def test_an_ssh_failure_includes_the_error_of_the_proxy(home, proxy, cause, hint):
    with socket.socket() as refusing:
        refusing.bind(("127.0.0.1", 0))
        (home / "config").write_text(f"Host a\n {proxy.format(port=refusing.getsockname()[1])}\n")
        with pytest.raises(TransientError) as raised:
            remotes(["a"], str(home / "config"))[0].run("true", timeout_s=60)
    assert cause in raised.value.cause
    assert hint in raised.value.hint


def test_terminal_shows_stage_progress(home):
    run, terminal = Run(environment={"HOME": str(home)}), Terminal()
    run.out = Output(stderr=terminal, environment={"COLUMNS": "120"})
    steps = [("copy rpk", lambda: None), ("tune", lambda: terminal.shows("bootstrap: tune .* 1/2 "))]
    Stages(run).do_all("bootstrap", steps)
    assert [line.partition(":")[0] for line in terminal.screen.splitlines()] == ["copy rpk", "tune"]


@pytest.mark.integration
@pytest.mark.parametrize("shell", ["sh", "bash", "fish"])
def test_scripts_reach_sh_unchanged_through_any_login_shell(tools, shell):
    if not shutil.which(shell):
        pytest.skip(f"{shell} is not installed")
    fake_ssh(tools, f'shift $(($# - 1))\nexec {shell} -c "$1"')
    (tools / "id").write_text("#!/bin/sh\necho 0\n")
    (tools / "id").chmod(0o755)
    text = "a\\\\b \\c '!1' \"$x\" %s\n2 é"
    assert remotes(["a=10.0.0.1"], None)[0].run(f"printf %s {shlex.quote(text)}", timeout_s=60) == text


def test_the_kept_data_of_a_removed_cluster_is_refused_with_the_command_that_deletes_it():
    with pytest.raises(OperationFailed) as raised:
        roles(member(1, was_removed=True), member(2, was_removed=True), server(3))
    assert "remove-host --all --hosts host1,host2 --delete-data" in raised.value.hint
