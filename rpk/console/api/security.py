"""Users and ACLs."""

import shlex
from collections.abc import Sequence
from contextlib import suppress
from typing import Annotated, Literal, TypedDict

import msgspec

from engine.security.acl_validity import acl_error
from engine.security.acls import normalize_acl_host
from engine.security.login_policy import UNENFORCED_DENY, LoginPolicy
from engine.security.user_names import user_name_error
from rpk.client import admin
from rpk.client.kafka import client as kafka
from rpk.client.kafka.acls import EVERY_ACL, Acl
from rpk.client.kafka.errors import flag_value
from rpk.client.kafka.permissions import require_cluster_permission
from rpk.client.registry_acls import REGISTRY, SUBJECT, is_registry_acl
from rpk.client.users import Users
from rpk.config.passwords import new_password
from rpk.console.api.overview import probe_registry
from rpk.console.call import POLL_S, Call, Json, Name, Params, Plan, Step, pluralize
from rpk.declarative.acl_checks import may_be_apache_kafka
from rpk.out.errors import (
    AuthError,
    ConfigError,
    NotFound,
    OperationFailed,
    RpkError,
    TransientError,
    UsageError,
    result_or_raise,
)
from rpk.security.acl_explanation import explanation
from rpk.security.acl_questions import engine_acl
from rpk.security.acl_selection import label, principal_text
from rpk.security.acl_subsystems import Subsystems

_RESOURCE_FLAGS = {
    "topic": "--topic",
    "group": "--group",
    "transactional_id": "--transactional-id",
    SUBJECT: "--registry-subject",
}
_SINGLETON_FLAGS = {"cluster": "--cluster", REGISTRY: "--registry-global"}
Operation = Literal[
    "all", "read", "write", "create", "delete", "alter", "describe", "cluster_action", "describe_configs",
    "alter_configs", "idempotent_write",
]  # fmt: skip


class UserParams(Params, frozen=True):
    user: Name


class NewUserParams(UserParams, frozen=True):
    """A user to create. If `password` is empty, one is generated."""

    mechanism: Literal["SCRAM-SHA-256", "SCRAM-SHA-512"]
    password: str = ""


class NewAclsParams(Params, frozen=True):
    """ACLs to create, one per operation."""

    principal: Name
    permission: Literal["allow", "deny"]
    operations: Annotated[list[Operation], msgspec.Meta(max_length=20)]
    resource_type: Literal["topic", "group", "transactional_id", "cluster"]
    resource_name: str
    pattern: Literal["literal", "prefixed"]
    host: Name = "*"


class AclParams(Params, frozen=True):
    """The fields of an existing ACL, in the order of `Acl`."""

    acl: list[str]


class ExplainParams(Params, frozen=True):
    """The arguments of `rpk security acl explain`."""

    principal: Name
    operation: Name
    resource: Name
    host: str = ""


class UserList(TypedDict):
    users: list[str]


class AclRow(TypedDict):
    resource_type: str
    resource_name: str | None
    pattern: str
    principal: str
    host: str
    operation: str
    permission: str


class AclList(TypedDict):
    acls: list[AclRow]
    warnings: list[str]


class NearMiss(TypedDict):
    """An ACL that does not apply to a request, with the difference in `why`."""

    principal: str
    operation: str
    resource_type: str
    resource_name: str
    why: str


class Explanation(TypedDict):
    allowed: bool
    reason: str
    commands: list[str]
    unread: list[str]
    near_misses: list[NearMiss]


def users(call: Call, _params: Params) -> UserList:
    """List the SCRAM users."""
    return {"users": sorted(_users(call).names())}


def _users(call: Call) -> Users:
    """Return the client that manages users.

    After a login it uses the Kafka API, which checks the user's permissions. An unauthenticated Admin API
    would not.
    """
    return Users(call.run, kafka_only=call.anonymous is not None)


