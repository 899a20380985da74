"""Reads Secrets, and generates those of User resources that name none."""

import base64
import hashlib
import secrets

from lightkube import ApiError, Client
from lightkube.models.meta_v1 import ObjectMeta
from lightkube.resources.core_v1 import Secret

from rpk.out.errors import NotFound, OperationFailed, UsageError

NOT_PRUNED = {
    "argocd.argoproj.io/sync-options": "Prune=false",
    "argocd.argoproj.io/compare-options": "IgnoreExtraneous",
}
"""Argo CD would otherwise delete a Secret that has the release's label but is not in its manifests."""
KEY = "password"
_NAME_CHARS_MAX = 253


def read_secret(client: Client, name: str, key: str) -> str:
    """Return one entry without its last line break. Raises NotFound if the Secret is missing, or UsageError."""
    try:
        data = client.get(Secret, name).data or {}
        text = base64.b64decode(data.get(key, "")).decode().removesuffix("\n")
    except ApiError as error:
        kind = NotFound if error.status.code == 404 else UsageError
        raise kind(f"cannot read the Secret {name}", cause=error.status.message, name="USAGE") from error
    except UnicodeDecodeError:
        text = ""
    if not text:
        raise UsageError(f"the Secret {name} has no text under the key {key}")
    return text


def generated_name(release: str, resource: str) -> str:
    """Return the name of a User resource's generated Secret."""
    name = f"{release}-user-{resource}"
    if len(name) <= _NAME_CHARS_MAX:
        return name
    return name[: _NAME_CHARS_MAX - 16] + hashlib.sha256(name.encode()).hexdigest()[:16]


def generate(client: Client, name: str, release: str, user: str) -> str:
    """Create a Secret with a random password, and return the password. Raises RpkError, also if the Secret exists.

    The Secret has no owner reference, because the user may outlive its resource.
    """
    password = secrets.token_hex(24)
    labels = {"app.kubernetes.io/instance": release, "app.kubernetes.io/managed-by": "rpk-operator"}
    try:
        client.create(
            Secret(
                metadata=ObjectMeta(name=name, labels=labels, annotations=NOT_PRUNED),
                stringData={"username": user, KEY: password},
            )
        )
    except ApiError as error:
        raise OperationFailed(f"cannot create the Secret {name}", cause=error.status.message) from error
    return password
