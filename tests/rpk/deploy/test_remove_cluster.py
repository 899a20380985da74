"""`rpk cluster remove-host --all` for a cluster that is down. See tests/servers for real hosts."""

import json
import re
import subprocess
from dataclasses import replace
from types import SimpleNamespace

import pytest

from rpk.config.run import Run
from rpk.deploy import installed_programs, inventory, rolling, servers
from rpk.deploy.host_setup import HostSetup, data_deletion_script
from rpk.out.errors import AuthError, ConfigError, TransientError
from rpk.security.rollout import journal
from rpk.system.remote import ConnectionLost
from rpk.system.sudo import PasswordNeeded
from tests.rpk.deploy.hosts import HEADER, INSTALLED, config, member, server

pytestmark = pytest.mark.integration
STEPS = ["remove_service", "revert_tuning", "delete_data", "programs"]
PROFILES = """\
version: 7
current_profile: secure
profiles:
  - {{name: other}}
  - {{name: secure, admin_api: {{addresses: ['10.0.0.1:9644'], tls: {{ca_file: {ca}}}}}}}
"""


@pytest.fixture
def cluster(invoke, home, monkeypatch):
    """Three recorded hosts, whose changes are only logged. A host that is not in `hosts` is unreachable."""
    hosts = {f"host{number}": member(number) for number in (1, 2, 3)}
    done = {name: [] for name in hosts}
    run, profiles = Run(), home / "rpk.yaml"
    run.options.config = str(profiles)
    own = journal.load(str(home / "security"), "c1")
    own.data["profile"] = "secure"
    own.save()
    profiles.write_text(PROFILES.format(ca=own.ca_file))
    inventory.record(run, "c1", [each.remote for each in hosts.values()], None)

    def inspect(host):
        if host.name not in hosts:
            raise ConnectionLost(f"cannot connect to {host.name} over SSH")
        if isinstance(hosts[host.name], Exception):
            raise hosts[host.name]
        return hosts[host.name]

    def down(_):
        raise TransientError("no broker responds")

    monkeypatch.setattr(rolling, "inspect_member", inspect)
    monkeypatch.setattr(rolling, "cluster_uuid", down)
    monkeypatch.setattr("rpk.deploy.privileges.authenticate", lambda *_: None)
    monkeypatch.setattr(servers, "locked", lambda _: servers.enter_all([]))
    monkeypatch.setattr(installed_programs, "remove", lambda host, _: done[host.name].append("programs"))
    monkeypatch.setattr(HostSetup, "remove_agent", lambda _: None)
    for step in STEPS[:3]:
        monkeypatch.setattr(HostSetup, step, lambda self, step=step: done[self.server.name].append(step))

    def remove(*flags):
        return invoke("cluster", "remove-host", "--all", "--config", profiles, *flags)

    def is_known():
        return ("secure" in profiles.read_text(), (home / "security/c1").exists())

    return SimpleNamespace(hosts=hosts, done=done, remove=remove, is_known=is_known, run=run)


def test_nothing_changes_without_consent(cluster):
    assert "delete the data in /var/lib/redpanda/data" in cluster.remove("--delete-data", "--dry-run").stdout
    asked = cluster.remove("--delete-data")
    assert (asked.status, "host2: remove the service" in asked.stderr) == (2, True)
    assert not any(cluster.done.values())


def test_kept_data_keeps_its_credentials(cluster):
    assert cluster.remove("--yes").status == 0
    assert cluster.done["host3"] == ["remove_service", "revert_tuning", "programs"]
    assert cluster.is_known() == (True, True)


def test_an_unreachable_host_is_removed_by_a_later_run(cluster):
    away = cluster.hosts.pop("host2")
    first = cluster.remove("--yes", "--delete-data")
    assert (first.status, "--all --hosts host2 --delete-data" in first.stderr) == (3, True)
    assert (cluster.done["host3"], cluster.is_known()) == (STEPS, (True, True))
    cluster.hosts["host2"] = away
    assert cluster.remove("--yes", "--delete-data").status == 0
    assert "already removed" in cluster.remove("--yes", "--delete-data").stdout
    assert (cluster.done["host2"], cluster.is_known()) == (STEPS, (False, False))


def test_a_repeated_run_never_picks_another_cluster(cluster):
    inventory.record(cluster.run, "c2", [member(7).remote], None)
    assert cluster.remove("--yes", "--delete-data").status == 0
    again = cluster.remove("--yes", "--delete-data")
    assert (again.status, "--hosts host7" in again.stderr) == (3, True)


def test_a_host_that_joined_another_cluster_is_left_alone(cluster):
    cluster.hosts["host2"] = replace(cluster.hosts["host2"], cluster="c2")
    assert "host2 has another broker" in cluster.remove("--yes", "--delete-data").stderr
    assert (cluster.done["host1"], cluster.done["host2"]) == (STEPS, [])


