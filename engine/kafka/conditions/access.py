"""Conditions raised by repeated ACL denials and failed authentication."""

import shlex

from engine.kafka.conditions.rejection import NAME_CHARS_MAX, list_argument, rejection
from engine.model.placeholder_group import PLACEHOLDER_GROUP
from engine.model.topic_name import CONSUMER_OFFSETS
from engine.security.acls import Acl, Operation, Resource

DENIED = rejection(
    name="acl_denied",
    area="acls",
    summary="requests keep being denied by ACLs: {subject}",
    fix="review the ACLs: rpk security acl list",
)
LOGIN_FAILED = rejection(
    name="authentication_failed",
    area="login",
    summary="authentication keeps failing for {subject}",
    fix="correct the client's credentials",
)
NOT_AUTHENTICATED = rejection(
    name="authentication_missing",
    area="login",
    summary="clients at {subject} do not authenticate, but the listener requires SASL",
    fix="set the client's security.protocol to SASL_PLAINTEXT (SASL_SSL with TLS), with a mechanism, user and password",
)
MECHANISM_DISABLED = rejection(
    name="sasl_mechanism_disabled",
    area="login",
    summary="clients at {subject} request a SASL mechanism that is not enabled",
    fix="set the client's sasl.mechanism to an enabled one, or add its mechanism to the cluster property sasl_mechanisms",
)
SASL_DISABLED = rejection(
    name="sasl_not_enabled",
    area="login",
    summary="clients at {subject} try to authenticate with SASL on a listener that does not use it",
    fix="set the client's security.protocol to PLAINTEXT (SSL with TLS), or connect it to a listener with SASL",
)

_INTENDED = {
    Resource.TOPIC: ("write", " (for a consumer: --operation read)"),
    Resource.GROUP: ("read", " (to monitor only: --operation describe)"),
    Resource.TRANSACTIONAL_ID: ("write", " (to monitor only: --operation describe)"),
}
"""The operation to suggest when DESCRIBE is denied, which is only a client's first step, and the alternative."""


def denied(
    principal: str, client: str, operation: Operation, resource_type: Resource, name: str, deny: Acl | None
) -> None:
    """Report a recurring denial. `deny` is the ACL that denies the request, or None if no ACL matches."""
    if operation is Operation.DESCRIBE and resource_type is Resource.TOPIC and name == CONSUMER_OFFSETS:
        return  # tools such as rpk group why try this, and continue without the result
    group = name if resource_type is Resource.GROUP else ""
    if operation is Operation.DESCRIBE and group == PLACEHOLDER_GROUP:
        return
    resource = flag = resource_type.name.lower().replace("_", "-")
    if resource_type is not Resource.CLUSTER:
        resource, flag = f"{resource} {name[:300]}", f"{flag} {list_argument(name)}"
    verb = operation.name.lower()
    subject = f"{principal} may not {verb} {resource}"
    if deny is not None:
        fix = f"find the DENY ACL with rpk security acl list --deny-principal {list_argument(deny.principal)}"
        if deny.principal.startswith("RedpandaRole:"):
            fix = "find the role's DENY ACL with rpk security acl list"
        cause = f"{client}: a DENY ACL for {deny.principal} matches, which overrides any ALLOW"
        DENIED.report(subject, cause, fix=f"{fix}, and remove it with rpk security acl delete", group=group)
        return
    if name == "*":  # as an ACL's name it would match every resource
        DENIED.report(subject, f"{client}: no ACL allows it", fix="correct the name in the client")
        return
    alternative = ""
    if operation is Operation.DESCRIBE and resource_type in _INTENDED:
        verb, alternative = _INTENDED[resource_type]
    elif operation is Operation.IDEMPOTENT_WRITE:  # WRITE on any topic implies it
        verb, flag = "write", "topic TOPIC"
    command = (
        f"rpk security acl create --allow-principal {list_argument(principal)} --operation {verb} --{flag}"
    )
    DENIED.report(
        subject,
        f"{client}: no ACL allows it for this user and address",
        fix=f"if the access is intended: {command}{alternative}",
        group=group,
    )


def password_fix(user: str, mechanisms: list[str], mechanism: str) -> str:
    """Return the fix for a failed password login. `mechanisms` are those for which the user has a password."""
    name = shlex.quote(user[:NAME_CHARS_MAX])
    if not mechanisms:
        return "correct the client's user name, which the broker's log shows, or run rpk security user create NAME"
    if mechanism.startswith("SCRAM") and mechanism not in mechanisms:
        return f"set the client's sasl.mechanism to {mechanisms[0]}"
    return (
        "give the client the current password, or set a new one: "
        f"rpk security user update {name} --mechanism {mechanisms[0]} --password-stdin"
    )
