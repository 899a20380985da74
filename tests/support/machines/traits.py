"""The ways in which real hosts and workstations differ. Combine them with `|`."""

import subprocess
from enum import Flag, auto
from pathlib import Path

from tests.support.machines.tunable_host import DATA_DIRECTORY


class Host(Flag):
    """Traits of a server."""

    PLAIN = 0
    PUBLIC_INTERFACE = auto()
    """It has a second interface. Only the other servers can reach its private address."""
    FIREWALL = auto()
    """It admits only ssh, until `Server.firewall` opens more. With the package nftables, root can change the rules."""
    LOOPBACK_NAME = auto()
    """ssh knows it by a name that resolves to 127.0.1.1 on the host itself, as Debian's installer arranges."""
    OTHER_SSH_PORT = auto()
    BEHIND_JUMP_HOST = auto()
    """Its sshd admits only logins from the first server."""
    LATE_DISK = auto()
    """/var/lib/redpanda is a link to a `nofail` disk, which after a reboot mounts only at `Server.attach_disk`."""
    CLOSED_DIRECTORY = auto()
    """Its data disk is mounted below `CLOSED_DIRECTORY`, which only root may enter."""
    NOEXEC_TMP = auto()
    """/tmp and /var/tmp are mounted noexec."""
    SUDO_PASSWORD = auto()
    """sudo asks for `PASSWORD` every time."""
    REQUIRETTY = auto()
    """sudo needs a terminal, until `REQUIRETTY_FILE` is deleted."""
    TCSH = auto()
    BANNERS = auto()
    """sshd and the shell's start-up file print text at each login."""
    STRICT_UMASK = auto()
    """Logins and sudo have umask 077."""


class Desk(Flag):
    """Traits of the administrator's machine."""

    PLAIN = 0
    STRICT_UMASK = auto()
    """It clones, builds and runs rpk under `BUILDER_UMASK`."""
    HTTPS_PROXY = auto()
    """https_proxy names a proxy that refuses to connect to the servers."""


OF_THE_USER = Host.SUDO_PASSWORD | Host.REQUIRETTY | Host.TCSH | Host.BANNERS | Host.STRICT_UMASK
"""The administrator logs in to a host with one of these as `USER`. The tests' own root login lacks them."""
USER = "ops"
PASSWORD = "c0rrect 'horse' $tap!e\\n"
"""Shells and printf would change it."""
BUILDER_UMASK = 0o027
SSH_PORT = 2222
REQUIRETTY_FILE = "/etc/sudoers.d/requiretty"
CLOSED_DIRECTORY = "/srv/closed"
LATE_MOUNT_POINT, LATE_UNIT = "/mnt/disk", "late-disk.service"
LATE_SIGNAL = "/etc/disk-is-attached"
_LATE_DEVICE = "/srv/device"
"""A container has no block devices, so it bind-mounts the disk from here."""
_LATE_SERVICE = f"""[Unit]
DefaultDependencies=no
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=/bin/sh -c 'until [ -e {LATE_SIGNAL} ]; do sleep 0.2; done'
"""
_SSHD = "/etc/ssh/sshd_config.d/traits.conf"
REFUSING_PROXY = """
import http.server, sys, threading
class Handler(http.server.BaseHTTPRequestHandler):
    def do_CONNECT(self):
        self.send_error(403)
    def log_message(self, *_): pass
server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
threading.Thread(target=server.serve_forever, daemon=True).start()
print(f"http://127.0.0.1:{server.server_port}", flush=True)
sys.stdin.read()
"""
"""A program that prints its URL, and serves until its input ends."""


def disk_path(traits: Host) -> str:
    """Return where the data disk must be mounted before the host boots."""
    if Host.LATE_DISK in traits:
        return _LATE_DEVICE
    return f"{CLOSED_DIRECTORY}/data" if Host.CLOSED_DIRECTORY in traits else DATA_DIRECTORY


def configure(root: Path, traits: Host, jump_address: str) -> None:
    """Write the files of the traits below a host's `root`, which already has its disk and `USER`."""

    def at(path: str) -> Path:
        return root / path.lstrip("/")

    def append(path: str, text: str) -> None:
        with at(path).open("a") as file:
            file.write(text)

    if Host.OTHER_SSH_PORT in traits:
        append(_SSHD, f"Port {SSH_PORT}\n")
    if Host.BEHIND_JUMP_HOST in traits:
        append(_SSHD, f"AllowUsers *@{jump_address}\n")
    if Host.LATE_DISK in traits:
        at(LATE_MOUNT_POINT).mkdir()
        at(f"{_LATE_DEVICE}/redpanda").mkdir()
        at(DATA_DIRECTORY).parent.symlink_to(f"{LATE_MOUNT_POINT}/redpanda")
        append(f"/etc/systemd/system/{LATE_UNIT}", _LATE_SERVICE)
        options = f"bind,nofail,x-systemd.requires={LATE_UNIT}"
        append("/etc/fstab", f"{_LATE_DEVICE} {LATE_MOUNT_POINT} none {options} 0 0\n")
        at(LATE_SIGNAL).touch()
    if Host.CLOSED_DIRECTORY in traits:
        at(CLOSED_DIRECTORY).mkdir(exist_ok=True)
        at(CLOSED_DIRECTORY).chmod(0o700)
    if Host.SUDO_PASSWORD in traits:
        at(f"/etc/sudoers.d/{USER}").write_text(f"Defaults timestamp_timeout=0\n{USER} ALL=(ALL) ALL\n")
        subprocess.run(["chroot", root, "chpasswd"], input=f"{USER}:{PASSWORD}\n", text=True, check=True)
    if Host.REQUIRETTY in traits:
        append(REQUIRETTY_FILE, "Defaults requiretty\n")
    start_up = f"/home/{USER}/{'.cshrc' if Host.TCSH in traits else '.bashrc'}"
    if traits & (Host.BANNERS | Host.STRICT_UMASK):
        at(start_up).write_text("")  # Debian's returns early without a terminal
    if Host.BANNERS in traits:
        at("/etc/issue.net").write_text("Authorized use only.\nwarning: all activity is recorded\n")
        append(_SSHD, "Banner /etc/issue.net\n")
        append(start_up, "echo Welcome; printf 'state=no newline'\n")
    if Host.STRICT_UMASK in traits:
        append(start_up, "umask 077\n")
        append("/etc/sudoers.d/umask", "Defaults umask=0077\n")
