"""Refuses a plan after which its caller could not log in, or could no longer manage ACLs. Pure."""

from collections.abc import Iterator, Mapping, Sequence
from typing import Any, NamedTuple

from engine.security.acls import CLUSTER_NAME, AclIndex, Operation, Resource, are_enforced
from engine.security.login_policy import LoginPolicy
from engine.security.roles import role_principal
from rpk.client.kafka.acls import Acl
from rpk.declarative.state import Observed
from rpk.declarative.steps import ACCESS_PROPERTIES, CREATE, DELETE, RESET, UPDATE, Refusal, Step
from rpk.security.access import Access, AccessRequest
from rpk.security.acl_questions import engine_acl

_ALTER_CLUSTER = AccessRequest(operation=Operation.ALTER, resource_type=Resource.CLUSTER, name=CLUSTER_NAME)
_HINT = "keep that access in the file, or apply it as another administrator"


class Caller(NamedTuple):
    """The identity that applies the plan. `principal` is None if only the brokers know it, as with
    certificates and Kerberos.
    """

    principal: str | None
    host: str
    mechanism: str = ""
    open_without_acls: bool = False
    """Whether a resource without ACLs is open to everyone, as Apache Kafka can be configured."""
    may_have_any_role: bool = False
    """Whether role memberships could not be read, so that the caller might have any role."""


class _Permissions(NamedTuple):
    properties: Mapping[str, Any]
    roles: Mapping[str, frozenset[str]]
    acls: frozenset[Acl]
    """The ACLs on the cluster resource."""

    @property
    def superusers(self) -> frozenset[str]:
        return frozenset(
            f"User:{str(name).removeprefix('User:')}" for name in self.properties.get("superusers") or ()
        )

    def can_manage(self, principal: str, caller: Caller) -> bool:
        switch, sasl = (
            self.properties.get("kafka_enable_authorization"),
            bool(self.properties.get("enable_sasl")),
        )
        if self.properties and not are_enforced(switch=switch, sasl=sasl, superusers=self.superusers):
            return True
        if principal in self.superusers or (caller.open_without_acls and not self.acls):
            return True
        index = AclIndex()
        for acl in self.acls:
            index.add(engine_acl(acl))
        roles = {role_principal(name): members for name, members in self.roles.items()}
        return Access(index=index, roles=roles).verdict(principal, caller.host, _ALTER_CLUSTER).allowed


def affects_access(step: Step) -> bool:
    """Whether a step could lock someone out."""
    if step.kind == "acls":
        return bool(step.key.resource_type == "cluster")
    return step.kind in ("users", "roles") or (step.kind == "properties" and step.key in ACCESS_PROPERTIES)


def lockouts(steps: Sequence[Step], observed: Observed, caller: Caller) -> Iterator[Refusal]:
    """Yield a refusal if the plan locks the caller out. Every phase is checked, so that an interrupted apply
    can be resumed.
    """
    acls = frozenset(acl for acl in observed.acls if acl.resource_type == "cluster")
    before = permissions = _Permissions(observed.effective, observed.roles, acls)
    # An unknown caller could be any principal that currently has the permission.
    everyone = {"User:", *before.superusers, *(acl.principal or "" for acl in acls)}.union(
        *before.roles.values()
    )
    roles = [each for each in everyone if caller.may_have_any_role and each.startswith(role_principal(""))]
    candidates = [caller.principal, *roles] if caller.principal else sorted(everyone)
    callers = [each for each in candidates if before.can_manage(each, caller)]
    relevant = [step for step in steps if affects_access(step)]
    for at, step in enumerate(relevant):
        permissions = _after(permissions, step)
        problem = _login_problem(step, caller)
        if not problem and (at + 1 == len(relevant) or relevant[at + 1].phase != step.phase):
            problem = _permission_problem(before, permissions, callers, caller)
        if problem:
            yield Refusal(step.kind, step.key, f"this would lock you out: {problem}", _HINT)
            return


def _after(permissions: _Permissions, step: Step) -> _Permissions:
    if step.kind == "properties":
        return permissions._replace(properties={**permissions.properties, step.key: step.payload})
    if step.kind == "acls":
        return permissions._replace(
            acls=permissions.acls | {step.key} if step.action == CREATE else permissions.acls - {step.key}
        )
    if step.kind == "roles":
        members, changed = permissions.roles.get(step.key, frozenset()), frozenset(step.payload or ())
        members = {DELETE: frozenset[str](), RESET: members - changed}.get(step.action, members | changed)
        return permissions._replace(roles={**permissions.roles, step.key: members})
    return permissions


def _login_problem(step: Step, caller: Caller) -> str:
    has_password = caller.mechanism.startswith(("SCRAM", "PLAIN"))
    if (
        step.kind == "users"
        and has_password
        and caller.principal == f"User:{step.key}"
        and step.action != CREATE
    ):
        return f"it {'changes the password of' if step.action == UPDATE else 'deletes'} your own user, {step.key}"
    if step.kind != "properties":
        return ""
    if step.key == "sasl_mechanisms" and caller.mechanism:
        offered = ["SCRAM"] if step.action == DELETE else step.payload or ()
        return "" if caller.mechanism.partition("-")[0] in offered else f"it disables {caller.mechanism}"
    if step.key == "http_authentication" and caller.mechanism:
        method, offered = (
            "BASIC" if has_password else "OIDC",
            ["BASIC"] if step.action == DELETE else step.payload or (),
        )
        return "" if method in offered else f"it disables {method} logins to the Admin API"
    if step.key in ("enable_sasl", "admin_api_require_auth") and step.payload and not caller.mechanism:
        return f"{step.key} requires a login, and you are connected without one"
    return ""


def _permission_problem(
    before: _Permissions, after: _Permissions, callers: Sequence[str], caller: Caller
) -> str:
    def can_use_admin_api(permissions: _Permissions, principal: str) -> bool:
        policy = LoginPolicy(permissions.properties)
        return policy.lacks_superuser or not policy.admin or principal in permissions.superusers

    for principal in callers:
        subject = principal if principal == caller.principal else f"{principal}, which may be you,"
        if not after.can_manage(principal, caller):
            return f"{subject} would lose the right to alter the cluster"
        if can_use_admin_api(before, principal) and not can_use_admin_api(after, principal):
            return f"the Admin API would require a superuser, and {subject} would not be one"
    return ""
