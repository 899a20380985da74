"""SCRAM users: the Admin API's operations, and the bootstrap user of a new cluster (RP_BOOTSTRAP_USER).

A password is salted in a thread and then discarded: the controller stores only the SCRAM credential.
"""

import asyncio
import os
import secrets
from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, NamedTuple

from engine.admin.services.state import TIMEOUT_MS
from engine.base.errors import ChangeRefused
from engine.config.errors import ConfigError
from engine.config.list_edits import ListEdit
from engine.config.property import PropertyValue
from engine.controller.decisions.commands import UserChange
from engine.controller.errors import CommandRefused
from engine.security.errors import LoginFailed
from engine.security.login_policy import LoginPolicy
from engine.security.scram import (
    HASHES,
    ITERATIONS,
    SALT_BYTES,
    ScramCredential,
    derive_credential,
    password_matches,
    salted_password,
)
from engine.security.superusers import SUPERUSERS
from engine.security.tokens import TOKEN_BYTES_MAX
from engine.security.user_names import user_name_error
from engine.wire.error_codes import ErrorCode

if TYPE_CHECKING:
    from engine.controller.runtime import Controller
    from engine.security.passwords import PasswordCache
    from engine.security.token_checks import TokenChecks, TokenUser

BOOTSTRAP_USER_VARIABLE = "RP_BOOTSTRAP_USER"
PASSWORD_CHARS_MAX = 1024


class NewUser(NamedTuple):
    """A user to create."""

    name: str
    password: str
    mechanism: str


def bootstrap_user(environment: Mapping[str, str] = os.environ) -> NewUser | None:
    """Parse ``RP_BOOTSTRAP_USER=name:password[:mechanism]``; the password may contain colons. Raises `ConfigError`."""
    text = environment.get(BOOTSTRAP_USER_VARIABLE, "")
    if not text:
        return None
    name, _, rest = text.partition(":")
    password, _, last = rest.rpartition(":")
    mechanism = last.upper().replace("_", "-")
    if not mechanism.startswith("SCRAM-SHA-"):
        password, mechanism = rest, "SCRAM-SHA-256"
    elif mechanism not in HASHES:  # taken as part of the password, it would lock everybody out
        raise ConfigError(
            "environment",
            BOOTSTRAP_USER_VARIABLE,
            "has an unknown mechanism",
            f"use one of {', '.join(HASHES)}",
        )
    problem = user_name_error(name) or password_error(password)
    if problem is not None:
        raise ConfigError(
            "environment",
            BOOTSTRAP_USER_VARIABLE,
            problem,
            "use name:password, or name:password:SCRAM-SHA-512",
        )
    return NewUser(name, password, mechanism)


def password_error(password: str) -> str | None:
    """Return why a password is invalid, or None."""
    if not password:
        return "a user needs a password"
    if len(password) > PASSWORD_CHARS_MAX:
        return f"the password is longer than {PASSWORD_CHARS_MAX} characters"
    if not password.isprintable():
        return "the password contains unprintable characters"
    if password != password.strip():
        return "the password begins or ends with a space, which some clients strip"
    return None


async def credential(mechanism: str, password: str) -> ScramCredential:
    """Derive the stored credential from a new password."""
    salt = secrets.token_bytes(SALT_BYTES)
    salted = await asyncio.to_thread(salted_password, mechanism, password, salt, ITERATIONS)
    return derive_credential(mechanism, salted, salt, ITERATIONS)


def with_first_superuser(
    properties: Mapping[str, PropertyValue], user: NewUser | None, kafka_methods: Sequence[str | None]
) -> Mapping[str, PropertyValue]:
    """Return a new cluster's properties with the bootstrap user as its superuser, if it needs one."""
    if user is None or not LoginPolicy(properties, kafka_methods).lacks_superuser:
        return properties
    return {**properties, SUPERUSERS: [user.name]}


async def create_bootstrap_user(controller: Controller, user: NewUser | None) -> None:
    """Create the bootstrap user of a new cluster, if there is one. Raises `ControllerError`."""
    if user is None or controller.users.by_name:
        return
    change = UserChange(user=user.name, credential=await credential(user.mechanism, user.password))
    (outcome,) = await controller.alter_users([change])
    if outcome.error is not ErrorCode.NONE:
        raise CommandRefused(f"{BOOTSTRAP_USER_VARIABLE}: {outcome.message}")


