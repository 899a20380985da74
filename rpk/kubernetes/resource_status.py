"""Reconciles the Topic, User and Schema resources of one release, and writes their status."""

import logging
import threading
import time
from datetime import UTC, datetime
from functools import partial
from typing import Any
from weakref import WeakValueDictionary

from lightkube import ApiError, Client
from lightkube.generic_resource import create_namespaced_resource
from lightkube.types import PatchType

from rpk.client.users import Users
from rpk.config.run import Run
from rpk.declarative.written_secrets import WrittenSecrets
from rpk.kubernetes import documents, passwords, resources
from rpk.kubernetes.lanes import Lane, log_unexpected
from rpk.kubernetes.resources import Body, managed, object_name
from rpk.out.errors import NotFound, OperationFailed, RpkError, UsageError

logger = logging.getLogger(__name__)

GROUP, VERSION = "rpk.internal", "v1alpha1"
KINDS: dict[str, Any] = {
    kind: create_namespaced_resource(GROUP, VERSION, kind, plural)
    for kind, plural in resources.SECTIONS.items()
}
RESYNC_S, RETRY_S = 300.0, 10.0
LANE_THREADS = 3
_KEEPS_ACCESS = (
    "the user keeps its access if this resource is deleted: "
    "set deletionPolicy: Delete or the chart value operator.revokeDeletedUsers"
)


