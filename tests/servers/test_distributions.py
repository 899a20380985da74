"""Bootstrap on minimal installations of Debian 11 and 13, behind NAT and firewalls."""

import platform
import sys
from pathlib import Path

import pytest

from tests.support.machines.servers import DOCUMENTED_RULES, Administrator

SERVERS = 2
SUITES = ("bullseye", "trixie")
IS_CLOUD = True
pytestmark = [pytest.mark.soak, pytest.mark.timeout(900)]


@pytest.fixture
def dry_run(lan, tmp_path):
    """Runs a dry run from this installation, which needs only the header of an executable."""
    for server in lan.servers:
        server.firewall(*DOCUMENTED_RULES)
    (tmp_path / "rpk").write_text(f"#!/bin/sh\n# rpk 1.0.0 for Linux on {platform.machine()}, a header\n")
    admin = Administrator(lan, Path(sys.executable).with_name("rpk"), tmp_path)
    flags = (
        "--hosts",
        admin.hosts,
        *admin.ssh,
        "--file",
        str(tmp_path / "rpk"),
        "--shards",
        "2",
        "--dry-run",
    )
    return lambda *more: admin.rpk("cluster", "bootstrap", *flags, *more, check=False)


def test_a_command_logs_in_once_per_host_and_disconnects(lan, dry_run):
    def logins():
        return [
            int(lan.ssh(each, "journalctl --sync; journalctl -u ssh | grep -c Accepted"))
            for each in lan.servers
        ]

    before = logins()
    done = dry_run()
    assert done.returncode == 0, done.stderr
    assert logins() == [count + 2 for count in before]  # the count logs in too
    for server in lan.servers:
        assert len(lan.ssh(server, "ss -Htn state established sport = :22").splitlines()) == 1


def test_a_dry_run_names_missing_programs_and_unusable_directories(lan, dry_run):
    old, new = lan.servers
    lan.ssh(new, "mv /usr/bin/tar /usr/bin/tar.away")
    missing = dry_run().stderr
    lan.ssh(new, "mv /usr/bin/tar.away /usr/bin/tar")
    assert "error: server2 lacks tar\n" in missing
    lan.ssh(old, "mount -t tmpfs -o noexec none /opt")
    lan.ssh(new, "mount -t tmpfs -o ro none /usr/local/bin")
    unusable = dry_run("--data-dir", "/etc/hostname/data").stderr
    lan.ssh(old, "umount /opt")
    lan.ssh(new, "umount /usr/local/bin")
    assert "/opt/rpk on server1 is mounted noexec" in unusable
    assert "/usr/local/bin on server2 is not writable" in unusable
    assert "/etc/hostname on server1 is not a writable directory" in unusable
