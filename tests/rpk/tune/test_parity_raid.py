"""Request merging stays on beneath parity RAID."""

import pytest

from tests.rpk.tune.conftest import plan_of, values
from tests.rpk.tune.runs import apply


@pytest.fixture
def fake_host(machine):
    """A host with merging disabled on sda, sdb and sdc, each of which has one partition."""
    host = machine("arm_box")
    for name in ("sda", "sdb", "sdc"):
        path = f"/sys/devices/pci0000:00/0000:00:1f.2/block/{name}"
        host.file(f"{path}/queue/nomerges", "2")
        host.directory(f"{path}/{name}1")
        host.link(f"/sys/class/block/{name}", path)
        host.link(f"/sys/class/block/{name}1", f"{path}/{name}1")
    return host


def stack(host, name, description, *slaves):
    """Add an md device with this level, or a dm device with this name."""
    path = f"/sys/devices/virtual/block/{name}"
    host.file(f"{path}/queue/nomerges", "0")
    host.file(f"{path}/md/level" if name.startswith("md") else f"{path}/dm/name", description)
    host.link(f"/sys/class/block/{name}", path)
    for slave in slaves:
        host.link(f"{path}/slaves/{slave}", f"/sys/class/block/{slave}")


def nomerges_after_tuning(host, *disks):
    kernel = host.kernel()
    plan = plan_of(kernel, ["disk_nomerges"], disks=disks, directories=())
    apply(kernel, plan)
    return {path.split("/")[-3]: kernel.read(path) for path in values(plan)}


@pytest.mark.parametrize(
    ("level", "value"), [("raid4", "0"), ("raid5", "0"), ("raid6", "0"), ("raid0", "2"), ("raid10", "2")]
)
def test_merging_is_restored_beneath_md_parity_levels(fake_host, level, value):
    stack(fake_host, "dm-0", "encrypted", "sdb1")
    stack(fake_host, "md0", level, "sda1", "dm-0")
    stack(fake_host, "dm-1", "vg-data", "md0", "sdc")
    assert nomerges_after_tuning(fake_host, "sda") == {"sda": value}
    assert nomerges_after_tuning(fake_host, "dm-1") == {"sda": value, "sdb": value, "sdc": "2"}


def test_merging_is_restored_beneath_lvm_raid(fake_host):
    for index, disk in enumerate(("sda1", "sdb", "sdc")):
        stack(fake_host, f"dm-{index}", f"vg-data_rimage_{index}", disk)
    stack(fake_host, "dm-3", "vg-data", "dm-0", "dm-1", "dm-2")
    assert nomerges_after_tuning(fake_host, "dm-3") == {"sda": "0", "sdb": "0", "sdc": "0"}