def create_user(call: Call, params: NewUserParams) -> Plan:
    """Plan the creation of a user. A generated password is shown once, with the result."""
    name = params.user
    if name in _users(call).names():
        raise OperationFailed(f"user {name} already exists")
    password = params.password or new_password()
    call.validate(lambda call: _users(call).create(name, password, params.mechanism))
    if (problem := user_name_error(name)) and not may_be_apache_kafka(call.run):
        raise UsageError(f"cannot create user {name}", cause=problem)

    def apply(call: Call) -> Json:
        _users(call).create(name, password, params.mechanism)
        return {"message": f"Created user {name}.", "password": None if params.password else password}

    flags = ["--mechanism", params.mechanism, *(["--password-stdin"] if params.password else [])]
    return Plan(
        summary=f"Create user {name}",
        steps=[
            Step(name, None, f"{params.mechanism}, {'your' if params.password else 'a generated'} password")
        ],
        command=call.command("security user create", [name], *flags),
        apply=apply,
    )


def delete_user(call: Call, params: UserParams) -> Plan:
    """Plan the deletion of a user."""
    name = params.user
    if name not in _users(call).names():
        raise NotFound(f"user {name} does not exist")

    def apply(call: Call) -> Json:
        _users(call).delete(name)
        return {"message": f"Deleted user {name}."}

    call.validate(apply)
    if call.anonymous is not None:
        call.validate(lambda call: _require_no_lockout(call, name))
    is_own = name == call.run.settings.text("user")
    return Plan(
        summary=f"Delete user {name}",
        steps=[Step(name, "user", None)],
        warnings=[
            "Clients can no longer authenticate as this user. Its ACLs remain.",
            *(["The console itself is connected as this user, and will be locked out."] if is_own else []),
        ],
        confirmation=name if is_own else "",
        command=call.command("security user delete", [name]),
        apply=apply,
    )


def _require_no_lockout(call: Call, name: str) -> None:
    """Raise OperationFailed if the Admin API refuses the deletion. The Kafka API cannot validate one."""
    # Without an Admin API, or for a user whom it refuses, the broker still enforces the rule.
    with (
        suppress(AuthError, TransientError, ConfigError),
        admin.connect(call.run, timeout_s=POLL_S) as client,
    ):
        client.security.delete_user(name)


def acls(call: Call, _params: Params) -> AclList:
    """List the ACLs of the Kafka API and the Schema Registry."""
    with Subsystems(call.run) as subsystems:
        existing = subsystems.describe([EVERY_ACL])
    rows = msgspec.convert([acl._asdict() for acl in existing], list[AclRow])
    return {"acls": rows, "warnings": subsystems.warnings}


def explain(call: Call, params: ExplainParams) -> Explanation:
    """Return the result of `rpk security acl explain`."""
    result = explanation(call.run, params.principal, params.operation, params.resource, params.host or None)
    return msgspec.convert(result, Explanation)


def create_acls(call: Call, params: NewAclsParams) -> Plan:
    """Plan the creation of ACLs."""
    is_cluster = params.resource_type == "cluster"
    if not params.operations:
        raise UsageError("no operation is selected")
    # As on the command line: with a pasted space, a deny ACL would look right and match nothing.
    principal_name, resource, host = (
        params.principal.strip(),
        params.resource_name.strip(),
        params.host.strip() or "*",
    )
    if not principal_name:
        raise UsageError("the principal is empty")
    if not is_cluster and not resource:
        raise UsageError("the resource name is empty", hint="use * for all resources of this type")
    name, pattern = ("kafka-cluster", "literal") if is_cluster else (resource, params.pattern)
    principal = principal_text(principal_name)
    new_acls = [
        Acl(params.resource_type, name, pattern, principal, host, operation, params.permission)
        for operation in dict.fromkeys(params.operations)
    ]
    if any(acl.denies_no_topic for acl in new_acls):
        raise UsageError(
            f"the ACL for topic {name} would deny nothing",
            cause="only a lone * is a wildcard",
            hint="name each topic, or a prefix without the asterisk",
        )
    _require_alter(call, "cannot create ACLs")
    if (problem := _acl_problem(call, new_acls[0])) and not may_be_apache_kafka(call.run):
        raise UsageError("cannot create ACLs", cause=problem)
    is_misleading = any(acl.has_misplaced_asterisk for acl in new_acls)
    return Plan(
        summary=f"Create {pluralize(len(new_acls), 'ACL')} for {principal}",
        steps=[Step(principal, None, _describe_acl(acl)) for acl in new_acls],
        warnings=[f"The asterisk in {name} is not a wildcard: only a literal * is."] if is_misleading else [],
        command=call.command("security acl create", (), *_flags(new_acls)),
        apply=lambda call: _change(call, "create", new_acls),
    )


