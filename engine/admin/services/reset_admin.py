"""Resets an administrator's password from the broker's host, for when nobody can authenticate.

`rpk security reset-admin` writes a SCRAM credential, never the password, to a file in the data directory. The broker applies it through
the controller and deletes the file. This grants nothing new: write access to the data directory already controls the broker.
"""

import asyncio
import logging
import os
import stat
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING

from engine.base.nesting import parse_json
from engine.base.os_conditions import os_condition, report_os_error
from engine.base.tasks import BackgroundTask
from engine.config.list_edits import ListEdit
from engine.controller.decisions.commands import UserChange
from engine.controller.errors import ControllerError
from engine.security.login_policy import LoginPolicy
from engine.security.scram import HASHES, ITERATIONS, ITERATIONS_MAX, ScramCredential
from engine.security.superusers import SUPERUSERS
from engine.security.user_names import user_name_error
from engine.wire.error_codes import ErrorCode

if TYPE_CHECKING:
    from engine.controller.runtime import Controller

logger = logging.getLogger(__name__)

FILE = "reset_admin.json"
POLL_S = 2.0
BYTES_MAX = 4_096


class AdminReset:
    """Polls for the reset file. Loop thread only."""

    def __init__(self, controller: Controller, policy: LoginPolicy, directory: Path) -> None:
        """`directory` is the broker's data directory."""
        self._controller = controller
        self._policy = policy
        self._path = directory / FILE
        self._task = BackgroundTask(self._run, "administrator's reset")

    def start(self) -> None:
        self._task.start()

    async def stop(self) -> None:
        await self._task.stop()

    async def _run(self) -> None:
        while True:
            await asyncio.sleep(POLL_S)
            try:
                request = await asyncio.to_thread(read_request, self._path)
                if request is not None:
                    await self._reset(*request)
                    await asyncio.to_thread(self._path.unlink, missing_ok=True)
            except ValueError as error:
                logger.error("rejected and deleted the password reset request %s: %s", self._path, error)
                await asyncio.to_thread(_delete, self._path)
            except (ControllerError, OSError) as error:
                if isinstance(error, OSError) and os_condition(error) is not None:
                    report_os_error(error, "checking for a password reset request")
                else:
                    logger.warning("cannot apply the password reset request %s yet: %s", self._path, error)

    async def _reset(self, user: str, credential: ScramCredential) -> None:
        """Store the credential. Raises `ControllerError`, or ValueError if the change is rejected."""
        change = UserChange(user=user, credential=credential, only=True)
        is_first = not self._controller.users.by_name
        (outcome,) = await self._controller.alter_users([change])
        if outcome.error is not ErrorCode.NONE:
            raise ValueError(outcome.message or outcome.error.name)
        # Without superusers every user may change the cluster; adding one would start enforcing ACLs.
        superusers = self._policy.superusers
        if user not in superusers and (superusers or (is_first and self._policy.lacks_superuser)):
            await self._controller.set_cluster_config({}, edits=[ListEdit(name=SUPERUSERS, add=(user,))])
        logger.warning("reset the password of user %s, as requested by a file in the data directory", user)


def read_request(path: Path) -> tuple[str, ScramCredential] | None:
    """Return the user and credential in the file; None if it does not exist. Blocks.

    Raises OSError, or ValueError if the file is invalid or writable by anyone but the broker's user and root.
    """
    try:
        descriptor = os.open(path, os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK | os.O_CLOEXEC)
    except FileNotFoundError:
        return None
    with open(descriptor, "rb") as file:
        status = os.fstat(descriptor)
        if not stat.S_ISREG(status.st_mode) or status.st_uid not in {0, os.geteuid()}:
            raise ValueError("it must be a regular file owned by the broker's user or root")
        if status.st_mode & (stat.S_IWGRP | stat.S_IWOTH):
            raise ValueError("the file is writable by other users")
        data = file.read(BYTES_MAX)
    try:
        body = parse_json(data)
        user, iterations = body["user"], body["iterations"]
        credential = ScramCredential(
            mechanism=body["mechanism"],
            iterations=iterations,
            salt=bytes.fromhex(body["salt"]),
            stored_key=bytes.fromhex(body["stored_key"]),
            server_key=bytes.fromhex(body["server_key"]),
        )
        is_valid = credential.mechanism in HASHES and ITERATIONS <= iterations <= ITERATIONS_MAX
    except (KeyError, TypeError) as error:
        raise ValueError(f"the file is malformed: {error!r}") from error
    if not is_valid or not isinstance(user, str) or user_name_error(user) is not None:
        raise ValueError("the file contains no valid user and credential")
    return user, credential


def _delete(path: Path) -> None:
    with suppress(OSError):
        path.unlink(missing_ok=True)
