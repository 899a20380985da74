"""Disk images for the qemu guest: a cached Debian system that boots through GRUB, and rpk from the work tree."""

import hashlib
import shutil
import struct
import subprocess
import tempfile
import tomllib
from pathlib import Path

from tests.support.cache import locked
from tests.support.external.conda_python import DEFAULT, conda_python

ROOT = Path(__file__).resolve().parents[3]
SUITE = "bookworm"
NOT_SOURCE = shutil.ignore_patterns("*.so", "*.c", "__pycache__")
# tiny-initramfs only satisfies the kernel's dependency: NVMe and ext4 are built in, so no initramfs is needed.
PACKAGES = (
    "systemd-sysv,udev,dbus,mount,linux-image-cloud-amd64,tiny-initramfs,grub-pc,python3,iproute2,ethtool,"
    "irqbalance,mdadm,passwd"
)
BUILD_SECONDS_MAX = 1800
MIB = 1 << 20
SECTOR = 512
SYSTEM_MIB = 1024
DISK_ID = 0x72706B31
READY = "guest-ready"
DATA_DIRECTORY = "/var/lib/redpanda/data"
# The timer and TSC checks fail at random under emulation on a loaded host. Mitigations only slow the emulator.
KERNEL_OPTIONS = (
    "console=ttyS0 panic=-1 no_timer_check tsc=reliable mitigations=off net.ifnames=0 "
    "clocksource=hpet transparent_hugepage=madvise isolcpus=1,2,5"
)

FILES = {
    "etc/hostname": "guest\n",
    "etc/machine-id": f"{DISK_ID:032x}\n",
    "etc/fstab": f"""PARTUUID={DISK_ID:08x}-01 / ext4 defaults 0 0
LABEL=rpk /opt/rpk ext4 x-systemd.device-timeout=600 0 0
LABEL=data {DATA_DIRECTORY} ext4 x-systemd.device-timeout=600 0 0
""",
    # As in Debian's cloud images, this file overrides the command line of /etc/default/grub.
    "etc/default/grub.d/50-guest.cfg": f"""GRUB_CMDLINE_LINUX="{KERNEL_OPTIONS}"
GRUB_DISABLE_LINUX_PARTUUID=false
GRUB_TERMINAL=console
GRUB_TIMEOUT=0
""",
    # Enough for the first boot. update-grub needs the guest's devices, so it runs there.
    "boot/grub/grub.cfg": f"linux /vmlinuz root=PARTUUID={DISK_ID:08x}-01 ro {KERNEL_OPTIONS} quiet\nboot\n",
    "etc/udev/rules.d/60-scheduler.rules": (
        'ACTION=="add", SUBSYSTEM=="block", KERNEL=="nvme*", TEST=="queue/scheduler", '
        'ATTR{queue/scheduler}="mq-deadline"\n'
    ),
    # Drivers get their interrupt numbers in the order in which they load.
    "etc/modprobe.d/order.conf": "softdep virtio_net pre: virtio_blk\n",
    "etc/systemd/network/eth0.network": (
        "[Match]\nName=eth0\n[Network]\nAddress=10.79.0.1/24\nLinkLocalAddressing=no\n"
    ),
    "etc/systemd/system/serial-shell.service": (
        "[Service]\nExecStart=/usr/local/bin/serial-shell\nEnvironment=HOME=/root\n"
        "[Install]\nWantedBy=multi-user.target\n"
    ),
    # One line per request and per response, in base64. The kernel logs to the other port.
    "usr/local/bin/serial-shell": f"""#!/bin/sh
exec </dev/ttyS1 >/dev/ttyS1
stty raw -echo 115200
systemctl is-system-running --wait >/dev/null
echo {READY}
while read -r request; do
    echo "$request" | base64 -d >/run/request
    sh -e /run/request </dev/null >/run/stdout 2>/run/stderr
    echo "$?:$(base64 -w0 /run/stdout):$(base64 -w0 /run/stderr)"
done
""",
    "usr/local/bin/rpk": """#!/opt/rpk/python/bin/python3
import sys
from rpk.cli.main import main
sys.exit(main())
""",
}