def delete_acl(call: Call, params: AclParams) -> Plan:
    """Plan the deletion of one ACL. It must exist as given, because the same fields as a filter could match many."""
    with Subsystems(call.run) as subsystems:
        existing = subsystems.describe([EVERY_ACL])
    acl = next((each for each in existing if [field or "" for field in each] == params.acl), None)
    if acl is None:
        raise NotFound("the ACL does not exist", hint="reload the list")
    if is_registry_acl(acl):
        call.require_authentication("Schema Registry", probe_registry)
    else:
        _require_alter(call, "cannot delete ACLs")
    if acl.resource_type not in {*_RESOURCE_FLAGS, *_SINGLETON_FLAGS}:
        raise OperationFailed(f"rpk cannot delete ACLs on resources of type {acl.resource_type}")
    return Plan(
        summary=f"Delete the ACL {label(acl)}",
        steps=[Step(acl.principal or "", _describe_acl(acl), None)],
        command=call.command("security acl delete", (), *_flags([acl]), "--no-confirm"),
        apply=lambda call: _change(call, "delete", [acl]),
    )


def _require_alter(call: Call, action: str) -> None:
    with kafka.connect(call.run) as client:
        require_cluster_permission(client, "alter", action)


def _acl_problem(call: Call, acl: Acl) -> str | None:
    """Return why the bundled broker would refuse an ACL, or None. The Kafka API cannot validate one."""
    try:
        host = normalize_acl_host(acl.host or "")
    except ValueError:
        host = acl.host or ""
    if problem := acl_error(engine_acl(acl._replace(host=host))):
        return problem
    if acl.permission == "deny":
        with suppress(RpkError), admin.connect(call.run, timeout_s=POLL_S) as client:
            if LoginPolicy(client.config.values()).ignores_acls:
                return UNENFORCED_DENY
    return None


def _change(call: Call, action: Literal["create", "delete"], changed: Sequence[Acl]) -> Json:
    with Subsystems(call.run) as subsystems:
        for error in subsystems.change(action, changed):
            result_or_raise(error)
    return {"message": f"{action.title()}d {pluralize(len(changed), 'ACL')}."}


def _describe_acl(acl: Acl) -> str:
    prefixed = "s starting with" if acl.pattern == "prefixed" else ""
    resource = "" if acl.resource_type in _SINGLETON_FLAGS else f"{prefixed} {acl.resource_name}"
    host = "" if acl.host == "*" else f" from {acl.host}"
    return f"{acl.permission} {acl.operation} on {acl.resource_type}{resource}{host}"


def _flags(similar_acls: Sequence[Acl]) -> list[str]:
    """Return the flags that select these ACLs, which differ only in their operations."""
    acl = similar_acls[0]
    flags = [
        f"--{acl.permission}-principal",
        _list_item(acl.principal),
        f"--{acl.permission}-host",
        _list_item(acl.host),
    ]
    flags += ["--operation", ",".join(each.operation for each in similar_acls)]
    if acl.resource_type in _SINGLETON_FLAGS:
        return [*flags, _SINGLETON_FLAGS[acl.resource_type]]
    return [
        *flags,
        _RESOURCE_FLAGS[acl.resource_type],
        _list_item(acl.resource_name),
        "--resource-pattern-type",
        acl.pattern,
    ]


def _list_item(value: str | None) -> str:
    """Return a value for a flag that splits at commas; `Call.command` adds the shell's quoting."""
    return shlex.split(flag_value(value or ""))[0]
