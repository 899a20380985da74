"""Extends `rpk redpanda start --dry-run` by the broker's own checks, for the commands that restart a host."""

import json
import os
import shutil
import subprocess
from collections.abc import Mapping, Sequence
from typing import Any

from rpk.config.run import Run
from rpk.out.errors import ConfigError
from rpk.redpanda import running_service, service_unit
from rpk.system.python import module_command

USER_VARIABLE = "RPK_CHECK_START_AS"
"""Names the service's user. Unlike a flag, it leaves an earlier release with its plain dry run."""
CHECK_S = 90.0
CONFINED_S = 40.0
"""Shorter, to leave time for the check without the unit's restrictions."""


def check_as(run: Run, user: str, arguments: Sequence[str]) -> None:
    """Raise ConfigError if `user` cannot start the bundled broker with `arguments`. Warn if that stays unknown."""
    line = module_command("engine.node.start_check", *arguments)
    settings = running_service.loaded_settings()
    pid = int(settings.get("MainPID") or 0)
    observed = running_service.observe(pid) if pid else {}
    try:
        done = _run_confined(run, line, settings, observed) or subprocess.run(
            line,
            input=json.dumps(observed),
            cwd="/",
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
    if not _has_verdict(done):
        run.out.warning(f"cannot check the broker's start as the user {user}: {_cause(done)}")
    elif done.returncode:
        raise ConfigError(" ".join(done.stdout.splitlines()))
    else:
        for warning in done.stdout.splitlines():
            run.out.warning(warning)


def _run_confined(
    run: Run, line: Sequence[str], settings: Mapping[str, str], observed: Mapping[str, Any]
) -> subprocess.CompletedProcess[str] | None:
    """Run the check with the unit's restrictions. Return None if that gives no verdict."""
    if "ProtectSystem" not in settings or os.geteuid():
        return None  # systemd does not run the service, or would not take the request
    if not shutil.which("systemd-run"):
        if (
            settings["ProtectSystem"] == "strict"
            or settings.get("ReadOnlyPaths")
            or settings.get("InaccessiblePaths")
        ):
            run.out.warning(
                "the start check lacks the restrictions of the unit: systemd-run is not installed"
            )
        return None
    try:
        done = running_service.run_confined(
            line, settings, json.dumps({**observed, "is_confined": True}), CONFINED_S
        )
    except (OSError, subprocess.TimeoutExpired) as error:
        cause = str(error)
    else:
        if done.returncode == running_service.EXIT_NAMESPACE:
            raise ConfigError(
                f"systemd cannot set up the mounts of {service_unit.NAME}: status {done.returncode}/NAMESPACE",
                hint=f"check that each path in systemctl cat {service_unit.NAME} exists",
            )
        if _has_verdict(done):
            return done
        cause = _cause(done)
    run.out.warning(
        f"the start check lacks the restrictions of the unit, with which it failed to run: {cause}"
    )
    return None


def _has_verdict(done: subprocess.CompletedProcess[str]) -> bool:
    return not done.returncode or (done.returncode == ConfigError.exit_code and bool(done.stdout))


def _cause(done: subprocess.CompletedProcess[str]) -> str:
    return done.stderr.strip().rpartition("\n")[2] or f"exit status {done.returncode}"


def _identity(user: str) -> dict[str, Any]:
    """Return the arguments of `subprocess.run` for the credentials that systemd gives a service of this user."""
    import pwd

    from rpk.system import accounts

    account = pwd.getpwuid(int(user)) if user.isdecimal() else pwd.getpwnam(user)
    return {} if account.pw_uid == os.geteuid() else accounts.credentials(account)
