"""Extends `rpk redpanda start --dry-run` by the broker's own checks, for the commands that restart a host."""

from __future__ import annotations

import os
import subprocess
from collections.abc import Sequence
from typing import Any

from rpk.config.run import Run
from rpk.out.errors import ConfigError
from rpk.system.python import module_command

USER_VARIABLE = "RPK_CHECK_START_AS"
"""Names the service's user. Unlike a flag, it leaves an earlier release with its plain dry run."""
CHECK_S = 90.0


def check_as(run: Run, user: str, arguments: Sequence[str]) -> None:
    """Raise ConfigError if `user` cannot start the bundled broker with `arguments`. Warn if that stays unknown."""
    try:
        done = subprocess.run(
            module_command("engine.node.start_check", *arguments),
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            errors="replace",
            timeout=CHECK_S,
            check=False,
            **_identity(user),
        )
    except (OSError, KeyError, subprocess.TimeoutExpired) as error:
        run.out.warning(f"cannot check the broker's start as the user {user}: {error}")
        return
    if done.returncode == ConfigError.exit_code and done.stdout:
        raise ConfigError(" ".join(done.stdout.splitlines()))
    if done.returncode:
        cause = done.stderr.strip().rpartition("\n")[2] or f"exit status {done.returncode}"
        run.out.warning(f"cannot check the broker's start as the user {user}: {cause}")


def _identity(user: str) -> dict[str, Any]:
    """Return the arguments of `subprocess.run` for the credentials that systemd gives a service of this user."""
    import pwd

    from rpk.system import accounts

    account = pwd.getpwuid(int(user)) if user.isdecimal() else pwd.getpwnam(user)
    return {} if account.pw_uid == os.geteuid() else accounts.credentials(account)
