"""Authorization for the registry: the Kafka API's users, with ACLs on subjects, on the registry or on topics.

A matching subject or registry ACL decides; operations have the same meaning as in Redpanda. Otherwise topic
ACLs apply, unless `schema_registry_enable_authorization` is set: the subject ``orders-value`` belongs to the
topic `orders`, and permission to describe, write or delete the topic allows reading, registering or deleting
its schemas. A subject without a topic is treated as a topic of the same name. Permissions on the topic
`_schemas` apply to all subjects, and changing global settings requires ALTER on the cluster.
"""

from collections.abc import Iterable
from typing import Protocol

from starlette.types import Scope

from engine.http.audited import USER
from engine.http.credentials import credentials
from engine.http.fence import Freshness
from engine.http.login import LoginRefused, LoginRules, authenticate_request, client_host
from engine.registry import conditions
from engine.registry.errors import RegistryError
from engine.registry.model import Schema, Version, topic_of
from engine.registry.table import Table
from engine.security.acls import CLUSTER_NAME, REGISTRY_NAME, Operation, RegistryResource, Resource

CALLER = "registry.caller"
"""Scope key of the request's `Caller`."""
CONFIRM_CALLER = "registry.confirm_caller"
"""Scope key of `confirm_caller`, which then takes only the scope."""
ALL_SUBJECTS = "_schemas"
REFERRERS_MAX = 1_000
"""Maximum number of referring versions that an authorization check visits."""
_ON_TOPIC = {
    Operation.READ: Operation.DESCRIBE,
    Operation.DESCRIBE: Operation.DESCRIBE,
    Operation.DESCRIBE_CONFIGS: Operation.DESCRIBE,
    Operation.WRITE: Operation.WRITE,
    Operation.ALTER_CONFIGS: Operation.WRITE,
    Operation.DELETE: Operation.DELETE,
}
"""Operation on a subject → the operation on its topic that grants it."""


class ClientAcls(Protocol):
    """The ACLs as they apply to one client."""

    @property
    def strict(self) -> bool:
        """Whether only ACLs on subjects and on the registry grant access to them."""
        ...

    def allows(self, operation: Operation, resource: Resource | RegistryResource, name: str) -> bool | None:
        """Return whether the operation is allowed; None if no ACL matches. Always True if the client bypasses ACLs."""
        ...


class RegistryAuthRules(LoginRules, Protocol):
    """The broker's authentication settings and ACLs."""

    def acls_of(self, user: str | None, host: str) -> ClientAcls:
        """Return a client's ACLs, for use during one request."""
        ...


