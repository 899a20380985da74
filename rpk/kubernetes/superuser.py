"""Keeps the superuser's password, and the operator's own login, equal to the release's auth Secret.

Changing a password needs the previous one, so the operator keeps the password in effect in the Secret `RELEASE-applied-password`.
"""

import base64
import logging
from collections.abc import Callable, Iterable
from contextlib import suppress

from lightkube import ApiError, Client
from lightkube.models.meta_v1 import ObjectMeta
from lightkube.resources.core_v1 import Secret
from lightkube.types import PatchType

from rpk.client.admin import AdminClient
from rpk.config.run import Run
from rpk.config.settings import MECHANISMS, Settings, Value
from rpk.kubernetes.passwords import NOT_PRUNED
from rpk.out.errors import AuthError, ConfigError, RpkError

logger = logging.getLogger(__name__)

KEY = "password"
PENDING_KEY = "pending"
"""The entry with a password that the operator began to set, and that may be in effect."""


def secret_data(client: Client, name: str) -> dict[str, bytes] | None:
    """Return the decoded entries of a Secret, or None if it does not exist."""
    try:
        data = client.get(Secret, name).data or {}
    except ApiError as error:
        if error.status.code != 404:
            raise
        return None
    return {key: base64.b64decode(value) for key, value in data.items()}


def sync_password(
    run: Run, client: Client, release: str, auth_secret: str, connect: Callable[[Settings], AdminClient]
) -> None:
    """Give the superuser the password in `auth_secret`, and make `run` log in with the password in effect.

    It can be interrupted at any point. Raises `RpkError` if the brokers reject the change.
    """
    recorded = secret_data(client, f"{release}-applied-password") or {}
    applied, pending = (recorded.get(key, b"").decode() for key in (KEY, PENDING_KEY))
    if applied and not pending:
        _log_in(run, applied)
    desired = (secret_data(client, auth_secret) or {}).get(KEY, b"").decode(errors="replace")
    if not desired:
        raise ConfigError(f"the Secret {auth_secret} is missing or has no {KEY}")
    if desired == applied and not pending:
        return
    user = run.settings.text("user")
    try:
        current = _password_in_effect(run, connect, (desired, pending, applied, run.settings.text("pass")))
        _log_in(run, current)
        if current != desired:
            # Saved first, so that the password in effect is known even if the auth Secret changes again.
            _record(client, release, {KEY: current, PENDING_KEY: desired})
            with connect(run.settings) as admin:
                admin.security.update_user(user, desired, MECHANISMS[0])
            _log_in(run, desired)
            logger.info("changed the password of %s to the one in the Secret %s", user, auth_secret)
    except RpkError as error:
        error.message = f"cannot set the password in the Secret {auth_secret}: {error.message}"
        raise
    _record(client, release, {KEY: desired, PENDING_KEY: ""})


def _password_in_effect(
    run: Run, connect: Callable[[Settings], AdminClient], candidates: Iterable[str]
) -> str:
    """Return the first candidate that the brokers accept. Raises `AuthError` if they reject all."""

    def verify(password: str) -> str:
        with connect(_with_password(run.settings, password)) as admin:
            admin.security.users()
        return password

    *earlier, last = dict.fromkeys(filter(None, candidates))
    for password in earlier:
        with suppress(AuthError):
            return verify(password)
    return verify(last)


def _record(client: Client, release: str, entries: dict[str, str]) -> None:
    name = f"{release}-applied-password"
    if secret_data(client, name) is None:
        labels = {"app.kubernetes.io/name": "rpk", "app.kubernetes.io/instance": release}
        client.create(
            Secret(metadata=ObjectMeta(name=name, labels=labels, annotations=NOT_PRUNED), stringData=entries)
        )
    else:
        client.patch(Secret, name, {"stringData": entries}, patch_type=PatchType.MERGE)


def _log_in(run: Run, password: str) -> None:
    if run.settings.text("pass") != password:
        run.settings = _with_password(run.settings, password)


def _with_password(settings: Settings, password: str) -> Settings:
    return Settings({**settings.values, "pass": Value(password, "the release's Secret")})