def test_a_host_without_its_service_is_cleaned_unless_its_broker_runs(cluster):
    cluster.hosts["host1"] = replace(cluster.hosts["host1"], service_program=None)
    running = [servers.Listener("10.0.0.2", 33145, "python")]
    cluster.hosts["host2"] = replace(cluster.hosts["host2"], service_program=None, listeners=running)
    cluster.remove("--yes", "--delete-data")
    assert (cluster.done["host1"], cluster.done["host2"]) == (STEPS, [])
    assert cluster.is_known() == (True, True)


def test_named_hosts_must_be_the_whole_cluster(cluster):
    done = cluster.remove("--yes", "--hosts", "host1=10.0.0.1,host2=10.0.0.2")
    assert (done.status, "does not include 10.0.0.3" in done.stderr) == (1, True)
    assert not any(cluster.done.values())


def remove_programs(root, files):
    """Create files below `root`, run the removal there, and return the remaining files and the warnings."""
    for name, text in files.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(text)
    (root / "usr/sbin").mkdir(parents=True)
    (root / "usr/sbin/rpk").symlink_to(root / "usr/local/bin/rpk")
    script = installed_programs.removal_script(str(root))
    done = subprocess.run(["sh", "-c", script], capture_output=True, text=True, check=True)
    return {str(each.relative_to(root)) for each in root.rglob("*") if not each.is_dir()}, done.stderr


OURS = dict.fromkeys(
    ("usr/local/bin/rpk", "usr/local/bin/rpk.former", "opt/rpk/bin/rpk", "opt/rpk/1/.done", "opt/rpk/.lock",
     "opt/rpk/tune/rpk", "opt/rpk/tune/2/.done"), HEADER,
)  # fmt: skip


def test_all_installed_programs_are_deleted(tmp_path):
    assert remove_programs(tmp_path / "root", OURS) == (set(), "")
    assert not (tmp_path / "root/opt/rpk").exists()


def test_files_of_others_are_kept_and_named(tmp_path):
    others = {"usr/local/bin/rpk": "#!/usr/bin/python\n", "opt/rpk/notes/a": "", "usr/bin/rpk": HEADER}
    left, warnings = remove_programs(tmp_path / "root", OURS | others)
    assert left == {*others, "usr/sbin/rpk"}
    assert "opt/rpk/notes was kept" in warnings
    assert "apt-get remove rpk" in warnings


def test_programs_of_an_enabled_unit_are_kept(tmp_path):
    unit = {"etc/systemd/system/a.target.wants/own.service": f"ExecStart={tmp_path}/root/usr/local/bin/rpk\n"}
    left, warnings = remove_programs(tmp_path / "root", OURS | unit)
    assert (left >= set(OURS), "own.service runs them" in warnings) == (True, True)


def test_a_directory_that_is_not_a_brokers_stops_the_deletion_before_any_change(cluster):
    cluster.hosts["host2"] = replace(
        cluster.hosts["host2"], is_member=False, cluster="", has_foreign_data=True
    )
    assert "no broker's data" in cluster.remove("--yes", "--delete-data").stderr
    assert not any(cluster.done.values())


def test_a_seed_that_this_machine_does_not_know_stops_the_removal(cluster):
    cluster.hosts["host1"] = replace(cluster.hosts["host1"], config=config(1, 2, 3, 4))
    assert "does not know 10.0.0.4" in cluster.remove("--yes", "--delete-data").stderr
    assert not any(cluster.done.values())


def test_a_host_whose_sudo_refuses_stops_the_removal_before_any_change(cluster):
    cluster.hosts["host2"] = PasswordNeeded("cannot become root on host2")
    assert "cannot become root on host2" in cluster.remove("--yes").stderr
    assert not any(cluster.done.values())


@pytest.fixture
def redeployed(cluster, monkeypatch):
    """host2 missed the removal and is back. The others have a new cluster, which the old profile does not trust."""
    away = cluster.hosts.pop("host2")
    cluster.advice = re.search(r"rpk (cluster [^;]*);", cluster.remove("--yes", "--delete-data").stderr)[1]
    cluster.hosts |= {f"host{n}": member(n, cluster="c2", config=config(1, 3)) for n in (1, 3)} | {
        "host2": away
    }
    inventory.record(cluster.run, "c2", [member(1).remote, member(3).remote], None)
    for steps in cluster.done.values():
        steps.clear()

    def untrusted(_):
        raise AuthError("the certificate is not trusted")

    monkeypatch.setattr(rolling, "cluster_uuid", untrusted)
    return cluster


