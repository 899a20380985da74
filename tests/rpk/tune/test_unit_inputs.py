"""What the units depend on at boot: the configuration that root reads, and the mounts that they wait for."""

import io
import json
import os
import shlex
from pathlib import Path

import pytest
import yaml

from rpk.doctor.unit_checks import unit_findings
from rpk.out.output import Output
from rpk.redpanda import service_unit
from rpk.redpanda.copied_config import warn_if_outdated
from rpk.system.host import HostReader
from rpk.tune import config_copy, persist
from rpk.tune.boot_unit import Mounts
from rpk.tune.parameters import CONFIG_FILE, INTENT_FILE
from rpk.tune.path_walk import mount_paths
from tests.rpk.tune.runs import boot_commands
from tests.support.fakes.kernel import snapshot_tree

ORIGINAL = "/home/ann/host.yaml"
COPY = config_copy.boot_unit_path(ORIGINAL)
SECRET = "correct-horse"


@pytest.fixture
def host(machine, invoke):
    """A machine on which every user can replace the file at ORIGINAL."""
    host = machine("nvme_server")

    def configure(path=ORIGINAL, data="/var/lib/redpanda/data", **settings):
        tuned = {"tune_swappiness": True, "tune_aio_events": True, "ballast_file_size": "4KiB", **settings}
        config = {
            "redpanda": {"data_directory": data, "cloud_storage_secret_key": SECRET},
            "rpk": {**tuned, "kafka_api": {"sasl": {"user": "ann", "password": SECRET}}},
        }
        host.file(path, yaml.safe_dump(config))

    def tune(*args, config=None, status=0):
        flags = ("--config", host.root + config) if config else ()
        done = invoke("redpanda", "tune", *args, *flags, "--root", host.root)
        assert done.status == status, done.stderr
        return done

    host.configure, host.tune = configure, tune
    host.real = lambda path: Path(host.root + path)
    configure()
    host.real("/home/ann").chmod(0o777)
    return host


def states(host):
    return [
        each["state"] for each in json.loads(host.tune("status", "--format", "json").stdout)["config_copies"]
    ]


def waits(host):
    return Mounts.in_unit(host.real(persist.UNIT).read_text()).lines


@pytest.mark.parametrize("original", [ORIGINAL, CONFIG_FILE])
def test_root_tunes_from_a_copy_that_later_edits_do_not_reach(host, original):
    host.configure(original)
    host.real(original).chmod(0o666)
    copy = config_copy.boot_unit_path(original)
    assert f"so root tunes from a copy, {copy}" in host.tune("all", "--persist", config=original).stderr
    assert boot_commands(host)[0][1:] == ["--config", copy]
    assert SECRET not in host.real(copy).read_text()
    host.configure(original, tune_ballast_file=True, ballast_file_path="/etc/planted")
    host.file("/proc/sys/kernel/random/boot_id", "next")
    host.file("/proc/sys/vm/swappiness", "60")
    host.tune("all", config=copy)
    assert host.real("/proc/sys/vm/swappiness").read_text() == "1\n"
    assert not host.real("/etc/planted").exists()
    assert list(json.loads(host.real(INTENT_FILE).read_text())["configs"]) == [original]


def test_status_reports_changed_tuning_settings_with_the_fix(host):
    host.tune("swappiness", "--persist", config=ORIGINAL)
    host.file(ORIGINAL, host.real(ORIGINAL).read_text().replace(SECRET, "another"))
    host.tune("status", "--exit-code")
    host.configure(tune_swappiness=False)
    fix = f"sudo rpk redpanda tune swappiness --config {ORIGINAL} --persist"
    assert fix in host.tune("status", "--exit-code", status=11).stdout
    assert states(host) == ["changed"]
    host.tune("swappiness", "--persist", config=ORIGINAL)
    assert states(host) == ["current"]
    host.real(ORIGINAL).unlink()
    assert f"{ORIGINAL} is missing" in host.tune("status", "--exit-code").stdout


def test_a_copy_is_deleted_with_the_last_command_that_reads_it(host):
    host.configure("/home/ann/other.yaml")
    before = snapshot_tree(host.root)
    host.tune("swappiness", "--persist", config=ORIGINAL)
    host.tune("aio_events", "--persist", config="/home/ann/other.yaml")
    host.tune("revert", "swappiness")
    assert [each.name for each in host.real("/etc").glob("rpk-tune-*")] == [
        os.path.basename(config_copy.boot_unit_path("/home/ann/other.yaml"))
    ]
    host.tune("aio_events", "--persist", config=ORIGINAL)
    assert list(host.real("/etc").glob("rpk-tune-*")) == [host.real(COPY)]
    host.tune("revert", "aio_events")
    assert snapshot_tree(host.root) == before


@pytest.mark.parametrize("names", [(), ("swappiness",)])
def test_a_unit_that_cannot_be_reverted_keeps_its_copy(host, names):
    host.configure(CONFIG_FILE)
    host.tune("aio_events", "--persist")
    host.tune("swappiness", "--persist", config=ORIGINAL)
    host.file(persist.UNIT, host.real(persist.UNIT).read_text() + "# edited")
    host.tune("revert", *names, status=1)
    assert host.real(COPY).exists()
    host.tune("revert", *names, "--force")
    assert not host.real(COPY).exists()


