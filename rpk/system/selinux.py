"""Keeps units from running a program that SELinux labels as a user's file, which systemd may not execute."""

import contextlib
import os
import re
import shutil
import subprocess

from rpk.system.host import HostReader

STATE = "/sys/fs/selinux/enforce"
CONFIG = "/etc/selinux/config"
RELABEL_S = 60.0
_ENABLED = re.compile(r"""^\s*SELINUX=["']?(enforcing|permissive)""", re.MULTILINE)
_USER_TYPE = re.compile(r"(admin_home|user_home|home_bin|\w+_home|(user_)?tmp)_t")
_HOMES = ("/root/", "/home/", "/var/home/")


def is_enabled() -> bool:
    """Return whether SELinux is on, or will be after the next boot. A permissive host may enforce it later."""
    return os.path.exists(STATE) or _ENABLED.search(HostReader().read(CONFIG) or "") is not None


def may_deny_service(program: str) -> bool:
    """Return whether SELinux can keep systemd from running the program at this absolute path."""
    if not is_enabled():
        return False
    if label := _label_type(program):
        return _USER_TYPE.fullmatch(label) is not None
    return os.path.realpath(program).startswith(_HOMES)


def restore_label(program: str) -> None:
    """Give a program that was moved from a home directory the label of its new place. Any other label is kept.

    A failure shows in `may_deny_service`.
    """
    label = _label_type(program)
    tool = shutil.which("restorecon") or shutil.which("restorecon", path="/usr/sbin:/sbin")
    if tool and (not label or _USER_TYPE.fullmatch(label)):
        with contextlib.suppress(OSError, subprocess.TimeoutExpired):
            argv = [tool, os.path.realpath(program)]
            subprocess.run(
                argv, stdin=subprocess.DEVNULL, capture_output=True, timeout=RELABEL_S, check=False
            )


def denial_warning(program: str) -> str | None:
    """Return the warning for a service that runs this program, if it needs one."""
    if not may_deny_service(program):
        return None
    return (
        f"SELinux may keep systemd from running {program}, which is labeled as a user's file; "
        "install rpk in /usr/local/bin, and run the command again"
    )


def _label_type(path: str) -> str:
    """Return the type in a file's label, user:role:type:level; empty if it has none."""
    try:
        label = os.getxattr(path, "security.selinux") if hasattr(os, "getxattr") else b""
    except OSError:
        return ""
    return "".join(label.rstrip(b"\0").decode(errors="replace").split(":")[2:3])
