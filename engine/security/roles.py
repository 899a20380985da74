"""Roles: named sets of users that ACLs can use as a principal."""

from engine.security.user_names import user_name_error

ROLE_TYPE = "RedpandaRole"
"""The principal type of roles, as in Redpanda: ``RedpandaRole:operators``."""


def role_principal(role: str) -> str:
    """Return the ACL principal of a role."""
    return f"{ROLE_TYPE}:{role}"


def principal_error(principal: str) -> str | None:
    """Return why an ACL cannot have this principal, or None."""
    kind, _, name = principal.partition(":")
    if kind not in {"User", ROLE_TYPE} or not name:
        return f"an ACL's principal is written User:NAME or {ROLE_TYPE}:NAME; other principal types are not supported"
    if principal == f"{ROLE_TYPE}:*":
        return "there is no ACL for all roles: use User:* to match every user"
    return user_name_error(name, "role") if kind == ROLE_TYPE else None