def test_doctor_reports_a_unit_that_reads_a_users_file_until_it_is_persisted_again(host):
    host.real("/home/ann").chmod(0o755)
    host.tune("swappiness,aio_events", "--persist", config=ORIGINAL)
    assert boot_commands(host)[0][1:] == ["--config", ORIGINAL]
    assert unit_findings(HostReader(host.root)) == []
    host.real("/home/ann").chmod(0o777)
    (finding,) = unit_findings(HostReader(host.root))
    assert finding.finding == f"rpk-tune.service uses {ORIGINAL} as root"
    assert f"tune aio_events,swappiness --config {ORIGINAL} --persist" in finding.fix
    host.tune("swappiness", "--persist", config=ORIGINAL)
    assert unit_findings(HostReader(host.root)) == []


def test_doctor_reports_the_root_step_of_the_brokers_unit(host, invoke):
    unit = service_unit.unit_text(
        program=["/home/ann/rpk"], config=ORIGINAL, user="kafka", data_directory="/d"
    )
    host.file(service_unit.PATH, unit)
    findings = json.loads(invoke("doctor", "--root", host.root, "--format", "json").stdout)["findings"]
    fixes = {each["finding"]: each["fix"] for each in findings}
    for path in ("/home/ann/rpk", ORIGINAL):
        assert f"install --config {ORIGINAL} --user kafka" in fixes[f"redpanda.service uses {path} as root"]


@pytest.mark.parametrize(
    ("links", "expected"),
    [
        ({}, ["/srv/a/data"]),
        ({"/srv/a/data": "/mnt/unmounted/d"}, ["/srv/a/data", "/mnt/unmounted/d"]),
        ({"/srv/a": "../mnt/x"}, ["/srv/a/data", "/mnt/x/data"]),
        ({"/srv/a": "/mnt/x/next", "/mnt/x/next": "/mnt/y"}, ["/srv/a/data", "/mnt/x/next", "/mnt/y/data"]),
        ({"/srv/a": "/srv/a"}, ["/srv/a/data"]),
    ],
    ids=["plain", "dangling", "relative", "chain", "loop"],
)
def test_every_link_on_the_way_and_the_target_need_their_mounts(tmp_path, links, expected):
    for path, target in links.items():
        link = tmp_path / path.lstrip("/")
        link.parent.mkdir(parents=True, exist_ok=True)
        link.symlink_to(target)
    assert list(mount_paths(HostReader(str(tmp_path)), ["/srv/a/data"])) == expected


def test_the_boot_unit_waits_for_the_disks_of_its_tuners(host):
    host.link("/srv/data", "/var/lib/redpanda/data")
    host.link("/srv/my-dir", "/var/lib/redpanda/data")
    host.directory("/mnt/spare")
    host.link("/srv/spare", "/mnt/spare")
    host.configure(
        data="/srv/data", tune_disk_nomerges=True, tune_ballast_file=True, ballast_file_path="/srv/spare/b"
    )
    host.tune("swappiness", "--persist", config=ORIGINAL)
    assert waits(host) == ()
    host.tune("ballast_file", "--persist", config=ORIGINAL)
    host.tune("disk_nomerges", "--dirs", "/srv/my-dir", "--persist", config=ORIGINAL)
    host.configure(CONFIG_FILE)
    host.tune("aio_events", "--persist")
    host.tune("revert", "swappiness")
    required, awaited = waits(host)
    assert required == "RequiresMountsFor=/srv/data /var/lib/redpanda/data /srv/spare/b /mnt/spare/b"
    assert {r"srv-my\x2ddir.mount", "var-lib-redpanda-data.mount"} <= set(awaited.split())
    host.tune("revert", "ballast_file", "disk_nomerges")
    assert waits(host) == ()


def test_the_brokers_unit_follows_links_and_gives_root_a_copy(invoke, tmp_path):
    (tmp_path / "lib").symlink_to("/usr/local/unmounted $disk")
    (tmp_path / "spare").symlink_to("/mnt/spare")
    config = tmp_path / "host.yaml"
    tuned = {"tune_ballast_file": True, "ballast_file_path": f"{tmp_path}/spare/b"}
    config.write_text(yaml.safe_dump({"redpanda": {"data_directory": f"{tmp_path}/lib/data"}, "rpk": tuned}))
    config.chmod(0o666)
    done = invoke("redpanda", "service", "install", "--dry-run", "--config", config)
    unit = dict(line.split("=", 1) for line in done.stdout.splitlines() if "=" in line)
    assert "/usr/local/unmounted $disk/data" in shlex.split(unit["RequiresMountsFor"])
    assert ("spare" in unit["RequiresMountsFor"], "mnt-spare.mount" in unit["After"]) == (False, True)
    assert unit["ProtectSystem"] == "no"
    assert shlex.split(unit["ExecStartPre"])[-1] == config_copy.OF_SERVICE
    assert shlex.split(unit["ExecStart"])[-1] == str(config)
    assert config_copy.OF_SERVICE in done.stderr


@pytest.mark.parametrize(
    ("section", "key", "value", "is_reported"),
    [("rpk", "tune_swappiness", False, True), ("redpanda", "kafka_api", [{"address": "10.0.0.1"}], False)],
)
def test_an_edit_that_the_copy_lacks_is_reported_if_a_tuner_uses_it(host, section, key, value, is_reported):
    host.tune("all", "--persist", config=ORIGINAL)
    config = yaml.safe_load(host.real(ORIGINAL).read_text())
    config[section][key] = value
    host.file(ORIGINAL, yaml.safe_dump(config))
    out = Output(stderr=io.StringIO(), environment={})
    warn_if_outdated(out, host.root + ORIGINAL, host.root)
    assert ("tunes from a copy of this file" in out.stderr.getvalue()) == is_reported