class Caller:
    """The sender of a request, and its permissions. The `check` methods raise `RegistryError` 403."""

    def __init__(
        self, auth: RegistryAuthRules, user: str | None, host: str, acls: ClientAcls | None = None
    ) -> None:
        self._acls = acls or auth.acls_of(user, host)
        self._user = user
        self._host = host

    def _on_subject(self, operation: Operation, subject: str) -> bool | None:
        return self._acls.allows(operation, RegistryResource.SUBJECT, subject)

    def _on_registry(self, operation: Operation) -> bool | None:
        return self._acls.allows(operation, RegistryResource.REGISTRY, REGISTRY_NAME)

    def may(self, operation: Operation, subject: str) -> bool:
        """Return whether the client may perform the operation on the subject."""
        allowed = self._on_subject(operation, subject)
        if allowed is not None or self._acls.strict:
            return bool(allowed)
        return any(
            self._acls.allows(_ON_TOPIC[operation], Resource.TOPIC, topic)
            for topic in (topic_of(subject), ALL_SUBJECTS)
        )

    def check(self, operation: Operation, subject: str) -> None:
        if self.may(operation, subject):
            return
        if self._acls.strict or self._on_subject(operation, subject) is False:
            raise self._forbidden(operation, f"the subject {subject}")
        raise self._forbidden(
            _ON_TOPIC[operation], f"the topic {topic_of(subject)}, to which the subject {subject} belongs"
        )

    def check_cluster(self, operation: Operation) -> None:
        if not self._acls.allows(operation, Resource.CLUSTER, CLUSTER_NAME):
            raise self._forbidden(operation, "the cluster")

    def check_global_read(self, operation: Operation) -> None:
        """Require permission to read registry-wide data, which every client has by default."""
        allowed = self._on_registry(operation)
        if allowed is False or (allowed is None and self._acls.strict):
            raise self._forbidden(operation, "the registry")

    def check_admin(self, operation: Operation, subject: str | None) -> None:
        """Require permission for a change that topic ACLs never grant; `subject` is None for the whole registry."""
        allowed = self._on_registry(operation) if subject is None else self._on_subject(operation, subject)
        if allowed is None and not self._acls.strict:
            self.check_cluster(Operation.ALTER)
        elif not allowed:
            raise self._forbidden(operation, "the registry" if subject is None else f"the subject {subject}")

    def may_access(
        self, table: Table, versions: Iterable[Version], operation: Operation = Operation.READ
    ) -> bool:
        """Return whether the client may access one of the versions, directly or through a schema that
        references it.

        References are not followed from a subject that is explicitly denied.
        """
        seen: set[tuple[str, int]] = set()
        pending = list(versions)
        while pending and len(seen) < REFERRERS_MAX:
            version = pending.pop()
            key = (version.subject, version.version)
            if key not in seen:
                seen.add(key)
                if self.may(operation, version.subject):
                    return True
                if self._on_subject(operation, version.subject) is None:
                    pending += table.referrers(*key)
        return False

    def may_access_subject(self, table: Table, subject: str, operation: Operation) -> bool:
        """Return whether the client may access the subject, directly or through a schema that references it."""
        return self.may(operation, subject) or self.may_access(table, table.versions(subject), operation)

    def check_access(self, table: Table, subject: str, operation: Operation = Operation.READ) -> None:
        """Require access to the subject, directly or through a schema that references it."""
        if not self.may_access_subject(table, subject, operation):
            self.check(operation, subject)

    def check_schema_access(
        self, table: Table, versions: Iterable[Version], operation: Operation = Operation.READ
    ) -> None:
        """Require access to a schema requested by id. The error names no subject, because ids are easy to enumerate."""
        if not self.may_access(table, versions, operation):
            needed = "an ACL on one of its subjects"
            if not self._acls.strict:
                needed += ", or permission to describe that subject's topic"
            raise self._forbidden(operation, f"this schema, which requires {needed}")

    def check_references(self, table: Table, schema: Schema) -> None:
        """Require that no referenced subject is denied, for responses that include the referenced schemas."""
        seen: set[tuple[str, int]] = set()
        pending = list(schema.references)
        while pending:
            _, subject, number = pending.pop()
            version = table.subjects.get(subject, {}).get(number)
            if version is not None and (subject, number) not in seen:
                seen.add((subject, number))
                if self._on_subject(Operation.READ, subject) is False:
                    raise self._forbidden(Operation.READ, f"the subject {subject}")
                pending += version.schema.references

    def listable(self, table: Table, versions: list[Version]) -> list[Version]:
        """Filter the versions of one id to those the client may list. Requires DESCRIBE on one, or on the registry."""
        allowed = self._on_registry(Operation.DESCRIBE)
        if allowed is False:
            raise self._forbidden(Operation.DESCRIBE, "the registry")
        if not allowed:
            self.check_schema_access(table, versions, Operation.DESCRIBE)
        if not allowed and self._acls.strict:
            return [each for each in versions if self.may_access(table, [each], Operation.DESCRIBE)]
        return [each for each in versions if self._on_subject(Operation.DESCRIBE, each.subject) is not False]

    def describes_registry(self) -> bool:
        """Return whether the client may describe the registry, by an ACL or because it bypasses ACLs."""
        return bool(self._on_registry(Operation.DESCRIBE))

    @property
    def user(self) -> str | None:
        return self._user

    @property
    def name(self) -> str:
        """The user, or the address of an unauthenticated client."""
        return self._user or self._host

    def _forbidden(self, operation: Operation, target: str) -> RegistryError:
        principal = "an unauthenticated client" if self._user is None else f"User:{self._user}"
        return RegistryError(
            403, f"{principal} may not {operation.name.lower()} {target} (from {self._host})"
        )


async def caller(auth: RegistryAuthRules, scope: Scope, freshness: Freshness | None = None) -> Caller:
    """Authenticate a request. Raises `RegistryError` on failure; with `freshness`, only after catching up."""
    try:
        return Caller(auth, await authenticate_request(auth, scope), client_host(scope))
    except LoginRefused as refusal:
        if refusal.status == 401 and freshness is not None:
            async with freshness.authorizing():
                return await caller(auth, scope)
        # A request without credentials is how clients, such as the console, learn that they must log in.
        if refusal.status == 401 and credentials(scope, tokens=True) is not None:
            conditions.LOGIN_FAILED.report(client_host(scope), refusal.reason, fix=refusal.fix)
        raise RegistryError(refusal.status, refusal.message) from None


async def confirm_caller(auth: RegistryAuthRules, freshness: Freshness, scope: Scope) -> None:
    """Catch up with the controller log, and authenticate the request again. Raises `RegistryError`."""
    async with freshness.authorizing():
        if freshness.has_outdated_access:
            raise RegistryError(503, "this broker's permissions are outdated: send the request again")
        confirmed = await caller(auth, scope)
        scope[CALLER], scope[USER] = confirmed, confirmed.user


def caller_of(scope: Scope) -> Caller:
    request_caller: Caller = scope[CALLER]
    return request_caller