class Reconciler:
    """A one-way reconciler: resources change the cluster, never the reverse.

    Each kind has one lane for changed resources and one for retries and resyncs, so resources that keep timing
    out delay neither a change nor another kind.
    """

    def __init__(self, run: Run, client: Client, release: str, *, revoke_deleted_users: bool = False) -> None:
        self._run = run
        self._client = client
        self._release = release
        self._revoke_deleted_users = revoke_deleted_users
        self._written = WrittenSecrets()
        self._lanes = {kind: (Lane(LANE_THREADS), Lane(LANE_THREADS)) for kind in KINDS}
        self._owners: dict[str, dict[str, Body]] = {kind: {} for kind in KINDS}
        self._due_s: dict[str, dict[tuple[str, int], float]] = {kind: {} for kind in KINDS}
        self._object_locks: WeakValueDictionary[tuple[str, str], threading.Lock] = WeakValueDictionary()
        self._lock = threading.Lock()
        """The lock for `_due_s` and `_object_locks`."""

    def reconcile(self) -> None:
        """Queue the resources that changed, and those whose retry or resync is due."""
        for kind in KINDS:
            try:
                self._schedule(kind)
            except Exception:
                logger.exception("cannot list the %s resources", kind)

    def deletes_object(self, body: Body) -> bool:
        """Whether deleting the resource deletes its object."""
        is_revoked = self._revoke_deleted_users and body["kind"] == "User"
        return bool(is_revoked or body["spec"].get("deletionPolicy") == "Delete")

    def delete(self, body: Body) -> None:
        """Delete the object, unless it is protected, was never managed or has another resource. Raises RpkError."""
        kind, name = body["kind"], object_name(body)
        with self._object_lock(body):
            try:
                # An apply that held the lock may have added to the status.
                body = dict(self._client.get(KINDS[kind], body["metadata"]["name"]))
                if (
                    managed(body) is None
                    or resources.is_protected(self._run, body)
                    or name in map(object_name, self._claims(kind))
                ):
                    logger.warning(
                        "keeping %s %s: it does not belong to the deleted resource alone", kind, name
                    )
                    return
                resources.delete(self._run, body)
            except Exception as error:
                if _is_deleted(error):
                    return
                raise self._report(body, error) from error
        logger.info("deleted %s %s", kind, name)

    def on_deleted(self, body: Body) -> None:
        """Warn if a deleted User resource leaves its user behind."""
        if body["kind"] == "User" and managed(body) is not None and not self.deletes_object(body):
            logger.warning(
                "User %s was deleted, but the user %s keeps its password and ACLs; "
                "revoke them with rpk security user delete and rpk security acl delete",
                body["metadata"]["name"],
                object_name(body),
            )

    def _schedule(self, kind: str) -> None:
        claims, (changes, repeats) = self._claims(kind), self._lanes[kind]
        # An owner whose first apply is still in flight has nothing in its status yet, but stays the owner.
        previous = {each["metadata"]["uid"] for each in self._owners[kind].values()}
        owners: dict[str, Body] = {}
        for body in sorted(claims, key=lambda each: each["metadata"]["uid"] not in previous):
            owners.setdefault(object_name(body), body)
        self._owners[kind] = owners
        with self._lock:
            self._due_s[kind] = due_s = {key: self._due_s[kind].get(key, 0.0) for key in map(_key, claims)}
            for body in claims:
                key = _key(body)
                if due_s[key] > time.monotonic() or key in changes or key in repeats:
                    continue
                # A user that is created before its finalizer could escape revocation.
                finalizers = body["metadata"].get("finalizers", ())
                if (
                    kind == "User"
                    and self.deletes_object(body)
                    and finalizer(self._release) not in finalizers
                ):
                    continue
                is_repeat = due_s[key] or body.get("status", {}).get("observedGeneration") == key[1]
                (repeats if is_repeat else changes).submit(key, partial(self._attempt, body))

    def _object_lock(self, body: Body) -> threading.Lock:
        """Return the lock that prevents an apply from recreating an object that was just deleted."""
        with self._lock:
            return self._object_locks.setdefault((body["kind"], object_name(body)), threading.Lock())

    def _claims(self, kind: str) -> list[Body]:
        """Return the release's resources of one kind. Among those that name the same object, the owner comes first."""
        bodies = [
            {**each, "kind": kind}
            for each in self._client.list(KINDS[kind])
            if each["spec"]["cluster"] == self._release and "deletionTimestamp" not in each["metadata"]
        ]
        return sorted(bodies, key=lambda each: (managed(each) is None, each["metadata"]["creationTimestamp"]))

    def _attempt(self, listed: Body) -> None:
        delay_s, lock = RETRY_S, self._object_lock(listed)
        try:
            with lock:
                body = dict(self._client.get(KINDS[listed["kind"]], listed["metadata"]["name"]))
                if _key(body) == _key(listed) and "deletionTimestamp" not in body["metadata"]:
                    try:
                        self._apply(body)
                        delay_s = RESYNC_S
                    except Exception as error:  # noqa: BLE001 - every failure belongs in the status
                        self._report(body, error)
        except ApiError as error:
            if not _is_deleted(error):
                raise
        finally:
            with self._lock:
                self._due_s[listed["kind"]][_key(listed)] = time.monotonic() + delay_s

    def _apply(self, body: Body) -> None:
        resources.check_name(self._run, body)
        owner = self._owners[body["kind"]].get(object_name(body), body)
        if owner["metadata"]["uid"] != body["metadata"]["uid"]:
            raise UsageError(
                f"{object_name(body)} is managed by the resource {owner['metadata']['name']}",
                hint="delete one of the two",
                name="CONFLICT",
            )
        is_user = body["kind"] == "User"
        password = self._password(body) if is_user else ""
        warnings = resources.apply(
            self._run, body, password, lambda now: self._set_status(body, managed=now), self._written
        )
        if is_user and not self.deletes_object(body):
            warnings.append(_KEEPS_ACCESS)
        self._set_ready(body, "True", "APPLIED", "; ".join(warnings))

    def _password(self, body: Body) -> str:
        reported = body.get("status", {}).get("passwordSecret")
        if named := body["spec"].get("passwordSecret"):
            if reported:
                self._set_status(body, passwordSecret=None)
            return passwords.read_secret(self._client, named["name"], named["key"])
        name, user = passwords.generated_name(self._release, body["metadata"]["name"]), object_name(body)
        try:
            password = passwords.read_secret(self._client, name, passwords.KEY)
        except NotFound as error:
            # A new password would lock out the clients that use the current one.
            if reported or user in Users(self._run).mechanisms():
                raise UsageError(
                    f"the user {user} already has a password, and the Secret {name} does not exist",
                    hint=f"create that Secret with the key {passwords.KEY}, or set passwordSecret",
                ) from error
            password = passwords.generate(self._client, name, self._release, user)
        if not reported:
            self._set_status(body, passwordSecret={"name": name, "key": passwords.KEY})
        return password

    def _report(self, body: Body, error: Exception) -> RpkError:
        if isinstance(error, ApiError):
            error = OperationFailed("the API server rejected a request", cause=error.status.message)
        elif not isinstance(error, RpkError):
            log_unexpected(f"{body['kind']} {body['metadata']['name']}", error)
        reported = documents.as_rpk_error(error)
        self._set_ready(body, "False", reported.name, documents.describe(reported))
        return reported

    def _set_ready(self, body: Body, status: str, reason: str, message: str) -> None:
        old: Body = next(iter(body.get("status", {}).get("conditions", ())), {})
        now = datetime.now(UTC).strftime("%Y-%m-%dT%H:%M:%SZ")
        condition = {
            "type": "Ready",
            "status": status,
            "reason": reason,
            "message": message[: documents.MESSAGE_CHARS_MAX],
            "observedGeneration": body["metadata"]["generation"],
            "lastTransitionTime": old["lastTransitionTime"] if old.get("status") == status else now,
        }
        if condition != old:
            logger.info("%s %s: %s %s", body["kind"], body["metadata"]["name"], reason, condition["message"])
            self._set_status(body, conditions=[condition], observedGeneration=body["metadata"]["generation"])

    def _set_status(self, body: Body, **fields: object) -> None:
        # Merge patches that change nothing are not stored, and cause no event.
        self._client.patch(
            KINDS[body["kind"]].Status,
            body["metadata"]["name"],
            {"status": fields},
            patch_type=PatchType.MERGE,
        )


def finalizer(release: str) -> str:
    """Return the release's finalizer. An operator removes its own from resources that it does not select."""
    return f"{GROUP}/{release}"


def _key(body: Body) -> tuple[str, int]:
    return body["metadata"]["uid"], body["metadata"]["generation"]


def _is_deleted(error: Exception) -> bool:
    return isinstance(error, ApiError) and error.status.code == 404
