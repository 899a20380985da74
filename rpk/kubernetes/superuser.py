"""Keeps the superuser's password, and the operator's own login, equal to the release's auth Secret.

Changing a password needs the previous one, so the operator keeps the password in effect in the Secret `RELEASE-applied-password`.
"""

import base64
import logging
from collections.abc import Callable

from lightkube import ApiError, Client
from lightkube.models.meta_v1 import ObjectMeta
from lightkube.resources.core_v1 import Secret
from lightkube.types import PatchType

from rpk.client.admin import AdminClient
from rpk.config.run import Run
from rpk.config.settings import MECHANISMS, Settings, Value
from rpk.out.errors import AuthError, ConfigError, RpkError

logger = logging.getLogger(__name__)

KEY = "password"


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
    record = f"{release}-applied-password"
    recorded = secret_data(client, record)
    applied = (recorded or {}).get(KEY, b"").decode()
    if applied:
        _log_in(run, applied)
    desired = (secret_data(client, auth_secret) or {}).get(KEY, b"").decode(errors="replace")
    if not desired:
        raise ConfigError(f"the Secret {auth_secret} is missing or has no {KEY}")
    if desired == applied:
        return
    user = run.settings.text("user")
    try:
        with connect(_with_password(run.settings, desired)) as admin:
            admin.security.users()
    except AuthError:
        try:
            with connect(run.settings) as admin:
                admin.security.update_user(user, desired, MECHANISMS[0])
        except RpkError as error:
            error.message = f"cannot set the password in the Secret {auth_secret}: {error.message}"
            raise
        logger.info("changed the password of %s to the one in the Secret %s", user, auth_secret)
    _log_in(run, desired)
    if recorded is None:
        labels = {"app.kubernetes.io/name": "rpk", "app.kubernetes.io/instance": release}
        client.create(Secret(metadata=ObjectMeta(name=record, labels=labels), stringData={KEY: desired}))
    else:
        client.patch(Secret, record, {"stringData": {KEY: desired}}, patch_type=PatchType.MERGE)


def _log_in(run: Run, password: str) -> None:
    if run.settings.text("pass") != password:
        run.settings = _with_password(run.settings, password)


def _with_password(settings: Settings, password: str) -> Settings:
    return Settings({**settings.values, "pass": Value(password, "the release's Secret")})
