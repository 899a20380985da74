"""Creates the service's system user and grants it access to its files. Requires root."""

import contextlib
import grp
import os
import pwd
import shlex
import stat
import subprocess
from collections.abc import Collection, Sequence
from typing import Any

from rpk.out.errors import OperationFailed
from rpk.out.fix import shell_fix
from rpk.system import files

VERIFY_TIMEOUT_S = 60.0
SETTINGS = "/etc/redpanda"
BROKER_USER = "redpanda"
LOST_AND_FOUND = "lost+found"
"""The directory that a new ext4 file system contains."""


def ensure(user: str, *, home: str) -> None:
    """Create a system user and a group of the same name, unless the user exists."""
    try:
        pwd.getpwnam(user)
    except KeyError:
        try:
            group = f"--gid={grp.getgrnam(user).gr_gid}"
        except KeyError:
            group = "--user-group"
        argv = ["useradd", "--system", group, "--no-create-home", "--home-dir", home]
        for shell in ("/usr/sbin/nologin", "/sbin/nologin"):
            if os.path.exists(shell):
                argv += ["--shell", shell]
                break
        _run([*argv, user], f"cannot create the user {user}")


def group_setting(user: str, unit_path: str) -> str:
    """Return the line of a unit that sets the groups of `user`, who may not exist yet.

    An existing user runs with its primary group. A separate group of the user's name is added, because files that the
    service reads may belong to it. That group stays the main one if the installed unit has it so, since other users
    may read the service's files through it.
    """
    try:
        primary = pwd.getpwnam(user).pw_gid
    except KeyError:
        return f"Group={user}"
    namesake = _group_id(user)
    if namesake is None:
        return "# The user's primary group applies."
    main = f"Group={user}"
    with contextlib.suppress(OSError), open(unit_path, "rb") as installed:
        if main.encode() in installed.read().splitlines():
            return main
    return main if namesake == primary else f"SupplementaryGroups={user}"


def credentials(account: pwd.struct_passwd) -> dict[str, Any]:
    """Return the arguments of `subprocess.run` for the user and groups of a service with `group_setting`."""
    groups = os.getgrouplist(account.pw_name, account.pw_gid)
    if (namesake := _group_id(account.pw_name)) is not None:
        groups.append(namesake)
    return {"user": account.pw_uid, "group": account.pw_gid, "extra_groups": groups}


def _group_id(name: str) -> int | None:
    try:
        return grp.getgrnam(name).gr_gid
    except KeyError:
        return None


def _group_name(group: int) -> str:
    try:
        return grp.getgrgid(group).gr_name
    except KeyError:
        return str(group)


def _reading_group(account: pwd.struct_passwd) -> int:
    """Return the group through which the user may read secrets.

    That is its primary group, unless other users have it too, as with nogroup. Then it is the group of the user's
    name, which is created if necessary.
    """
    name = account.pw_name
    if _has_own_group(account):
        return account.pw_gid
    if _group_id(name) is None:
        _run(["groupadd", "--system", name], f"cannot create the group {name}")
    return grp.getgrnam(name).gr_gid


def _has_own_group(account: pwd.struct_passwd) -> bool:
    members = {each.pw_name for each in pwd.getpwall() if each.pw_gid == account.pw_gid}
    with contextlib.suppress(KeyError):
        members.update(grp.getgrgid(account.pw_gid).gr_mem)
    return members <= {account.pw_name}


def broker_group(path: str, data_directories: Sequence[str]) -> int | None:
    """Return the group through which the broker can read its settings file once that is closed to other users.

    Return None if it needs none. The broker's user is the owner of its data directory. Raises NotPrivate if closing
    the file would lock that user out.
    """
    owner = _broker_ids(path, data_directories)
    exists = os.path.exists(path)
    if owner is None or owner[0] == (os.stat(path).st_uid if exists else os.geteuid()):
        return None
    try:
        account = pwd.getpwuid(owner[0])
    except KeyError:  # a container's user
        return owner[1]
    # The service has the group of its user's name; see `group_setting`.
    group = account.pw_gid if _has_own_group(account) else _group_id(account.pw_name)
    if group is None and files.is_open_to_others(path):
        raise files.NotPrivate(
            f"cannot close {path} to other users, so nothing was written to it",
            cause=f"the broker's user {account.pw_name} has no group of its own",
            hint=f"run chmod 600 {shlex.quote(path)}, repeat this command, then run rpk redpanda service install "
            f"--user {account.pw_name}",
        )
    return group


def _broker_ids(path: str, data_directories: Sequence[str]) -> tuple[int, int] | None:
    """Return the user and group ID of the broker, or None if it is root or has no user yet."""
    for directory in data_directories:
        with contextlib.suppress(OSError, ValueError):
            status = os.stat(directory)
            if status.st_uid:
                return status.st_uid, status.st_gid
    if os.path.dirname(os.path.abspath(path)) == SETTINGS:
        with contextlib.suppress(KeyError):
            account = pwd.getpwnam(BROKER_USER)
            return account.pw_uid, account.pw_gid
    return None


