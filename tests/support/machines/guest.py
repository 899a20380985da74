"""A Debian guest under qemu's software emulation, driven over a serial port.

Its NIC is attached to a tap device in a network namespace of its own, so it can reach nothing.
"""

import base64
import os
import platform
import select
import shutil
import subprocess
import time
from pathlib import Path

from tests.support.machines import guest_image
from tests.support.machines.hosts import Namespace
from tests.support.machines.hosts import missing as no_network

QEMU = "qemu-system-x86_64"
TOOLS = (QEMU, "mmdebstrap", "mke2fs")
CPUS = 6
"""CPUs 0-2 are on NUMA node 0, and 3-5 on node 1."""
RAID_DISKS = ("raid0", "raid1", "raid2")
NIC_QUEUES = 8
"""The NIC's queue count. It exceeds CPUS because virtio_net activates one queue per CPU, but registers
interrupts for all.
"""
RESPONSE_SECONDS_MAX = 900


def missing() -> str | None:
    """Return the reason why a guest cannot run here, or None."""
    if platform.machine() != "x86_64":
        return "the guest uses this machine's x86-64 wheels, which other systems do not have"
    if reason := no_network():
        return reason
    if not Path("/dev/net/tun").exists():
        return "no /dev/net/tun"
    absent = [tool for tool in TOOLS if shutil.which(tool) is None]
    return f"{', '.join(absent)} is not installed" if absent else None


class Guest:
    """A guest with rpk, a virtio NIC and two NVMe disks, whose serial numbers are `system` and `data`.

    The system disk is partitioned. The data disk has two controllers, so the kernel treats it as multipath.
    The NVMe disks of RAID_DISKS are blank.
    """

    def __init__(self, directory: Path) -> None:
        system = guest_image.system_disk()
        rpk = guest_image.rpk_disk(directory / "rpk.img")
        data = guest_image.format_disk(directory / "data.img", "data", 16384)
        options = []
        for node, cpus in enumerate(("0-2", "3-5")):
            options += ["-object", f"memory-backend-ram,id=memory{node},size=2G"]
            options += ["-numa", f"node,cpus={cpus},memdev=memory{node}"]
        for name in RAID_DISKS:
            with (directory / name).open("wb") as file:
                file.truncate(32 * guest_image.MIB)
            options += ["-drive", f"id={name},if=none,format=raw,cache=unsafe,file={directory / name}"]
            options += ["-device", f"nvme,drive={name},serial={name}"]
        self._console = directory / "console.log"
        self._console.touch()
        self._buffer = b""
        self._network = Namespace()
        # One socket per CPU: with two sockets of three cores, the kernel hangs while it boots.
        self._qemu = subprocess.Popen(
            [
                *self._network.prefix, QEMU, "-nodefaults", "-no-user-config", "-display", "none", "-accel", "tcg",
                "-machine", "q35", "-cpu", "Nehalem", "-smp", f"{CPUS},sockets={CPUS}", "-m", "4G",
                "-serial", f"file:{self._console}", "-serial", "stdio",
                "-drive", f"id=system,if=none,format=raw,snapshot=on,file={system}",
                "-device", "nvme,drive=system,serial=system,bootindex=0",
                "-drive", f"id=data,if=none,format=raw,cache=unsafe,file={data}",
                "-device", "nvme-subsys,id=subsystem",
                "-device", "nvme,subsys=subsystem,serial=data",
                "-device", "nvme,subsys=subsystem,serial=data",
                "-device", "nvme-ns,drive=data,shared=on,uuid=72706b00-0000-4000-8000-000000000001",
                "-drive", f"if=virtio,format=raw,cache=unsafe,file={rpk}",
                "-netdev", f"tap,id=tap,ifname=tap0,script=no,downscript=no,vhost=off,queues={NIC_QUEUES}",
                "-device", f"virtio-net-pci,netdev=tap,mq=on,vectors={2 * NIC_QUEUES + 2},romfile=",
                *options,
            ],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, env={**os.environ, "TMPDIR": str(directory)},
        )  # fmt: skip

    def wait_booted(self) -> None:
        """Wait until systemd has finished starting all units."""
        while not self._read_line().endswith(guest_image.READY):
            pass

    def reboot(self) -> None:
        """Shut down cleanly and boot again, through the firmware and GRUB."""
        self._send("systemctl reboot")
        self.wait_booted()

    def run(self, script: str, *, check: bool = True) -> subprocess.CompletedProcess[str]:
        """Run a script as root with `sh -e`."""
        self._send(script)
        status, *streams = self._read_line().split(":")
        stdout, stderr = (base64.b64decode(stream).decode() for stream in streams)
        assert not check or status == "0", f"{script}\nexited {status}\n{stdout}\n{stderr}"
        return subprocess.CompletedProcess(script, int(status), stdout, stderr)

    def close(self) -> None:
        """Power off, discarding the changes to the system disk."""
        self._qemu.kill()
        self._qemu.communicate()
        self._network.close()

    def _send(self, script: str) -> None:
        assert self._qemu.stdin is not None
        self._qemu.stdin.write(base64.b64encode(script.encode()) + b"\n")
        self._qemu.stdin.flush()

    def _read_line(self) -> str:
        assert self._qemu.stdout is not None
        deadline = time.monotonic() + RESPONSE_SECONDS_MAX
        while b"\n" not in self._buffer:
            readable, _, _ = select.select([self._qemu.stdout], [], [], max(deadline - time.monotonic(), 0))
            assert readable, f"the guest timed out; console:\n{self._console_tail()}"
            chunk = os.read(self._qemu.stdout.fileno(), 65536)
            assert chunk, f"qemu exited; console:\n{self._console_tail()}"
            self._buffer += chunk
        line, _, self._buffer = self._buffer.partition(b"\n")
        return line.decode(errors="replace").strip()

    def _console_tail(self) -> str:
        return self._console.read_text(errors="replace")[-3000:]
