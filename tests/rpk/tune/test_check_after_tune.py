"""After a successful `tune`, `check` does not advise the same command, even if the kernel refused some IRQs."""

import errno
import json
import os
import subprocess

import pytest

from rpk.system.host_writer import HostWriter
from rpk.tune.facts.interrupts import MANAGED_FILE
from rpk.tune.tuners.table import TUNERS
from tests.rpk.tune.conftest import facts_of
from tests.support.fakes.kernel import FakeKernel, snapshot_tree
from tests.support.fakes.machines import MACHINES


@pytest.fixture
def old_kernel(monkeypatch):
    """Make writes fail as before Linux 6.12, where the file of a managed IRQ looks writable: here, each odd one."""

    def write_value(self, path, text):
        if path.startswith("/proc/irq/") and int(path.split("/")[3]) % 2:
            raise OSError(errno.EIO, "Input/output error")
        FakeKernel(self.root).write_value(path, text)

    monkeypatch.setattr(HostWriter, "write_value", write_value)


def enable_all(fake_host):
    keys = "".join(f"  {tuner.key}: true\n" for tuner in TUNERS.values())
    fake_host.file("/etc/redpanda/redpanda.yaml", f"rpk:\n  ballast_file_size: 4KiB\n{keys}")
    return fake_host


def managed(fake_host):
    return {irq for irq, each in facts_of(fake_host.kernel()).interrupts.items() if not each.changeable}


@pytest.mark.parametrize("name", sorted(MACHINES.keys() - {"container"}))
def test_check_advises_no_tuner_that_has_just_succeeded(invoke, machine, old_kernel, name):
    flags = ("--root", enable_all(machine(name)).root, "--format", "json")
    tuners = json.loads(invoke("redpanda", "tune", "all", *flags).stdout)["tuners"]
    succeeded = {f"rpk redpanda tune {tuner['name']}" for tuner in tuners if tuner["ok"]}
    assert {"rpk redpanda tune net", "rpk redpanda tune disk_irq"} <= succeeded
    checks = json.loads(invoke("redpanda", "check", *flags).stdout)["checks"]
    assert [row for row in checks if row["passed"] is False and row["fix"] in succeeded] == []


def test_refused_irqs_are_remembered_until_a_reboot_or_revert(invoke, machine, old_kernel):
    fake_host = enable_all(machine("gcp_virtio"))
    before = snapshot_tree(fake_host.root)
    assert not managed(fake_host)
    for tuner in ("disk_irq", "net", "disk_irq"):
        assert invoke("redpanda", "tune", tuner, "--root", fake_host.root).status == 0
    facts = facts_of(fake_host.kernel())
    tuned = {*facts.disks["sda"].irqs, *facts.nics["eth0"].irqs[1:]}
    assert managed(fake_host) == {irq for irq in tuned if irq % 2}
    assert os.stat(fake_host.root + MANAGED_FILE).st_mode & 0o004, "check needs no root"

    fake_host.file("/proc/sys/kernel/random/boot_id", "another")
    assert not managed(fake_host)
    fake_host.file("/proc/sys/kernel/random/boot_id", facts.machine.boot_id)
    assert invoke("redpanda", "tune", "revert", "--root", fake_host.root).status == 0
    assert snapshot_tree(fake_host.root) == before


@pytest.mark.integration
def test_the_script_skips_an_irq_that_refuses_the_write(invoke, machine, tmp_path):
    fake_host = enable_all(machine("gcp_virtio"))
    script = str(tmp_path / "tune.sh")
    invoke("redpanda", "tune", "disk_irq", "--root", fake_host.root, "--output-script", script)
    path = f"/proc/irq/{facts_of(fake_host.kernel()).disks['sda'].irqs[0]}/smp_affinity"
    os.unlink(fake_host.root + path)
    os.symlink("/dev/full", fake_host.root + path)
    done = subprocess.run(
        [script],
        env={**os.environ, "RPK_TUNE_ROOT": fake_host.root},
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.returncode == 0
    assert "No space left on device" in done.stderr
    assert f"skipped: the kernel refused {path} = " in done.stderr