class UserService:
    """Authenticates and changes users. Changes raise `ChangeRefused` or `ControllerError`."""

    def __init__(
        self, controller: Controller, passwords: PasswordCache, tokens: TokenChecks, policy: LoginPolicy
    ) -> None:
        self._policy = policy
        self._controller = controller
        self._passwords = passwords
        self._tokens = tokens

    def names(self) -> Sequence[str]:
        """List the user names in order."""
        return sorted(self._controller.users.by_name)

    def exists(self, name: str) -> bool:
        return name in self._controller.users.by_name

    async def has_password(self, name: str, password: str, address: str) -> bool:
        """Verify a password sent from the client `address`. Raises `LoginPostponed`."""
        return await self._passwords.verify_password(name, password, address)

    async def authenticate_token(self, token: str) -> str:
        """Return the user of an OpenID Connect token. Raises `LoginFailed`, `LoginPostponed`."""
        return (await self.check_token(token)).user

    async def check_token(self, token: str) -> TokenUser:
        """Return a token's user and expiry. Raises `LoginFailed`, `LoginPostponed`."""
        if len(token) > TOKEN_BYTES_MAX:
            raise LoginFailed(f"the token has more than {TOKEN_BYTES_MAX} bytes")
        return await self._tokens.check(token)

    async def create(self, name: str, password: str, mechanism: str) -> None:
        """Create a user, unless it exists with this password. Where logins are required, the first is the superuser."""
        self._check(password, mechanism)
        if await self._matching(name, password, mechanism):
            return
        new_credential = await credential(mechanism, password)
        if self._policy.lacks_superuser and not self._controller.users.by_name and not user_name_error(name):
            # Named first, so that a failure between the two changes leaves no user with unlimited access.
            await self._controller.set_cluster_config({}, edits=[ListEdit(name=SUPERUSERS, add=(name,))])
        await self._alter(UserChange(user=name, credential=new_credential, exists=False))

    async def update(self, name: str, password: str, mechanism: str) -> None:
        """Replace all of a user's credentials. An unchanged password keeps its credential, and so its sessions."""
        self._check(password, mechanism)
        new_credential = await self._matching(name, password, mechanism) or await credential(
            mechanism, password
        )
        await self._alter(UserChange(user=name, credential=new_credential, exists=True, only=True))

    async def delete(self, name: str) -> None:
        """Delete the user if it exists, with its roles and superuser status."""
        # The controller cannot check this where only a listener requires logins.
        if self._policy.admin and set(filter(self.exists, self._policy.superusers)) == {name}:
            raise ChangeRefused(400, f"{name} is the last superuser: name another user in {SUPERUSERS} first")
        if self.exists(name):
            await self._alter(UserChange(user=name))

    async def _matching(self, name: str, password: str, mechanism: str) -> ScramCredential | None:
        existing = self._controller.users.credential(name, mechanism)
        matches = existing is not None and await asyncio.to_thread(password_matches, existing, password)
        return existing if matches else None

    @staticmethod
    def _check(password: str, mechanism: str) -> None:
        problem = password_error(password)
        if mechanism not in HASHES:
            problem = f"the algorithm must be one of {', '.join(HASHES)}"
        if problem is not None:
            raise ChangeRefused(400, problem)

    async def _alter(self, change: UserChange) -> None:
        (outcome,) = await self._controller.alter_users([change], timeout_ms=TIMEOUT_MS)
        if outcome.error is ErrorCode.DUPLICATE_RESOURCE and change.exists is False:
            # Redpanda's text: its Helm chart looks for it, and then updates the user instead.
            raise ChangeRefused(
                400, f"Creating user: User already exists ({outcome.message})", "ALREADY_EXISTS"
            )
        if outcome.error is not ErrorCode.NONE:
            status = 404 if outcome.error is ErrorCode.RESOURCE_NOT_FOUND else 400
            raise ChangeRefused(status, outcome.message or outcome.error.name)
