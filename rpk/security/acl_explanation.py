"""Why an operation is allowed or denied, and how to grant it. Prints nothing."""

from typing import Any

from engine.security.acls import normalize_host
from rpk.client.kafka.client import connect
from rpk.client.kafka.errors import granting_command
from rpk.config.run import Run
from rpk.out.errors import UsageError
from rpk.security.access import ANY_HOST, Access, AccessRequest, operation_text, type_text
from rpk.security.acl_questions import parse_access_request, read_access
from rpk.security.acl_selection import engine_row, principal_text, revoking_command


def explanation(run: Run, principal: str, operation: str, resource: str, host: str | None) -> dict[str, Any]:
    """Return the JSON fields of `rpk security acl explain` for its arguments. Raises RpkError."""
    user_principal = principal_text(principal)
    access_request = parse_access_request(operation, resource)
    try:
        address = ANY_HOST if host in {None, "*"} else normalize_host(str(host))
    except ValueError:
        raise UsageError(f"--host {host} is not an IP address") from None
    with connect(run) as client:
        access = read_access(run, client, access_request, user_principal)
    verdict = access.verdict(user_principal, address, access_request)
    allowed, reason = _decision(access, user_principal, address, access_request)
    exempt = verdict.allowed or user_principal in (access.superusers or ())
    return {
        "allowed": allowed,
        "reason": reason,
        "rule": engine_row(verdict.acl) if verdict.acl is not None else None,
        "commands": [] if exempt else _remedy(access, user_principal, address, access_request),
        "near_misses": [
            {**engine_row(acl), "why": why}
            for acl, why in access.near_misses(user_principal, address, access_request)
        ],
        "unread": access.unread,
        "principal": user_principal,
        "host": address,
        "operation": operation_text(access_request.operation),
        "resource_type": type_text(access_request.resource_type),
        "resource_name": access_request.name,
    }


def _decision(
    access: Access, user_principal: str, host: str, access_request: AccessRequest
) -> tuple[bool, str]:
    """Return whether the operation is allowed, considering superusers and enforcement, and the reason."""
    acl = access.verdict(user_principal, host, access_request).acl
    if acl is None:
        by_acls = "no ACL allows it"
    else:
        row = engine_row(acl)
        name = "" if row["resource_type"] == "CLUSTER" else f" {row['resource_name']}"
        where = "" if acl.host == ANY_HOST else f" from {acl.host}"
        pattern = "" if row["resource_pattern_type"] == "LITERAL" else ", prefixed"
        by_acls = (
            f"an ACL {'allows' if row['permission'] == 'ALLOW' else 'denies'} {acl.principal} "
            f"{operation_text(acl.operation)} on {type_text(acl.resource_type)}{name}{pattern}{where}"
        )
    allowed = access.verdict(user_principal, host, access_request).allowed
    if access.enforced is False:
        return True, f"ACLs are not enforced, so all operations are allowed; if enforced: {by_acls}"
    if user_principal in (access.superusers or ()):
        return True, f"{user_principal} is a superuser and bypasses ACLs"
    if not allowed and access.superusers is None:
        by_acls += (
            f"; still allowed if {user_principal} is a superuser, but the superuser list cannot be read"
        )
    return allowed, by_acls


def _remedy(access: Access, user_principal: str, host: str, access_request: AccessRequest) -> list[str]:
    """Return the commands for the smallest ACL change that allows the operation."""
    commands = [revoking_command(acl) for acl in access.matching_denies(user_principal, host, access_request)]
    if not access.has_matching_allow(user_principal, host, access_request):
        kind = type_text(access_request.resource_type)
        commands.append(
            granting_command(
                user_principal,
                operation_text(access_request.operation),
                kind,
                access_request.name,
                None if host == ANY_HOST else host,
            )
        )
    return commands
