"""The ways in which real hosts and workstations differ. Combine them with `|`."""

import re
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
    CLOUD_USER = auto()
    """The user has no password, a NOPASSWD rule, and a group whose rule needs one, as cloud-init arranges."""
    SUDO_RS = auto()
    UUTILS = auto()
    """The Rust coreutils replace GNU's."""
    FAILLOCK = auto()
    """pam_faillock locks an account after three failures."""
    FIREWALLD = auto()
    """It runs firewalld, whose default zone admits only ssh."""
    TUNED = auto()
    """It runs TuneD, whose profile sets vm.swappiness to `TUNED_SWAPPINESS`."""


class Desk(Flag):
    """Traits of the administrator's machine."""

    PLAIN = 0
    STRICT_UMASK = auto()
    """It clones, builds and runs rpk under `BUILDER_UMASK`."""
    HTTPS_PROXY = auto()
    """https_proxy names a proxy that refuses to connect to the servers."""


OF_DISTRIBUTIONS = Host.CLOUD_USER | Host.SUDO_RS | Host.UUTILS | Host.FAILLOCK | Host.FIREWALLD | Host.TUNED
"""The parts of Ubuntu, RHEL and Amazon Linux. Hosts with these need `DISTRIBUTION_PACKAGES` of Debian 13."""
# debootstrap does not resolve the virtual packages that dbus and libpam-systemd provide.
DISTRIBUTION_PACKAGES = ("sudo-rs", "rust-coreutils", "dbus", "libpam-systemd", "firewalld", "tuned")
OF_THE_USER = (
    Host.SUDO_PASSWORD | Host.REQUIRETTY | Host.TCSH | Host.BANNERS | Host.STRICT_UMASK | Host.CLOUD_USER
)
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
TUNED_SWAPPINESS = 30
_FAILLOCK = """auth required pam_faillock.so preauth
auth sufficient pam_unix.so
auth [default=die] pam_faillock.so authfail
"""
"""With these, sudo-rs exits after a wrong password, while sudo asks again."""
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


def set_password(root: Path, password: str) -> None:
    """Set the password of `USER` on the host at `root`."""
    subprocess.run(["chroot", root, "chpasswd"], input=f"{USER}:{password}\n", text=True, check=True)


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
        set_password(root, PASSWORD)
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
    _configure_distribution(root, traits)


def _configure_distribution(root: Path, traits: Host) -> None:
    units, pam, programs = root / "etc/systemd/system", root / "etc/pam.d", root / "usr/bin"
    # In a container, user@.service hangs and delays each login.
    session = pam / "common-session"
    session.write_text(re.sub(r".*pam_systemd.*\n", "", session.read_text()))
    for trait, unit in ((Host.FIREWALLD, "firewalld.service"), (Host.TUNED, "tuned.service")):
        if trait not in traits:
            (units / unit).symlink_to("/dev/null")
    if Host.FIREWALLD in traits:
        # The fake kernel trees lack the files that this setting protects.
        (units / "firewalld.service.d").mkdir()
        (units / "firewalld.service.d/trees.conf").write_text("[Service]\nProtectHostname=no\n")
    if Host.TUNED in traits:
        # A stock profile also uses system calls, which would reach this machine's kernel.
        profile = root / "etc/tuned/profiles/site/tuned.conf"
        profile.parent.mkdir()
        profile.write_text(f"[sysctl]\nvm.swappiness={TUNED_SWAPPINESS}\n")
        (root / "etc/tuned/active_profile").write_text("site\n")
        (root / "etc/tuned/profile_mode").write_text("manual\n")
    if Host.CLOUD_USER in traits:
        subprocess.run(["chroot", root, "usermod", "--append", "--groups", "sudo", USER], check=True)
    if Host.FAILLOCK in traits:
        (pam / "common-auth").write_text(_FAILLOCK)
        account = pam / "common-account"
        account.write_text(f"account required pam_faillock.so\n{account.read_text()}")
    replacements = [root / "usr/lib/cargo/bin/sudo"] if Host.SUDO_RS in traits else []
    if Host.UUTILS in traits:
        replacements += (root / "usr/lib/cargo/bin/coreutils").iterdir()
    for each in replacements:
        (programs / each.name).unlink(missing_ok=True)
        (programs / each.name).symlink_to(f"/{each.relative_to(root)}")
