"""Makes a container a host that can be tuned: a new data disk, and writable files in place of the kernel's trees.

The files describe this machine's CPU count, an NVMe disk and a NIC with several queues. Writes to them change nothing on this
machine. `tests/guest` runs the tuners against a real kernel.
"""

import os
import subprocess
from pathlib import Path

from tests.support.fakes.machines import PCI, Machine

DATA_DIRECTORY = "/var/lib/redpanda/data"
DISK_BYTES = 20 << 30
"""The size of the data disk's sparse image."""
_TREES = "/srv/kernel"
MOUNT_KERNEL_TREES = f"""set -e
cp /proc/sys/kernel/random/boot_id {_TREES}/proc/sys/kernel/random/
mkdir -p {_TREES}/sys/fs/cgroup {_TREES}/proc/sys/net/ipv4
touch {_TREES}/proc/sys/net/ipv4/ip_local_reserved_ports
mount --rbind /sys/fs/cgroup {_TREES}/sys/fs/cgroup
for path in /sys /proc/sys /proc/irq /proc/interrupts; do mount --rbind {_TREES}$path $path; done
"""
"""A script to run in the container at each boot."""


def mount_new_disk(image: Path, mount_point: Path, filesystem: str) -> None:
    """Create a file system in `image` and mount it. The image is deleted when it is unmounted."""
    with image.open("wb") as file:
        file.truncate(DISK_BYTES)
    options = ["-E", "lazy_journal_init=1"] if filesystem == "ext4" else []
    subprocess.run([f"mkfs.{filesystem}", "-q", *options, image], check=True, capture_output=True)
    mount_point.mkdir(parents=True)
    subprocess.run(["mount", "-o", "loop", image, mount_point], check=True, capture_output=True)
    image.unlink()


def write_kernel_trees(root: Path, disk: Path) -> None:
    """Write the trees below a container's `root`, in which the file system at `disk` is an NVMe disk."""
    machine = Machine(f"{root}{_TREES}", os.cpu_count())
    machine.topology([1 << cpu for cpu in range(machine.cpus)])
    queues = [machine.irq(f"PCI-MSIX {number}-edge eth0-TxRx-{number}") for number in range(4)]
    machine.nic("eth0", f"{PCI}/0000:00:03.0", "igb", irqs=queues, rx=4, tx=4)
    device = disk.stat().st_dev
    machine.disk(
        "nvme0n1",
        f"{PCI}/0000:00:1f.0/nvme/nvme0",
        f"{os.major(device)}:{os.minor(device)}",
        # A plain file cannot put brackets around the chosen scheduler, so it starts with the tuned one.
        scheduler="[none] mq-deadline",
        irqs=[machine.irq(f"PCI-MSIX {number}-edge nvme0q{number}") for number in range(3)],
    )
    machine.finish()