def ensure_owned_directory(path: str, user: str, *, ignored: Collection[str] = ()) -> None:
    """Create the directory if necessary, and make the user its owner.

    Raises OperationFailed if the user cannot reach it, or if it has another owner and contains anything other than
    lost+found and the `ignored` names.
    """
    account = pwd.getpwnam(user)
    try:
        _require_link_targets(path)
        _make_world_readable(os.path.dirname(path))
        if not os.path.isdir(path):
            os.mkdir(path, 0o750)
        if os.stat(path).st_uid != account.pw_uid:
            if others := set(os.listdir(path)) - {LOST_AND_FOUND, *ignored}:
                raise OperationFailed(
                    f"{path} is not owned by {user}",
                    cause=f"it already contains {min(others)}",
                    hint=shell_fix(
                        "if it is this broker's data, run {}; otherwise use an empty directory",
                        shlex.join(["chown", "-R", f"{user}:{_group_name(account.pw_gid)}", path]),
                    ),
                )
            os.chown(path, account.pw_uid, account.pw_gid)
            os.chmod(path, 0o750)
    except OSError as error:
        raise OperationFailed(f"cannot prepare {path}", cause=error.strerror) from error
    if not _has_access(user, "-w", path):
        raise OperationFailed(
            f"the user {user} cannot write to {path}",
            hint=f"run namei -l {path} to find the directory that denies access",
        )


def _require_link_targets(path: str) -> None:
    """Raise OperationFailed for a dangling link on the way. Creating its target could hide data below a later mount."""
    while not os.path.exists(path):
        if os.path.islink(path):
            raise OperationFailed(
                f"cannot follow the link {path}",
                cause=f"{os.path.realpath(path)} does not exist",
                hint="mount its disk or create that directory, then run the command again",
            )
        path = os.path.dirname(path) or "."


def _make_world_readable(path: str) -> None:
    """Create missing directories with mode 0755, regardless of the umask."""
    if not os.path.isdir(path):
        _make_world_readable(os.path.dirname(path))
        os.mkdir(path)
        os.chmod(path, 0o755)


def grant_read(path: str, user: str) -> None:
    """Grant a group of the user read access to a settings file, and to its directory if that is /etc/redpanda.

    This can change the user's `group_setting`.
    """
    if _has_access(user, "-r", path):
        return
    group = _reading_group(pwd.getpwnam(user))
    directory = os.path.dirname(path)
    if directory == SETTINGS and not _has_access(user, "-x", directory):
        _grant_to_group(directory, group, stat.S_IRGRP | stat.S_IXGRP)
    if _has_access(user, "-x", directory):
        _grant_to_group(path, group, stat.S_IRGRP)
    if not _has_access(user, "-r", path):
        raise OperationFailed(
            f"the user {user} cannot read {path}",
            hint=f"move it to {SETTINGS} and run the command with that path",
        )


def _grant_to_group(path: str, group: int, bits: int) -> None:
    status = os.stat(path)
    # The new group must not inherit the old one's right to write: root obeys these files.
    mode = stat.S_IMODE(status.st_mode) & ~(0 if status.st_gid == group else stat.S_IWGRP)
    os.chmod(path, mode)
    os.chown(path, -1, group)
    os.chmod(path, mode | bits)


def verify_can_run(argv: Sequence[str], user: str) -> None:
    """Verify that `user` can run the program. Raises OperationFailed otherwise."""
    _run(
        [*argv, "--version"],
        f"the user {user} cannot run {argv[0]}",
        user=user,
        hint="install rpk in a world-readable location, such as /usr/local/bin",
    )


def _has_access(user: str, test: str, path: str) -> bool:
    done = subprocess.run(["test", test, path], check=False, cwd="/", **credentials(pwd.getpwnam(user)))
    return done.returncode == 0


def _run(argv: Sequence[str], message: str, *, user: str | None = None, hint: str | None = None) -> None:
    account = pwd.getpwnam(user) if user else None
    try:
        done = subprocess.run(
            argv,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.DEVNULL,
            stderr=subprocess.PIPE,
            text=True,
            errors="replace",
            timeout=VERIFY_TIMEOUT_S,
            check=False,
            cwd="/",
            env={"PATH": os.defpath, "HOME": account.pw_dir} if account else None,
            **(credentials(account) if account else {}),
        )
    except (OSError, subprocess.TimeoutExpired) as error:
        raise OperationFailed(message, cause=str(error), hint=hint) from error
    if done.returncode:
        stderr_lines = done.stderr.strip().splitlines()
        raise OperationFailed(
            message, cause=stderr_lines[-1] if stderr_lines else f"exit status {done.returncode}", hint=hint
        )