def system_disk() -> Path:
    """The cached system image, built if it is missing or this file has changed. Guests must not write to it."""
    version = hashlib.sha256(Path(__file__).read_bytes()).hexdigest()[:12]
    with locked("guest") as cache:
        image = cache / f"guest-{version}.img"
        if not image.exists():
            for outdated in cache.glob("guest-*.img"):
                outdated.unlink()
            with tempfile.TemporaryDirectory(dir=cache) as directory:
                root, partial = Path(directory, "root"), Path(directory, "system.img")
                _install_debian(root)
                format_disk(partial, "system", SYSTEM_MIB, root, offset=MIB)
                _install_grub(root, partial)
                partial.rename(image)
    return image


def rpk_disk(image: Path) -> Path:
    """Write an image with the work tree's rpk and its dependencies, byte-compiled because the guest is slow."""
    with tempfile.TemporaryDirectory(dir=image.parent) as directory:
        tree = Path(directory)
        for package in ("rpk", "engine"):
            shutil.copytree(ROOT / package, tree / package, ignore=NOT_SOURCE)
        python = conda_python(DEFAULT)  # Debian's is too old
        _run(python, "-m", "compileall", "-q", tree)
        dependencies = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]["dependencies"]
        locked_wheels = ("--only-binary=:all:", "--constraint", ROOT / "requirements.lock")
        _run(python, "-m", "pip", "install", "--quiet", "--target", tree, *locked_wheels, *dependencies)
        shutil.copytree(python.parents[1], tree / "python", symlinks=True)
        (tree / f"python/lib/python{DEFAULT}/site-packages/rpk.pth").write_text("/opt/rpk\n")
        return format_disk(image, "rpk", 1024, tree)


def format_disk(image: Path, label: str, mib: int, tree: Path | None = None, *, offset: int = 0) -> Path:
    """Write a sparse image with an ext4 file system at `offset` that contains `tree`."""
    with image.open("wb") as file:
        file.truncate(offset + mib * MIB)
    contents = ("-d", tree) if tree else ()
    _run("mke2fs", "-qF", "-t", "ext4", "-L", label, "-E", f"offset={offset}", *contents, image, f"{mib}M")
    return image


def _install_debian(root: Path) -> None:
    """Install and configure the system in `root`, from this machine's Debian mirror if it has one."""
    mirrors = _run("apt-get", "indextargets", "--format", "$(REPO_URI)", "Origin: Debian", "Label: Debian")
    _run(
        "mmdebstrap", "--variant=essential", "--dpkgopt=force-unsafe-io", f"--include={PACKAGES}",
        SUITE, root, *mirrors.split()[:1],
    )  # fmt: skip
    for initramfs in (*root.glob("initrd.img*"), *root.glob("boot/initrd.img*")):
        initramfs.unlink()
    for name, text in FILES.items():
        path = root / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
        path.chmod(0o755 if text.startswith("#!") else 0o644)
    _run("chroot", root, "systemctl", "enable", "serial-shell", "systemd-networkd")
    _run("chroot", root, "systemctl", "mask", "getty.target", "apt-daily.timer", "dpkg-db-backup.timer")
    shutil.copytree(root / "usr/lib/grub/i386-pc", root / "boot/grub/i386-pc")


def _install_grub(root: Path, image: Path) -> None:
    """Write the partition table and GRUB's boot code. grub-install would need a loop device."""
    _run(
        "chroot", root, "grub-mkimage", "--format=i386-pc", "--output=/core.img",
        "--prefix=(hd0,msdos1)/boot/grub", "biosdisk", "part_msdos", "ext2",
    )  # fmt: skip
    code = (root / "usr/lib/grub/i386-pc/boot.img").read_bytes()[:440]
    partition = struct.pack("<B3xB3xII", 0x80, 0x83, MIB // SECTOR, SYSTEM_MIB * MIB // SECTOR)
    record = code + struct.pack("<I2x64s", DISK_ID, partition) + b"\x55\xaa"
    with image.open("r+b") as file:
        file.write(record + (root / "core.img").read_bytes())


def _run(*argv: str | Path) -> str:
    result = subprocess.run(argv, capture_output=True, text=True, check=False, timeout=BUILD_SECONDS_MAX)
    assert result.returncode == 0, f"{argv[0]} failed: {result.stderr[-2000:]}"
    return result.stdout