@pytest.mark.parametrize("has_old_record", [False, True])
@pytest.mark.parametrize("flags", [None, "", "--hosts host2", "--hosts host1,host2,host3 --profile secure"])
def test_a_host_that_missed_the_removal_is_cleaned_after_a_new_deployment(
    redeployed, invoke, home, flags, has_old_record
):
    if has_old_record:
        hosts = {f"10.0.0.{n}": f"host{n}" for n in (1, 2, 3)}
        record = {"version": 1, "ssh_config": None, "hosts": hosts, "client_addresses": list(hosts)}
        (home / "deployments/c1.json").write_text(json.dumps(record))
    if flags is None:
        done = invoke(*redeployed.advice.split(), "--yes")
    else:
        done = redeployed.remove(*flags.split(), "--yes", "--delete-data")
    assert (done.status, redeployed.done) == (0, {"host1": [], "host2": STEPS, "host3": []}), done.stderr
    assert redeployed.is_known() == (False, False)


def test_the_advised_command_finishes_a_host_that_has_only_its_programs(redeployed, invoke):
    redeployed.hosts["host2"] = server(2, programs=INSTALLED)
    assert invoke(*redeployed.advice.split(), "--yes").status == 0
    assert (redeployed.done["host2"][-1], redeployed.is_known()) == ("programs", (False, False))


def test_the_form_for_one_host_advises_how_to_finish(redeployed, invoke, home):
    done = invoke("cluster", "remove-host", "host2", "--delete-data", "--config", home / "rpk.yaml")
    assert redeployed.advice in done.stderr


def test_the_old_addresses_do_not_select_the_new_cluster(redeployed, monkeypatch):
    monkeypatch.setattr(rolling, "cluster_uuid", lambda _: "c2")
    monkeypatch.setattr(
        rolling, "host_addresses", lambda _: {each: each for each in ("10.0.0.1", "10.0.0.3")}
    )
    done = redeployed.remove("--yes", "--delete-data", "-X", "admin.hosts=10.0.0.1,10.0.0.2")
    assert (done.status, redeployed.advice in done.stderr, any(redeployed.done.values())) == (2, True, False)
    done = redeployed.remove("--yes", "--delete-data", "-X", "admin.hosts=10.0.0.1")
    assert (done.status, redeployed.advice in done.stderr) == (0, True)
    assert redeployed.done == {"host1": STEPS, "host2": [], "host3": STEPS}


def test_hosts_and_a_profile_of_different_clusters_are_refused(redeployed):
    done = redeployed.remove("--hosts", "host1,host3", "--profile", "secure", "--yes", "--delete-data")
    assert (done.status, any(redeployed.done.values())) == (2, False)


def refused(_):
    raise AuthError("wrong password")


def expired(_):
    raise ConfigError("the certificate is not trusted", name="CERTIFICATE_NOT_TRUSTED")


@pytest.mark.parametrize("failure", [refused, expired])
def test_the_own_profile_removes_only_its_hosts_despite_refused_credentials(cluster, monkeypatch, failure):
    monkeypatch.setattr(rolling, "cluster_uuid", failure)
    cluster.hosts["host2"] = replace(cluster.hosts["host2"], cluster="c2")
    done = cluster.remove("--yes", "--delete-data")
    assert "; only hosts that have the cluster of profile secure" in done.stderr
    assert (done.status, cluster.done) == (0, {"host1": STEPS, "host2": [], "host3": STEPS})


def test_a_refused_login_changes_nothing_and_advises_a_command_that_works(cluster, monkeypatch):
    monkeypatch.setattr(rolling, "cluster_uuid", refused)
    monkeypatch.setattr("rpk.deploy.recorded_clusters.of_profile", lambda _: "")
    done = cluster.remove("--yes", "--delete-data")
    assert (done.status, any(cluster.done.values())) == (4, False)
    assert (
        cluster.remove("--yes", "--delete-data", *re.search(r"--hosts \S+", done.stderr)[0].split()).status
        == 0
    )
    assert cluster.done == dict.fromkeys(cluster.hosts, STEPS)


def test_the_plan_names_other_files_and_kept_file_systems(cluster):
    cluster.hosts["host2"] = replace(cluster.hosts["host2"], inner_mounts=["/var/lib/redpanda/data/nfs"])
    done = cluster.remove("--delete-data", "--dry-run")
    outside = re.findall(r"/[^\s']+", data_deletion_script("/data", []).splitlines()[-1])
    assert servers.CONFIG in outside
    assert [path for path in (*outside, servers.JOIN_SECRET, "security/c1") if path not in done.stdout] == []
    assert "host2: /var/lib/redpanda/data/nfs is a mounted file system" in done.stderr
